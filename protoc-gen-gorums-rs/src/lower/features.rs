//! Resolves the edition features that affect generated code.

use crate::descriptor::mirror::FeatureSet;

// The values of `FeatureSet.FieldPresence` in `descriptor.proto`.
const EXPLICIT: i32 = 1;
const IMPLICIT: i32 = 2;
const LEGACY_REQUIRED: i32 = 3;

// The values of `FeatureSet.RepeatedFieldEncoding`.
const PACKED: i32 = 1;
const EXPANDED: i32 = 2;

// The values of `FeatureSet.MessageEncoding`.
const LENGTH_PREFIXED: i32 = 1;
const DELIMITED: i32 = 2;

/// The resolved features of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Features {
    pub(super) presence: Presence,
    pub(super) packed: bool,
    pub(super) delimited: bool,
}

/// Whether an absent field differs from one with the default value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Explicit,
    Implicit,
    LegacyRequired,
}

impl Features {
    /// The defaults of editions 2023, 2024 and 2026.
    pub(super) const EDITIONS: Self = Self {
        presence: Presence::Explicit,
        packed: true,
        delimited: false,
    };

    /// Applies an element's own features on top of the inherited ones.
    pub(super) fn with(self, own: Option<FeatureSet>) -> Self {
        let own = own.unwrap_or_default();
        Self {
            presence: match own.field_presence {
                Some(EXPLICIT) => Presence::Explicit,
                Some(IMPLICIT) => Presence::Implicit,
                Some(LEGACY_REQUIRED) => Presence::LegacyRequired,
                _ => self.presence,
            },
            packed: match own.repeated_field_encoding {
                Some(PACKED) => true,
                Some(EXPANDED) => false,
                _ => self.packed,
            },
            delimited: match own.message_encoding {
                Some(DELIMITED) => true,
                Some(LENGTH_PREFIXED) => false,
                _ => self.delimited,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unset_features_are_inherited() {
        let outer = Features::EDITIONS.with(Some(FeatureSet {
            field_presence: Some(2),
            repeated_field_encoding: Some(2),
            ..Default::default()
        }));
        assert_eq!(outer.presence, Presence::Implicit);
        assert!(!outer.packed && !outer.delimited);
        assert_eq!(outer.with(None), outer);

        let inner = outer.with(Some(FeatureSet {
            field_presence: Some(1),
            ..Default::default()
        }));
        assert_eq!(
            inner,
            Features {
                presence: Presence::Explicit,
                ..outer
            }
        );
    }

    #[test]
    fn every_feature_can_be_set() {
        let all = Features::EDITIONS.with(Some(FeatureSet {
            field_presence: Some(3),
            repeated_field_encoding: Some(2),
            message_encoding: Some(2),
        }));
        let expected = Features {
            presence: Presence::LegacyRequired,
            packed: false,
            delimited: true,
        };
        assert_eq!(all, expected);
    }
}
