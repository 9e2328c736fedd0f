//! Wall-clock benchmarks of the parts of a call and of the generator:
//! `cargo bench -p gorums-bench --bench time`.

mod generator;
mod subjects;

use divan::Bencher;
use divan::counter::ItemsCount;
use gorums_runtime::Transport;

use subjects::load::{Case, Load};
use subjects::quorum_call::Cluster;
use subjects::reply_stream::Scanner;
use subjects::{envelope, quorum_function};

fn main() {
    divan::main();
}

#[divan::bench(args = [16, 1024, 65536])]
fn encode_envelope(bencher: Bencher<'_, '_>, bytes: usize) {
    let request = envelope::request(bytes);
    bencher.bench(|| envelope::encoded(&request));
}

#[divan::bench(args = [16, 1024, 65536])]
fn decode_envelope(bencher: Bencher<'_, '_>, bytes: usize) {
    let message = envelope::received(bytes);
    bencher.bench(|| envelope::decoded(message.clone()));
}

#[divan::bench(args = [3, 9, 27])]
fn decide(bencher: Bencher<'_, '_>, n: u32) {
    bencher
        .with_inputs(|| quorum_function::states(n))
        .bench_values(quorum_function::decide);
}

#[divan::bench(args = [3, 9])]
fn quorum_call(bencher: Bencher<'_, '_>, n: u32) {
    let cluster = Cluster::start(n);
    bencher.bench_local(|| cluster.call(1));
}

#[divan::bench]
fn quorum_call_with_a_deadline(bencher: Bencher<'_, '_>) {
    let cluster = Cluster::with_deadlines(3);
    bencher.bench_local(|| cluster.call(1));
}

#[divan::bench]
fn call_to_one_node(bencher: Bencher<'_, '_>) {
    let cluster = Cluster::start(1);
    bencher.bench_local(|| cluster.call_one(1));
}

#[divan::bench]
fn thousand_streamed_replies(bencher: Bencher<'_, '_>) {
    let scanner = Scanner::over(Transport::NodeStream);
    bencher.bench_local(|| scanner.scan(1000));
}

#[divan::bench(args = [
    Case::Instant,
    Case::OrderedWorker,
    Case::ConcurrentWorker,
    Case::Metadata,
    Case::ChangingMetadata,
    Case::Interceptor,
    Case::Each,
    Case::Hedged,
])]
fn concurrent_calls(bencher: Bencher<'_, '_>, case: Case) {
    let load = Load::start(case, 3);
    bencher.bench_local(|| load.run());
}

#[divan::bench(sample_count = 10, args = [
    Case::Instant,
    Case::IsMajority,
    Case::Matching,
    Case::WeightsWithNodeDown,
    Case::Hedged,
    Case::ThreeNodes,
])]
fn concurrent_calls_to_300_nodes(bencher: Bencher<'_, '_>, case: Case) {
    let load = Load::start(case, 300);
    bencher.bench_local(|| load.run());
}

#[divan::bench(args = [250, 500, 1000, 2000], sample_count = 10, sample_size = 1)]
fn generate(bencher: Bencher<'_, '_>, methods: usize) {
    let descriptors = generator::descriptors(methods);
    bencher
        .counter(ItemsCount::new(methods))
        .bench_local(|| generator::code(&descriptors));
}
