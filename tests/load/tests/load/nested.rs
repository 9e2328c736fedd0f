//! Members that call each other from more handlers than the default limit allows.

use gorums_runtime::codegen::NodeCaller;
use gorums_runtime::{Context, NodeCall, NodeId, System, testing};
use tests::golden::no_package::pinger_gorums::{
    PingerReplica, PingerReplicaServer, methods as pings,
};
use tests::golden::no_package::{Ping, Pong};
use tests::{SECOND, on_both};
use tonic::Status;

/// Answers by a call to the other member: 1 calls 2, which calls 1, which calls 2.
struct Relay {
    other: NodeCaller,
    /// Whether this is member 2, which receives the first call.
    is_second: bool,
}

impl PingerReplica for Relay {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        ctx.release();
        let relayed = if self.is_second {
            NodeCall::<pings::Ping>::new(&self.other, Ping {}).await
        } else {
            NodeCall::<pings::PingOne>::new(&self.other, Ping {}).await
        };
        relayed.map_err(|error| error.into_status())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        Ok(Pong::default())
    }
}

#[tokio::test(start_paused = true)]
async fn nested_calls_do_not_deadlock_at_the_handler_limit() {
    const CALLS: usize = 1100;
    on_both(async |transport| {
        let [one, two] = [1, 2].map(NodeId::new);
        let caller = |system: &System, id| {
            let node = system.configuration().node(id).expect("a member").clone();
            NodeCaller::new(node)
        };
        let relay = move |system: &System| {
            let is_second = system.id() == two;
            let other = caller(system, if is_second { one } else { two });
            PingerReplicaServer::new(Relay { other, is_second })
        };
        let configure = move |_, builder: gorums_runtime::SystemBuilder| {
            builder.manager(|manager| manager.transport(transport))
        };
        let systems = testing::systems_with(2, configure, relay).await;
        let systems = systems.expect("they start");
        let second = caller(&systems.system(one), two);
        let ping = |_| {
            let call = NodeCall::<pings::Ping>::new(&second, Ping {});
            call.with_timeout(5 * SECOND).start()
        };
        let calls: Vec<_> = (0..CALLS).map(ping).collect();
        for call in calls {
            call.await.expect("it is answered");
        }
    })
    .await;
}
