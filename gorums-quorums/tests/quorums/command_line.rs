//! Output and exit codes of the command-line tool.

use std::error::Error;
use std::process::{Command, Output};

type Outcome = Result<(), Box<dyn Error>>;

fn run(args: &[&str]) -> Result<Output, std::io::Error> {
    Command::new(env!("CARGO_BIN_EXE_gorums-quorums"))
        .args(args)
        .output()
}

/// Runs a command that must succeed and returns its stdout.
fn run_ok(args: &[&str]) -> Result<String, Box<dyn Error>> {
    let output = run(args)?;
    let errors = String::from_utf8(output.stderr)?;
    assert_eq!(
        (output.status.code(), errors.as_str()),
        (Some(0), ""),
        "{args:?}"
    );
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs a command that must fail and returns its exit code and stderr.
fn run_err(args: &[&str]) -> Result<(Option<i32>, String), Box<dyn Error>> {
    let output = run(args)?;
    assert!(output.stdout.is_empty(), "{args:?}");
    Ok((output.status.code(), String::from_utf8(output.stderr)?))
}

#[test]
fn an_analysis_is_printed_as_aligned_tables() -> Outcome {
    let expected = "\
reads   a & b & c | d & e & f
writes  (a | b | c) & (d | e | f)

        quorums  nodes each  failures survived
reads         2           3                  1
writes        9           2                  2
both                                         1

least load at 25% reads
load        0.375  s per command
capacity  2.66667  commands per s
network      2.25  nodes per command
latency         1  s

probability  latency, s  read quorum
     0.5000           1  a b c
     0.5000           1  d e f

";
    let text = run_ok(&["analyze", "a*b*c + d*e*f", "--reads", "0.25"])?;
    assert!(text.starts_with(expected), "{text}");
    let busy =
        "a           1         1           1    0.375  16.7%            100.0%           1\n";
    assert!(text.contains(busy), "{text}");
    Ok(())
}

#[test]
fn nodes_are_described_by_name() -> Outcome {
    let grid = "a*b*c + d*e*f";
    let nodes = ["--node", "a,c,e:10000/1000", "--node", "b,d,f:5000/500"];
    for (reads, capacity) in [("1", "10000"), ("0.5", "3913.04"), ("0", "2000")] {
        let text = run_ok(&[&["analyze", grid, "--reads", reads], &nodes[..]].concat())?;
        assert!(
            text.contains(&format!("{capacity}  commands per s")),
            "{text}"
        );
    }
    let latencies = "a@1 b@2 c@3 d@4 e@5 f@6";
    let latencies = latencies.split(' ').flat_map(|latency| ["--node", latency]);
    let latency = [
        "analyze",
        grid,
        "--optimize",
        "latency",
        "--max-load",
        "1/1500",
    ];
    let args: Vec<&str> = latency.into_iter().chain(nodes).chain(latencies).collect();
    assert!(run_ok(&args)?.contains("3.66667  s\n"));
    Ok(())
}

#[test]
fn defaults_apply_to_unlisted_nodes() -> Outcome {
    let args = "analyze a*b+c*d --capacity 50 --latency 0.5 --node a,b:100 --reads 1";
    let text = run_ok(&args.split(' ').collect::<Vec<_>>())?;
    assert!(
        text.contains("capacity         150  commands per s\n"),
        "{text}"
    );
    assert!(text.contains("latency          0.5  s\n"), "{text}");
    Ok(())
}

#[test]
fn json_contains_the_full_report() -> Outcome {
    let json = run_ok(&["analyze", "a*b + b*c + a*c", "--reads", "1=1,0=0", "--json"])?;
    let json: serde_json::Value = serde_json::from_str(&json)?;
    assert_eq!(
        json["strategy"]["capacity"]
            .as_f64()
            .map(|capacity| (capacity * 1e6).round()),
        Some(1.5e6)
    );
    assert_eq!(json["resilience"], 1);
    assert_eq!(json["reads"]["quorums"], 3);
    assert_eq!(json["units"]["capacity"], "commands per s");
    assert_eq!(json["nodes"][2]["name"], "c");
    assert_eq!(
        json["strategy"]["reads"][0]["quorum"]
            .as_array()
            .map(Vec::len),
        Some(2)
    );
    assert!(json.get("search").is_none());
    Ok(())
}

#[test]
fn a_plot_shows_the_load_by_the_read_fraction() -> Outcome {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("load.svg");
    let file = path.to_str().ok_or("non-UTF-8 path")?;
    run_ok(&["analyze", "a*b + c*d", "--svg", file])?;
    let svg = std::fs::read_to_string(&path)?;
    for text in [
        "load by read fraction",
        "this strategy",
        "load, seconds per command",
    ] {
        assert!(svg.contains(text), "{text}");
    }
    for color in ["#E69F00", "#0072B2"] {
        assert!(svg.contains(color), "{color}");
    }
    let missing = directory.path().join("none").join("load.svg");
    let (code, error) = run_err(&[
        "analyze",
        "a",
        "--svg",
        missing.to_str().ok_or("non-UTF-8 path")?,
    ])?;
    assert_eq!(code, Some(1));
    assert!(
        error.starts_with("error: failed to write the plot: "),
        "{error}"
    );
    Ok(())
}

#[test]
fn parse_errors_show_a_caret() -> Outcome {
    let expected = "\
error: invalid expression for reads: expected a node, a function or `(`, found `)`
  a & (b | )
           ^
";
    assert_eq!(
        run_err(&["analyze", "a & (b | )"])?,
        (Some(2), expected.into())
    );
    let (code, error) = run_err(&["analyze", "a", "--writes", "b c"])?;
    assert_eq!(code, Some(2));
    assert!(
        error.starts_with("error: invalid expression for writes: "),
        "{error}"
    );
    Ok(())
}

#[test]
fn an_unknown_character_in_an_expression_is_pointed_to() -> Outcome {
    let expected = "\
error: invalid expression for reads: unexpected character ';' (U+003B); a name consists of letters, \
marks, digits, `_`, `-` and `.`
  majority([a;b;c])
             ^
";
    let failure = run_err(&["analyze", "majority([a;b;c])"])?;
    assert_eq!(failure, (Some(2), expected.into()));
    Ok(())
}

#[test]
fn an_invalid_name_in_a_node_list_is_pointed_to() -> Outcome {
    for (list, message, snippet) in [
        ("a;b;c", "';' (U+003B)", "  a;b;c\n   ^"),
        ("a,b×c:5@1", "'×' (U+00D7)", "  a,b×c:5@1\n     ^"),
        ("東,西，北", "'，' (U+FF0C)", "  東,西，北\n       ^"),
        ("“a:5”", "'“' (U+201C)", "  “a:5”\n  ^"),
        ("a\u{a0}b", r"'\u{a0}' (U+00A0)", "  a b\n   ^"),
        ("a*b", "'*' (U+002A)", "  a*b\n   ^"),
        ("\u{feff}a,\u{feff}b", "(U+FEFF)", "  a,\u{fffd}b\n    ^"),
        ("a,b,", "expected a node name", "  a,b,\n      ^"),
    ] {
        for command in [&["search"][..], &["analyze", "a", "--node"]] {
            let (code, error) = run_err(&[command, &[list]].concat())?;
            assert_eq!(code, Some(2), "{error}");
            assert!(error.contains(message), "{error}");
            assert!(error.contains(&format!("\n{snippet}\n")), "{error}");
        }
    }
    Ok(())
}

#[test]
fn a_leading_byte_order_mark_does_not_change_the_report() -> Outcome {
    for (command, text) in [("analyze", "a*b + a*c"), ("search", "a,b:5")] {
        let marked = format!("\u{feff}{text}");
        assert_eq!(run_ok(&[command, &marked])?, run_ok(&[command, text])?);
    }
    Ok(())
}

#[test]
fn wide_names_keep_the_columns_aligned() -> Outcome {
    let text = run_ok(&["search", "東京都,a"])?;
    assert!(text.contains("\nnode    reads/s  "), "{text}");
    assert!(text.contains("\n東京都        1  "), "{text}");
    Ok(())
}

#[test]
fn disjoint_read_and_write_quorums_are_rejected() -> Outcome {
    let (code, error) = run_err(&["analyze", "a+b", "--writes", "b+c"])?;
    assert_eq!(code, Some(2));
    assert!(
        error.contains("the quorums {a} and {c} have no node in common"),
        "{error}"
    );
    Ok(())
}

#[test]
fn invalid_input_is_rejected_with_a_remedy() -> Outcome {
    for (args, expected) in [
        (
            "--capacity 0",
            "invalid read capacity 0: expected 1e-9 to 1e15 commands per second",
        ),
        ("--capacity 1/-1", "invalid write capacity -1: "),
        ("--node a:NaN", "node a: invalid read capacity NaN: "),
        (
            "--node a@-1",
            "node a: invalid latency -1: expected 0 to 1e9 seconds",
        ),
        ("--latency inf", "invalid latency inf: "),
        ("--node c:1", "unknown node c: the nodes are a, b"),
        (
            "--node a:x",
            "`x` is not a number; write NAME,NAME:CAPACITY@LATENCY",
        ),
        (
            "--reads 1.5",
            "invalid read fraction 1.5: expected 0 (only writes) to 1 (only reads)",
        ),
        ("--reads -0.5", "invalid read fraction -0.5: "),
        ("--reads 0.5=-1", "invalid weight -1: "),
        (
            "--reads 0.5=0",
            "at least one read fraction must have a weight",
        ),
        (
            "--reads a*b",
            "invalid read fraction `a*b`: expected a number such as 0.75",
        ),
        ("--max-load 1/0", "it must be finite and not negative"),
        ("--max-latency -1", "it must be finite and not negative"),
        ("--limit 0", "it must be from 1 to 100000"),
        ("--failures -1", "unexpected argument"),
        (
            "--optimize speed",
            "[possible values: load, latency, network]",
        ),
    ] {
        let args: Vec<&str> = ["analyze", "a+b"]
            .into_iter()
            .chain(args.split(' '))
            .collect();
        let (code, error) = run_err(&args)?;
        assert_eq!(code, Some(2), "{args:?}: {error}");
        assert!(error.contains(expected), "{args:?}: {error}");
    }
    assert_eq!(run_err(&["analyze"])?.0, Some(2));
    assert_eq!(run_err(&["search"])?.0, Some(2));
    assert_eq!(run_err(&["search", "a b"])?.0, Some(2));
    assert_eq!(run_err(&["search", "a", "--time-limit", "-1"])?.0, Some(2));
    Ok(())
}

#[test]
fn infeasible_problems_name_the_violated_constraint() -> Outcome {
    for (args, expected) in [
        (
            "a+b --max-latency 0.5",
            "no strategy has a latency of at most 0.5 s: the minimum latency is 1 s",
        ),
        (
            "a*b+c*d --optimize network --max-load 0.1",
            "no strategy has a load of at most 0.1 s per command: the minimum load is 0.5 s per command",
        ),
        (
            "a*b -f 1",
            "no read quorum survives the failure of any 1 of its nodes: reads survive 0",
        ),
    ] {
        let args: Vec<&str> = std::iter::once("analyze").chain(args.split(' ')).collect();
        assert_eq!(run_err(&args)?, (Some(1), format!("error: {expected}\n")));
    }
    let (code, error) = run_err(&["search", "a", "b", "--resilience", "2"])?;
    let expected = "error: none of the 2 possible systems meets the requirements; none of them is \
                    resilient enough\n";
    assert_eq!((code, error.as_str()), (Some(1), expected));
    Ok(())
}

#[test]
fn a_search_says_whether_it_is_complete() -> Outcome {
    let nodes = [
        "a:10000/1000@1",
        "b:5000/500@2",
        "c:10000/1000@3",
        "d:5000/500@4",
    ];
    let text = run_ok(&[&["search"], &nodes[..], &["--resilience", "1"]].concat())?;
    assert!(
        text.starts_with("the best of all 74 systems in which each node appears once\n"),
        "{text}"
    );
    assert!(!text.contains("note:"), "{text}");

    let names: Vec<String> = (1..=12).map(|node| format!("n{node}:{node}")).collect();
    let mut args = vec!["search", "--time-limit", "0.5"];
    args.extend(names.iter().map(String::as_str));
    let text = run_ok(&args)?;
    assert!(text.starts_with("the best of the first "), "{text}");
    assert!(
        text.contains("note: there are systems that were not looked at"),
        "{text}"
    );
    Ok(())
}

#[test]
fn truncated_enumeration_is_reported() -> Outcome {
    let text = run_ok(&["analyze", "majority([a,b,c,d,e,f,g,h,i])", "--limit", "20"])?;
    assert!(
        text.contains("note: there are more than 20 read quorums; the others were not looked at"),
        "{text}"
    );
    assert!(
        text.contains("reads     >= 20           5               <= 4\n"),
        "{text}"
    );
    Ok(())
}

#[test]
fn huge_expressions_are_rejected_or_analysed_in_part() -> Outcome {
    let (code, error) = run_err(&["analyze", &"a+".repeat(50_000)])?;
    assert_eq!(code, Some(2));
    let expected = "error: the expression for reads has 100000 characters; the maximum is 10000\n";
    assert_eq!(error, expected);
    let (code, _) = run_err(&["analyze", &"(".repeat(10_000)])?;
    assert_eq!(code, Some(2));
    let names: Vec<String> = (0..1_000).map(|node| format!("n{node}")).collect();
    let text = run_ok(&["analyze", &format!("majority([{}])", names.join(","))])?;
    assert!(
        text.contains("note: the strategy may not be optimal"),
        "{text}"
    );
    Ok(())
}

#[test]
fn twelve_nodes_are_analysed_completely() -> Outcome {
    let majority = "majority([a, b, c, d, e, f, g, h, i, j, k, l])";
    let grid = "a*b*c*d + e*f*g*h + i*j*k*l";
    for expression in [majority, grid] {
        for f in ["0", "1"] {
            let args = [
                "analyze",
                expression,
                "-f",
                f,
                "--node",
                "a:2@2",
                "--reads",
                "0.1=1,0.9=2",
            ];
            assert!(!run_ok(&args)?.contains("note:"));
        }
    }
    Ok(())
}

#[test]
fn help_describes_syntax_options_and_exit_codes() -> Outcome {
    let help = run_ok(&["analyze", "--help"])?;
    for text in [
        "choose(2, [a, b & c, d])",
        "--max-latency <SECONDS>",
        "in seconds per command",
        "Exit code: 0",
    ] {
        assert!(help.contains(text), "{text}");
    }
    assert!(run_ok(&["search", "--help"])?.contains("--time-limit <SECONDS>"));
    assert!(run_ok(&["--help"])?.contains("at which the busiest node is saturated"));
    Ok(())
}
