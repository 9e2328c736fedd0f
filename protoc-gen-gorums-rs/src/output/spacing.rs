//! Adds empty lines between items, which prettyplease omits.

/// An estimate of the code per added empty line. It only sizes the output buffer.
const BYTES_PER_EMPTY_LINE: usize = 16;

/// Puts an empty line between an item and the next one, and around a block of imports.
pub(super) fn space_out(code: &str) -> String {
    let mut spaced = String::with_capacity(code.len() + code.len() / BYTES_PER_EMPTY_LINE);
    let mut previous = "";
    for line in code.lines() {
        let begins = indent(previous) == indent(line) && begins_item(line.trim_start());
        if begins && ends_item(previous) && !belongs_to(line, previous) {
            spaced.push('\n');
        }

        spaced.push_str(line);
        spaced.push('\n');
        previous = line;
    }
    spaced
}

/// Returns whether `line` is a function that directly follows an associated type.
fn belongs_to(line: &str, previous: &str) -> bool {
    previous.trim_start().starts_with("type ") && line.trim_start().starts_with("fn ")
}

/// Returns whether `line` can end an item. Fields end with a comma, so they are not separated.
fn ends_item(line: &str) -> bool {
    let text = line.trim_start();
    if text.starts_with("//") {
        return false;
    }

    text.starts_with("#![") || text.ends_with(';') || text.ends_with("{}") || text == "}"
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn begins_item(line: &str) -> bool {
    ["///", "#[", "pub ", "impl", "fn ", "async fn "]
        .iter()
        .any(|start| line.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_separated_and_statements_are_not() {
        let code = "impl A {\n    fn a() {\n        if b {\n        }\n        c\n    }\n    fn d() {}\n}\nstruct A;\n";
        let spaced = "impl A {\n    fn a() {\n        if b {\n        }\n        c\n    }\n\n    fn d() {}\n}\nstruct A;\n";
        assert_eq!(space_out(code), spaced);
    }

    #[test]
    fn empty_items_are_separated() {
        let code = "struct A {}\n\n/// Not {}\n/// an item.\nstruct B {}\n";
        assert_eq!(space_out(&code.replace("\n\n", "\n")), code);
    }

    #[test]
    fn a_function_stays_with_the_type_that_it_returns() {
        let code = "mod a {\n    #![allow(dead_code)]\n\n    impl A for B {\n        type C = D;\n        fn e() {}\n    }\n}\n";
        let unspaced = code.replace("\n\n", "\n");
        assert_eq!(space_out(&unspaced), code);
    }

    #[test]
    fn only_items_at_the_same_depth_are_separated() {
        let code = "mod a {\n    use b;\n    use c;\n\n    /// D;\n    /// and so on.\n    struct D;\n}\n\n/// C.\nfn c() {}\n";
        let unspaced = code.replace("\n\n", "\n");
        assert_eq!(space_out(&unspaced), code);
    }
}
