//! The output of `public-items`, without the items that earlier folders cover.

mod item_3 { use ::gorums_faults::Clients as _it;
    const _: () = {
    struct Of<C: ::gorums_faults::Client>(::gorums_faults::Clients<C>, std::marker::PhantomData<(C,)>);
    impl<C: ::gorums_faults::Client> Of<C> {
        fn new<>(a0: u32, a1: impl Fn(::gorums_runtime::Manager) -> C + 'static) -> ::gorums_faults::Clients<C> { <::gorums_faults::Clients<C>>::new(a0, a1) }
        fn pause<>(self, a1: std::time::Duration) -> ::gorums_faults::Clients<C> { <::gorums_faults::Clients<C>>::pause(self.0, a1) }
        fn model<M>(self, a1: M) -> ::gorums_faults::Clients<C> where M: ::gorums_faults::Model<Operation = C::Operation, Outcome = C::Outcome> + std::clone::Clone + 'static { <::gorums_faults::Clients<C>>::model::<M>(self.0, a1) }
        fn invariant<E: std::convert::Into<::gorums_faults::Failure>>(self, a1: impl Fn(& ::gorums_faults::History<C::Operation, C::Outcome>) -> std::result::Result<(), E> + 'static) -> ::gorums_faults::Clients<C> { <::gorums_faults::Clients<C>>::invariant::<E>(self.0, a1) }
        fn without_recovery<>(self) -> ::gorums_faults::Clients<C> { <::gorums_faults::Clients<C>>::without_recovery(self.0) }
        async fn run<E: std::convert::Into<::gorums_faults::Failure>>(self, a1: u64, a2: impl AsyncFn(u32) -> std::result::Result<::gorums_runtime::Manager, ::gorums_runtime::ManagerError>, a3: impl std::future::Future<Output = std::result::Result<(), E>>, a4: std::time::Duration) -> std::result::Result<::gorums_faults::History<C::Operation, C::Outcome>, ::gorums_faults::Failure> { <::gorums_faults::Clients<C>>::run::<E>(self.0, a1, a2, a3, a4).await }
    }
    };
    fn is0<X: std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<C: ::gorums_faults::Client>() { is0::<::gorums_faults::Clients<C>>() }
}
mod item_4 { use ::gorums_faults::Cluster as _it;
    const _: () = {
    struct Of<>(::gorums_faults::Cluster, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn start<S: std::convert::Into<::gorums_runtime::Server>>(a0: u32, a1: u64, a2: impl Fn(& ::gorums_runtime::System, ::gorums_faults::Disk) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_faults::Cluster, ::gorums_runtime::errors::SystemError> { <::gorums_faults::Cluster>::start::<S>(a0, a1, a2).await }
        fn systems<>(& self) -> & ::gorums_runtime::testing::Systems { <::gorums_faults::Cluster>::systems(&self.0) }
        async fn client<>(& self, a1: u32) -> std::result::Result<::gorums_runtime::Manager, ::gorums_runtime::ManagerError> { <::gorums_faults::Cluster>::client(&self.0, a1).await }
        fn client_id<>(a0: u32) -> ::gorums_runtime::NodeId { <::gorums_faults::Cluster>::client_id(a0) }
        fn kill<>(& self, a1: ::gorums_runtime::NodeId) { <::gorums_faults::Cluster>::kill(&self.0, a1) }
        async fn restart<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<(), ::gorums_runtime::errors::SystemError> { <::gorums_faults::Cluster>::restart(&self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_faults::Cluster>() }
}
mod item_9 { use ::gorums_faults::Fault as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_faults::Fault>() }
    fn variants<>(it: ::gorums_faults::Fault) { match it { ::gorums_faults::Fault::Crash { .. } => {}, ::gorums_faults::Fault::PowerFailure { .. } => {}, ::gorums_faults::Fault::Pause { .. } => {}, ::gorums_faults::Fault::Partition { .. } => {}, ::gorums_faults::Fault::Delay { .. } => {}, ::gorums_faults::Fault::Reset { .. } => {}, ::gorums_faults::Fault::DiskStall { .. } => {}, ::gorums_faults::Fault::DiskError { .. } => {}, _ => {} } }
}
mod item_15 { use ::gorums_faults::Simulation as _it;
    const _: () = {
    struct Of<C: ::gorums_faults::Client>(::gorums_faults::Simulation<C>, std::marker::PhantomData<(C,)>);
    impl<C: ::gorums_faults::Client> Of<C> {
        fn new<S: std::convert::Into<::gorums_runtime::Server>>(a0: u32, a1: impl Fn(& ::gorums_runtime::System, ::gorums_faults::Disk) -> S + std::marker::Send + std::marker::Sync + 'static, a2: ::gorums_faults::Clients<C>) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::new::<S>(a0, a1, a2) }
        fn time_scale<>(self, a1: std::time::Duration) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::time_scale(self.0, a1) }
        fn unrest<>(self, a1: std::time::Duration) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::unrest(self.0, a1) }
        fn recovery<>(self, a1: std::time::Duration) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::recovery(self.0, a1) }
        fn clock_drift<>(self, a1: f64) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::clock_drift(self.0, a1) }
        fn clock_offset<>(self, a1: std::time::Duration) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::clock_offset(self.0, a1) }
        fn disk_errors<>(self) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::disk_errors(self.0) }
        fn without<>(self, a1: ::gorums_faults::Fault) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::without(self.0, a1) }
        fn show<M: ::gorums_runtime::Method<Request: std::fmt::Debug, Reply: std::fmt::Debug>>(self) -> ::gorums_faults::Simulation<C> { <::gorums_faults::Simulation<C>>::show::<M>(self.0) }
        fn seeds<>(a0: std::ops::Range<u64>, a1: impl Fn(u64) -> ::gorums_faults::Simulation<C> + std::marker::Sync) { <::gorums_faults::Simulation<C>>::seeds(a0, a1) }
        fn run<>(self, a1: u64) -> std::result::Result<::gorums_faults::History<C::Operation, C::Outcome>, ::gorums_faults::Failure> { <::gorums_faults::Simulation<C>>::run(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<C: ::gorums_faults::Client>() { is0::<::gorums_faults::Simulation<C>>() }
}
mod item_44 { use ::gorums_faults::wall_clock as _it;
    fn wall_clock<>() -> std::time::SystemTime { ::gorums_faults::wall_clock() }
}
