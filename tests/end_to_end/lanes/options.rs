//! How the options of a manager, a handle and a call combine.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor};
use gorums_runtime::{CallOptions, Manager};
use tests::SECOND;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::lanes::fixture::connect;

/// A call's timeout and its number of metadata entries.
type Seen = (Option<Duration>, usize);

#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<Seen>>>);

impl Recorder {
    fn take(&self) -> Vec<Seen> {
        std::mem::take(&mut self.0.lock().expect("no panic"))
    }
}

impl ClientInterceptor for Recorder {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let seen = (call.remaining(), call.metadata_mut().len());
        self.0.lock().expect("no panic").push(seen);
        Ok(None)
    }
}

#[tokio::test(start_paused = true)]
async fn default_timeout_applies_to_calls_without_their_own() {
    let (cluster, recorder) = (Cluster::start(1), Recorder::default());
    let builder = cluster.network.manager(1).intercept(recorder.clone());
    let (manager, _) = connect(builder.default_timeout(SECOND)).await;
    for (options, expected) in [
        (CallOptions::replace(), Some(SECOND)),
        (
            CallOptions::replace().with_timeout(9 * SECOND),
            Some(9 * SECOND),
        ),
        (CallOptions::replace().with_timeout(Duration::MAX), None),
    ] {
        let all = NumberedConfiguration::new(manager.configuration()).with_options(options);
        let node = all.nodes().next().expect("a node");
        all.aggregate(request(1)).all().await.expect("a reply");
        all.multicast(request(2)).await.expect("it is sent");
        node.call(request(3)).await.expect("a reply");
        node.unicast(request(4)).await.expect("it is sent");
        assert_eq!(recorder.take(), [(expected, 0); 4]);
    }
}

#[tokio::test(start_paused = true)]
async fn inherited_options_extend_a_handle_and_others_replace_them() {
    let (cluster, recorder) = (Cluster::start(1), Recorder::default());
    let mut metadata = MetadataMap::new();
    metadata.insert("token", 1.into());
    let base = CallOptions::replace()
        .with_timeout(SECOND)
        .with_metadata(metadata)
        .with_interceptor(recorder.clone());
    let all = cluster.numbered(1).await.with_options(base);
    let node = all.nodes().next().expect("a node");
    for (options, expected) in [
        (CallOptions::inherit().group(2), vec![(Some(SECOND), 2); 2]),
        (
            CallOptions::inherit().with_timeout(2 * SECOND),
            vec![(Some(2 * SECOND), 1); 2],
        ),
        (CallOptions::replace().group(2), vec![(None, 1)]),
    ] {
        let options = options.with_interceptor(recorder.clone());
        all.with_options(options.clone())
            .quorum(request(1))
            .await
            .expect("a reply");
        assert_eq!(recorder.take(), expected);
        node.with_options(options)
            .call(request(2))
            .await
            .expect("a reply");
        assert_eq!(recorder.take(), expected);
    }
}

#[tokio::test]
async fn endpoint_closure_may_change_the_manager() {
    let slot = Arc::new(OnceLock::<Manager>::new());
    let weak = Arc::downgrade(&slot);
    let builder = Manager::builder()
        .nodes([(1, "127.0.0.1:1")])
        .endpoint(move |node, endpoint| {
            if let Some(manager) = weak.upgrade().expect("the test runs").get() {
                let _ = manager.remove_node(node.id);
            }
            endpoint
        });
    let (manager, node) = connect(builder).await;
    slot.set(manager.clone()).expect("empty");
    let address = || manager.node(node.id()).expect("added again").address();
    manager.ensure_node(1, "127.0.0.1:2").expect("valid");
    assert_eq!(address(), "127.0.0.1:2");
    manager
        .set_nodes([(node.id(), "127.0.0.1:3")])
        .expect("valid");
    assert_eq!(address(), "127.0.0.1:3");
}
