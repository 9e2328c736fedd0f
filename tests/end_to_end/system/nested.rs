//! Calls that handlers make while they serve a call.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::calls::MulticastCall;
use gorums_runtime::codegen::{Caller, NodeCaller};
use gorums_runtime::errors::{NodeError, QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::{
    AggregateCall, CallOptions, Configuration, Context, NodeCall, NodeId, System, Transport,
    Unicast,
};
use tests::golden::no_package::pinger_gorums::{
    PingerConfiguration, PingerReplica, PingerReplicaServer, methods as pings,
};
use tests::golden::no_package::{Ping, Pong};
use tests::member::{Member, members, register};
use tests::network::Network;
use tests::register::register_gorums::{
    RegisterConfiguration, RegisterNode, RegisterReplica, RegisterReplicaServer, methods,
};
use tests::register::{ReadRequest, State, WriteResponse};
use tests::replica::{Behaviour, Cluster, Gate, arrived, cancelled};
use tests::spec::{Count, state};
use tests::waiting::Events;
use tests::{SECOND, on_both, soon};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tonic::{Code, Status};

/// The result of a nested call.
type Ended = Result<State, QuorumCallError>;

/// A front end that answers each call with a nested call to its backends.
#[derive(Clone)]
struct Front {
    backends: RegisterConfiguration<Count>,
    ended: mpsc::UnboundedSender<Ended>,
}

impl Front {
    async fn nested(&self, call: impl Future<Output = Ended>) -> Result<State, Status> {
        let ended = call.await;
        // The test may have ended.
        let _ = self.ended.send(ended.clone());
        Ok(ended?)
    }
}

impl RegisterReplica for Front {
    /// Makes a nested call.
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        self.nested(self.backends.read(ReadRequest {}).into_future())
            .await
    }

    /// Makes an independent call.
    async fn read_agreed(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        let call = self.backends.read(ReadRequest {}).independent();
        self.nested(call.into_future()).await
    }

    /// Makes a nested call in a task of its own.
    async fn read_for_write(&self, ctx: &Context, _: ReadRequest) -> Result<State, Status> {
        let front = self.clone();
        let task = async move {
            let call = front.backends.read(ReadRequest {});
            front.nested(call.into_future()).await
        };
        let task = tokio::spawn(ctx.scope(task)).await;
        task.unwrap_or_else(|error| Err(Status::internal(error.to_string())))
    }

    /// Makes a nested call to one node.
    async fn read_no_qc(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        let node = self.backends.nodes().next();
        let node = node.ok_or(Status::internal("there is no node"))?;
        let read = node.read_no_qc(ReadRequest {}).await;
        read.map_err(|error| error.into_status())
    }

    async fn write(&self, _: &Context, _: State) -> Result<WriteResponse, Status> {
        Err(Status::unimplemented("the tests only read"))
    }

    async fn write_per_node(&self, _: &Context, _: State) -> Result<WriteResponse, Status> {
        Err(Status::unimplemented("the tests only read"))
    }

    async fn write_no_qc(&self, _: &Context, _: State) -> Result<WriteResponse, Status> {
        Err(Status::unimplemented("the tests only read"))
    }
}

/// A front end with three backends that reply once the gate is open.
struct Fixture {
    cluster: Cluster,
    gate: Gate,
    ended: Events<Ended>,
    front: RegisterNode,
    _systems: Systems,
}

async fn fixture(transport: Transport) -> Fixture {
    let gate = Gate::closed();
    let behaviours = [(); 3].map(|()| Behaviour::AnswerAfter(gate.clone()));
    let cluster = Cluster::start(transport, behaviours);
    let (send, ended) = Events::channel();
    let front = Arc::new(Front {
        backends: cluster.register(3, Count(2)).await,
        ended: send,
    });
    let configure = move |_, builder: gorums_runtime::SystemBuilder| {
        builder.manager(|manager| manager.transport(transport))
    };
    let systems = testing::systems_with(1, configure, move |_| {
        RegisterReplicaServer::shared(Arc::clone(&front))
    });
    let systems = systems.await.expect("it starts");
    let register = RegisterConfiguration::new(systems.system(NodeId::new(1)).configuration());
    let front = register.nodes().next().expect("a node");
    Fixture {
        cluster,
        gate,
        ended,
        front,
        _systems: systems,
    }
}

