//! The output of `public-items`, without the items that earlier folders cover.

mod item_3 { use ::gorums_faults::Clients as _it;
    const _: () = {
    struct Of<C: ::gorums_faults::Client>(::gorums_faults::Clients<C>, std::marker::PhantomData<(C,)>);
    impl<C: ::gorums_faults::Client> Of<C> {
        fn kinds<>(self, a1: impl Fn(& C::Operation) -> std::option::Option<&'static str> + 'static) -> ::gorums_faults::Clients<C> { <::gorums_faults::Clients<C>>::kinds(self.0, a1) }
    }
    };
}
mod item_5 { use ::gorums_faults::Disagreement as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Display + std::fmt::Debug + std::error::Error>() {}
    fn all0<>() { is0::<::gorums_faults::Disagreement>() }
}
mod item_16 { use ::gorums_faults::Simulation as _it;
    const _: () = {
    struct Of<C: ::gorums_faults::Client>(::gorums_faults::Simulation<C>, std::marker::PhantomData<(C,)>);
    impl<C: ::gorums_faults::Client> Of<C> {
        fn tolerates<>(self, a1: u32) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::tolerates(self.0, a1) }
    }
    };
}
mod item_42 { use ::gorums_faults::seeds::find as _it;
    fn find<>(a0: std::ops::Range<u64>, a1: impl Fn(u64) -> std::result::Result<(), ::gorums_faults::Failure> + std::marker::Sync) -> std::option::Option<(u64, ::gorums_faults::Failure)> { ::gorums_faults::seeds::find(a0, a1) }
}
