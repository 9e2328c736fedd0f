//! A hand-written quorum call, as an experienced user of tonic would write it.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tonic::Request;
use tonic::transport::Channel;

use super::channel::channel;
use super::load::text;
use crate::error::Error;
use crate::proto::Payload;
use crate::proto::plain_client::PlainClient;
use crate::servers::Servers;

/// The clients that tonic generates, one for each server.
#[derive(Clone)]
pub(crate) struct ByHand {
    clients: Arc<[PlainClient<Channel>]>,
    quorum: usize,
    timeout: Option<Duration>,
}

impl ByHand {
    pub(crate) async fn connect(
        servers: &Servers,
        quorum: usize,
        timeout: Option<Duration>,
    ) -> Result<Self, Error> {
        let mut clients = Vec::new();
        for address in servers.tonic() {
            let client = PlainClient::new(channel(address).await?);
            clients.push(client.max_decoding_message_size(usize::MAX));
        }
        Ok(Self {
            clients: clients.into(),
            quorum,
            timeout,
        })
    }

    /// Calls all servers and waits for a quorum of replies.
    pub(crate) fn call(
        &self,
        payload: &Payload,
    ) -> impl Future<Output = Result<(), String>> + Send + use<> {
        let calls = self.clients.iter().map(|client| {
            let (mut client, mut request) = (client.clone(), Request::new(payload.clone()));
            if let Some(timeout) = self.timeout {
                // tonic enforces it at both ends.
                request.set_timeout(timeout);
            }
            async move { client.echo(request).await }
        });
        let mut calls: FuturesUnordered<_> = calls.collect();
        let quorum = self.quorum;
        async move {
            let mut replies = 0;
            let mut error = None;
            while let Some(reply) = calls.next().await {
                match reply {
                    Ok(_) => replies += 1,
                    Err(status) => error = Some(status),
                }
                if replies == quorum {
                    return Ok(());
                }
            }
            Err(error.map_or_else(|| "no quorum".to_string(), text))
        }
    }
}
