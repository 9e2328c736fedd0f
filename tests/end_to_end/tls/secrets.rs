//! Errors and `Debug` output contain neither key material nor metadata values.

use std::error::Error;
use std::fmt::Debug;

use gorums_runtime::{CallOptions, Context, Credentials};
use tests::authority::Authority;
use tests::golden::no_package::pinger_gorums::{
    PingerConfiguration, PingerReplica, PingerReplicaServer,
};
use tests::golden::no_package::{Ping, Pong};
use tests::network::Network;
use tests::{on_both, sample};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

const TOKEN: &str = "s3cr3t-t0k3n";

/// Asserts that `value` prints no 8 bytes of `secret`, as text or as numbers.
#[track_caller]
fn assert_hides(secret: &str, value: &dyn Debug) {
    let shown = format!("{value:?}");
    for part in secret.as_bytes().windows(8) {
        assert!(!shown.contains(&*String::from_utf8_lossy(part)), "{shown}");
        assert!(
            !shown.contains(format!("{part:?}").trim_matches(['[', ']'])),
            "{shown}"
        );
    }
}

/// Formats an error and its sources in both ways.
fn report(error: &dyn Error) -> String {
    let sources = error.source().map(report).unwrap_or_default();
    format!("{error} {error:?} {sources}")
}

#[test]
fn a_damaged_or_misplaced_key_is_never_quoted() {
    let authority = Authority::new();
    let ((own, key), ca) = (authority.issue_pem(&["localhost"]), authority.pem());
    let secret: String = key.lines().filter(|line| !line.starts_with('-')).collect();
    let mut rng = fastrand::Rng::with_seed(1);
    for _ in sample(0..200, 5) {
        let separator = rng.choice(["\n", " ", "", ","]).expect("one");
        let mut damaged = format!("{key}{own}").replace('\n', separator);
        let at = rng.usize(..key.len());
        damaged.replace_range(at..at + rng.usize(..8), "");
        for [own, key, ca] in [
            [&own, &damaged, &ca],
            [&damaged, &key, &ca],
            [&own, &key, &damaged],
        ] {
            let builder = Credentials::builder().certificate(own, key).authorities(ca);
            let built = builder.clone().build().map_err(|error| report(&error));
            assert_hides(&secret, &(builder, built));
        }
    }
}

fn token(key: &'static str) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    metadata.insert(key, TOKEN.parse().expect("ASCII"));
    metadata
}

/// A replica that fails with a token of its own, and with its printed context as the message.
struct Rejecting;

impl PingerReplica for Rejecting {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        Err(Status::with_metadata(
            Code::Aborted,
            format!("{ctx:?}"),
            token("of-server"),
        ))
    }

    async fn ping_one(&self, ctx: &Context, request: Ping) -> Result<Pong, Status> {
        self.ping(ctx, request).await
    }
}

#[tokio::test(start_paused = true)]
async fn metadata_values_are_never_printed() {
    on_both(async |transport| {
        let network = Network::new(transport);
        network.serve(1, PingerReplicaServer::new(Rejecting));
        let builder = network.manager(1).metadata(token("of-manager"));
        let manager = builder.clone().connect().await.expect("it is up");
        let options = CallOptions::replace().with_metadata(token("of-call"));
        let pinger =
            PingerConfiguration::new(manager.configuration()).with_options(options.clone());
        let node = pinger.nodes().next().expect("a node");
        let call = node.ping_one(Ping::default());
        assert_hides(TOKEN, &(&builder, &options, &pinger, &node, &call));

        let error = call.await.expect_err("it is rejected");
        let node = node.as_node();
        assert_hides(
            TOKEN,
            &(report(&error), node.last_error(), node.channel(), &manager),
        );
        let status = error.status();
        assert!(status.message().contains("of-manager") && status.message().contains("of-call"));
        assert_eq!(status.metadata().get("of-server").expect("a token"), TOKEN);
    })
    .await;
}
