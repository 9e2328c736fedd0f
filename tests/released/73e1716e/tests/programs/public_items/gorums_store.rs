//! The output of `public-items`, without the items that earlier folders cover.

mod item_1 { use ::gorums_store::Accepted as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::Accepted>() }
    fn path<>(it: ::gorums_store::Accepted) -> std::path::PathBuf { it.path }
    fn member<>(it: ::gorums_store::Accepted) -> u32 { it.member }
    fn witnesses<>(it: ::gorums_store::Accepted) -> std::vec::Vec<u32> { it.witnesses }
}
mod item_13 { use ::gorums_store::RestoreError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::error::Error + std::fmt::Display + std::convert::From<::gorums_store::StoreError>>() {}
    fn all0<>() { is0::<::gorums_store::RestoreError>() }
    fn variants<>(it: ::gorums_store::RestoreError) { match it { ::gorums_store::RestoreError::Store { .. } => {}, ::gorums_store::RestoreError::Damaged { .. } => {}, ::gorums_store::RestoreError::Foreign { .. } => {}, ::gorums_store::RestoreError::Mismatch { .. } => {}, ::gorums_store::RestoreError::Incomplete { .. } => {}, ::gorums_store::RestoreError::Outdated { .. } => {}, ::gorums_store::RestoreError::NotABackup { .. } => {}, _ => {} } }
}
mod item_14 { use ::gorums_store::RestoreOptions as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::default::Default>() {}
    fn all0<>() { is0::<::gorums_store::RestoreOptions>() }
    fn without<>(it: ::gorums_store::RestoreOptions) -> std::vec::Vec<u32> { it.without }
    fn accept_outdated<>(it: ::gorums_store::RestoreOptions) -> bool { it.accept_outdated }
}
mod item_15 { use ::gorums_store::Restored as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::Restored>() }
    fn members<>(it: ::gorums_store::Restored) -> std::vec::Vec<u32> { it.members }
    fn format_1_files<>(it: ::gorums_store::Restored) -> usize { it.format_1_files }
    fn without<>(it: ::gorums_store::Restored) -> std::vec::Vec<u32> { it.without }
    fn accepted<>(it: ::gorums_store::Restored) -> std::vec::Vec<::gorums_store::Accepted> { it.accepted }
}
mod item_17 { use ::gorums_store::StoreError as _it;
    fn is0<X: std::convert::From<::gorums_store::StoreError>>() {}
    fn all0<>() { is0::<::gorums_store::RestoreError>() }
    fn is1<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::error::Error + std::fmt::Display>() {}
    fn all1<>() { is1::<::gorums_store::StoreError>() }
}
mod item_19 { use ::gorums_store::conformance as _it;
}
mod item_20 { use ::gorums_store::conformance::Violation as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + std::error::Error + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::conformance::Violation>() }
}
mod item_21 { use ::gorums_store::conformance::check as _it;
    async fn check<>(a0: impl std::ops::AsyncFnMut() -> ::gorums_store::Disk) -> std::result::Result<(), ::gorums_store::conformance::Violation> { ::gorums_store::conformance::check(a0).await }
}
mod item_22 { use ::gorums_store::conformance::check_failure as _it;
    async fn check_failure<>(a0: ::gorums_store::Disk, a1: impl FnOnce()) -> std::result::Result<(), ::gorums_store::conformance::Violation> { ::gorums_store::conformance::check_failure(a0, a1).await }
}
mod item_23 { use ::gorums_store::restore as _it;
    fn restore<>(a0: & str, a1: impl IntoIterator<Item = impl std::convert::AsRef<std::path::Path>>, a2: & ::gorums_store::RestoreOptions) -> std::result::Result<::gorums_store::Restored, ::gorums_store::RestoreError> { ::gorums_store::restore(a0, a1, a2) }
}
