//! The guide's chapter quotes this crate.

#[test]
fn chapter_quotes_the_sources() {
    let chapter = include_str!("../../../../gorums-runtime/guide/certificates.md");
    let sources = [
        include_str!("../../proto/payments.proto"),
        include_str!("../../src/committee.rs"),
        include_str!("../../src/wallet.rs"),
        include_str!("network.rs"),
    ];
    let compact = |text: &str| text.split_whitespace().collect::<String>();
    let sources = compact(&sources.concat());
    let blocks: Vec<_> = chapter.split("```").skip(1).step_by(2).collect();
    assert!(blocks.len() > 5);
    for block in blocks {
        let (language, code) = block.split_once('\n').expect("a code block");
        // `tests/manual/guide` runs these.
        if language == "rust" {
            continue;
        }
        for part in code.split("\n\n") {
            assert!(sources.contains(&compact(part)), "{part}");
        }
    }
}
