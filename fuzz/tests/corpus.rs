//! Runs each target on its corpus and on mutations of it.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use fastrand::Rng;
use fuzz::{TARGETS, Target};

/// The run time per target if `FUZZ_SECONDS` is not set.
const DEFAULT_SECONDS: u64 = 3;

#[test]
fn frames_hold_on_mutations_of_the_corpus() {
    try_target("frames");
}

#[test]
fn frames_hold_on_random_inputs() {
    let target = TARGETS.iter().find(|target| target.name == "frames");
    for seed in 0..1000 {
        let mut random = Rng::with_seed(seed);
        let input = Vec::from_iter((0..random.usize(..1000)).map(|_| random.u8(..)));
        run(target.expect("a target"), &format!("seed {seed}"), &input);
    }
}

#[test]
fn direct_holds_on_mutations_of_the_corpus() {
    try_target("direct");
}

#[test]
fn messages_hold_on_mutations_of_the_corpus() {
    try_target("messages");
}

#[test]
fn server_holds_on_mutations_of_the_corpus() {
    try_target("server");
}

#[test]
fn client_holds_on_mutations_of_the_corpus() {
    try_target("client");
}

#[test]
fn generator_holds_on_mutations_of_the_corpus() {
    try_target("generator");
}

/// A guard that prints how to reproduce the input if the target panics.
struct FailureReporter<'a> {
    target: &'a Target,
    from: &'a str,
    input: &'a [u8],
}

impl Drop for FailureReporter<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            let name = self.target.name;
            let path = env::temp_dir().join(format!("fuzz-{name}"));
            let written = fs::write(&path, self.input);
            eprintln!(
                "{}: the input of {name} is in {path:?} ({written:?})",
                self.from
            );
        }
    }
}

fn try_target(name: &str) {
    let target = TARGETS.iter().find(|target| target.name == name);
    let target = target.expect("a target");
    if let Some(path) = env::var_os("FUZZ_INPUT") {
        return (target.run)(&fs::read(path).expect("the input"));
    }
    let corpus = corpus(name);
    for (file, input) in &corpus {
        run(target, file, input);
    }
    let seed = variable("FUZZ_SEED").unwrap_or(0);
    let seconds = Duration::from_secs(variable("FUZZ_SECONDS").unwrap_or(DEFAULT_SECONDS));
    let begin = Instant::now();
    let mut runs: u64 = 0;
    while begin.elapsed() < seconds {
        // Seed each input separately, so that `FUZZ_SEED` reproduces it on the first iteration.
        let seed = seed.wrapping_add(runs);
        let mut random = Rng::with_seed(seed);
        let (file, input) = &corpus[random.usize(..corpus.len())];
        let input = (target.mutate)(input, &mut random);
        run(target, &format!("FUZZ_SEED={seed}, of {file}"), &input);
        runs += 1;
    }
    eprintln!(
        "{name}: {} inputs, {runs} mutations from FUZZ_SEED={seed} on",
        corpus.len()
    );
}

fn run(target: &Target, from: &str, input: &[u8]) {
    let _reporter = FailureReporter {
        target,
        from,
        input,
    };
    (target.run)(input);
}

/// Reads a target's corpus as pairs of file name and content.
fn corpus(name: &str) -> Vec<(String, Vec<u8>)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("corpus")
        .join(name);
    let files = fs::read_dir(directory).expect("a corpus");
    let mut corpus: Vec<_> = files
        .map(|file| {
            let path = file.expect("a file").path();
            let name = path.file_name().expect("a name").display().to_string();
            (name, fs::read(path).expect("a file"))
        })
        .collect();
    corpus.sort();
    assert!(!corpus.is_empty(), "there are no inputs");
    corpus
}

fn variable(name: &str) -> Option<u64> {
    let value = env::var(name).ok()?;
    Some(value.parse().expect("a number"))
}
