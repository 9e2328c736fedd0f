//! Checks that the messages quoted in `docs/troubleshooting.md` exist in the runtime.

use std::fs;

use proc_macro2::{TokenStream, TokenTree};
use syn::Lit;

use crate::{root, sources};

/// Collects the string literals outside doc comments and unit tests.
fn collect_literals(tokens: TokenStream, literals: &mut Vec<String>) {
    for token in tokens {
        match token {
            TokenTree::Ident(name) if name == "doc" || name == "tests" => return,
            TokenTree::Group(group) => collect_literals(group.stream(), literals),
            TokenTree::Literal(literal) => {
                if let Lit::Str(text) = Lit::new(literal) {
                    literals.push(mask_placeholders(&text.value()));
                }
            }
            _ => {}
        }
    }
}

/// Replaces each placeholder of a format string with `…`.
fn mask_placeholders(text: &str) -> String {
    let parts: Vec<&str> = text.split(['{', '}']).step_by(2).collect();
    parts.join("…")
}

#[test]
fn quoted_messages_exist_in_the_runtime() {
    let mut literals = Vec::new();
    for (path, source) in sources() {
        if !path.ends_with("tests.rs") {
            collect_literals(source.parse().expect("valid Rust"), &mut literals);
        }
    }
    let page = fs::read_to_string(root().join("docs/troubleshooting.md")).expect("the page");
    let mut quotes: Vec<&str> = page
        .lines()
        .filter_map(|row| row.strip_prefix("| `")?.split('`').next())
        .collect();
    assert!(quotes.len() > 40, "{} messages", quotes.len());
    quotes.retain(|quote| !literals.iter().any(|literal| literal.contains(quote)));
    assert!(quotes.is_empty(), "not in the sources: {quotes:#?}");
}
