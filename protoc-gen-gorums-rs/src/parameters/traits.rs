//! The value of `extern_traits`.

/// The traits that a message can derive only if all its fields implement them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Traits {
    pub(crate) copy: bool,
    /// `Eq` and `Hash`, which prost always derives together.
    pub(crate) eq: bool,
}

impl Traits {
    pub(crate) const ALL: Self = Self {
        copy: true,
        eq: true,
    };
    pub(crate) const NONE: Self = Self {
        copy: false,
        eq: false,
    };

    /// Parses `none`, or a list such as `Copy+Eq+Hash`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let names: Vec<_> = text.split('+').map(str::trim).collect();
        let is_valid = names == ["none"]
            || names
                .iter()
                .all(|name| ["Copy", "Eq", "Hash"].contains(name));
        is_valid.then(|| Self {
            copy: names.contains(&"Copy"),
            eq: names.contains(&"Eq") && names.contains(&"Hash"),
        })
    }

    pub(crate) fn intersection(self, other: Self) -> Self {
        Self {
            copy: self.copy && other.copy,
            eq: self.eq && other.eq,
        }
    }
}