/// Calls the quorum method `M` on the front end as a node call.
async fn call<M>(front: &RegisterNode, timeout: Option<Duration>, _: M) -> Result<M::Reply, Code>
where
    M: gorums_runtime::Method<Request = ReadRequest, Reply = State>,
{
    let node = front.as_node().clone();
    let caller = gorums_runtime::codegen::NodeCaller::new(node);
    let call = gorums_runtime::NodeCall::<M>::new(&caller, ReadRequest {});
    let call = match timeout {
        Some(timeout) => call.with_timeout(timeout),
        None => call,
    };
    call.await.map_err(|error| error.code())
}

#[tokio::test(start_paused = true)]
async fn nested_call_inherits_the_parent_deadline() {
    use tests::register::register_gorums::methods::{Read, ReadForWrite, ReadNoQc};
    on_both(async |transport| {
        let mut fixture = fixture(transport).await;
        let start = Instant::now();
        let outer = call(&fixture.front, Some(SECOND), Read).await;
        assert_eq!(outer, Err(Code::DeadlineExceeded));
        let ended = fixture.ended.next().await.expect_err("the gate is closed");
        assert_eq!(ended.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(start.elapsed().as_secs(), 1);
        // The deadline also applies in a task spawned with `Context::scope`.
        let outer = call(&fixture.front, Some(SECOND), ReadForWrite).await;
        assert_eq!(outer, Err(Code::DeadlineExceeded));
        let ended = fixture.ended.next().await.expect_err("the gate is closed");
        assert_eq!(ended.kind(), QuorumCallErrorKind::DeadlineExceeded);
        let outer = call(&fixture.front, Some(SECOND), ReadNoQc).await;
        assert_eq!(outer, Err(Code::DeadlineExceeded));
        fixture.cluster.wait_for(&[1, 2, 3], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nested_call_is_cancelled_with_its_parent() {
    use tests::register::register_gorums::methods::{Read, ReadForWrite};
    on_both(async |transport| {
        let mut fixture = fixture(transport).await;
        for scoped in [false, true] {
            let front = &fixture.front;
            let calling: std::pin::Pin<Box<dyn Future<Output = _>>> = if scoped {
                Box::pin(call(front, None, ReadForWrite))
            } else {
                Box::pin(call(front, None, Read))
            };
            tokio::select! {
                outcome = calling => panic!("the gate is closed: {outcome:?}"),
                () = fixture.cluster.wait_for(&[1, 2, 3], arrived) => {}
            }
            let ended = fixture
                .ended
                .next()
                .await
                .expect_err("the parent was cancelled");
            assert_eq!(ended.kind(), QuorumCallErrorKind::Cancelled);
            fixture.cluster.wait_for(&[1, 2, 3], cancelled).await;
        }
    })
    .await;
}

/// Makes nested `responses` and one-way calls and reports their error codes.
struct Spread {
    backends: RegisterConfiguration<Count>,
    failed: mpsc::UnboundedSender<Vec<Code>>,
}

impl PingerReplica for Spread {
    async fn ping(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        let caller = Caller::new(self.backends.configuration(), ());
        let call = AggregateCall::<methods::Read>::new(&caller, ReadRequest {});
        let outcomes: Vec<_> = call.responses().collect().await;
        let failed = outcomes.iter().filter_map(|(_, it)| it.as_ref().err());
        // The test may have ended.
        let _ = self.failed.send(failed.map(NodeError::code).collect());
        Ok(Pong::default())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        let caller = Caller::new(self.backends.configuration(), ());
        let call = MulticastCall::<methods::Write>::new(&caller, state("a", 1));
        let error = call.start().await.expect_err("nobody answers");
        let node = NodeCaller::new(self.backends.nodes().next().expect("one").as_node().clone());
        let one = Unicast::start::<methods::Write>(&node, state("b", 2)).await;
        let errors = error.errors().iter().chain(one.as_ref().err());
        let _ = self.failed.send(errors.map(NodeError::code).collect());
        Ok(Pong::default())
    }
}

#[tokio::test(start_paused = true)]
async fn nested_responses_and_one_way_calls_end_with_their_parent() {
    on_both(async |transport| {
        let gate = Gate::closed();
        let mut cluster = Cluster::start(transport, [Behaviour::AnswerAfter(gate)]);
        cluster.network.silence(2);
        let (failed, mut codes) = Events::channel();
        let backends = cluster.register(2, Count(2)).await;
        let network = Network::new(transport);
        network.serve(1, PingerReplicaServer::new(Spread { backends, failed }));
        let manager = network.manager(1).connect_lazy().await.expect("an address");
        let pinger = PingerConfiguration::new(manager.configuration());
        let front = NodeCaller::new(manager.nodes().next().expect("a node"));

        let late = NodeCall::<pings::Ping>::new(&front, Ping {})
            .with_timeout(SECOND)
            .await;
        late.expect_err("the gate is closed");
        let late = codes.next().await;
        assert!(
            late.iter().all(|code| *code == Code::DeadlineExceeded),
            "{late:?}"
        );
        let dropped = NodeCall::<pings::Ping>::new(&front, Ping {}).start();
        cluster.wait_for(&[1], arrived).await;
        drop(dropped);
        let dropped = codes.next().await;
        assert!(dropped.contains(&Code::Cancelled), "{dropped:?}");
        cluster.wait_for(&[1], cancelled).await;

        let dropped = pinger
            .nodes()
            .next()
            .expect("a node")
            .ping_one(Ping {})
            .start();
        tests::settle().await;
        drop(dropped);
        let dropped = codes.next().await;
        assert!(dropped.contains(&Code::Cancelled), "{dropped:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn independent_call_outlives_its_parent() {
    use tests::register::register_gorums::methods::ReadAgreed;
    on_both(async |transport| {
        let mut fixture = fixture(transport).await;
        let outer = call(&fixture.front, Some(SECOND), ReadAgreed).await;
        assert_eq!(outer, Err(Code::DeadlineExceeded));
        tokio::time::sleep(SECOND).await;
        fixture.gate.open();
        fixture.ended.next().await.expect("the replicas answered");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_options_can_be_marked_independent() {
    let mut fixture = fixture(Default::default()).await;
    let independent = CallOptions::replace().independent();
    assert!(format!("{independent:?}").contains("is_independent: true"));
    fixture.gate.open();
    let reply = call(
        &fixture.front,
        None,
        tests::register::register_gorums::methods::Read,
    );
    assert_eq!(reply.await, Ok(state("", 0)));
    fixture.ended.next().await.expect("the replicas answered");
}

#[tokio::test(start_paused = true)]
async fn self_deadlock_error_suggests_release() {
    use tests::register::register_gorums::methods::{Read, ReadForWrite};
    const ADVICE: &str = "call ctx.release() first";
    // A handler that needs replies from all members ends up waiting for itself.
    let all = |system: &System| {
        let mut member = Member::of(system);
        member.register = member.register.with_spec(Count(3));
        RegisterReplicaServer::new(member)
    };
    for systems in [
        members(Default::default(), 1).await,
        testing::systems_with(3, |_, builder| builder, all)
            .await
            .expect("they start"),
    ] {
        systems.connected().await;
        let node = register(&systems.system(NodeId::new(1)));
        let node = node.node(NodeId::new(1)).expect("itself");
        let caller = NodeCaller::new(node.as_node().clone());
        let keeps = || NodeCall::<ReadForWrite>::new(&caller, ReadRequest {});
        let start = Instant::now();
        let kept = keeps().await.expect_err("it waits for itself");
        assert_eq!(kept.code(), Code::Aborted);
        assert!(kept.to_string().contains(ADVICE), "{kept}");
        assert_eq!(start.elapsed().as_secs(), 1);
        let late = keeps().with_timeout(SECOND).await;
        let late = late.expect_err("it waits for itself");
        assert_eq!(late.code(), Code::DeadlineExceeded);
        assert!(late.to_string().contains(ADVICE), "{late}");
        // A handler that releases its dispatch slot does not deadlock.
        let released = call(&node, None, Read).await;
        assert_eq!(released, Ok(State::default()));
    }
}

/// The type of spawned call that a handler awaits.
#[derive(Clone, Copy, Debug)]
enum CallKind {
    Node(Option<Duration>),
    Quorum,
    Correctable,
}

/// Holds its dispatch slot while it awaits a spawned call to its own process.
struct Delegating {
    own: Configuration,
    way: CallKind,
}

impl Delegating {
    async fn start(way: CallKind) -> (Systems, NodeCaller) {
        let delegating = move |system: &System| {
            let own = system.configuration();
            PingerReplicaServer::new(Self { own, way })
        };
        let systems = testing::systems(1, delegating).await.expect("it starts");
        let own = systems.system(NodeId::new(1)).configuration();
        let own = own.nodes().next().expect("itself").clone();
        (systems, NodeCaller::new(own))
    }
}

impl PingerReplica for Delegating {
    async fn ping(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        let caller = Caller::new(self.own.clone(), ());
        let own = AggregateCall::<pings::PingOne>::new(&caller, Ping {});
        match self.way {
            CallKind::Node(timeout) => {
                let node = self.own.nodes().next().expect("itself").clone();
                let own = NodeCall::<pings::PingOne>::new(&NodeCaller::new(node), Ping {});
                let own = match timeout {
                    Some(timeout) => own.with_timeout(timeout),
                    None => own,
                };
                own.start().await.map_err(|error| error.into_status())
            }
            CallKind::Quorum => Ok(own.first().start().await?),
            CallKind::Correctable => {
                own.correctable(tests::spec::Count(1).levels())
                    .done()
                    .await?;
                Ok(Pong::default())
            }
        }
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        Ok(Pong::default())
    }
}

#[tokio::test(start_paused = true)]
async fn self_deadlock_through_a_spawned_call_is_detected() {
    for way in [
        CallKind::Node(None),
        CallKind::Quorum,
        CallKind::Correctable,
    ] {
        let (_systems, itself) = Delegating::start(way).await;
        let call = NodeCall::<pings::Ping>::new(&itself, Ping {});
        let kept = soon(format!("the end of {way:?}"), call.into_future()).await;
        let kept = kept.expect_err("it waits for itself");
        assert!(kept.to_string().contains("call ctx.release()"), "{kept}");
    }
}

#[tokio::test(start_paused = true)]
async fn timeout_from_a_self_deadlock_suggests_release() {
    // Cover both cases: the parent call or the nested call times out first.
    for timeout in [60 * SECOND, SECOND / 2] {
        let (_systems, itself) = Delegating::start(CallKind::Node(Some(timeout))).await;
        let call = NodeCall::<pings::Ping>::new(&itself, Ping {});
        let late = call
            .with_timeout(SECOND)
            .await
            .expect_err("it waits for itself");
        assert_eq!(late.code(), Code::DeadlineExceeded);
        assert!(late.to_string().contains("call ctx.release()"), "{late}");
    }
}

/// Answers by a call to its own process, which takes three seconds.
struct SlowLocalCaller {
    own: NodeCaller,
    /// Whether the handler eventually releases its dispatch slot.
    releases: bool,
}

impl PingerReplica for SlowLocalCaller {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        let own = NodeCall::<pings::PingOne>::new(&self.own, Ping {});
        let mut own = pin!(own.into_future());
        if self.releases {
            let early = tokio::time::timeout(SECOND / 2, &mut own).await;
            early.expect_err("it waits behind this handler");
            tokio::time::sleep(2 * SECOND).await;
            ctx.release();
        }
        own.await.map_err(|error| error.into_status())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        tokio::time::sleep(3 * SECOND).await;
        Ok(Pong::default())
    }
}

#[tokio::test(start_paused = true)]
async fn local_call_while_blocking_another_members_stream_is_not_a_deadlock() {
    let [one, two] = [1, 2].map(NodeId::new);
    let node = |system: &System, id| {
        let node = system.configuration().node(id).expect("a member").clone();
        NodeCaller::new(node)
    };
    let patient = move |system: &System| {
        let own = node(system, system.id());
        let releases = system.id() == two;
        PingerReplicaServer::new(SlowLocalCaller { own, releases })
    };
    let systems = testing::systems_with(2, |_, builder| builder, patient).await;
    let systems = systems.expect("they start");
    let ping = |from, to| {
        let caller = node(&systems.system(from), to);
        NodeCall::<pings::Ping>::new(&caller, Ping {}).start()
    };
    let calls = [ping(two, one), ping(two, one)];
    for call in calls {
        call.await.expect("its own call goes by another stream");
    }
    let own = ping(one, one).await.expect_err("it waits for itself");
    assert!(own.to_string().contains("ctx.release()"), "{own}");
    ping(two, two).await.expect("it releases its turn");
}
