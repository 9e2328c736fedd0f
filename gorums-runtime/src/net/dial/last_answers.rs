//! The fallback to a name's last answer while DNS fails, as RFC 8767 describes for DNS caches.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDrop;

use crate::util::{Mutex, Tasks};

/// The time for which an attempt waits for a lookup, if the name has a last answer.
const MAX_LOOKUP_WAIT: Duration = Duration::from_millis(250);

/// A lookup that starts when it is first polled.
pub(super) type Lookup = BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

/// The last answers for the names of one manager's nodes. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct LastAnswers {
    names: Arc<Mutex<HashMap<String, Arc<Name>>>>,
    tasks: Tasks,
    connect_timeout: Duration,
}

/// The state of one name. Dropping it ends its refresh.
#[derive(Debug, Default)]
struct Name {
    addresses: Mutex<Vec<SocketAddr>>,
    refresh: Mutex<Option<Refresh>>,
}

/// A lookup that outlives the attempt that started it.
#[derive(Debug)]
struct Refresh {
    ended: CancellationToken,
    _task: AbortOnDrop,
}

impl LastAnswers {
    pub(super) fn new(tasks: Tasks, connect_timeout: Duration) -> Self {
        Self {
            names: Arc::default(),
            tasks,
            connect_timeout,
        }
    }

    /// Returns the answer of `lookup`, or the last one for `name` if `lookup` fails or is slow.
    pub(super) async fn resolve(&self, name: &str, lookup: Lookup) -> io::Result<Vec<SocketAddr>> {
        let known = self.names.lock().get(name).cloned();
        let Some(state) = known.filter(|state| !state.addresses.lock().is_empty()) else {
            let answer = lookup.await?;
            let mut names = self.names.lock();
            let state = names.entry(name.to_owned()).or_default();
            state.addresses.lock().clone_from(&answer);
            return Ok(answer);
        };

        // The attempt needs the rest of its time to connect.
        let wait = MAX_LOOKUP_WAIT.min(self.connect_timeout / 2);
        let ended = self.refresh(&state, lookup);
        let _ = timeout(wait, ended.cancelled()).await;

        Ok(state.addresses.lock().clone())
    }

    /// Runs `lookup` in the background, unless another is running for the name. Returns the signal
    /// for the end of the running one.
    fn refresh(&self, state: &Arc<Name>, lookup: Lookup) -> CancellationToken {
        let mut refresh = state.refresh.lock();
        if let Some(Refresh { ended, .. }) = &*refresh
            && !ended.is_cancelled()
        {
            return ended.clone();
        }

        let ended = CancellationToken::new();
        let running = ended.clone().drop_guard();
        let state = Arc::downgrade(state);
        let connect_timeout = self.connect_timeout;
        let task = self.tasks.spawn(async move {
            // Without a limit, one lost query would keep the node from ever following a move.
            if let Ok(Ok(answer)) = timeout(connect_timeout, lookup).await
                && let Some(state) = state.upgrade()
            {
                *state.addresses.lock() = answer;
            }
            drop(running);
        });

        *refresh = Some(Refresh {
            ended: ended.clone(),
            _task: AbortOnDrop::new(task),
        });
        ended
    }

    /// Forgets the names for which `is_used` returns `false`.
    pub(super) fn retain(&self, is_used: impl Fn(&str) -> bool) {
        self.names.lock().retain(|name, _| is_used(name));
    }
}
