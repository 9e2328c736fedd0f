//! A hand-written quorum call, as an experienced user of tonic would write it.

use std::sync::Arc;
use std::time::Duration;

use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Extensions, Request};

use super::channel::channel;
use crate::error::Error;
use crate::jobs;
use crate::proto::Payload;
use crate::proto::plain_client::PlainClient;
use crate::proto::plain_jobs_client::PlainJobsClient;
use crate::quorum::wait_for_quorum;
use crate::servers::Servers;

/// The clients that tonic generates, one for each server.
#[derive(Clone)]
pub(crate) struct ByHand {
    clients: Arc<[PlainClient<Channel>]>,
    job_clients: Arc<[PlainJobsClient<Channel>]>,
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
        let mut job_clients = Vec::new();
        for address in servers.tonic() {
            let channel = channel(address).await?;
            let client = PlainClient::new(channel.clone());
            clients.push(client.max_decoding_message_size(usize::MAX));
            let job_client = PlainJobsClient::new(channel);
            job_clients.push(job_client.max_decoding_message_size(usize::MAX));
        }
        Ok(Self {
            clients: clients.into(),
            job_clients: job_clients.into(),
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
            let mut client = client.clone();
            let request = self.request(payload, MetadataMap::new());
            async move { client.echo(request).await }
        });
        wait_for_quorum(calls.collect(), self.quorum)
    }

    /// Like [`call`](Self::call), for a [job](crate::jobs).
    pub(crate) fn run_job(
        &self,
        payload: &Payload,
    ) -> impl Future<Output = Result<(), String>> + Send + use<> {
        let metadata = jobs::metadata();
        let calls = self.job_clients.iter().map(|client| {
            let mut client = client.clone();
            let request = self.request(payload, metadata.clone());
            async move { client.run(request).await }
        });
        wait_for_quorum(calls.collect(), self.quorum)
    }

    fn request(&self, payload: &Payload, metadata: MetadataMap) -> Request<Payload> {
        let mut request = Request::from_parts(metadata, Extensions::new(), payload.clone());
        if let Some(timeout) = self.timeout {
            // tonic enforces it at both ends.
            request.set_timeout(timeout);
        }
        request
    }
}
