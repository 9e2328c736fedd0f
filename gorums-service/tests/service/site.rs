//! A counter that only rises, and its members.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gorums_members::{CallError, Table, Versioned, Views};
use gorums_runtime::tonic::Status;
use gorums_runtime::{CallOptions, Configuration, Context};
use gorums_service::{BoxError, Error, MemberOptions, Peer, Service, Settings};
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::Outcome;
use crate::proto::Count;
use crate::proto::counter_gorums::{CounterConfiguration, CounterReplica, CounterReplicaServer};

pub(crate) type Client = Views<CounterConfiguration>;

pub(crate) struct Counter(pub(crate) Table<Count>);

impl Versioned for Count {
    type Version = u64;

    fn version(&self) -> u64 {
        self.value
    }
}

impl CounterReplica for Counter {
    async fn raise(&self, ctx: &Context, count: Count) -> Result<Count, Status> {
        let raise = |stored: &mut Count| {
            if count.value > stored.value {
                *stored = count;
            }
            Count {
                value: stored.value,
                padding: Vec::new(),
            }
        };
        self.0.update(ctx, "", raise).await
    }
}

pub(crate) fn service() -> Service {
    Service::new("counter", |tables| {
        Ok(CounterReplicaServer::new(Counter(tables.open("counts")?)))
    })
}

pub(crate) fn bind(nodes: Configuration, options: CallOptions) -> CounterConfiguration {
    CounterConfiguration::new(nodes).with_options(options)
}

/// Raises the counter to at least `value` at a majority, and returns their highest count.
pub(crate) async fn raise(client: &Client, value: u64) -> Result<u64, CallError> {
    raise_with(client, value, &[]).await
}

pub(crate) async fn raise_with(
    client: &Client,
    value: u64,
    padding: &[u8],
) -> Result<u64, CallError> {
    let count = Count {
        value,
        padding: padding.to_vec(),
    };
    let counts = client
        .call(|all| all.raise(count.clone()).majority())
        .await?;
    Ok(counts
        .messages()
        .map(|count| count.value)
        .max()
        .unwrap_or_default())
}

/// The signal that stops a member, and its task.
type Running = (oneshot::Sender<()>, JoinHandle<Result<(), Error>>);

/// The members of one service, on Unix sockets.
pub(crate) struct Site {
    pub(crate) service: Service,
    pub(crate) settings: Settings,
    running: BTreeMap<u32, Running>,
    root: TempDir,
}

impl Site {
    /// Lists the members 1 to 3, and starts none.
    pub(crate) fn new(service: Service) -> Result<Self, BoxError> {
        let mut site = Self {
            service,
            settings: Settings::new("test", [(0, ""); 0]),
            running: BTreeMap::new(),
            root: tempfile::tempdir()?,
        };
        (1..=3).for_each(|id| site.list(id));
        Ok(site)
    }

    /// Starts three members, and founds their cluster.
    pub(crate) async fn found(service: Service) -> Result<Self, BoxError> {
        let mut site = Self::new(service)?;
        site.start(&[1, 2, 3], "state").await?;
        site.settings.operator().await?.init().await?;
        Ok(site)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    pub(crate) fn list(&mut self, id: u32) {
        let address = format!("unix:{}", self.path(&format!("{id}.sock")).display());
        self.settings.peers.push(Peer { id, address });
    }

    /// Starts members with their files in the directory `dir`.
    pub(crate) async fn start(&mut self, ids: &[u32], dir: &str) -> Outcome {
        for &id in ids {
            let options = MemberOptions::new(id, self.path(dir));
            let service = self.service.clone();
            let settings = self.settings.clone();
            let member =
                tokio::spawn(async move { service.start(&settings, &options).await }).await??;

            let (stop, stopped) = oneshot::channel();
            let task = tokio::spawn(member.run_until(async { _ = stopped.await }));
            self.running.insert(id, (stop, task));
        }
        Ok(())
    }

    pub(crate) async fn stop(&mut self, id: u32) -> Outcome {
        let (stop, task) = self.running.remove(&id).ok_or("the member does not run")?;
        drop(stop);
        Ok(task.await??)
    }

    pub(crate) async fn stop_all(&mut self) -> Outcome {
        while let Some(&id) = self.running.keys().next() {
            self.stop(id).await?;
        }
        Ok(())
    }

    pub(crate) async fn client(&self) -> Result<Client, Error> {
        self.settings.views(bind).await
    }
}
