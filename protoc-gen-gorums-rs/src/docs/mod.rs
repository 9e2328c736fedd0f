//! Doc comments for generated items, from the proto's comments.
//!
//! prost-build rewrites comments, including code blocks, so it only receives [placeholders](Docs).

mod complete;
mod deprecated;
mod escape;
mod line;
mod markdown;
mod table;

pub(crate) use complete::complete;
pub(crate) use deprecated::Deprecated;
pub(crate) use table::Docs;
