//! Checks the documentation's links, proto snippets and option lists.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{BrokenLink, Event, Options, Parser, Tag, TagEnd};

use crate::packages::PUBLISHED;
use crate::root;

/// The path without `..`.
fn normalised(path: &Path) -> PathBuf {
    let mut normalised = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => drop(normalised.pop()),
            component => normalised.push(component),
        }
    }
    normalised
}

/// Reads all Markdown files below the folder.
fn read(folder: &Path, pages: &mut BTreeMap<PathBuf, String>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && name != "target" && !name.starts_with('.') {
            read(&path, pages);
        } else if name.ends_with(".md") {
            let text = fs::read_to_string(&path).expect("a page");
            pages.insert(path, text);
        }
    }
}

#[derive(Default)]
struct Page {
    links: BTreeSet<String>,
    anchors: BTreeSet<String>,
}

impl Page {
    fn of(text: &str) -> Self {
        let mut page = Self::default();
        let mut heading = None;
        for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
                Event::End(TagEnd::Heading(_)) => {
                    page.anchors
                        .extend(heading.take().map(|heading| slug(&heading)));
                }
                Event::Start(Tag::Link { dest_url, .. }) => {
                    page.links.insert(dest_url.into_string());
                }
                Event::Text(part) | Event::Code(part) => {
                    if let Some(heading) = &mut heading {
                        heading.push_str(&part);
                    }
                }
                _ => {}
            }
        }
        page
    }
}

/// Returns whether `link` looks like an intra-doc link, which rustdoc checks instead.
fn is_item(link: &str) -> bool {
    link.chars()
        .all(|letter| letter.is_alphanumeric() || "_:".contains(letter))
}

/// The anchor that GitHub and rustdoc give to a heading.
fn slug(heading: &str) -> String {
    let kept = heading.chars().filter_map(|letter| match letter {
        ' ' => Some('-'),
        '-' | '_' => Some(letter),
        letter => letter
            .is_alphanumeric()
            .then(|| letter.to_ascii_lowercase()),
    });
    kept.collect()
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let mut texts = BTreeMap::new();
    read(&root(), &mut texts);
    let pages: BTreeMap<&PathBuf, Page> = texts
        .iter()
        .map(|(path, text)| (path, Page::of(text)))
        .collect();
    let mut checked = 0;
    let mut broken = Vec::new();
    for (path, page) in &pages {
        let folder = path.parent().expect("a page is in a folder");
        for link in &page.links {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.contains(':') {
                continue;
            } else if file.is_empty() {
                path.to_path_buf()
            } else {
                normalised(&folder.join(file))
            };
            let has_anchor = pages
                .get(&target)
                .is_none_or(|page| anchor.is_empty() || page.anchors.contains(anchor));
            if !(target.exists() && has_anchor || !target.exists() && is_item(file)) {
                broken.push(format!("{}: {link}", path.display()));
            }
            checked += 1;
        }
    }
    assert!(checked > 100, "{checked} links");
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// Checks that no link of a page needs rustdoc, because Markdown viewers would show its brackets.
fn assert_links_are_defined(path: &Path, text: &str) {
    let undefined =
        |link: BrokenLink<'_>| panic!("{}: [{}] is not defined", path.display(), link.reference);
    Parser::new_with_broken_link_callback(text, Options::ENABLE_TABLES, Some(undefined))
        .for_each(drop);
}

#[test]
fn published_readmes_link_only_within_their_packages() {
    for package in PUBLISHED {
        let folder = root().join(package);
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).expect("a manifest");
        assert!(manifest.contains("\nreadme = \"README.md\"\n"), "{package}");

        let path = folder.join("README.md");
        let text = fs::read_to_string(&path).expect("a page");
        assert_links_are_defined(&path, &text);
        for link in Page::of(&text).links {
            let is_inside = normalised(&folder.join(&link)).starts_with(&folder);
            assert!(is_inside, "{package}: {link} leaves the package");
        }
    }
}

#[test]
fn guide_needs_no_rustdoc_to_render() {
    let mut texts = BTreeMap::new();
    read(&root().join("gorums-runtime/guide"), &mut texts);
    for (path, text) in &texts {
        assert_links_are_defined(path, text);

        let examples = text.split("```").filter(|part| part.starts_with("rust"));
        let hidden = examples
            .flat_map(str::lines)
            .find(|line| line.trim_start().starts_with("# "));
        assert_eq!(hidden, None, "{}: hidden doctest line", path.display());
    }
}

#[test]
fn every_proto_in_the_guide_is_part_of_its_service() {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let guide = root().join("gorums-runtime/guide");
    let protos = ["storage.proto", "paxos.proto", "zyzzyva.proto"]
        .map(|file| fs::read_to_string(guide.join("example").join(file)).expect("a proto"));
    let mut texts = BTreeMap::new();
    read(&guide, &mut texts);
    // The first service has a proto of its own, which `tests/manual/tour` checks.
    texts.remove(&guide.join("services.md"));
    // So has this chapter, which `examples/payments` checks.
    texts.remove(&guide.join("certificates.md"));
    let mut checked = 0;
    for (path, text) in &texts {
        for block in text.split("```proto\n").skip(1) {
            let (example, _) = block.split_once("```").expect("a block ends");
            let is_part = protos
                .iter()
                .any(|proto| words(proto).contains(&words(example)));
            assert!(is_part, "{}:\n{example}", path.display());
            checked += 1;
        }
    }
    assert!(checked > 0, "{checked} protos");
}

#[test]
fn all_method_options_and_cargo_features_are_documented() {
    let read = |file: &str| fs::read_to_string(root().join(file)).expect("a file");
    let page = read("docs/options.md");
    let proto = read("proto/gorums.proto") + &read("proto/gorums_limits.proto");
    let options = proto.lines().filter_map(|line| {
        let declared = line.trim().strip_suffix(';')?.split_once(" = ")?.0;
        declared.split_once(' ').map(|(_, name)| name)
    });
    let manifest = read("gorums-runtime/Cargo.toml");
    let features = manifest.split_once("[features]").expect("features").1;
    let features = features.split_once("\n[").expect("another table").0;
    let features = features.lines().filter_map(|line| line.split_once(" = "));
    let features = features
        .map(|(name, _)| name)
        .filter(|it| !it.starts_with('_'));
    let crate_docs = read("gorums-runtime/src/lib.rs");
    let options = options.map(|name| (name, &page));
    let names: Vec<_> = options
        .chain(features.map(|name| (name, &crate_docs)))
        .collect();
    assert!(names.len() > 20, "{} names", names.len());
    for (name, text) in names {
        assert!(
            text.contains(&format!("`{name}`")),
            "{name} is not documented"
        );
    }
}
