//! The version of `gorums-runtime` that generated code needs.

use proc_macro2::Ident;
use quote::format_ident;

/// The oldest runtime with which generated code compiles.
///
/// This is independent of the generator's version, so that a release alone does not outdate
/// checked-in code. Raise it only when generated code uses something that this version lacks, and
/// add the new [`marker`] to the runtime's `codegen` module.
pub(crate) const MIN_RUNTIME_VERSION: &str = "0.1.1";

/// Returns the name of the constant that older runtimes lack.
pub(crate) fn marker() -> Ident {
    let version = MIN_RUNTIME_VERSION.replace('.', "_");
    format_ident!("NEEDS_GORUMS_RUNTIME_{version}_OR_LATER")
}
