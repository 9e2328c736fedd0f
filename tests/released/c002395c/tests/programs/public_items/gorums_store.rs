//! The output of `public-items`, without the items that earlier folders cover.

mod item_16 { use ::gorums_store::Store as _it;
    const _: () = {
    struct Of<>(::gorums_store::Store, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn founders_name<>(& self) -> std::option::Option<std::string::String> { <::gorums_store::Store>::founders_name(&self.0) }
        fn set_cluster<>(& self, a1: & str) -> std::result::Result<(), ::gorums_store::StoreError> { <::gorums_store::Store>::set_cluster(&self.0, a1) }
        fn forget_cluster<>(& self) { <::gorums_store::Store>::forget_cluster(&self.0) }
        async fn flush<>(& self, a1: std::time::Duration) -> std::result::Result<(), ::gorums_store::StoreError> { <::gorums_store::Store>::flush(&self.0, a1).await }
    }
    };
}
mod item_21 { use ::gorums_store::conformance::check as _it;
    async fn check<>(a0: impl AsyncFnMut() -> ::gorums_store::Disk) -> std::result::Result<(), ::gorums_store::conformance::Violation> { ::gorums_store::conformance::check(a0).await }
}
