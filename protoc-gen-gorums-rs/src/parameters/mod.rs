//! The parameters of the generator.
//!
//! [`set`] declares each parameter once. The parser, the help text and the setters of
//! [`Parameters`] all derive from that list.

mod check;
mod combinations;
mod error;
mod kind;
mod parse;
mod pattern;
mod set;
mod traits;

pub use error::{ParameterError, ParameterErrors};
use pattern::is_narrower;
pub(crate) use pattern::{any_matches, matches};
pub use set::Parameters;
pub(crate) use traits::Traits;
