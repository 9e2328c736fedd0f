//! Uses all public items of a release by their names and types. `public-items` wrote it.

mod item_1 { use ::gorums_faults::CheckError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_faults::CheckError>() }
    fn variants<>(it: ::gorums_faults::CheckError) { match it { ::gorums_faults::CheckError::Violation { .. } => {}, ::gorums_faults::CheckError::Undecided { .. } => {} } }
}
mod item_2 { use ::gorums_faults::Client as _it;
    const _: () = {
    struct Of<It: ::gorums_faults::Client>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_faults::Client> Of<It> {
        fn next<>(& mut self, a1: u64, a2: & mut ::gorums_faults::Rng) -> It::Operation { <It>::next(&mut self.0, a1, a2) }
        fn perform<>(& mut self, a1: & It::Operation) -> impl std::future::Future<Output = std::option::Option<It::Outcome>> { <It>::perform(&mut self.0, a1) }
        fn last<>(& mut self) -> std::vec::Vec<It::Operation> { <It>::last(&mut self.0) }
    }
    };
}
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
mod item_5 { use ::gorums_faults::Disk as _it;
    const _: () = {
    struct Of<>(::gorums_faults::Disk, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn load<>(& self) -> std::collections::BTreeMap<std::vec::Vec<u8>, std::vec::Vec<u8>> { <::gorums_faults::Disk>::load(&self.0) }
        fn commit<K: std::convert::Into<std::vec::Vec<u8>>, V: std::convert::Into<std::vec::Vec<u8>>>(& self, a1: impl IntoIterator<Item = (K, std::option::Option<V>)>) -> ::gorums_faults::Durable { <::gorums_faults::Disk>::commit::<K, V>(&self.0, a1) }
        fn commit_then<K: std::convert::Into<std::vec::Vec<u8>>, V: std::convert::Into<std::vec::Vec<u8>>>(& self, a1: impl IntoIterator<Item = (K, std::option::Option<V>)>, a2: impl FnOnce() + std::marker::Send + 'static) { <::gorums_faults::Disk>::commit_then::<K, V>(&self.0, a1, a2) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_faults::Disk>() }
}
mod item_6 { use ::gorums_faults::DiskFailed as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_faults::DiskFailed>() }
}
mod item_7 { use ::gorums_faults::Durable as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::future::Future>() {}
    fn all0<>() { is0::<::gorums_faults::Durable>() }
}
mod item_8 { use ::gorums_faults::Failure as _it;
}
mod item_9 { use ::gorums_faults::Fault as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_faults::Fault>() }
    fn variants<>(it: ::gorums_faults::Fault) { match it { ::gorums_faults::Fault::Crash { .. } => {}, ::gorums_faults::Fault::PowerFailure { .. } => {}, ::gorums_faults::Fault::Pause { .. } => {}, ::gorums_faults::Fault::Partition { .. } => {}, ::gorums_faults::Fault::Delay { .. } => {}, ::gorums_faults::Fault::Reset { .. } => {}, ::gorums_faults::Fault::DiskStall { .. } => {}, ::gorums_faults::Fault::DiskError { .. } => {}, _ => {} } }
}
mod item_10 { use ::gorums_faults::History as _it;
    const _: () = {
    struct Of<O, R>(::gorums_faults::History<O, R>, std::marker::PhantomData<(O,R,)>);
    impl<O, R> Of<O, R> {
        fn entries<>(& self) -> & [::gorums_faults::history::Entry<O, R>] { <::gorums_faults::History<O, R>>::entries(&self.0) }
    }
    };
    fn is0<X: PartialEq>() {}
    fn all0<O: PartialEq, R: PartialEq>() { is0::<::gorums_faults::History<O, R>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<O: std::clone::Clone, R: std::clone::Clone>() { is1::<::gorums_faults::History<O, R>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<O: std::cmp::Eq, R: std::cmp::Eq>() { is2::<::gorums_faults::History<O, R>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<O: std::fmt::Debug, R: std::fmt::Debug>() { is3::<::gorums_faults::History<O, R>>() }
}
mod item_11 { use ::gorums_faults::Model as _it;
    const _: () = {
    struct Of<It: ::gorums_faults::Model>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_faults::Model> Of<It> {
        fn key<>(& self, a1: & It::Operation) -> It::Key { <It>::key(&self.0, a1) }
        fn initial<>(& self, a1: & It::Key) -> It::State { <It>::initial(&self.0, a1) }
        fn apply<>(& self, a1: & It::State, a2: & It::Operation) -> (It::State, It::Outcome) { <It>::apply(&self.0, a1, a2) }
        fn changes_nothing<>(& self, a1: & It::Operation, a2: & It::Outcome) -> bool { <It>::changes_nothing(&self.0, a1, a2) }
        fn show<>(& self, a1: & It::Operation, a2: std::option::Option<& It::Outcome>) -> std::string::String { <It>::show(&self.0, a1, a2) }
        fn settle<>(& self, a1: ::gorums_faults::History<It::Operation, It::Outcome>) -> ::gorums_faults::History<It::Operation, It::Outcome> { <It>::settle(&self.0, a1) }
    }
    };
}
mod item_12 { use ::gorums_faults::Recorder as _it;
    const _: () = {
    struct Of<O, R>(::gorums_faults::Recorder<O, R>, std::marker::PhantomData<(O,R,)>);
    impl<O, R> Of<O, R> {
        fn new<>() -> ::gorums_faults::Recorder<O, R> { <::gorums_faults::Recorder<O, R>>::new() }
        fn invoke<>(& self, a1: u64, a2: O) -> ::gorums_faults::history::Pending<O, R> { <::gorums_faults::Recorder<O, R>>::invoke(&self.0, a1, a2) }
        fn history<>(& self) -> ::gorums_faults::History<O, R> where O: std::clone::Clone, R: std::clone::Clone { <::gorums_faults::Recorder<O, R>>::history(&self.0) }
    }
    };
    fn is0<X: std::clone::Clone + std::default::Default>() {}
    fn all0<O, R>() { is0::<::gorums_faults::Recorder<O, R>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<O: std::fmt::Debug, R: std::fmt::Debug>() { is1::<::gorums_faults::Recorder<O, R>>() }
}
mod item_13 { use ::gorums_faults::Rng as _it;
}
mod item_14 { use ::gorums_faults::SimulatedDisk as _it;
    const _: () = {
    struct Of<>(::gorums_faults::SimulatedDisk, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: u64) -> ::gorums_faults::SimulatedDisk { <::gorums_faults::SimulatedDisk>::new(a0) }
        fn open<>(& self) -> ::gorums_faults::Disk { <::gorums_faults::SimulatedDisk>::open(&self.0) }
        fn crash<>(& self) { <::gorums_faults::SimulatedDisk>::crash(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_faults::SimulatedDisk>() }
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
mod item_16 { use ::gorums_faults::Violation as _it;
    const _: () = {
    struct Of<>(::gorums_faults::Violation, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn key<>(& self) -> & str { <::gorums_faults::Violation>::key(&self.0) }
        fn operation<>(& self) -> usize { <::gorums_faults::Violation>::operation(&self.0) }
        fn concurrent<>(& self) -> & [usize] { <::gorums_faults::Violation>::concurrent(&self.0) }
        fn linearization<>(& self) -> & [usize] { <::gorums_faults::Violation>::linearization(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_faults::Violation>() }
}
mod item_17 { use ::gorums_faults::check as _it;
    fn check<M: ::gorums_faults::Model>(a0: & ::gorums_faults::History<M::Operation, M::Outcome>, a1: & M) -> std::result::Result<(), ::gorums_faults::CheckError> { ::gorums_faults::check::<M>(a0, a1) }
}
mod item_18 { use ::gorums_faults::check_within as _it;
    fn check_within<M: ::gorums_faults::Model>(a0: & ::gorums_faults::History<M::Operation, M::Outcome>, a1: & M, a2: u64) -> std::result::Result<(), ::gorums_faults::CheckError> { ::gorums_faults::check_within::<M>(a0, a1, a2) }
}
mod item_19 { use ::gorums_faults::history as _it;
}
mod item_20 { use ::gorums_faults::history::Entry as _it;
    fn is0<X: PartialEq>() {}
    fn all0<O: PartialEq, R: PartialEq>() { is0::<::gorums_faults::history::Entry<O, R>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<O: std::clone::Clone, R: std::clone::Clone>() { is1::<::gorums_faults::history::Entry<O, R>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<O: std::cmp::Eq, R: std::cmp::Eq>() { is2::<::gorums_faults::history::Entry<O, R>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<O: std::fmt::Debug, R: std::fmt::Debug>() { is3::<::gorums_faults::history::Entry<O, R>>() }
    fn client<O, R>(it: ::gorums_faults::history::Entry<O, R>) -> u64 { it.client }
    fn operation<O, R>(it: ::gorums_faults::history::Entry<O, R>) -> O { it.operation }
    fn invoked<O, R>(it: ::gorums_faults::history::Entry<O, R>) -> u64 { it.invoked }
    fn returned<O, R>(it: ::gorums_faults::history::Entry<O, R>) -> std::option::Option<::gorums_faults::history::Returned<R>> { it.returned }
}
mod item_21 { use ::gorums_faults::history::Pending as _it;
    const _: () = {
    struct Of<O, R>(::gorums_faults::history::Pending<O, R>, std::marker::PhantomData<(O,R,)>);
    impl<O, R> Of<O, R> {
        fn returned<>(self, a1: R) { <::gorums_faults::history::Pending<O, R>>::returned(self.0, a1) }
        fn lost<>(self) { <::gorums_faults::history::Pending<O, R>>::lost(self.0) }
    }
    };
    fn is0<X: std::fmt::Debug>() {}
    fn all0<O: std::fmt::Debug, R: std::fmt::Debug>() { is0::<::gorums_faults::history::Pending<O, R>>() }
}
mod item_22 { use ::gorums_faults::history::Returned as _it;
    fn is0<X: PartialEq>() {}
    fn all0<R: PartialEq>() { is0::<::gorums_faults::history::Returned<R>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<R: std::clone::Clone>() { is1::<::gorums_faults::history::Returned<R>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<R: std::cmp::Eq>() { is2::<::gorums_faults::history::Returned<R>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<R: std::fmt::Debug>() { is3::<::gorums_faults::history::Returned<R>>() }
    fn at<R>(it: ::gorums_faults::history::Returned<R>) -> u64 { it.at }
    fn outcome<R>(it: ::gorums_faults::history::Returned<R>) -> R { it.outcome }
}
mod item_23 { use ::gorums_faults::linearizability as _it;
}
mod item_24 { use ::gorums_faults::linearizability::MAX_STEPS as _it;
}
mod item_25 { use ::gorums_faults::models as _it;
}
mod item_26 { use ::gorums_faults::models::Lock as _it;
    const _: () = {
    struct Of<K, O>(::gorums_faults::models::Lock<K, O>, std::marker::PhantomData<(K,O,)>);
    impl<K, O> Of<K, O> {
        fn new<>() -> ::gorums_faults::models::Lock<K, O> { <::gorums_faults::models::Lock<K, O>>::new() }
    }
    };
    fn is0<X: std::default::Default>() {}
    fn all0<K, O>() { is0::<::gorums_faults::models::Lock<K, O>>() }
    fn is1<X: ::gorums_faults::Model>() {}
    fn all1<K: std::clone::Clone + std::cmp::Ord + std::fmt::Debug, O: std::clone::Clone + std::cmp::Eq + std::hash::Hash + std::fmt::Debug>() { is1::<::gorums_faults::models::Lock<K, O>>() }
    fn is2<X: std::clone::Clone>() {}
    fn all2<K: std::clone::Clone, O: std::clone::Clone>() { is2::<::gorums_faults::models::Lock<K, O>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, O: std::fmt::Debug>() { is3::<::gorums_faults::models::Lock<K, O>>() }
}
mod item_27 { use ::gorums_faults::models::LockOperation as _it;
    fn is0<X: PartialEq>() {}
    fn all0<K: PartialEq, O: PartialEq>() { is0::<::gorums_faults::models::LockOperation<K, O>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<K: std::clone::Clone, O: std::clone::Clone>() { is1::<::gorums_faults::models::LockOperation<K, O>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<K: std::cmp::Eq, O: std::cmp::Eq>() { is2::<::gorums_faults::models::LockOperation<K, O>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, O: std::fmt::Debug>() { is3::<::gorums_faults::models::LockOperation<K, O>>() }
    fn variants<K, O>(it: ::gorums_faults::models::LockOperation<K, O>) { match it { ::gorums_faults::models::LockOperation::Acquire { .. } => {}, ::gorums_faults::models::LockOperation::Release { .. } => {} } }
}
mod item_28 { use ::gorums_faults::models::Map as _it;
    const _: () = {
    struct Of<K, V>(::gorums_faults::models::Map<K, V>, std::marker::PhantomData<(K,V,)>);
    impl<K, V> Of<K, V> {
        fn new<>() -> ::gorums_faults::models::Map<K, V> { <::gorums_faults::models::Map<K, V>>::new() }
    }
    };
    fn is0<X: std::default::Default>() {}
    fn all0<K, V>() { is0::<::gorums_faults::models::Map<K, V>>() }
    fn is1<X: ::gorums_faults::Model>() {}
    fn all1<K: std::clone::Clone + std::cmp::Ord + std::fmt::Debug, V: std::clone::Clone + std::cmp::Eq + std::hash::Hash + std::fmt::Debug>() { is1::<::gorums_faults::models::Map<K, V>>() }
    fn is2<X: std::clone::Clone>() {}
    fn all2<K: std::clone::Clone, V: std::clone::Clone>() { is2::<::gorums_faults::models::Map<K, V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, V: std::fmt::Debug>() { is3::<::gorums_faults::models::Map<K, V>>() }
}
mod item_29 { use ::gorums_faults::models::MapOperation as _it;
    fn is0<X: PartialEq>() {}
    fn all0<K: PartialEq, V: PartialEq>() { is0::<::gorums_faults::models::MapOperation<K, V>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<K: std::clone::Clone, V: std::clone::Clone>() { is1::<::gorums_faults::models::MapOperation<K, V>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<K: std::cmp::Eq, V: std::cmp::Eq>() { is2::<::gorums_faults::models::MapOperation<K, V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, V: std::fmt::Debug>() { is3::<::gorums_faults::models::MapOperation<K, V>>() }
    fn variants<K, V>(it: ::gorums_faults::models::MapOperation<K, V>) { match it { ::gorums_faults::models::MapOperation::Get { .. } => {}, ::gorums_faults::models::MapOperation::Insert { .. } => {}, ::gorums_faults::models::MapOperation::Remove { .. } => {} } }
}
mod item_30 { use ::gorums_faults::models::Queue as _it;
    const _: () = {
    struct Of<K, V>(::gorums_faults::models::Queue<K, V>, std::marker::PhantomData<(K,V,)>);
    impl<K, V> Of<K, V> {
        fn new<>() -> ::gorums_faults::models::Queue<K, V> { <::gorums_faults::models::Queue<K, V>>::new() }
    }
    };
    fn is0<X: std::default::Default>() {}
    fn all0<K, V>() { is0::<::gorums_faults::models::Queue<K, V>>() }
    fn is1<X: ::gorums_faults::Model>() {}
    fn all1<K: std::clone::Clone + std::cmp::Ord + std::fmt::Debug, V: std::clone::Clone + std::cmp::Eq + std::hash::Hash + std::fmt::Debug>() { is1::<::gorums_faults::models::Queue<K, V>>() }
    fn is2<X: std::clone::Clone>() {}
    fn all2<K: std::clone::Clone, V: std::clone::Clone>() { is2::<::gorums_faults::models::Queue<K, V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, V: std::fmt::Debug>() { is3::<::gorums_faults::models::Queue<K, V>>() }
}
mod item_31 { use ::gorums_faults::models::QueueOperation as _it;
    fn is0<X: PartialEq>() {}
    fn all0<K: PartialEq, V: PartialEq>() { is0::<::gorums_faults::models::QueueOperation<K, V>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<K: std::clone::Clone, V: std::clone::Clone>() { is1::<::gorums_faults::models::QueueOperation<K, V>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<K: std::cmp::Eq, V: std::cmp::Eq>() { is2::<::gorums_faults::models::QueueOperation<K, V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, V: std::fmt::Debug>() { is3::<::gorums_faults::models::QueueOperation<K, V>>() }
    fn variants<K, V>(it: ::gorums_faults::models::QueueOperation<K, V>) { match it { ::gorums_faults::models::QueueOperation::Push { .. } => {}, ::gorums_faults::models::QueueOperation::Pop { .. } => {} } }
}
mod item_32 { use ::gorums_faults::models::Registers as _it;
    const _: () = {
    struct Of<K, V>(::gorums_faults::models::Registers<K, V>, std::marker::PhantomData<(K,V,)>);
    impl<K, V> Of<K, V> {
        fn new<>(a0: V) -> ::gorums_faults::models::Registers<K, V> { <::gorums_faults::models::Registers<K, V>>::new(a0) }
    }
    };
    fn is0<X: ::gorums_faults::Model>() {}
    fn all0<K, V>() where K: std::clone::Clone + std::cmp::Ord + std::fmt::Debug, V: std::clone::Clone + std::cmp::Eq + std::hash::Hash + std::fmt::Debug { is0::<::gorums_faults::models::Registers<K, V>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<K: std::clone::Clone, V: std::clone::Clone>() { is1::<::gorums_faults::models::Registers<K, V>>() }
    fn is2<X: std::fmt::Debug>() {}
    fn all2<K: std::fmt::Debug, V: std::fmt::Debug>() { is2::<::gorums_faults::models::Registers<K, V>>() }
}
mod item_33 { use ::gorums_faults::models::registers as _it;
}
mod item_34 { use ::gorums_faults::models::registers::Operation as _it;
    fn is0<X: PartialEq>() {}
    fn all0<K: PartialEq, V: PartialEq>() { is0::<::gorums_faults::models::registers::Operation<K, V>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<K: std::clone::Clone, V: std::clone::Clone>() { is1::<::gorums_faults::models::registers::Operation<K, V>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<K: std::cmp::Eq, V: std::cmp::Eq>() { is2::<::gorums_faults::models::registers::Operation<K, V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<K: std::fmt::Debug, V: std::fmt::Debug>() { is3::<::gorums_faults::models::registers::Operation<K, V>>() }
    fn variants<K, V>(it: ::gorums_faults::models::registers::Operation<K, V>) { match it { ::gorums_faults::models::registers::Operation::Read { .. } => {}, ::gorums_faults::models::registers::Operation::Write { .. } => {}, ::gorums_faults::models::registers::Operation::CompareAndSwap { .. } => {} } }
}
mod item_35 { use ::gorums_faults::models::registers::Outcome as _it;
    fn is0<X: PartialEq>() {}
    fn all0<V: PartialEq>() { is0::<::gorums_faults::models::registers::Outcome<V>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<V: std::clone::Clone>() { is1::<::gorums_faults::models::registers::Outcome<V>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<V: std::cmp::Eq>() { is2::<::gorums_faults::models::registers::Outcome<V>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<V: std::fmt::Debug>() { is3::<::gorums_faults::models::registers::Outcome<V>>() }
    fn variants<V>(it: ::gorums_faults::models::registers::Outcome<V>) { match it { ::gorums_faults::models::registers::Outcome::Read { .. } => {}, ::gorums_faults::models::registers::Outcome::Written { .. } => {}, ::gorums_faults::models::registers::Outcome::Swapped { .. } => {} } }
}
mod item_36 { use ::gorums_faults::processes as _it;
}
mod item_37 { use ::gorums_faults::processes::Process as _it;
    const _: () = {
    struct Of<>(::gorums_faults::processes::Process, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: std::process::Command) -> ::gorums_faults::processes::Process { <::gorums_faults::processes::Process>::new(a0) }
        fn start<>(& mut self) -> std::io::Result<std::string::String> { <::gorums_faults::processes::Process>::start(&mut self.0) }
        fn kill<>(& mut self) -> std::io::Result<()> { <::gorums_faults::processes::Process>::kill(&mut self.0) }
        fn pause<>(& self) -> std::io::Result<()> { <::gorums_faults::processes::Process>::pause(&self.0) }
        fn resume<>(& self) -> std::io::Result<()> { <::gorums_faults::processes::Process>::resume(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + Drop>() {}
    fn all0<>() { is0::<::gorums_faults::processes::Process>() }
}
mod item_38 { use ::gorums_faults::processes::unrest as _it;
    async fn unrest<>(a0: & mut [::gorums_faults::processes::Process], a1: std::time::Duration) -> std::io::Result<()> { ::gorums_faults::processes::unrest(a0, a1).await }
}
mod item_39 { use ::gorums_faults::seeds as _it;
}
mod item_40 { use ::gorums_faults::seeds::all_hold as _it;
    fn all_hold<>(a0: std::ops::Range<u64>, a1: impl Fn(u64) -> std::result::Result<(), ::gorums_faults::Failure> + std::marker::Sync) { ::gorums_faults::seeds::all_hold(a0, a1) }
}
mod item_41 { use ::gorums_faults::seeds::is_single as _it;
    fn is_single<>() -> bool { ::gorums_faults::seeds::is_single() }
}
mod item_42 { use ::gorums_faults::seeds::one_fails as _it;
    fn one_fails<>(a0: std::ops::Range<u64>, a1: impl Fn(u64) -> std::result::Result<(), ::gorums_faults::Failure> + std::marker::Sync) -> u64 { ::gorums_faults::seeds::one_fails(a0, a1) }
}
mod item_43 { use ::gorums_faults::simulate as _it;
    fn simulate<T>(a0: impl std::future::Future<Output = std::result::Result<T, ::gorums_faults::Failure>>) -> std::result::Result<T, ::gorums_faults::Failure> { ::gorums_faults::simulate::<T>(a0) }
}
mod item_44 { use ::gorums_faults::wall_clock as _it;
    fn wall_clock<>() -> std::time::SystemTime { ::gorums_faults::wall_clock() }
}
