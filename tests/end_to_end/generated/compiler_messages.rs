//! Compiler diagnostics for common mistakes.

use super::rustc::compile;

const TROUBLESHOOTING: &str = include_str!("../../../docs/troubleshooting.md");

const CALLER: &str = "
    use tests::golden::aggregates::aggregates_gorums::AggregatesConfiguration;
    use tests::gorums_runtime::calls::EachCall;
    use tests::gorums_runtime::{Configuration, System, Thrifty};
    use tests::register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
    use tests::register::register_gorums::{RegisterReplica, RegisterReplicaServer};
    use tests::register::{ReadRequest, State};

    pub fn spawn(_: impl Future<Output: Send> + Send + 'static) {}

    pub async fn caller(
        configuration: Configuration,
        register: RegisterConfiguration<impl RegisterQuorumSpec>,
        system: System,
        replica: impl RegisterReplica,
        thrifty: Thrifty,
        aggregates: AggregatesConfiguration,
        each: EachCall<u8>,
    ) {
        let _ = LINE;
    }
";

/// Checks that `right` compiles and that `wrong` fails with a message containing all `parts`.
fn assert_says(wrong: &str, right: &str, parts: &[&str]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let output = compile(
        directory.path(),
        &["--emit=metadata"],
        &CALLER.replace("LINE", right),
    );
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");

    let output = compile(
        directory.path(),
        &["--emit=metadata"],
        &CALLER.replace("LINE", wrong),
    );
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    for part in parts {
        assert!(printed.contains(part), "{part} is missing: {printed}");
    }
}

#[test]
fn missing_quorum_spec_suggests_with_spec() {
    assert_says(
        "RegisterConfiguration::new(configuration).read(ReadRequest {})",
        "RegisterConfiguration::new(configuration).with_spec(tests::spec::Count(2)).read(ReadRequest {})",
        &[
            "`()` has no quorum functions for the service `register.Register`",
            "this needs a `RegisterQuorumSpec`",
            "add one with `with_spec`: `RegisterConfiguration::new(members).with_spec(spec)`",
        ],
    );
}

#[test]
fn spawning_an_unstarted_call_suggests_start() {
    assert_says(
        "spawn(register.read(ReadRequest {}))",
        "spawn(register.read(ReadRequest {}).into_future())",
        &["is a call that has not started", "write `call.start()`"],
    );
}

#[test]
fn serving_a_bare_replica_suggests_the_generated_server() {
    assert_says(
        "system.serve(replica)",
        "system.serve(RegisterReplicaServer::new(replica))",
        &[
            "cannot be served as it is",
            "`StorageReplicaServer::new(replica)`",
        ],
    );
}

#[test]
fn a_thrifty_call_needs_an_idempotent_method() {
    assert_says(
        "register.write(State::default()).with_thrifty(&thrifty)",
        "register.read(ReadRequest {}).with_thrifty(&thrifty)",
        &[
            "Write` cannot be thrifty",
            "add `option idempotency_level = IDEMPOTENT;`",
        ],
    );
}

#[test]
fn awaiting_a_call_without_an_ending_suggests_one() {
    for call in [
        "aggregates.read_qc(Default::default())",
        "aggregates.read_async(Default::default())",
        "each",
    ] {
        assert_says(
            &format!("{call}.await"),
            &format!("{call}.majority().await"),
            &[
                "this call needs an ending",
                "`.majority()`",
                "keep the `.await`",
            ],
        );
    }
}

#[test]
fn awaiting_a_correctable_suggests_done() {
    let owned = "aggregates.read_qc(Default::default()).correctable(2)";
    for call in [owned, &format!("(&{owned})")] {
        assert_says(
            &format!("{call}.await"),
            &format!("{call}.done().await"),
            &["add `.done()` before this", "keep the `.await`"],
        );
    }
}

#[test]
fn grace_on_a_quorum_function_suggests_done_waiting() {
    for call in [
        "register.read(ReadRequest {})",
        "aggregates.read_qc(Default::default()).quorum(|replies| replies.take_first())",
        "each.quorum(|replies| replies.take_first())",
    ] {
        assert_says(
            &format!("{call}.grace(|elapsed| elapsed)"),
            call,
            &["`grace` needs an ending", "`replies.done_waiting(limit)`"],
        );
    }
}

#[test]
fn grace_infers_the_result_of_a_closure() {
    let collect = "quorum(|replies| Some(replies.take_all().into_iter().collect()))";
    for call in ["aggregates.read_qc(Default::default())", "each"] {
        assert_says(
            &format!("{call}.{collect}.await.map(|all| all.is_majority())"),
            &format!(
                "{call}.{collect}.grace(|elapsed| elapsed).await.map(|all| all.is_majority())"
            ),
            &["type annotations needed"],
        );
    }
}

#[test]
fn code_for_a_newer_runtime_fails_with_the_required_version() {
    let error = |version| {
        format!(
            "error[E0425]: cannot find value `NEEDS_GORUMS_RUNTIME_{version}_OR_LATER` in module `gorums_runtime::codegen`"
        )
    };
    assert!(TROUBLESHOOTING.contains(&error("0_2_0")));

    // A newer generator also implements methods that this runtime's traits lack.
    let code = include_str!("../../../golden/register.rs")
        .replace("_RUNTIME_0_2_0_", "_RUNTIME_99_0_0_")
        .replace("fn observes_progress(", "fn later_method(");
    let code = format!(
        "extern crate self as gorums_runtime; pub use tests::gorums_runtime::*; mod generated {{ {code} }}"
    );

    let directory = tempfile::tempdir().expect("a temporary directory");
    let output = compile(directory.path(), &["--emit=metadata"], &code);
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains(&error("99_0_0")), "{printed}");
    assert!(printed.contains("is not a member of trait"), "{printed}");
}

#[test]
fn troubleshooting_page_quotes_the_compiler() {
    let replica = "{
        use tests::golden::relab_import::{Reply, Request, relab_gorums::RelabReplica};
        use tests::gorums_runtime::{Context, tonic};

        struct Replica;

        #[tonic::async_trait]
        impl RelabReplica for Replica {
            async fn get(&self, _: &Context, _: Request) -> Result<Reply, tonic::Status> {
                Ok(Reply::default())
            }
        }
    }";

    for (wrong, right, quote) in [
        (
            replica,
            &*replica.replace("#[tonic::async_trait]", ""),
            "error[E0195]: lifetime parameters or bounds on method",
        ),
        (
            "register.read_no_qc(ReadRequest {})",
            "register.nodes().map(|node| node.read_no_qc(ReadRequest {}))",
            "error[E0599]: no method named",
        ),
        (
            "register.read(ReadRequest {}).majority().await",
            "register.read(ReadRequest {}).await",
            "error[E0599]: no method named `majority` found for struct",
        ),
    ] {
        assert_says(wrong, right, &[quote]);
        assert!(TROUBLESHOOTING.contains(quote), "{quote}");
    }
}
