//! Random ids for headers.

use http::HeaderValue;

#[cfg(feature = "_simulation")]
thread_local! {
    /// Whether this thread draws ids from fastrand. The size of a compressed header depends on its
    /// digits, so other ids would keep a seed of the simulation from repeating.
    pub static HAS_SEEDED_IDS: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Returns 128 random bits as 32 hex digits, or `None` if the operating system's source fails.
pub(crate) fn random_id() -> Option<HeaderValue> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).ok()?;

    #[cfg(feature = "_simulation")]
    if HAS_SEEDED_IDS.get() {
        bytes = fastrand::u128(..).to_le_bytes();
    }

    HeaderValue::try_from(format!("{:032x}", u128::from_le_bytes(bytes))).ok()
}
