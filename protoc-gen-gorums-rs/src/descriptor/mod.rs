//! Decodes and traverses file descriptors, the generator's input.

mod comments;
mod element;
mod enums;
mod fields;
mod imports;
pub(crate) mod mirror;
mod redaction;
mod source;
mod sources;

pub(crate) use element::{Element, decodable_types, embedded_message, in_oneof, is_map_entry};
pub(crate) use enums::{CheckedEnum, Enums};
pub(crate) use fields::{Value, read as read_fields};
pub(crate) use imports::Imports;
pub(crate) use redaction::{Redacted, Schema, Secrecy, messages as mirrored_messages, redacted};
pub(crate) use source::{Source, qualified};
pub use sources::split_descriptor_set;
pub(crate) use sources::{Sources, WELL_KNOWN};
