//! Checks `docs/architecture.md` against the runtime's sources.

use std::fs;

use crate::module_graph::LAYERS;
use crate::{root, sources};

fn page() -> String {
    fs::read_to_string(root().join("docs/architecture.md")).expect("the page is there")
}

/// Returns the inline code spans of the page.
fn names(page: &str) -> Vec<&str> {
    let prose = page.split("```").step_by(2);
    prose
        .flat_map(|text| text.split('`').skip(1).step_by(2))
        .collect()
}

#[test]
fn documented_paths_exist() {
    let (page, root) = (page(), root());
    let is_path = |name: &&str| name.ends_with('/') || name.ends_with(".rs");
    let paths: Vec<&str> = names(&page).into_iter().filter(is_path).collect();
    assert!(paths.len() > 50, "{} paths", paths.len());
    for path in paths {
        let candidates = [root.join("gorums-runtime/src").join(path), root.join(path)];
        let is_there = candidates.iter().any(|path| path.exists());
        assert!(is_there, "{path} is not there");
    }
}

#[test]
fn documented_functions_exist_in_the_named_files() {
    let (page, sources) = (page(), sources());
    let hops = page
        .lines()
        .skip_while(|line| !line.starts_with("## A quorum call"));
    let hops: Vec<&str> = hops
        .take_while(|line| !line.starts_with("## Locks"))
        .collect();
    let hops = hops.join("\n");
    let names = names(&hops);
    let mut checked = 0;
    for (at, name) in names.iter().enumerate() {
        let Some((owner, function)) = name.split_once("::") else {
            continue;
        };
        let defines = |text: &String| {
            text.contains(&format!("fn {function}(")) || text.contains(&format!("fn {function}<"))
        };
        let file = names.get(at + 1).filter(|next| next.ends_with(".rs"));
        match file.and_then(|file| sources.get(*file)) {
            Some(text) => assert!(defines(text), "{name} is not in {file:?}"),
            None => {
                let owns = |text: &&String| text.contains(owner) && defines(text);
                assert!(
                    sources.values().any(|text| owns(&text)),
                    "there is no {name}"
                );
            }
        }
        checked += 1;
    }
    assert!(checked > 30, "{checked} functions");
}

#[test]
fn the_page_lists_the_layers_in_order() {
    let page = page();
    let (_, section) = page.split_once("## Layers").expect("the heading");
    let is_row = |line: &&str| line.starts_with("| `");
    let rows = section
        .lines()
        .skip_while(|line| !is_row(line))
        .take_while(is_row);
    let listed: Vec<Vec<&str>> = rows
        .map(|row| {
            names(row)
                .iter()
                .map(|name| name.trim_end_matches('/'))
                .collect()
        })
        .collect();
    let layers = LAYERS.map(|(layer, submodules)| [&[layer], submodules].concat());
    assert_eq!(listed, layers);
}
