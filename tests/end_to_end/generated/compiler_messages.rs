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
    let owned =
        "aggregates.read_qc(Default::default()).correctable(tests::spec::Count(2).levels())";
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
            &["`grace` needs an ending", "`progress.done_waiting(limit)`"],
        );
    }
}

#[test]
fn ending_that_counts_streaming_nodes_needs_a_choice() {
    let call = "aggregates.watch(Default::default())";
    for ending in [
        "majority()",
        "all()",
        "threshold(2)",
        "quorum_of(&configuration.majority())",
        "quorum(|_| Some(()))",
        "quorum_with_progress(|_, _| Some(()))",
    ] {
        assert_says(
            &format!("{call}.{ending}"),
            &format!("({call}.whole_streams().{ending}, {call}.until_first_reply().{ending})"),
            &[
                "add `.whole_streams()` or `.until_first_reply()` before this",
                "`.replies_so_far()`",
            ],
        );
    }

    for (wrong, part) in [
        ("first()", "`first` needs this choice"),
        ("whole_streams().first()", "no method named `first`"),
        ("replies_so_far().majority()", "when a node counts"),
    ] {
        assert_says(
            &format!("{call}.{wrong}"),
            &format!("{call}.until_first_reply().first()"),
            &[part],
        );
    }
}

#[test]
fn filtered_replies_cannot_become_a_collection_of_their_own() {
    let function =
        |body| format!("each.quorum(|replies| {{ {body}; Some(replies.is_majority()) }})");
    for (wrong, right, part) in [
        (
            "*replies = replies.take_all().into_iter().filter(|it| it.1 > 0).collect()",
            "replies.retain(|_, reply| *reply > 0)",
            "cannot be built from an iterator",
        ),
        (
            "std::mem::take(replies)",
            "replies.take_collection()",
            "Default",
        ),
    ] {
        assert_says(&function(wrong), &function(right), &[part]);
    }
}

#[test]
fn options_say_whether_they_keep_those_of_the_handle() {
    let options =
        |name| format!("register.with_options(tests::gorums_runtime::CallOptions::{name}())");
    for (wrong, right) in [("new", "inherit"), ("default", "replace")] {
        assert_says(&options(wrong), &options(right), &["error[E0599]"]);
    }
}

#[test]
fn updates_cannot_outlive_their_correctable() {
    let call = "aggregates.read_qc(Default::default()).correctable(tests::spec::Count(2).levels())";
    assert_says(
        &format!("{{ let updates = {call}.updates(); drop(updates) }}"),
        &format!("{{ let read = {call}; drop(read.updates()) }}"),
        &["temporary value dropped while borrowed"],
    );
}

#[test]
fn node_has_the_unary_methods_of_its_configuration() {
    assert_says(
        "aggregates.nodes().map(|node| node.watch(Default::default()))",
        "register.nodes().map(|node| node.write(State::default()))",
        &["no method named `watch`"],
    );
}

#[test]
fn code_for_a_newer_runtime_fails_with_the_required_version() {
    let error = |version| {
        format!(
            "error[E0425]: cannot find value `NEEDS_GORUMS_RUNTIME_{version}_OR_LATER` in module `gorums_runtime::codegen`"
        )
    };
    assert!(TROUBLESHOOTING.contains(&error("0_3_0")));

    // A newer generator also implements methods that this runtime's traits lack.
    let code = include_str!("../../../golden/progress.rs")
        .replace("_RUNTIME_0_3_0_", "_RUNTIME_99_0_0_")
        .replace("fn decider(", "fn later_method(");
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
