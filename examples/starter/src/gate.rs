//! Holds calls back until the store's check has passed.
//!
//! A new file can wait for hours, and a handler that has started a commit would wait as long.

use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use tokio::sync::watch;

/// The services that must answer during the check.
const EXEMPT_SERVICES: [&str; 2] = ["store.Members/", "gorums.status.Member/"];

/// An interceptor that delays each call until it is opened, or the call is cancelled.
pub struct Gate(watch::Receiver<bool>);

/// The handle that opens a gate. Dropping it instead fails the waiting calls.
pub struct Opener(watch::Sender<bool>);

impl Gate {
    pub fn new() -> (Opener, Self) {
        let (sender, receiver) = watch::channel(false);
        (Opener(sender), Self(receiver))
    }
}

impl Opener {
    pub fn open(self) {
        self.0.send_replace(true);
    }
}

impl ServerInterceptor for Gate {
    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let is_exempt = |service: &&str| call.name().starts_with(service);
        if *self.0.borrow() || EXEMPT_SERVICES.iter().any(is_exempt) {
            return next.run(call).await;
        }

        let mut state = self.0.clone();
        let is_open = tokio::select! {
            biased;
            () = call.context().cancelled() => false,
            opened = state.wait_for(|is_open| *is_open) => opened.is_ok(),
        };
        if !is_open {
            return Err(Status::unavailable("this peer is still checking its state"));
        }
        next.run(call).await
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;
    use std::time::Duration;

    use gorums_runtime::prost::Message;
    use gorums_runtime::server::Router;
    use gorums_runtime::testing::{Link, Servers};
    use gorums_runtime::tonic::Code;
    use gorums_store::Disk;
    use tokio::time::sleep;

    use super::*;
    use crate::register::State;
    use crate::register::register_gorums::{RegisterConfiguration, RegisterReplicaServer};
    use crate::replica::Replica;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn only_calls_that_outlast_the_check_commit() -> Result<(), Box<dyn Error>> {
        for passes_check in [true, false] {
            let disk = Disk::in_memory();
            let (opener, gate) = Gate::new();
            let replica = RegisterReplicaServer::new(Replica::open(disk.clone())?);
            let router = Router::new().add_replica(replica).intercept(gate);
            let servers = Servers::start([(router, Link::new())]);
            let manager = servers.client().connect().await?;
            let register = RegisterConfiguration::new(manager.configuration());
            let write = |number| {
                register.write(State {
                    number,
                    ..State::default()
                })
            };

            write(2).with_timeout(SECOND).all().await.unwrap_err();

            let check = async {
                sleep(SECOND).await;
                passes_check.then(move || opener.open());
            };
            let (written, ()) = tokio::join!(write(1).all(), check);
            match written {
                Ok(_) => assert!(passes_check),
                Err(error) => assert_eq!(error.errors()[0].code(), Code::Unavailable),
            }

            let stored = disk.load()?.pop().map(|(_, state)| state);
            let stored = stored
                .map(|state| State::decode(state.as_slice()))
                .transpose()?;
            assert_eq!(stored.map(|state| state.number), passes_check.then_some(1));
        }
        Ok(())
    }
}
