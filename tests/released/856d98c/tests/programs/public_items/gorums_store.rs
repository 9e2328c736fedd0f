//! Uses all public items of a release by their names and types. `public-items` wrote it.

mod item_1 { use ::gorums_store::Backend as _it;
    const _: () = {
    struct Of<It: ::gorums_store::Backend>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_store::Backend> Of<It> {
        fn load<>(& self) -> std::result::Result<std::vec::Vec<::gorums_store::Pair>, ::gorums_store::DiskError> { <It>::load(&self.0) }
        fn commit<>(& self, a1: ::gorums_store::Batch, a2: ::gorums_store::Completion) { <It>::commit(&self.0, a1, a2) }
        fn ready<>(& self, a1: ::gorums_store::Completion) { <It>::ready(&self.0, a1) }
    }
    };
}
mod item_2 { use ::gorums_store::Batch as _it;
    const _: () = {
    struct Of<>(::gorums_store::Batch, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_store::Batch { <::gorums_store::Batch>::new() }
        fn put<>(self, a1: impl std::convert::Into<std::vec::Vec<u8>>, a2: impl std::convert::Into<std::vec::Vec<u8>>) -> ::gorums_store::Batch { <::gorums_store::Batch>::put(self.0, a1, a2) }
        fn delete<>(self, a1: impl std::convert::Into<std::vec::Vec<u8>>) -> ::gorums_store::Batch { <::gorums_store::Batch>::delete(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::default::Default + PartialEq + std::cmp::Eq + IntoIterator>() {}
    fn all0<>() { is0::<::gorums_store::Batch>() }
}
mod item_3 { use ::gorums_store::Completion as _it;
    const _: () = {
    struct Of<>(::gorums_store::Completion, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn succeed<>(self) { <::gorums_store::Completion>::succeed(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_store::Completion>() }
}
mod item_4 { use ::gorums_store::Disk as _it;
    const _: () = {
    struct Of<>(::gorums_store::Disk, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: std::sync::Arc<(dyn ::gorums_store::Backend)>) -> ::gorums_store::Disk { <::gorums_store::Disk>::new(a0) }
        fn in_memory<>() -> ::gorums_store::Disk { <::gorums_store::Disk>::in_memory() }
        fn load<>(& self) -> std::result::Result<std::vec::Vec<::gorums_store::Pair>, ::gorums_store::DiskError> { <::gorums_store::Disk>::load(&self.0) }
        fn ready<>(& self) -> ::gorums_store::Durable { <::gorums_store::Disk>::ready(&self.0) }
        fn commit<>(& self, a1: ::gorums_store::Batch) -> ::gorums_store::Durable { <::gorums_store::Disk>::commit(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_store::Disk>() }
}
mod item_5 { use ::gorums_store::DiskError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::error::Error + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::DiskError>() }
    fn variants<>(it: ::gorums_store::DiskError) { match it { ::gorums_store::DiskError::Read { .. } => {} } }
}
mod item_6 { use ::gorums_store::DiskFailed as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::DiskFailed>() }
}
mod item_7 { use ::gorums_store::Durable as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::future::Future>() {}
    fn all0<>() { is0::<::gorums_store::Durable>() }
}
mod item_8 { use ::gorums_store::Owner as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_store::Owner>() }
    fn system<>(it: ::gorums_store::Owner) -> &'static str { it.system }
    fn member<>(it: ::gorums_store::Owner) -> u32 { it.member }
    fn founders<>(it: ::gorums_store::Owner) -> std::vec::Vec<::gorums_store::Peer> { it.founders }
    fn replacement<>(it: ::gorums_store::Owner) -> &'static str { it.replacement }
}
mod item_9 { use ::gorums_store::Pair as _it;
}
mod item_10 { use ::gorums_store::Peer as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::str::FromStr>() {}
    fn all0<>() { is0::<::gorums_store::Peer>() }
    fn id<>(it: ::gorums_store::Peer) -> u32 { it.id }
    fn address<>(it: ::gorums_store::Peer) -> std::string::String { it.address }
}
mod item_11 { use ::gorums_store::PeerList as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::str::FromStr + IntoIterator>() {}
    fn all0<>() { is0::<::gorums_store::PeerList>() }
}
mod item_12 { use ::gorums_store::Store as _it;
    const _: () = {
    struct Of<>(::gorums_store::Store, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn meet<>(& self, a1: & ::gorums_runtime::System) -> std::result::Result<(), ::gorums_store::StoreError> { <::gorums_store::Store>::meet(&self.0, a1).await }
        async fn watch<>(& self, a1: & ::gorums_runtime::System) -> ::gorums_store::StoreError { <::gorums_store::Store>::watch(&self.0, a1).await }
    }
    };
    const _: () = {
    struct Of<>(::gorums_store::Store, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn open<>(a0: impl std::convert::Into<std::path::PathBuf>, a1: ::gorums_store::Owner) -> std::result::Result<::gorums_store::Store, ::gorums_store::StoreError> { <::gorums_store::Store>::open(a0, a1) }
        fn disk<>(& self) -> ::gorums_store::Disk { <::gorums_store::Store>::disk(&self.0) }
        fn founders<>(& self) -> std::vec::Vec<::gorums_store::Peer> { <::gorums_store::Store>::founders(&self.0) }
        fn cluster<>(& self) -> std::option::Option<std::string::String> { <::gorums_store::Store>::cluster(&self.0) }
        fn declare_new<>(& self) -> std::result::Result<(), ::gorums_store::StoreError> { <::gorums_store::Store>::declare_new(&self.0) }
        fn start<>(& self) -> std::result::Result<(), ::gorums_store::StoreError> { <::gorums_store::Store>::start(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_store::Store>() }
}
mod item_13 { use ::gorums_store::StoreError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::error::Error + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::StoreError>() }
    fn variants<>(it: ::gorums_store::StoreError) { match it { ::gorums_store::StoreError::Open { .. } => {}, ::gorums_store::StoreError::Damaged { .. } => {}, ::gorums_store::StoreError::Newer { .. } => {}, ::gorums_store::StoreError::Foreign { .. } => {}, ::gorums_store::StoreError::Lost { .. } => {}, ::gorums_store::StoreError::Write { .. } => {} } }
}
mod item_14 { use ::gorums_store::Witness as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_store::Witness>() }
}
