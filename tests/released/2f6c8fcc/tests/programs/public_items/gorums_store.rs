//! The output of `public-items`, without the items that earlier folders cover.

mod item_16 { use ::gorums_store::Store as _it;
    const _: () = {
    struct Of<>(::gorums_store::Store, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn write_failure<>(& self) -> std::option::Option<std::string::String> { <::gorums_store::Store>::write_failure(&self.0) }
    }
    };
}
