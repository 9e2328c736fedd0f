#![doc = include_str!("links.md")]
#![doc = include_str!("README.md")]

pub mod example;

/// Declares a module for each chapter.
///
/// `links.md` comes first, so that its rustdoc targets override the chapter's file links. The
/// examples are not doctests: the repository's `tests/manual/guide` crate supplies their setup and
/// runs them.
macro_rules! chapters {
    ($($name:ident: $text:literal)*) => {$(
        #[cfg_attr(not(doctest), doc = include_str!("links.md"))]
        #[cfg_attr(not(doctest), doc = include_str!($text))]
        pub mod $name {}
    )*};
}

chapters! {
    services: "services.md"
    replicas: "replicas.md"
    calls: "calls.md"
    quorum_functions: "quorum_functions.md"
    recipes: "recipes.md"
    call_types: "call_types.md"
    streams: "streams.md"
    peers: "peers.md"
    quorum_systems: "quorum_systems.md"
    wide_area: "wide_area.md"
    certificates: "certificates.md"
    nodes: "nodes.md"
    testing: "testing.md"
    interceptors: "interceptors.md"
    atomic_register: "atomic_register.md"
    guarantees: "guarantees.md"
    streaming_multicasts: "streaming_multicasts.md"
    glossary: "glossary.md"
}
