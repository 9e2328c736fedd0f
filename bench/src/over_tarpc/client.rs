//! A hand-written quorum call on tarpc's generated clients.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tarpc::client::Config;
use tarpc::context::Context;
use tokio::net::TcpStream;

use super::service::{BenchClient, transport};
use crate::error::Error;
use crate::jobs::TOKEN;
use crate::proto::Payload;
use crate::quorum::wait_for_quorum;

/// The longest timeout, also for calls without one: tarpc requires a deadline, and its timer
/// panics on a very distant one.
const MAX_TIMEOUT: Duration = Duration::from_hours(24);

/// The clients that tarpc generates, one for each server.
#[derive(Clone)]
pub(crate) struct TarpcClient {
    clients: Arc<[BenchClient]>,
    quorum: usize,
    timeout: Duration,
}

impl TarpcClient {
    pub(crate) async fn connect(
        addresses: &[String],
        quorum: usize,
        timeout: Option<Duration>,
    ) -> Result<Self, Error> {
        let mut clients = Vec::new();
        for address in addresses {
            let client = connect(address).await.map_err(|source| Error::Connect {
                address: address.clone(),
                source: source.into(),
            })?;
            clients.push(client);
        }
        Ok(Self {
            clients: clients.into(),
            quorum,
            timeout: timeout.unwrap_or(MAX_TIMEOUT).min(MAX_TIMEOUT),
        })
    }

    /// Calls all servers and waits for a quorum of replies.
    pub(crate) async fn call(self, payload: Payload) -> Result<(), String> {
        let context = self.context();
        let clients = self.clients.iter();
        let calls = clients.map(|client| client.echo(context, payload.data.clone()));
        wait_for_quorum(calls.collect(), self.quorum).await
    }

    /// Like [`call`](Self::call), for a [job](crate::jobs).
    pub(crate) async fn run_job(self, payload: Payload) -> Result<(), String> {
        let context = self.context();
        let request_id = fastrand::u32(..);
        let calls = self.clients.iter().map(|client| {
            let call = client.run_job(context, TOKEN.to_string(), request_id, payload.data.clone());
            async { call.await.map_err(|error| error.to_string())? }
        });
        wait_for_quorum(calls.collect(), self.quorum).await
    }

    fn context(&self) -> Context {
        let mut context = Context::current();
        context.deadline = Instant::now() + self.timeout;
        context
    }
}

async fn connect(address: &str) -> io::Result<BenchClient> {
    let connection = TcpStream::connect(address).await?;

    // The load decides how many calls are in flight.
    let mut config = Config::default();
    config.max_in_flight_requests = usize::MAX;
    Ok(BenchClient::new(config, transport(connection)?).spawn())
}
