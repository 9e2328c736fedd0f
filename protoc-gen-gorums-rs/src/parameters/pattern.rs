//! Matches parameter paths against proto names, by prost-build's rules.

/// Returns whether any of `paths` matches `full_name`.
pub(crate) fn any_matches(paths: &[String], full_name: &str) -> bool {
    paths.iter().any(|path| matches(path, full_name))
}

/// Returns whether `path` matches `full_name`: as a prefix if it has a leading dot, otherwise as a
/// suffix.
pub(crate) fn matches(path: &str, full_name: &str) -> bool {
    match path.strip_prefix('.') {
        Some("") => true,
        Some(prefix) => full_name
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.')),
        None => full_name
            .strip_suffix(path)
            .is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
    }
}

/// Returns whether `path` selects only a part of what `other` selects.
pub(super) fn is_narrower(path: &str, other: &str) -> bool {
    // A suffix also matches in the packages that a prefix leaves out.
    let is_suffix = !path.starts_with('.');
    if is_suffix && other.starts_with('.') && other != "." {
        return false;
    }

    let name = path.strip_prefix('.').unwrap_or(path);
    path != other && matches(other, name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_match_whole_parts_of_names() {
        for path in [".", ".a", ".a.B", ".a.B.c", "c", "B.c", "a.B.c"] {
            assert!(matches(path, "a.B.c"), "{path}");
        }
        for path in [".B", ".a.B.c.d", ".a.BB", "B", "b.c", "BB.c"] {
            assert!(!matches(path, "a.B.c"), "{path}");
        }
    }
}
