//! Replicas of the numbered service, which are scripted by their requests and report events.

use gorums_runtime::server::{ReplicaServer, Router, StreamLimits};
use gorums_runtime::{Context, ManagerBuilder, ReplySink, Transport};
use tokio::sync::mpsc;
use tonic::Status;

use crate::network::Network;
use crate::numbered::numbered_gorums::{
    NumberedConfiguration, NumberedReplica, NumberedReplicaServer, NumberedService,
};
use crate::numbered::{Reply, Request, Wish};
use crate::replica::Gate;
use crate::spec::Count;
use crate::waiting::Events;

/// The request number that makes `Watch` send one reply of `size` bytes instead of `size` replies.
pub const ONE_LARGE_REPLY: u64 = u64::MAX;

/// An event reported by a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// A handler was started for a request.
    Began {
        /// The replica.
        replica: u8,
        /// The request's number.
        number: u64,
    },
    /// A handler has finished.
    Ended {
        /// The replica.
        replica: u8,
        /// The request's number.
        number: u64,
    },
}

/// A replica whose behaviour is selected by each request's `wish` field.
#[derive(Clone, Debug)]
pub struct Replica {
    number: u8,
    gate: Gate,
    events: mpsc::UnboundedSender<Event>,
}

/// A group of replicas that report events.
#[derive(Debug)]
pub struct Cluster {
    /// Their network.
    pub network: Network,
    /// Blocks the handlers for `Wish::Wait` and `Wish::Release` until it is opened.
    pub gate: Gate,
    events: Events<Event>,
    send_events: mpsc::UnboundedSender<Event>,
}

/// Creates a request that is answered immediately.
pub fn request(number: u64) -> Request {
    Request {
        number,
        ..Request::default()
    }
}

/// Creates a request with the given handler behaviour.
pub fn wish(number: u64, wish: Wish) -> Request {
    Request {
        number,
        wish: wish.into(),
        size: 0,
    }
}

impl Cluster {
    /// Starts replicas, numbered from 1, that are called over node streams.
    pub fn start(replicas: u8) -> Self {
        Self::start_on(Transport::NodeStream, replicas)
    }

    /// Starts replicas, numbered from 1, that are called over `transport`.
    pub fn start_on(transport: Transport, replicas: u8) -> Self {
        let (send_events, events) = Events::channel();
        let cluster = Self {
            network: Network::new(transport),
            gate: Gate::closed(),
            events,
            send_events,
        };
        for number in 1..=replicas {
            cluster.serve(number, StreamLimits::default());
        }
        cluster
    }

    /// Starts replica `number`, or restarts it.
    pub fn serve(&self, number: u8, limits: StreamLimits) {
        let router = self.router(number).stream_limits(limits);
        self.network.serve(number, router);
    }

    /// Returns a router for replica `number` without serving it.
    pub fn router(&self, number: u8) -> Router {
        Router::new().add_replica(self.service(number))
    }

    /// Returns the service of replica `number` without serving it.
    pub fn service(&self, number: u8) -> ReplicaServer<NumberedService> {
        NumberedReplicaServer::new(self.replica(number))
    }

    /// Creates the handlers of replica `number`.
    pub fn replica(&self, number: u8) -> Replica {
        Replica {
            number,
            gate: self.gate.clone(),
            events: self.send_events.clone(),
        }
    }

    /// Returns a stub for the replicas `1..=replicas` whose quorum calls wait for all of them.
    pub async fn numbered(&self, replicas: u8) -> NumberedConfiguration<Count> {
        let all = Count(replicas.into());
        connect(self.network.manager(replicas), all).await
    }

    /// Waits for the next event.
    pub async fn event(&mut self) -> Event {
        self.events.next().await
    }

    /// Takes the events that the test has not read yet.
    pub fn past_events(&mut self) -> Vec<Event> {
        self.events.past()
    }

    /// Takes the unread events and returns the request numbers dispatched at `replica`.
    pub fn began_at(&mut self, replica: u8) -> Vec<u64> {
        began_at(replica, &self.past_events())
    }
}

/// Returns the request numbers dispatched at `replica`, in order.
pub fn began_at(replica: u8, events: &[Event]) -> Vec<u64> {
    let began = |event: &Event| match event {
        Event::Began {
            replica: at,
            number,
        } if *at == replica => Some(*number),
        _ => None,
    };
    events.iter().filter_map(began).collect()
}

/// Returns a stub for all nodes of `builder` that connects lazily.
pub async fn connect(builder: ManagerBuilder, spec: Count) -> NumberedConfiguration<Count> {
    let manager = builder.connect_lazy().await.expect("a manager");
    NumberedConfiguration::new(manager.configuration()).with_spec(spec)
}

impl Replica {
    async fn handle(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.begin(&request);
        self.fulfil(ctx, &request).await;
        Ok(Reply {
            number: request.number,
            padding: vec![0; usize::try_from(request.size).expect("it fits")],
        })
    }

    fn begin(&self, request: &Request) {
        self.report(Event::Began {
            replica: self.number,
            number: request.number,
        });
    }

    async fn fulfil(&self, ctx: &Context, request: &Request) {
        match request.try_wish().expect("a known wish") {
            Wish::Answer => {}
            Wish::Wait => self.gate.pass().await,
            Wish::Release => {
                ctx.release();
                self.gate.pass().await;
            }
            Wish::Panic => panic!("as wished{}", "!".repeat(request.size as usize)),
            Wish::Cancelled => ctx.cancelled().await,
        }
        self.report(Event::Ended {
            replica: self.number,
            number: request.number,
        });
    }

    fn report(&self, event: Event) {
        // The test may have ended.
        let _ = self.events.send(event);
    }
}

impl NumberedReplica for Replica {
    async fn call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn concurrent_call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn unicast(&self, ctx: &Context, request: Request) {
        self.begin(&request);
        self.fulfil(ctx, &request).await;
    }

    async fn multicast(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn multicast_stream(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn quorum(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn aggregate(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn r#async(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    /// Sends `size` replies, or [one of that size](ONE_LARGE_REPLY), and then acts on `wish`.
    async fn watch(
        &self,
        ctx: &Context,
        request: Request,
        replies: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        self.begin(&request);
        let number = request.number;
        let size = usize::try_from(request.size).expect("it fits");
        let (many, padding) = match number {
            ONE_LARGE_REPLY => (1, size),
            _ => (size, 0),
        };
        for _ in 0..many {
            let padding = vec![0; padding];
            replies.send(Reply { number, padding }).await?;
        }
        self.fulfil(ctx, &request).await;
        Ok(())
    }
}
