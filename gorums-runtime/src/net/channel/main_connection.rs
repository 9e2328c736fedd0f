//! The state of the main channel's connections, which tonic does not report.

use std::io;
use std::sync::{Arc, Weak};

use tokio::sync::watch;

use crate::net::dial::{Opening, PrefacedIo, Reconnector};
use crate::util::{Flag, Mutex, debug_fields};

/// The state that the successive main channels of one lane share.
#[derive(Default)]
pub(super) struct MainConnection {
    /// Notified of each GOAWAY.
    on_goaway: watch::Sender<()>,
    /// The abort signal of the latest connection.
    pub(super) abort: Mutex<Weak<Flag>>,
    /// A connection that has offered direct streams, and waits for its channel or its stream.
    kept: Mutex<Option<PrefacedIo>>,
    /// The GOAWAYs since the channel got its connection, if that has offered direct streams.
    declined: Mutex<Option<watch::Receiver<()>>>,
}

debug_fields!(MainConnection, |main| (main.abort));

impl MainConnection {
    /// Keeps a `connection` that has offered direct streams.
    pub(super) fn keep(&self, connection: PrefacedIo) {
        *self.kept.lock() = Some(connection);
    }

    /// Returns whether the kept connection has switched to a direct stream.
    pub(super) fn keeps_switched(&self) -> bool {
        let kept = self.kept.lock();
        kept.as_ref().is_some_and(PrefacedIo::has_switched)
    }

    /// Takes the kept connection if it has switched. Its server may have closed it while other
    /// nodes were connecting.
    pub(super) fn take_switched(&self) -> Option<PrefacedIo> {
        let mut switched = self.kept.lock().take_if(|kept| kept.has_switched())?;
        switched.is_usable().then_some(switched)
    }

    /// Returns the channel's next connection: the kept one, or else a new one without an offer.
    pub(super) async fn connect(
        &self,
        attempts: &Reconnector,
        opening: &Opening,
    ) -> io::Result<PrefacedIo> {
        let kept = self.kept.lock().take_if(|kept| !kept.has_switched());
        *self.declined.lock() = kept.is_some().then(|| self.on_goaway.subscribe());

        let connection = match kept {
            Some(connection) => connection,
            None => attempts.connect(opening).await?,
        };
        *self.abort.lock() = Arc::downgrade(connection.abort_signal());
        Ok(connection.notify_goaway(self.on_goaway.clone()))
    }

    /// Returns whether the channel has a connection that accepts streams, and whose server has
    /// declined the offer.
    pub(super) fn is_declined(&self) -> bool {
        let abort = self.abort.lock().upgrade();
        let is_open = abort.is_some_and(|abort| !abort.is_set());

        let declined = self.declined.lock();
        let has_goaway = declined.as_ref().map(watch::Receiver::has_changed);
        is_open && matches!(has_goaway, Some(Ok(false)))
    }

    /// Records that a new channel, without a connection, has replaced the previous one.
    pub(super) fn replace_channel(&self) {
        *self.declined.lock() = None;
    }

    /// Returns a future that completes at the next GOAWAY.
    pub(super) fn goaway(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut on_goaway = self.on_goaway.subscribe();
        async move {
            if on_goaway.changed().await.is_err() {
                // There will be no more connections.
                std::future::pending().await
            }
        }
    }
}
