//! The version of `gorums-runtime` that generated code needs.

use proc_macro2::Ident;
use quote::format_ident;

/// The oldest runtime with which generated code compiles.
///
/// This is independent of the generator's version, so that a patch release does not outdate
/// checked-in code. Raise it when generated code uses something that this version lacks, and with
/// each minor version, because a generated crate's manifest requires it. Add the new [`marker`] to
/// the runtime's `codegen` module.
pub(crate) const MIN_RUNTIME_VERSION: &str = "0.3.0";

/// Returns the name of the constant that older runtimes lack.
pub(crate) fn marker() -> Ident {
    let version = MIN_RUNTIME_VERSION.replace('.', "_");
    format_ident!("NEEDS_GORUMS_RUNTIME_{version}_OR_LATER")
}
