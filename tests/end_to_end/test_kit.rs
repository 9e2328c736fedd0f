//! `testing::Servers`.

use gorums_runtime::NodeId;
use gorums_runtime::testing::{Link, Servers};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::{MS, on_both};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn each_server_has_its_own_link_and_end() {
    on_both(async |transport| {
        let cluster = Cluster::start(0);
        let links = [1, 10, 100].map(|ms| Link::new().with_delay(ms * MS));
        let servers = Servers::start((1..).map(|it| cluster.router(it)).zip(links));
        let manager = servers.client().transport(transport).connect().await;
        let all = NumberedConfiguration::new(manager.expect("all are up").configuration());
        all.aggregate(request(1)).all().await.expect("all are up");
        let first_reply = async || {
            let start = Instant::now();
            let reply = all.aggregate(request(2)).first().await;
            reply.map(|_| start.elapsed()).ok()
        };
        assert_eq!(first_reply().await, Some(2 * MS));
        servers.kill(NodeId::new(1));
        assert_eq!(first_reply().await, Some(20 * MS));
        let ended = servers.shutdown(NodeId::new(2)).await;
        ended.expect("a clean shutdown");
        assert_eq!(first_reply().await, Some(200 * MS));
        servers.kill(NodeId::new(3));
        assert_eq!(first_reply().await, None);
    })
    .await;
}
