//! The text of errors: a node cannot add lines to it, and a shared cause appears once.

use gorums_runtime::errors::TlsError;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::on_both;
use tonic::Status;

const FORGED: &str = "ä \"a\\b\"\r\nERROR \u{1b}[2J\u{85}\u{2028}\u{202e}";
const ESCAPED: &str = r#"ä "a\b"\r\nERROR \u{1b}[2J\u{85}\u{2028}\u{202e}"#;

/// An interceptor that fails every call.
struct Fail(Status);

impl ServerInterceptor for Fail {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, _: ServerCall, _: Next<'_>) -> Result<AnyMessage, Status> {
        Err(self.0.clone())
    }
}

fn fail_with(cluster: &Cluster, number: u8, status: Status) {
    let router = cluster.router(number).intercept(Fail(status));
    cluster.network.serve(number, router);
}

#[tokio::test(start_paused = true)]
async fn node_text_is_escaped_but_its_status_is_not() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 0);
        fail_with(&cluster, 1, Status::aborted(FORGED));
        let call = cluster.numbered(1).await.quorum(request(1)).await;
        let error = call.expect_err("it fails");
        let expected = format!("node 1 (10.0.0.1:4000): Aborted: {ESCAPED}");
        let node = error.errors()[0].clone();
        assert_eq!(node.status().message(), FORGED);
        assert_eq!(node.to_string(), expected);
        assert_eq!(format!("{node:?}"), expected);
        assert!(error.to_string().ends_with(&expected), "{error}");

        // A handler that passes the error on does not cause a second round of escapes.
        fail_with(&cluster, 1, node.into());
        let call = cluster.numbered(1).await.quorum(request(1)).await;
        let error = call.expect_err("it fails");
        assert!(error.to_string().ends_with(&expected), "{error}");
    })
    .await;
}

#[test]
fn certificate_names_are_escaped() {
    let error = TlsError::WrongName {
        expected: "a.test".to_owned(),
        names: vec![FORGED.to_owned()],
    };
    assert!(error.to_string().contains(ESCAPED), "{error}");
}

#[tokio::test(start_paused = true)]
async fn node_errors_are_grouped_by_cause() {
    let cluster = Cluster::start(0);
    let ids: Vec<_> = (4..=33).map(|id| id.to_string()).collect();
    let error = cluster.network.manager(33).connect().await;
    assert_eq!(
        error.expect_err("all are down").to_string(),
        format!(
            "cannot connect to 33 of 33 nodes: nodes 1 (10.0.0.1:4000), 2 (10.0.0.2:4000), \
             3 (10.0.0.3:4000), {}: Unavailable: connection refused; \
             use `ManagerBuilder::connect_lazy` if nodes may be down",
            ids.join(", ")
        )
    );

    fail_with(&cluster, 1, Status::aborted("busy"));
    fail_with(&cluster, 2, Status::aborted("stale"));
    fail_with(&cluster, 3, Status::aborted("busy"));
    fail_with(&cluster, 4, Status::internal("busy"));
    let manager = cluster.network.manager(4).connect().await;
    let service = NumberedConfiguration::new(manager.expect("all are up").configuration());
    let call = service.aggregate(request(1)).threshold(1).await;
    let error = call.expect_err("all fail");
    assert_eq!(error.errors().len(), 4);
    let text = error.to_string();
    let (_, list) = text.split_once("errors: 4): ").expect(&text);
    let mut groups: Vec<_> = list.split("; ").collect();
    groups.sort_unstable();
    assert_eq!(
        groups,
        [
            "node 2 (10.0.0.2:4000): Aborted: stale",
            "node 4 (10.0.0.4:4000): Internal: busy",
            "nodes 1 (10.0.0.1:4000), 3 (10.0.0.3:4000): Aborted: busy",
        ]
    );
}
