//! The view that interceptors and metrics have of rejected calls and of stragglers.

use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::interceptors::{
    CallOutcome, CallWatch, ClientCall, ClientInterceptor, NodeOutcome,
};
use gorums_runtime::metrics::{Metrics, Value};
use gorums_runtime::{CallOptions, Transport};
use tests::disk_replica::{Cluster, EMPTY, IDS};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{self, request};
use tests::{MS, on_both};
use tonic::{Code, Status};

/// An interceptor that reports the end of each call, and rejects the replies of node 3.
#[derive(Clone)]
struct Recorder(Sender<(CallOutcome, Duration)>);

impl ClientInterceptor for Recorder {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(self.clone())))
    }
}

impl CallWatch for Recorder {
    fn node(&mut self, outcome: &mut NodeOutcome<'_>) {
        if outcome.node_id() == IDS[2] {
            outcome.reject(Status::data_loss("bad signature"));
        }
    }

    fn end(&mut self, outcome: CallOutcome, elapsed: Duration) {
        self.0.send((outcome, elapsed)).expect("a receiver");
    }
}

fn measured_calls(metrics: &Metrics, outcome: CallOutcome) -> u64 {
    let families = metrics.snapshot().into_iter();
    families
        .filter(|family| family.description.name == "rpc.client.call.duration")
        .flat_map(|family| family.samples)
        .filter(|sample| sample.labels.iter().any(|label| label.1 == outcome.name()))
        .map(|sample| match sample.value {
            Value::Histogram(buckets) => buckets.count(),
            _ => 0,
        })
        .sum()
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_call_on_a_closed_manager_is_observed() {
    on_both(async |transport| {
        let cluster = numbered_replica::Cluster::start_on(transport, 2);
        let (metrics, (sender, ends)) = (Metrics::new(), channel());
        let builder = cluster.network.manager(2).metrics(&metrics);
        let manager = builder.intercept(Recorder(sender)).connect().await;
        let manager = manager.expect("all are up");
        let numbered = NumberedConfiguration::new(manager.configuration());
        let node = numbered.nodes().next().expect("a node");
        manager.close();

        let call = || numbered.aggregate(request(1));
        assert!(!call().all().await.expect_err("closed").may_be_handled());
        call()
            .correctable(tests::spec::Count(2).levels())
            .done()
            .await
            .expect_err("closed");
        assert_eq!(call().responses().count().await, 2);
        let error = node.call(request(1)).await.expect_err("closed");
        assert!(!error.may_be_handled());
        node.unicast(request(1)).await.expect_err("closed");
        numbered.multicast(request(1)).await.expect_err("closed");

        let outcomes: Vec<_> = ends.try_iter().map(|(outcome, _)| outcome).collect();
        assert_eq!(
            outcomes,
            [[CallOutcome::Closed; 3], [CallOutcome::Failed; 3]].concat()
        );
        assert_eq!(measured_calls(&metrics, CallOutcome::Closed), 3);
        assert_eq!(measured_calls(&metrics, CallOutcome::Failed), 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn interceptors_check_the_rest_and_see_the_time_of_the_decision() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 100]);
    let (sender, ends) = channel();
    let options = CallOptions::replace().with_interceptor(Recorder(sender));
    let disk = cluster.client().await.with_options(options);
    let decided = disk.read(EMPTY).majority().with_rest().await;
    let (_, rest) = decided.expect("a majority");
    let codes = rest.map(|(_, response)| response.expect_err("rejected").code());
    assert_eq!(codes.collect::<Vec<_>>().await, [Code::DataLoss]);
    let (outcome, elapsed) = ends.try_recv().expect("the call has ended");
    assert_eq!(outcome, CallOutcome::Decided);
    assert!(elapsed < 10 * MS && ends.try_recv().is_err());
}
