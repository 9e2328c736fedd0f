//! The output of `public-items`, without the items that earlier folders cover.

mod item_4 { use ::gorums_faults::Cluster as _it;
    const _: () = {
    struct Of<>(::gorums_faults::Cluster, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn start_with<S: std::convert::Into<::gorums_runtime::Server>>(a0: u32, a1: u64, a2: impl Fn(::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::ManagerBuilder + std::marker::Send + std::marker::Sync + 'static, a3: impl Fn(& ::gorums_runtime::System, ::gorums_faults::Disk) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_faults::Cluster, ::gorums_runtime::errors::SystemError> { <::gorums_faults::Cluster>::start_with::<S>(a0, a1, a2, a3).await }
    }
    };
}
mod item_16 { use ::gorums_faults::Simulation as _it;
    const _: () = {
    struct Of<C: ::gorums_faults::Client>(::gorums_faults::Simulation<C>, std::marker::PhantomData<(C,)>);
    impl<C: ::gorums_faults::Client> Of<C> {
        fn label<M: ::gorums_runtime::Method>(self, a1: impl Fn(& M::Request) -> std::string::String + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::label::<M>(self.0, a1) }
        fn client_managers<>(self, a1: impl Fn(::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::ManagerBuilder + 'static) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::client_managers(self.0, a1) }
        fn replica_managers<>(self, a1: impl Fn(::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::ManagerBuilder + 'static) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::replica_managers(self.0, a1) }
    }
    };
}
