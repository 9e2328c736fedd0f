//! The fallback to a name's last answer while DNS fails, as RFC 8767 describes for DNS caches.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::task::AbortOnDrop;

use super::backoff::Backoff;
use super::lookup::{LookupFn, within};
use super::lookup_backoff::LookupBackoff;
use crate::util::{Mutex, Tasks};

/// The time for which an attempt waits for a lookup, if the name has a last answer.
const MAX_LOOKUP_WAIT: Duration = Duration::from_millis(250);

/// The shortest interval between the lookups of an attempt that dials stale addresses.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(250);

/// The time after which a lookup by the system's resolver counts as lost. The resolver's own
/// timeouts are usually shorter, and it blocks a thread until they expire.
const MAX_SYSTEM_LOOKUP_TIME: Duration = Duration::from_secs(120);

/// The result of a lookup, for all attempts that wait for it.
type Outcome = Shared<oneshot::Receiver<Result<Vec<SocketAddr>, Arc<io::Error>>>>;

/// The last answers for the names of one manager's nodes. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct LastAnswers {
    names: Arc<Mutex<HashMap<String, Arc<Name>>>>,
    source: LookupFn,
    tasks: Tasks,
    connect_timeout: Duration,
    backoff: Backoff,
}

/// The addresses of a node.
#[derive(Debug)]
pub(super) struct Resolved {
    pub(super) addresses: Vec<SocketAddr>,
    /// Set if the addresses are from an earlier lookup.
    pub(super) renewal: Option<Renewal>,
}

/// A subscription to the answer that replaces a stale one.
#[derive(Debug)]
pub(super) struct Renewal {
    last_answers: LastAnswers,
    name: Arc<Name>,
    answers: watch::Receiver<Vec<SocketAddr>>,
}

/// The state of one name. Dropping it ends its refresh.
#[derive(Debug)]
struct Name {
    text: String,
    /// Each answer marks this as changed, even if the addresses are the same.
    addresses: watch::Sender<Vec<SocketAddr>>,
    refresh: Mutex<Option<Refresh>>,
    /// Shared by all attempts, so that more lanes or attempts cause no more lookups.
    backoff: Arc<Mutex<LookupBackoff>>,
}

/// A lookup that outlives the attempt that started it.
#[derive(Debug)]
struct Refresh {
    outcome: Outcome,
    _task: AbortOnDrop,
}

impl LastAnswers {
    pub(super) fn new(
        source: LookupFn,
        tasks: Tasks,
        connect_timeout: Duration,
        backoff: Backoff,
    ) -> Self {
        Self {
            names: Arc::default(),
            source,
            tasks,
            connect_timeout,
            backoff,
        }
    }

    /// Looks up `name`, and returns its last answer if the lookup fails, is slow or is not due.
    pub(super) async fn resolve(&self, name: &str) -> io::Result<Resolved> {
        let name = self.entry(name);
        let answers = name.addresses.subscribe();
        if answers.borrow().is_empty() {
            return self.look_up_first(&name).await.map(Resolved::fresh);
        }

        if name.is_due() {
            // The attempt needs the rest of its time to connect.
            let wait = MAX_LOOKUP_WAIT.min(self.connect_timeout / 2);
            let _ = timeout(wait, self.refresh(&name)).await;
        }

        let last = answers.borrow();
        let addresses = last.clone();
        let is_fresh = last.has_changed();
        drop(last);

        let renewal = (!is_fresh).then(|| Renewal {
            last_answers: self.clone(),
            name,
            answers,
        });
        Ok(Resolved { addresses, renewal })
    }

    /// Lets the next lookup of `name` start at once.
    pub(super) fn skip_backoff(&self, name: &str) {
        self.entry(name).backoff.lock().skip();
    }

