//! The echo server on tarpc.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use tarpc::context::Context;
use tarpc::server::{BaseChannel, Channel};
use tokio::net::{TcpListener, TcpStream};

use super::service::{Bench, transport};
use crate::args::TarpcHandlers;
use crate::jobs::{CallCounter, TOKEN, Worker};

/// Serves connections until the listener fails, and delays each reply by `delay`.
pub(crate) async fn serve(
    listener: TcpListener,
    delay: Duration,
    handlers: TarpcHandlers,
) -> io::Result<()> {
    let replica = Replica {
        delay,
        worker: Worker::spawn(),
        jobs: CallCounter::default(),
    };
    loop {
        let (connection, _) = listener.accept().await?;
        tokio::spawn(serve_connection(connection, replica.clone(), handlers));
    }
}

async fn serve_connection(
    connection: TcpStream,
    replica: Replica,
    handlers: TarpcHandlers,
) -> io::Result<()> {
    let channel = BaseChannel::with_defaults(transport(connection)?);
    let calls = channel.execute(replica.serve());
    match handlers {
        TarpcHandlers::Inline => calls.for_each_concurrent(None, |call| call).await,
        TarpcHandlers::Spawned => {
            let spawn = |call| async {
                tokio::spawn(call);
            };
            calls.for_each(spawn).await;
        }
    }
    Ok(())
}

#[derive(Clone)]
struct Replica {
    delay: Duration,
    worker: Worker<Bytes>,
    jobs: CallCounter,
}

impl Replica {
    async fn delay_reply(&self) {
        if !self.delay.is_zero() {
            tokio::time::sleep(self.delay).await;
        }
    }
}

impl Bench for Replica {
    async fn echo(self, _: Context, data: Bytes) -> Bytes {
        self.delay_reply().await;
        data
    }

    async fn run_job(
        self,
        _: Context,
        token: String,
        _request_id: u32,
        data: Bytes,
    ) -> Result<Bytes, String> {
        self.jobs.count();
        if token != TOKEN {
            return Err("the token is wrong".to_string());
        }

        self.delay_reply().await;
        let reply = self.worker.echo(data).await;
        reply.map_err(|status| status.to_string())
    }
}
