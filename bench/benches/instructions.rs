//! Instruction counts for the parts of a call: `cargo bench -p gorums-bench --bench instructions`.
#![allow(
    missing_docs,
    unreachable_pub,
    reason = "the macros of gungraun make all public that they write"
)]

mod subjects;

use std::hint::black_box;

use bytes::Bytes;
use gorums_runtime::Transport;
use gorums_runtime::bench::Encoded;
use gungraun::{library_benchmark, library_benchmark_group, main};

use subjects::load::{Case, Load};
use subjects::proto::Payload;
use subjects::quorum_call::Cluster;
use subjects::quorum_function::State;
use subjects::reply_stream::Scanner;
use subjects::{envelope, quorum_function};

/// Calls per measurement, enough to include amortized work.
const CALLS: usize = 100;

/// Creates a request of `bytes` bytes, and warms up this thread's encoder.
fn request(bytes: usize) -> Payload {
    let request = envelope::request(bytes);
    drop(envelope::encoded(&request));
    request
}

#[library_benchmark]
#[benches::bytes(args = [16, 1024], setup = request)]
fn encode_envelope(request: Payload) -> (Payload, Encoded) {
    let message = envelope::encoded(black_box(&request));
    (request, message)
}

#[library_benchmark]
#[benches::bytes(args = [16, 1024], setup = envelope::received)]
fn decode_envelope(message: Bytes) -> Bytes {
    black_box(envelope::decoded(message))
}

#[library_benchmark]
#[benches::nodes(args = [3, 9], setup = quorum_function::states)]
fn decide(states: quorum_function::States) -> Option<State> {
    black_box(quorum_function::decide(states))
}

// The count includes everything that the servers do.
#[library_benchmark]
#[benches::nodes(args = [3, 9], setup = Cluster::start)]
#[benches::deadlines(args = [3], setup = Cluster::with_deadlines)]
#[bench::grpc(Cluster::over(3, Transport::Grpc))]
fn hundred_quorum_calls(cluster: Cluster) -> Cluster {
    cluster.call(CALLS);
    cluster
}

#[library_benchmark]
#[benches::nodes(args = [1], setup = Cluster::start)]
fn hundred_calls_to_one_node(cluster: Cluster) -> Cluster {
    cluster.call_one(CALLS);
    cluster
}

#[library_benchmark]
#[bench::node_stream(Scanner::over(Transport::NodeStream))]
#[bench::grpc(Scanner::over(Transport::Grpc))]
fn thousand_streamed_replies(scanner: Scanner) -> Scanner {
    scanner.scan(1000);
    scanner
}

#[library_benchmark]
#[bench::instant(Load::start(Case::Instant, 3))]
#[bench::ordered_worker(Load::start(Case::OrderedWorker, 3))]
#[bench::concurrent_worker(Load::start(Case::ConcurrentWorker, 3))]
#[bench::metadata(Load::start(Case::Metadata, 3))]
#[bench::changing_metadata(Load::start(Case::ChangingMetadata, 3))]
#[bench::interceptor(Load::start(Case::Interceptor, 3))]
#[bench::each(Load::start(Case::Each, 3))]
#[bench::hedged(Load::start(Case::Hedged, 3))]
fn concurrent_calls(load: Load) -> Load {
    load.run();
    load
}

#[library_benchmark]
#[bench::majority_30(Load::start(Case::Instant, 30))]
#[bench::majority_300(Load::start(Case::Instant, 300))]
#[bench::is_majority_30(Load::start(Case::IsMajority, 30))]
#[bench::is_majority_300(Load::start(Case::IsMajority, 300))]
#[bench::matching_30(Load::start(Case::Matching, 30))]
#[bench::matching_300(Load::start(Case::Matching, 300))]
#[bench::weights_30(Load::start(Case::WeightsWithNodeDown, 30))]
#[bench::weights_300(Load::start(Case::WeightsWithNodeDown, 300))]
#[bench::hedged_30(Load::start(Case::Hedged, 30))]
#[bench::hedged_300(Load::start(Case::Hedged, 300))]
#[bench::three_of_1000(Load::start(Case::ThreeNodes, 1000))]
fn concurrent_calls_to_many_nodes(load: Load) -> Load {
    load.run();
    load
}

library_benchmark_group!(
    name = hot_path;
    benchmarks = encode_envelope, decode_envelope, decide, hundred_quorum_calls, hundred_calls_to_one_node,
        thousand_streamed_replies, concurrent_calls, concurrent_calls_to_many_nodes
);

main!(library_benchmark_groups = hot_path);