    /// Returns the state of the name `text`, which is empty for a new name.
    fn entry(&self, text: &str) -> Arc<Name> {
        let mut names = self.names.lock();
        if let Some(name) = names.get(text) {
            return Arc::clone(name);
        }

        // A name that fails in `add_address` never gets a node, so `retain` may not follow.
        names.retain(|_, name| Arc::strong_count(name) > 1 || !name.is_blank());

        let name = Arc::new(Name {
            text: text.to_owned(),
            addresses: watch::Sender::default(),
            refresh: Mutex::default(),
            backoff: Arc::new(Mutex::new(LookupBackoff::new(self.backoff))),
        });
        names.insert(text.to_owned(), Arc::clone(&name));
        name
    }

    /// Waits for the lookup of a name that has no last answer.
    async fn look_up_first(&self, name: &Name) -> io::Result<Vec<SocketAddr>> {
        // The user's lookup can be cancelled, so it ends with its attempt.
        if !self.source.is_system() {
            let addresses = self.source.look_up(&name.text).await?;
            name.backoff.lock().reset();
            name.addresses.send_replace(addresses.clone());
            return Ok(addresses);
        }

        match self.refresh(name).await {
            Ok(Ok(addresses)) => Ok(addresses),
            Ok(Err(error)) => Err(io::Error::new(error.kind(), error)),
            Err(oneshot::Canceled) => Err(io::Error::other("the manager is closed")),
        }
    }

    /// Starts a lookup in the background, unless one is running for `name`. Returns the outcome of
    /// the running one.
    fn refresh(&self, name: &Name) -> Outcome {
        let mut refresh = name.refresh.lock();
        if let Some(refresh) = &*refresh
            && refresh.is_running()
        {
            return refresh.outcome.clone();
        }

        // Without a limit, one lost query would keep the node from ever following a move.
        let limit = if self.source.is_system() {
            MAX_SYSTEM_LOOKUP_TIME.max(self.connect_timeout)
        } else {
            self.connect_timeout
        };
        let lookup = within(limit, self.source.look_up(&name.text));

        let (sender, receiver) = oneshot::channel();
        let last_answer = name.addresses.clone();
        let backoff = Arc::clone(&name.backoff);
        let task = self.tasks.spawn(async move {
            let outcome = lookup.await;
            match &outcome {
                Ok(addresses) if !addresses.is_empty() => backoff.lock().reset(),
                _ => backoff.lock().fail(),
            }
            if let Ok(addresses) = &outcome {
                last_answer.send_replace(addresses.clone());
            }

            // Fails only if the name is forgotten.
            let _ = sender.send(outcome.map_err(Arc::new));
        });

        let outcome = receiver.shared();
        *refresh = Some(Refresh {
            outcome: outcome.clone(),
            _task: AbortOnDrop::new(task),
        });
        outcome
    }

    /// Forgets the names for which `is_used` returns `false`.
    pub(super) fn retain(&self, is_used: impl Fn(&str) -> bool) {
        self.names.lock().retain(|name, _| is_used(name));
    }
}

impl Resolved {
    pub(super) fn fresh(addresses: Vec<SocketAddr>) -> Self {
        Self {
            addresses,
            renewal: None,
        }
    }
}

impl Renewal {
    /// Repeats the lookup until the name has a new answer with an address.
    pub(super) async fn next_answer(mut self) -> Vec<SocketAddr> {
        loop {
            let answered = timeout(LOOKUP_INTERVAL, self.answers.changed()).await;
            if answered.is_err() {
                if self.name.is_due() {
                    drop(self.last_answers.refresh(&self.name));
                }
                continue;
            }

            let addresses = self.answers.borrow_and_update().clone();
            if !addresses.is_empty() {
                return addresses;
            }
        }
    }
}

impl Name {
    /// Returns whether the back-off of the latest failed lookup has passed.
    fn is_due(&self) -> bool {
        self.backoff.lock().is_due()
    }

    /// Returns whether the name has neither an address nor a running lookup.
    fn is_blank(&self) -> bool {
        let refresh = self.refresh.lock();
        let is_refreshing = refresh.as_ref().is_some_and(Refresh::is_running);
        !is_refreshing && self.addresses.borrow().is_empty()
    }
}

impl Refresh {
    fn is_running(&self) -> bool {
        self.outcome.clone().now_or_never().is_none()
    }
}

#[cfg(test)]
mod tests;
