//! Uses all public items of a release by their names and types. `public-items` wrote it.

mod item_1 { use ::gorums_runtime::AggregateCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AggregateCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::independent(self.0) }
        fn with_retry<>(self, a1: ::gorums_runtime::Retry) -> ::gorums_runtime::AggregateCall<M> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::AggregateCall<M>>::with_retry(self.0, a1) }
        fn never_shed<>(self) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::never_shed(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::cancel_rest(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::AggregateCall<M> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::AggregateCall<M>>::with_thrifty(self.0, a1) }
        fn first<>(self) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::FirstReply> { <::gorums_runtime::AggregateCall<M>>::first(self.0) }
        fn majority<>(self) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::Threshold> { <::gorums_runtime::AggregateCall<M>>::majority(self.0) }
        fn all<>(self) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::AllReplies> { <::gorums_runtime::AggregateCall<M>>::all(self.0) }
        fn threshold<>(self, a1: usize) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::Threshold> { <::gorums_runtime::AggregateCall<M>>::threshold(self.0, a1) }
        fn quorum_of<S>(self, a1: & S) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::QuorumOf<S>> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone { <::gorums_runtime::AggregateCall<M>>::quorum_of::<S>(self.0, a1) }
        async fn replies<>(self, a1: ::gorums_runtime::calls::Aggregation) -> std::result::Result<::gorums_runtime::Replies<M::Reply>, ::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::AggregateCall<M>>::replies(self.0, a1).await }
        fn quorum<T, F>(self, a1: F) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::Decision<F>> where T: std::marker::Send + 'static, F: Fn(& mut ::gorums_runtime::Replies<M::Reply>) -> std::option::Option<T> + std::marker::Send + std::marker::Sync + 'static { <::gorums_runtime::AggregateCall<M>>::quorum::<T, F>(self.0, a1) }
        fn correctable<>(self, a1: usize) -> ::gorums_runtime::Correctable<M::Reply> { <::gorums_runtime::AggregateCall<M>>::correctable(self.0, a1) }
        fn responses<>(self) -> ::gorums_runtime::calls::Responses<M> { <::gorums_runtime::AggregateCall<M>>::responses(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::AggregateCall<M>>() }
}
mod item_2 { use ::gorums_runtime::AsyncCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AsyncCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::independent(self.0) }
        fn with_retry<>(self, a1: ::gorums_runtime::Retry) -> ::gorums_runtime::AsyncCall<M> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::AsyncCall<M>>::with_retry(self.0, a1) }
        fn never_shed<>(self) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::never_shed(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::cancel_rest(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::AsyncCall<M> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::AsyncCall<M>>::with_thrifty(self.0, a1) }
        fn first<>(self) -> ::gorums_runtime::calls::QuorumCallHandle<M::Reply> { <::gorums_runtime::AsyncCall<M>>::first(self.0) }
        fn majority<>(self) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> { <::gorums_runtime::AsyncCall<M>>::majority(self.0) }
        fn all<>(self) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> { <::gorums_runtime::AsyncCall<M>>::all(self.0) }
        fn threshold<>(self, a1: usize) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> { <::gorums_runtime::AsyncCall<M>>::threshold(self.0, a1) }
        fn quorum_of<S>(self, a1: & S) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone + std::marker::Send + std::marker::Sync + 'static { <::gorums_runtime::AsyncCall<M>>::quorum_of::<S>(self.0, a1) }
        fn replies<>(self, a1: ::gorums_runtime::calls::Aggregation) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> { <::gorums_runtime::AsyncCall<M>>::replies(self.0, a1) }
        fn quorum<T, F>(self, a1: F) -> ::gorums_runtime::calls::QuorumCallHandle<T> where T: std::marker::Send + 'static, F: Fn(& mut ::gorums_runtime::Replies<M::Reply>) -> std::option::Option<T> + std::marker::Send + std::marker::Sync + 'static { <::gorums_runtime::AsyncCall<M>>::quorum::<T, F>(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::AsyncCall<M>>() }
}
mod item_3 { use ::gorums_runtime::Backoff as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Backoff, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: std::time::Duration, a1: std::time::Duration) -> ::gorums_runtime::Backoff { <::gorums_runtime::Backoff>::new(a0, a1) }
        fn initial<>(& self) -> std::time::Duration { <::gorums_runtime::Backoff>::initial(&self.0) }
        fn max<>(& self) -> std::time::Duration { <::gorums_runtime::Backoff>::max(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::default::Default>() {}
    fn all0<>() { is0::<::gorums_runtime::Backoff>() }
}
mod item_4 { use ::gorums_runtime::CallOptions as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::CallOptions, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::new() }
        fn inherit<>() -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::inherit() }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_lane(self.0, a1) }
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_metadata(self.0, a1) }
        fn group<>(self, a1: u64) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::group(self.0, a1) }
        fn cancel_rest<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::cancel_rest(self.0) }
        fn independent<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::independent(self.0) }
        fn with_retry<>(self, a1: ::gorums_runtime::Retry) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_retry(self.0, a1) }
        fn never_shed<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::never_shed(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_thrifty(self.0, a1) }
        fn with_interceptor<>(self, a1: impl ::gorums_runtime::interceptors::ClientInterceptor) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_interceptor(self.0, a1) }
        fn timeout_if_set<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::CallOptions>::timeout_if_set(&self.0) }
        fn metadata_if_set<>(& self) -> std::option::Option<& ::gorums_runtime::tonic::metadata::MetadataMap> { <::gorums_runtime::CallOptions>::metadata_if_set(&self.0) }
        fn thrifty_if_set<>(& self) -> std::option::Option<& ::gorums_runtime::Thrifty> { <::gorums_runtime::CallOptions>::thrifty_if_set(&self.0) }
        fn cancels_rest<>(& self) -> bool { <::gorums_runtime::CallOptions>::cancels_rest(&self.0) }
        fn is_independent<>(& self) -> bool { <::gorums_runtime::CallOptions>::is_independent(&self.0) }
        fn lane_if_set<>(& self) -> std::option::Option<&'static str> { <::gorums_runtime::CallOptions>::lane_if_set(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::CallOptions>() }
}
mod item_5 { use ::gorums_runtime::Configuration as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Configuration, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn id<>(& self) -> ::gorums_runtime::ConfigurationId { <::gorums_runtime::Configuration>::id(&self.0) }
        fn size<>(& self) -> usize { <::gorums_runtime::Configuration>::size(&self.0) }
        fn is_empty<>(& self) -> bool { <::gorums_runtime::Configuration>::is_empty(&self.0) }
        fn nodes<>(& self) -> impl DoubleEndedIterator<Item = & ::gorums_runtime::Node> + ExactSizeIterator { <::gorums_runtime::Configuration>::nodes(&self.0) }
        fn node_ids<>(& self) -> impl DoubleEndedIterator<Item = ::gorums_runtime::NodeId> + ExactSizeIterator { <::gorums_runtime::Configuration>::node_ids(&self.0) }
        fn majority<>(& self) -> ::gorums_quorum::Quorums<::gorums_runtime::NodeId> { <::gorums_runtime::Configuration>::majority(&self.0) }
        fn contains<>(& self, a1: ::gorums_runtime::NodeId) -> bool { <::gorums_runtime::Configuration>::contains(&self.0, a1) }
        fn node<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::UnknownNode> { <::gorums_runtime::Configuration>::node(&self.0, a1) }
        fn node_errors<>(& self) -> ::gorums_runtime::errors::NodeErrors { <::gorums_runtime::Configuration>::node_errors(&self.0) }
        fn union<>(& self, a1: & ::gorums_runtime::Configuration) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::union(&self.0, a1) }
        fn intersection<>(& self, a1: & ::gorums_runtime::Configuration) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::intersection(&self.0, a1) }
        fn difference<>(& self, a1: & ::gorums_runtime::Configuration) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::difference(&self.0, a1) }
        fn with<>(& self, a1: impl IntoIterator<Item = ::gorums_runtime::Node>) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::with(&self.0, a1) }
        fn without<>(& self, a1: impl IntoIterator<Item = ::gorums_runtime::NodeId>) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::without(&self.0, a1) }
        fn without_failed<>(& self, a1: impl std::convert::AsRef<[::gorums_runtime::errors::NodeError]>) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::without_failed(&self.0, a1) }
        fn first<>(& self, a1: usize) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::first(&self.0, a1) }
        fn sorted_by_id<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::sorted_by_id(&self.0) }
        fn sorted_by_latency<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::sorted_by_latency(&self.0) }
        fn sorted_by_error<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::sorted_by_error(&self.0) }
        fn sorted_by_key<K: std::cmp::Ord>(& self, a1: impl FnMut(& ::gorums_runtime::Node) -> K) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::sorted_by_key::<K>(&self.0, a1) }
        fn sorted_by<>(& self, a1: impl FnMut(& ::gorums_runtime::Node, & ::gorums_runtime::Node) -> std::cmp::Ordering) -> ::gorums_runtime::Configuration { <::gorums_runtime::Configuration>::sorted_by(&self.0, a1) }
        fn watch<F>(& self, a1: std::time::Duration, a2: F) -> ::gorums_runtime::ConfigurationWatch<F> where F: FnMut(& ::gorums_runtime::Configuration) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Configuration>::watch::<F>(&self.0, a1, a2) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + PartialEq + std::cmp::Eq + std::hash::Hash + std::fmt::Debug + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::Configuration>() }
    fn is1<X: std::convert::From<::gorums_runtime::Configuration>>() {}
    fn all1<>() { is1::<::gorums_runtime::Membership>() }
}
mod item_6 { use ::gorums_runtime::ConfigurationId as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::ConfigurationId, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn of<>(a0: impl IntoIterator<Item = ::gorums_runtime::NodeId>) -> ::gorums_runtime::ConfigurationId { <::gorums_runtime::ConfigurationId>::of(a0) }
        fn get<>(self) -> u32 { <::gorums_runtime::ConfigurationId>::get(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash + std::cmp::PartialOrd + std::cmp::Ord + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::ConfigurationId>() }
}
mod item_7 { use ::gorums_runtime::ConfigurationWatch as _it;
    fn is0<X: ::futures::Stream>() {}
    fn all0<F: FnMut(& ::gorums_runtime::Configuration) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError>>() { is0::<::gorums_runtime::ConfigurationWatch<F>>() }
    fn is1<X: std::marker::Unpin + std::fmt::Debug>() {}
    fn all1<F>() { is1::<::gorums_runtime::ConfigurationWatch<F>>() }
}
mod item_8 { use ::gorums_runtime::Connection as _it;
}
mod item_9 { use ::gorums_runtime::Connectivity as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Connectivity, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn nodes<>(& self) -> std::vec::Vec<::gorums_runtime::NodeConnectivity> { <::gorums_runtime::Connectivity>::nodes(&self.0) }
        fn connected<>(& self) -> std::collections::BTreeSet<::gorums_runtime::NodeId> { <::gorums_runtime::Connectivity>::connected(&self.0) }
        fn is_connected<>(& self, a1: ::gorums_runtime::NodeId) -> bool { <::gorums_runtime::Connectivity>::is_connected(&self.0, a1) }
        async fn wait_for<>(& self, a1: usize) -> std::result::Result<(), ::gorums_runtime::errors::Closed> { <::gorums_runtime::Connectivity>::wait_for(&self.0, a1).await }
        async fn wait_until<>(& self, a1: impl FnMut(& std::collections::BTreeSet<::gorums_runtime::NodeId>) -> bool) -> std::result::Result<(), ::gorums_runtime::errors::Closed> { <::gorums_runtime::Connectivity>::wait_until(&self.0, a1).await }
        fn events<>(& self) -> ::gorums_runtime::ConnectivityEvents { <::gorums_runtime::Connectivity>::events(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Connectivity>() }
}
mod item_10 { use ::gorums_runtime::ConnectivityEvent as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::ConnectivityEvent, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn node_id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::ConnectivityEvent>::node_id(&self.0) }
        fn is_connected<>(& self) -> bool { <::gorums_runtime::ConnectivityEvent>::is_connected(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::ConnectivityEvent>() }
    fn variants<>(it: ::gorums_runtime::ConnectivityEvent) { match it { ::gorums_runtime::ConnectivityEvent::Connected { .. } => {}, ::gorums_runtime::ConnectivityEvent::Disconnected { .. } => {}, _ => {} } }
}
mod item_11 { use ::gorums_runtime::ConnectivityEvents as _it;
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::ConnectivityEvents>() }
}
mod item_12 { use ::gorums_runtime::Context as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Context, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn release<>(& self) { <::gorums_runtime::Context>::release(&self.0) }
        async fn release_while<F: std::future::Future>(& self, a1: F) -> F::Output { <::gorums_runtime::Context>::release_while::<F>(&self.0, a1).await }
        fn method<>(& self) -> &'static ::gorums_runtime::MethodDescriptor { <::gorums_runtime::Context>::method(&self.0) }
        fn metadata<>(& self) -> & ::gorums_runtime::tonic::metadata::MetadataMap { <::gorums_runtime::Context>::metadata(&self.0) }
        fn peer<>(& self) -> std::option::Option<::gorums_runtime::NodeId> { <::gorums_runtime::Context>::peer(&self.0) }
        fn claimed_id<>(& self) -> std::option::Option<::gorums_runtime::NodeId> { <::gorums_runtime::Context>::claimed_id(&self.0) }
        fn configuration<>(& self) -> std::option::Option<::gorums_runtime::Configuration> { <::gorums_runtime::Context>::configuration(&self.0) }
        fn caller<>(& self) -> std::option::Option<& ::gorums_runtime::Node> { <::gorums_runtime::Context>::caller(&self.0) }
        fn peer_address<>(& self) -> std::option::Option<std::net::SocketAddr> { <::gorums_runtime::Context>::peer_address(&self.0) }
        fn peer_certificates<>(& self) -> std::option::Option<& [::gorums_runtime::PeerCertificate]> { <::gorums_runtime::Context>::peer_certificates(&self.0) }
        fn remaining<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::Context>::remaining(&self.0) }
        fn is_cancelled<>(& self) -> bool { <::gorums_runtime::Context>::is_cancelled(&self.0) }
        async fn cancelled<>(& self) { <::gorums_runtime::Context>::cancelled(&self.0).await }
        fn scope<F: std::future::Future>(& self, a1: F) -> impl std::future::Future<Output = F::Output> { <::gorums_runtime::Context>::scope::<F>(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Context>() }
}
mod item_13 { use ::gorums_runtime::Correctable as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::Correctable<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn latest<>(& self) -> std::option::Option<(std::sync::Arc<T>, i32)> { <::gorums_runtime::Correctable<T>>::latest(&self.0) }
        fn level<>(& self) -> std::option::Option<i32> { <::gorums_runtime::Correctable<T>>::level(&self.0) }
        fn error<>(& self) -> std::option::Option<::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::Correctable<T>>::error(&self.0) }
        fn is_done<>(& self) -> bool { <::gorums_runtime::Correctable<T>>::is_done(&self.0) }
        async fn reached<>(& self, a1: i32) -> bool { <::gorums_runtime::Correctable<T>>::reached(&self.0, a1).await }
        async fn done<>(& self) -> std::result::Result<(std::sync::Arc<T>, i32), ::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::Correctable<T>>::done(&self.0).await }
        fn updates<>(& self) -> impl ::futures::Stream<Item = (std::sync::Arc<T>, i32)> + std::marker::Send + 'static where T: std::marker::Send + std::marker::Sync + 'static { <::gorums_runtime::Correctable<T>>::updates(&self.0) }
        fn detach<>(self) { <::gorums_runtime::Correctable<T>>::detach(self.0) }
    }
    };
    fn is0<X: std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Drop + std::fmt::Debug>() {}
    fn all0<T>() { is0::<::gorums_runtime::Correctable<T>>() }
}
mod item_14 { use ::gorums_runtime::Correction as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::Correction<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn preliminary<>(a0: T, a1: i32) -> ::gorums_runtime::Correction<T> { <::gorums_runtime::Correction<T>>::preliminary(a0, a1) }
        fn last<>(a0: T, a1: i32) -> ::gorums_runtime::Correction<T> { <::gorums_runtime::Correction<T>>::last(a0, a1) }
    }
    };
    fn is0<X: PartialEq>() {}
    fn all0<T: PartialEq>() { is0::<::gorums_runtime::Correction<T>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<T: std::clone::Clone>() { is1::<::gorums_runtime::Correction<T>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<T: std::cmp::Eq>() { is2::<::gorums_runtime::Correction<T>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<T: std::fmt::Debug>() { is3::<::gorums_runtime::Correction<T>>() }
    fn is4<X: std::marker::Copy>() {}
    fn all4<T: std::marker::Copy>() { is4::<::gorums_runtime::Correction<T>>() }
}
mod item_15 { use ::gorums_runtime::Credentials as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Credentials, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn from_pem<>(a0: impl std::convert::AsRef<[u8]>, a1: impl std::convert::AsRef<[u8]>, a2: impl std::convert::AsRef<[u8]>) -> std::result::Result<::gorums_runtime::Credentials, ::gorums_runtime::errors::CredentialsError> { <::gorums_runtime::Credentials>::from_pem(a0, a1, a2) }
        fn builder<>() -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::Credentials>::builder() }
        fn certificate<>(& self) -> std::option::Option<& ::gorums_runtime::PeerCertificate> { <::gorums_runtime::Credentials>::certificate(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Credentials>() }
    fn is1<X: std::convert::From<::gorums_runtime::Credentials>>() {}
    fn all1<>() { is1::<::gorums_runtime::RotatingCredentials>() }
}
mod item_16 { use ::gorums_runtime::CredentialsBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::CredentialsBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn certificate<>(self, a1: impl std::convert::AsRef<[u8]>, a2: impl std::convert::AsRef<[u8]>) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::certificate(self.0, a1, a2) }
        fn authorities<>(self, a1: impl std::convert::AsRef<[u8]>) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::authorities(self.0, a1) }
        fn public_authorities<>(self) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::public_authorities(self.0) }
        fn server_name<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::server_name(self.0, a1) }
        fn optional_client_certificates<>(self) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::optional_client_certificates(self.0) }
        fn build<>(self) -> std::result::Result<::gorums_runtime::Credentials, ::gorums_runtime::errors::CredentialsError> { <::gorums_runtime::CredentialsBuilder>::build(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::CredentialsBuilder>() }
}
mod item_17 { use ::gorums_runtime::Manager as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Manager, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn shutdown<>(& self, a1: std::time::Duration) -> std::result::Result<(), ::gorums_runtime::errors::ShutdownError> { <::gorums_runtime::Manager>::shutdown(&self.0, a1).await }
    }
    };
    const _: () = {
    struct Of<>(::gorums_runtime::Manager, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn connect<A: std::convert::Into<std::string::String>>(a0: impl IntoIterator<Item = A>) -> std::result::Result<::gorums_runtime::Manager, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::connect::<A>(a0).await }
        fn builder<>() -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::Manager>::builder() }
        async fn add_address<>(& self, a1: & str) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::add_address(&self.0, a1).await }
        fn add_node<>(& self, a1: ::gorums_runtime::NodeId, a2: & str) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::add_node(&self.0, a1, a2) }
        fn set_nodes<A: std::convert::AsRef<str>>(& self, a1: impl IntoIterator<Item = (::gorums_runtime::NodeId, A)>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::set_nodes::<A>(&self.0, a1) }
        fn check_nodes<A: std::convert::AsRef<str>>(a0: impl IntoIterator<Item = (::gorums_runtime::NodeId, A)>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::check_nodes::<A>(a0) }
        fn set_address<>(& self, a1: ::gorums_runtime::NodeId, a2: & str) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::set_address(&self.0, a1, a2) }
        fn ensure_node<>(& self, a1: impl std::convert::Into<::gorums_runtime::NodeId>, a2: & str) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::ensure_node(&self.0, a1, a2) }
        fn remove_node<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::remove_node(&self.0, a1) }
        fn configuration<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::Manager>::configuration(&self.0) }
        fn membership<>(& self) -> ::gorums_runtime::Membership { <::gorums_runtime::Manager>::membership(&self.0) }
        fn configuration_of<>(& self, a1: impl IntoIterator<Item = ::gorums_runtime::NodeId>) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::Manager>::configuration_of(&self.0, a1) }
        fn node<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::UnknownNode> { <::gorums_runtime::Manager>::node(&self.0, a1) }
        fn nodes<>(& self) -> impl DoubleEndedIterator<Item = ::gorums_runtime::Node> + ExactSizeIterator { <::gorums_runtime::Manager>::nodes(&self.0) }
        fn node_errors<>(& self) -> ::gorums_runtime::errors::NodeErrors { <::gorums_runtime::Manager>::node_errors(&self.0) }
        fn connectivity<>(& self) -> ::gorums_runtime::Connectivity { <::gorums_runtime::Manager>::connectivity(&self.0) }
        fn calls_in_flight<>(& self) -> usize { <::gorums_runtime::Manager>::calls_in_flight(&self.0) }
        fn ignored_replies<>(& self) -> u64 { <::gorums_runtime::Manager>::ignored_replies(&self.0) }
        fn close<>(& self) { <::gorums_runtime::Manager>::close(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Manager>() }
}
mod item_18 { use ::gorums_runtime::ManagerBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_DEFAULT_STRAGGLER_LIMIT() -> usize { <::gorums_runtime::ManagerBuilder>::DEFAULT_STRAGGLER_LIMIT }
        fn const_DEFAULT_ONE_WAY_LIMIT() -> usize { <::gorums_runtime::ManagerBuilder>::DEFAULT_ONE_WAY_LIMIT }
        fn const_DEFAULT_QUEUE_MESSAGES() -> usize { <::gorums_runtime::ManagerBuilder>::DEFAULT_QUEUE_MESSAGES }
        fn const_DEFAULT_QUEUE_BYTES() -> usize { <::gorums_runtime::ManagerBuilder>::DEFAULT_QUEUE_BYTES }
        fn address<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::address(self.0, a1) }
        fn addresses<A: std::convert::Into<std::string::String>>(self, a1: impl IntoIterator<Item = A>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::addresses::<A>(self.0, a1) }
        fn node<>(self, a1: ::gorums_runtime::NodeId, a2: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::node(self.0, a1, a2) }
        fn nodes<I: std::convert::Into<::gorums_runtime::NodeId>, A: std::convert::Into<std::string::String>>(self, a1: impl IntoIterator<Item = (I, A)>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::nodes::<I, A>(self.0, a1) }
        fn straggler_limit<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::straggler_limit(self.0, a1) }
        fn max_lag<>(self, a1: std::time::Duration) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::max_lag(self.0, a1) }
        fn one_way_limit<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::one_way_limit(self.0, a1) }
        fn transport<>(self, a1: ::gorums_runtime::Transport) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::transport(self.0, a1) }
        fn keep_connected<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::keep_connected(self.0) }
        fn check_node_ids<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::check_node_ids(self.0) }
        fn allow_shared_servers<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::allow_shared_servers(self.0) }
        fn queue_limit<>(self, a1: usize, a2: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::queue_limit(self.0, a1, a2) }
        async fn connect<>(self) -> std::result::Result<::gorums_runtime::Manager, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::ManagerBuilder>::connect(self.0).await }
        async fn connect_lazy<>(self) -> std::result::Result<::gorums_runtime::Manager, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::ManagerBuilder>::connect_lazy(self.0).await }
    }
    };
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_DEFAULT_CONNECT_TIMEOUT() -> std::time::Duration { <::gorums_runtime::ManagerBuilder>::DEFAULT_CONNECT_TIMEOUT }
        fn connect_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::connect_timeout(self.0, a1) }
        fn resolver<F, Fut>(self, a1: F) -> ::gorums_runtime::ManagerBuilder where F: Fn(std::string::String) -> Fut + std::marker::Send + std::marker::Sync + 'static, Fut: std::future::Future<Output = std::io::Result<std::vec::Vec<std::net::SocketAddr>>> + std::marker::Send + 'static { <::gorums_runtime::ManagerBuilder>::resolver::<F, Fut>(self.0, a1) }
        fn connector<F, Fut, C>(self, a1: F) -> ::gorums_runtime::ManagerBuilder where F: Fn(std::net::SocketAddr) -> Fut + std::marker::Send + std::marker::Sync + 'static, Fut: std::future::Future<Output = std::io::Result<C>> + std::marker::Send + 'static, C: ::gorums_runtime::Connection { <::gorums_runtime::ManagerBuilder>::connector::<F, Fut, C>(self.0, a1) }
        fn backoff<>(self, a1: ::gorums_runtime::Backoff) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::backoff(self.0, a1) }
        fn window_size<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::window_size(self.0, a1) }
        fn keep_alive<>(self, a1: std::time::Duration, a2: std::time::Duration) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::keep_alive(self.0, a1, a2) }
        fn const_DEFAULT_STREAM_KEEP_ALIVE() -> std::time::Duration { <::gorums_runtime::ManagerBuilder>::DEFAULT_STREAM_KEEP_ALIVE }
        fn stream_keep_alive<>(self, a1: impl std::convert::Into<std::option::Option<std::time::Duration>>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::stream_keep_alive(self.0, a1) }
        fn legacy_protocol<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::legacy_protocol(self.0) }
        fn tls<>(self, a1: impl std::convert::Into<::gorums_runtime::RotatingCredentials>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::tls(self.0, a1) }
        fn user_agent<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::user_agent(self.0, a1) }
        fn endpoint<F>(self, a1: F) -> ::gorums_runtime::ManagerBuilder where F: Fn(& ::gorums_runtime::NodeSpec, ::gorums_runtime::tonic::transport::Endpoint) -> ::gorums_runtime::tonic::transport::Endpoint + std::marker::Send + std::marker::Sync + 'static { <::gorums_runtime::ManagerBuilder>::endpoint::<F>(self.0, a1) }
    }
    };
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_DEFAULT_MAX_MESSAGE_SIZE() -> usize { <::gorums_runtime::ManagerBuilder>::DEFAULT_MAX_MESSAGE_SIZE }
        fn metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::metadata(self.0, a1) }
        fn default_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::default_timeout(self.0, a1) }
        fn max_header_size<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::max_header_size(self.0, a1) }
        fn admission_control<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::admission_control(self.0) }
        fn intercept<>(self, a1: impl ::gorums_runtime::interceptors::ClientInterceptor) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::intercept(self.0, a1) }
        fn metrics<>(self, a1: & ::gorums_runtime::metrics::Metrics) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::metrics(self.0, a1) }
        fn max_message_size<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::max_message_size(self.0, a1) }
        fn reply_limit<>(self, a1: usize, a2: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::reply_limit(self.0, a1, a2) }
        fn send_compressed<>(self, a1: ::gorums_runtime::tonic::codec::CompressionEncoding) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::send_compressed(self.0, a1) }
        fn accept_compressed<>(self, a1: ::gorums_runtime::tonic::codec::CompressionEncoding) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::accept_compressed(self.0, a1) }
    }
    };
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn serve<>(self, a1: impl ::gorums_runtime::server::Servable<::gorums_runtime::server::Router>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::serve(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::ManagerBuilder>() }
}
mod item_19 { use ::gorums_runtime::Membership as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Membership, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn following<>(a0: impl Fn() -> ::gorums_runtime::Configuration + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_runtime::Membership { <::gorums_runtime::Membership>::following(a0) }
        fn now<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::Membership>::now(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::convert::From<::gorums_runtime::Configuration> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Membership>() }
}
mod item_20 { use ::gorums_runtime::Method as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::Method>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::Method> Of<It> {
        fn const_PATH() -> &'static str { <It>::PATH }
        fn const_DESCRIPTOR() -> ::gorums_runtime::MethodDescriptor { <It>::DESCRIPTOR }
    }
    };
}
mod item_21 { use ::gorums_runtime::MethodDescriptor as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::MethodDescriptor, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: &'static str) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::new(a0) }
        fn with_request_stream<>(self) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_request_stream(self.0) }
        fn with_reply_stream<>(self) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_reply_stream(self.0) }
        fn with_concurrency<>(self) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_concurrency(self.0) }
        fn with_idempotency<>(self) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_idempotency(self.0) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_lane(self.0, a1) }
        fn lane<>(& self) -> std::option::Option<&'static str> { <::gorums_runtime::MethodDescriptor>::lane(&self.0) }
        fn is_idempotent<>(& self) -> bool { <::gorums_runtime::MethodDescriptor>::is_idempotent(&self.0) }
        fn is_concurrent<>(& self) -> bool { <::gorums_runtime::MethodDescriptor>::is_concurrent(&self.0) }
        fn streams_requests<>(& self) -> bool { <::gorums_runtime::MethodDescriptor>::streams_requests(&self.0) }
        fn streams_replies<>(& self) -> bool { <::gorums_runtime::MethodDescriptor>::streams_replies(&self.0) }
        fn service<>(& self) -> &'static str { <::gorums_runtime::MethodDescriptor>::service(&self.0) }
        fn name<>(& self) -> &'static str { <::gorums_runtime::MethodDescriptor>::name(&self.0) }
        fn path<>(& self) -> &'static str { <::gorums_runtime::MethodDescriptor>::path(&self.0) }
        fn full_name<>(& self) -> &'static str { <::gorums_runtime::MethodDescriptor>::full_name(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash>() {}
    fn all0<>() { is0::<::gorums_runtime::MethodDescriptor>() }
}
mod item_22 { use ::gorums_runtime::Multicast as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Multicast, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn detach<>(self) { <::gorums_runtime::Multicast>::detach(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin + std::future::Future + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Multicast>() }
}
mod item_23 { use ::gorums_runtime::Node as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Node, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::Node>::id(&self.0) }
        fn address<>(& self) -> std::string::String { <::gorums_runtime::Node>::address(&self.0) }
        fn socket_address<>(& self) -> std::option::Option<std::net::SocketAddr> { <::gorums_runtime::Node>::socket_address(&self.0) }
        fn channel<>(& self) -> ::gorums_runtime::NodeChannel { <::gorums_runtime::Node>::channel(&self.0) }
        fn latency<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::Node>::latency(&self.0) }
        fn opening_time<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::Node>::opening_time(&self.0) }
        fn last_error<>(& self) -> std::option::Option<::gorums_runtime::errors::LastError> { <::gorums_runtime::Node>::last_error(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::Node>() }
}
mod item_24 { use ::gorums_runtime::NodeCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::NodeCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::independent(self.0) }
        fn with_retry<>(self, a1: ::gorums_runtime::Retry) -> ::gorums_runtime::NodeCall<M> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::NodeCall<M>>::with_retry(self.0, a1) }
        fn never_shed<>(self) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::never_shed(self.0) }
        fn start<>(self) -> ::gorums_runtime::calls::NodeCallHandle<M> { <::gorums_runtime::NodeCall<M>>::start(self.0) }
        fn send<>(self) -> ::gorums_runtime::calls::NodeCallFuture<M> { <::gorums_runtime::NodeCall<M>>::send(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::future::IntoFuture + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::NodeCall<M>>() }
}
mod item_25 { use ::gorums_runtime::NodeChannel as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::NodeChannel>() }
}
mod item_26 { use ::gorums_runtime::NodeConnectivity as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::NodeConnectivity>() }
    fn node_id<>(it: ::gorums_runtime::NodeConnectivity) -> ::gorums_runtime::NodeId { it.node_id }
    fn address<>(it: ::gorums_runtime::NodeConnectivity) -> std::string::String { it.address }
    fn is_connected<>(it: ::gorums_runtime::NodeConnectivity) -> bool { it.is_connected }
    fn since<>(it: ::gorums_runtime::NodeConnectivity) -> std::time::SystemTime { it.since }
    fn last_failure<>(it: ::gorums_runtime::NodeConnectivity) -> std::option::Option<::gorums_runtime::tonic::Status> { it.last_failure }
}
mod item_27 { use ::gorums_runtime::NodeId as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::NodeId, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: u32) -> ::gorums_runtime::NodeId { <::gorums_runtime::NodeId>::new(a0) }
        fn from_address<>(a0: std::net::SocketAddr) -> ::gorums_runtime::NodeId { <::gorums_runtime::NodeId>::from_address(a0) }
        fn get<>(self) -> u32 { <::gorums_runtime::NodeId>::get(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash + std::cmp::PartialOrd + std::cmp::Ord + std::str::FromStr + std::convert::From<u32> + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::NodeId>() }
}
mod item_28 { use ::gorums_runtime::NodeSpec as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::NodeSpec>() }
    fn id<>(it: ::gorums_runtime::NodeSpec) -> ::gorums_runtime::NodeId { it.id }
    fn address<>(it: ::gorums_runtime::NodeSpec) -> std::string::String { it.address }
}
mod item_29 { use ::gorums_runtime::PeerCertificate as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::PeerCertificate, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn parse<>(a0: & [u8]) -> std::io::Result<::gorums_runtime::PeerCertificate> { <::gorums_runtime::PeerCertificate>::parse(a0) }
        fn common_name<>(& self) -> std::option::Option<& str> { <::gorums_runtime::PeerCertificate>::common_name(&self.0) }
        fn dns_names<>(& self) -> & [std::string::String] { <::gorums_runtime::PeerCertificate>::dns_names(&self.0) }
        fn ip_addresses<>(& self) -> & [std::net::IpAddr] { <::gorums_runtime::PeerCertificate>::ip_addresses(&self.0) }
        fn uris<>(& self) -> & [std::string::String] { <::gorums_runtime::PeerCertificate>::uris(&self.0) }
        fn not_before<>(& self) -> std::time::SystemTime { <::gorums_runtime::PeerCertificate>::not_before(&self.0) }
        fn not_after<>(& self) -> std::time::SystemTime { <::gorums_runtime::PeerCertificate>::not_after(&self.0) }
        fn node_id<>(& self) -> std::option::Option<::gorums_runtime::NodeId> { <::gorums_runtime::PeerCertificate>::node_id(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::PeerCertificate>() }
}
mod item_30 { use ::gorums_runtime::QuorumCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::calls::Decide<Q>, Q>(::gorums_runtime::QuorumCall<M, Q>, std::marker::PhantomData<(M,Q,)>);
    impl<M: ::gorums_runtime::calls::Decide<Q>, Q> Of<M, Q> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::independent(self.0) }
        fn with_retry<>(self, a1: ::gorums_runtime::Retry) -> ::gorums_runtime::QuorumCall<M, Q> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::QuorumCall<M, Q>>::with_retry(self.0, a1) }
        fn never_shed<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::never_shed(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::cancel_rest(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::QuorumCall<M, Q> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::QuorumCall<M, Q>>::with_thrifty(self.0, a1) }
        fn with_node_ids<>(self) -> ::gorums_runtime::calls::WithNodeIds<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::with_node_ids(self.0) }
        async fn with_rest<>(self) -> std::result::Result<(M::Output, ::gorums_runtime::calls::Rest<M::Reply>), ::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::QuorumCall<M, Q>>::with_rest(self.0).await }
    }
    };
    const _: () = {
    struct Of<M: ::gorums_runtime::calls::Decide<Q>, Q: std::marker::Send + std::marker::Sync + 'static>(::gorums_runtime::QuorumCall<M, Q>, std::marker::PhantomData<(M,Q,)>);
    impl<M: ::gorums_runtime::calls::Decide<Q>, Q: std::marker::Send + std::marker::Sync + 'static> Of<M, Q> {
        fn start<>(self) -> ::gorums_runtime::calls::QuorumCallHandle<M::Output> { <::gorums_runtime::QuorumCall<M, Q>>::start(self.0) }
    }
    };
    fn is0<X: std::future::IntoFuture>() {}
    fn all0<M: ::gorums_runtime::calls::Decide<Q>, Q: std::marker::Send + std::marker::Sync + 'static>() { is0::<::gorums_runtime::QuorumCall<M, Q>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<M: ::gorums_runtime::calls::Decide<Q>, Q>() { is1::<::gorums_runtime::QuorumCall<M, Q>>() }
}
mod item_31 { use ::gorums_runtime::Replies as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::Replies<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn of<>(a0: usize) -> ::gorums_runtime::Replies<T> { <::gorums_runtime::Replies<T>>::of(a0) }
        fn with_failed<>(self, a1: impl IntoIterator<Item = impl std::convert::Into<::gorums_runtime::NodeId>>) -> ::gorums_runtime::Replies<T> { <::gorums_runtime::Replies<T>>::with_failed(self.0, a1) }
        fn failed<>(& mut self) -> & [::gorums_runtime::NodeId] { <::gorums_runtime::Replies<T>>::failed(&mut self.0) }
        fn asked<>(& self) -> usize { <::gorums_runtime::Replies<T>>::asked(&self.0) }
        fn skipped<>(& self) -> usize { <::gorums_runtime::Replies<T>>::skipped(&self.0) }
        fn is_majority<>(& self) -> bool { <::gorums_runtime::Replies<T>>::is_majority(&self.0) }
        fn form<>(& mut self, a1: & (impl ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + ?std::marker::Sized)) -> bool { <::gorums_runtime::Replies<T>>::form(&mut self.0, a1) }
        fn agree<K: std::cmp::Eq>(& self, a1: & (impl ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + ?std::marker::Sized), a2: impl FnMut(& T) -> K) -> std::option::Option<K> { <::gorums_runtime::Replies<T>>::agree::<K>(&self.0, a1, a2) }
        fn len<>(& self) -> usize { <::gorums_runtime::Replies<T>>::len(&self.0) }
        fn distinct_nodes<>(& self) -> usize { <::gorums_runtime::Replies<T>>::distinct_nodes(&self.0) }
        fn is_empty<>(& self) -> bool { <::gorums_runtime::Replies<T>>::is_empty(&self.0) }
        fn iter<>(& self) -> impl DoubleEndedIterator<Item = (::gorums_runtime::NodeId, & T)> + ExactSizeIterator { <::gorums_runtime::Replies<T>>::iter(&self.0) }
        fn messages<>(& self) -> impl DoubleEndedIterator<Item = & T> + ExactSizeIterator { <::gorums_runtime::Replies<T>>::messages(&self.0) }
        fn node_ids<>(& self) -> impl DoubleEndedIterator<Item = ::gorums_runtime::NodeId> + ExactSizeIterator { <::gorums_runtime::Replies<T>>::node_ids(&self.0) }
        fn get<>(& self, a1: ::gorums_runtime::NodeId) -> std::option::Option<& T> { <::gorums_runtime::Replies<T>>::get(&self.0, a1) }
        fn latest<>(& self) -> std::option::Option<(::gorums_runtime::NodeId, & T)> { <::gorums_runtime::Replies<T>>::latest(&self.0) }
        fn take<>(& mut self, a1: ::gorums_runtime::NodeId) -> std::option::Option<T> { <::gorums_runtime::Replies<T>>::take(&mut self.0, a1) }
        fn take_first<>(& mut self) -> std::option::Option<T> { <::gorums_runtime::Replies<T>>::take_first(&mut self.0) }
        fn take_latest<>(& mut self) -> std::option::Option<T> { <::gorums_runtime::Replies<T>>::take_latest(&mut self.0) }
        fn take_max_by_key<K: std::cmp::Ord>(& mut self, a1: impl FnMut(& T) -> K) -> std::option::Option<T> { <::gorums_runtime::Replies<T>>::take_max_by_key::<K>(&mut self.0, a1) }
        fn take_min_by_key<K: std::cmp::Ord>(& mut self, a1: impl FnMut(& T) -> K) -> std::option::Option<T> { <::gorums_runtime::Replies<T>>::take_min_by_key::<K>(&mut self.0, a1) }
        fn take_all<>(& mut self) -> std::vec::Vec<(::gorums_runtime::NodeId, T)> { <::gorums_runtime::Replies<T>>::take_all(&mut self.0) }
    }
    };
    fn is0<X: PartialEq>() {}
    fn all0<T: PartialEq>() { is0::<::gorums_runtime::Replies<T>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<T: std::clone::Clone>() { is1::<::gorums_runtime::Replies<T>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<T: std::cmp::Eq>() { is2::<::gorums_runtime::Replies<T>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<T: std::fmt::Debug>() { is3::<::gorums_runtime::Replies<T>>() }
    fn is4<X: std::default::Default>() {}
    fn all4<T>() { is4::<::gorums_runtime::Replies<T>>() }
}
mod item_32 { use ::gorums_runtime::ReplySink as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::ReplySink<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn const_CAPACITY() -> usize { <::gorums_runtime::ReplySink<T>>::CAPACITY }
    }
    };
    const _: () = {
    struct Of<T: ::gorums_runtime::prost::Message>(::gorums_runtime::ReplySink<T>, std::marker::PhantomData<(T,)>);
    impl<T: ::gorums_runtime::prost::Message> Of<T> {
        async fn send<>(& self, a1: T) -> std::result::Result<(), ::gorums_runtime::tonic::Status> { <::gorums_runtime::ReplySink<T>>::send(&self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<T>() { is0::<::gorums_runtime::ReplySink<T>>() }
}
mod item_33 { use ::gorums_runtime::Retry as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Retry, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn attempts<>(a0: u32) -> ::gorums_runtime::Retry { <::gorums_runtime::Retry>::attempts(a0) }
        fn with_backoff<>(self, a1: ::gorums_runtime::Backoff) -> ::gorums_runtime::Retry { <::gorums_runtime::Retry>::with_backoff(self.0, a1) }
        fn on<>(self, a1: impl IntoIterator<Item = ::gorums_runtime::tonic::Code>) -> ::gorums_runtime::Retry { <::gorums_runtime::Retry>::on(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq>() {}
    fn all0<>() { is0::<::gorums_runtime::Retry>() }
}
mod item_34 { use ::gorums_runtime::RotatingCredentials as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::RotatingCredentials, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: ::gorums_runtime::Credentials) -> ::gorums_runtime::RotatingCredentials { <::gorums_runtime::RotatingCredentials>::new(a0) }
        fn current<>(& self) -> ::gorums_runtime::Credentials { <::gorums_runtime::RotatingCredentials>::current(&self.0) }
        fn replace<>(& self, a1: ::gorums_runtime::Credentials) -> std::result::Result<(), ::gorums_runtime::errors::CredentialsError> { <::gorums_runtime::RotatingCredentials>::replace(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::convert::From<::gorums_runtime::Credentials>>() {}
    fn all0<>() { is0::<::gorums_runtime::RotatingCredentials>() }
}
mod item_35 { use ::gorums_runtime::RunningSystem as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::RunningSystem, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn stop<>(self) -> std::result::Result<(), ::gorums_runtime::errors::SystemError> { <::gorums_runtime::RunningSystem>::stop(self.0).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::RunningSystem>() }
}
mod item_36 { use ::gorums_runtime::Server as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Server, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_DEFAULT_GRACE() -> std::time::Duration { <::gorums_runtime::Server>::DEFAULT_GRACE }
        fn const_DEFAULT_HANDSHAKE_TIMEOUT() -> std::time::Duration { <::gorums_runtime::Server>::DEFAULT_HANDSHAKE_TIMEOUT }
        fn new<>(a0: impl ::gorums_runtime::server::Servable<::gorums_runtime::server::Router>) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::new(a0) }
        fn tls<>(self, a1: impl std::convert::Into<::gorums_runtime::RotatingCredentials>) -> std::result::Result<::gorums_runtime::Server, ::gorums_runtime::errors::ServerError> { <::gorums_runtime::Server>::tls(self.0, a1) }
        fn configure<>(self, a1: impl FnOnce(::gorums_runtime::tonic::transport::Server) -> ::gorums_runtime::tonic::transport::Server) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::configure(self.0, a1) }
        fn window_size<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::window_size(self.0, a1) }
        fn keep_alive<>(self, a1: std::time::Duration, a2: std::time::Duration) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::keep_alive(self.0, a1, a2) }
        fn without_keep_alive<>(self) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::without_keep_alive(self.0) }
        fn handshake_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::handshake_timeout(self.0, a1) }
        fn max_connections<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::max_connections(self.0, a1) }
        fn grace<>(self, a1: std::time::Duration) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::grace(self.0, a1) }
        fn health<>(self, a1: & ::gorums_runtime::server::Health) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::health(self.0, a1) }
        fn reflection<>(self, a1: impl std::convert::Into<std::vec::Vec<u8>>) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::reflection(self.0, a1) }
        fn max_message_size<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::max_message_size(self.0, a1) }
        fn clients<>(self, a1: ::gorums_runtime::server::Clients) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::clients(self.0, a1) }
        fn intercept<>(self, a1: impl ::gorums_runtime::interceptors::ServerInterceptor) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::intercept(self.0, a1) }
        fn metrics<>(self, a1: & ::gorums_runtime::metrics::Metrics) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::metrics(self.0, a1) }
        async fn bind<>(self, a1: impl std::convert::Into<std::string::String>) -> std::result::Result<::gorums_runtime::server::BoundServer, ::gorums_runtime::errors::ServerError> { <::gorums_runtime::Server>::bind(self.0, a1).await }
        async fn serve<>(self, a1: impl std::convert::Into<std::string::String>) -> std::result::Result<(), ::gorums_runtime::errors::ServerError> { <::gorums_runtime::Server>::serve(self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + std::convert::From<::gorums_runtime::server::Router>>() {}
    fn all0<>() { is0::<::gorums_runtime::Server>() }
}
mod item_37 { use ::gorums_runtime::System as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::System, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn builder<I: std::convert::Into<::gorums_runtime::NodeId>, A: std::convert::Into<std::string::String>>(a0: impl std::convert::Into<::gorums_runtime::NodeId>, a1: impl IntoIterator<Item = (I, A)>) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::System>::builder::<I, A>(a0, a1) }
        fn id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::System>::id(&self.0) }
        fn address<>(& self) -> std::option::Option<std::net::SocketAddr> { <::gorums_runtime::System>::address(&self.0) }
        fn manager<>(& self) -> & ::gorums_runtime::Manager { <::gorums_runtime::System>::manager(&self.0) }
        fn configuration<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::System>::configuration(&self.0) }
        fn membership<>(& self) -> ::gorums_runtime::Membership { <::gorums_runtime::System>::membership(&self.0) }
        fn others<>(& self) -> std::result::Result<::gorums_runtime::Configuration, ::gorums_runtime::errors::ConfigurationError> { <::gorums_runtime::System>::others(&self.0) }
        fn connectivity<>(& self) -> ::gorums_runtime::Connectivity { <::gorums_runtime::System>::connectivity(&self.0) }
        fn clients<>(& self) -> & ::gorums_runtime::server::Clients { <::gorums_runtime::System>::clients(&self.0) }
        fn add_member<>(& self, a1: impl std::convert::Into<::gorums_runtime::NodeId>, a2: & str) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::add_member(&self.0, a1, a2) }
        fn replace_address<>(& self, a1: impl std::convert::Into<::gorums_runtime::NodeId>, a2: & str) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::replace_address(&self.0, a1, a2) }
        fn ensure_member<>(& self, a1: impl std::convert::Into<::gorums_runtime::NodeId>, a2: & str) -> std::result::Result<::gorums_runtime::Node, ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::ensure_member(&self.0, a1, a2) }
        fn remove_member<>(& self, a1: impl std::convert::Into<::gorums_runtime::NodeId>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::remove_member(&self.0, a1) }
        fn set_members<I: std::convert::Into<::gorums_runtime::NodeId>, A: std::convert::AsRef<str>>(& self, a1: impl IntoIterator<Item = (I, A)>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::set_members::<I, A>(&self.0, a1) }
        fn replace_credentials<>(& self, a1: ::gorums_runtime::Credentials) -> std::result::Result<(), ::gorums_runtime::errors::SystemError> { <::gorums_runtime::System>::replace_credentials(&self.0, a1) }
        fn serve<>(& self, a1: impl ::gorums_runtime::server::Servable<::gorums_runtime::Server>) -> std::result::Result<::gorums_runtime::RunningSystem, ::gorums_runtime::errors::SystemError> { <::gorums_runtime::System>::serve(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::System>() }
}
mod item_38 { use ::gorums_runtime::SystemBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::SystemBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn listen<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::SystemBuilder>::listen(self.0, a1) }
        fn cluster<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::SystemBuilder>::cluster(self.0, a1) }
        fn tls<>(self, a1: ::gorums_runtime::Credentials) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::SystemBuilder>::tls(self.0, a1) }
        fn identify_by<>(self, a1: impl Fn(& ::gorums_runtime::PeerCertificate) -> std::option::Option<::gorums_runtime::NodeId> + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::SystemBuilder>::identify_by(self.0, a1) }
        fn manager<>(self, a1: impl FnOnce(::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::SystemBuilder { <::gorums_runtime::SystemBuilder>::manager(self.0, a1) }
        async fn bind<>(self) -> std::result::Result<::gorums_runtime::System, ::gorums_runtime::errors::SystemError> { <::gorums_runtime::SystemBuilder>::bind(self.0).await }
        async fn accept<C: ::gorums_runtime::Connection>(self, a1: impl ::futures::Stream<Item = std::io::Result<C>> + std::marker::Send + 'static) -> std::result::Result<::gorums_runtime::System, ::gorums_runtime::errors::SystemError> { <::gorums_runtime::SystemBuilder>::accept::<C>(self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::SystemBuilder>() }
}
mod item_39 { use ::gorums_runtime::Thrifty as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Thrifty, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn fastest<>(a0: & ::gorums_quorum::Quorums<::gorums_runtime::NodeId>) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::fastest(a0) }
        fn in_order<>(a0: & ::gorums_quorum::Quorums<::gorums_runtime::NodeId>, a1: impl IntoIterator<Item = ::gorums_runtime::NodeId>) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::in_order(a0, a1) }
        fn uniform<>(a0: & ::gorums_quorum::Quorums<::gorums_runtime::NodeId>) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::uniform(a0) }
        fn distribution<>(a0: & ::gorums_quorum::Quorums<::gorums_runtime::NodeId>, a1: impl IntoIterator<Item = (std::vec::Vec<::gorums_runtime::NodeId>, f64)>) -> std::result::Result<::gorums_runtime::Thrifty, ::gorums_runtime::errors::StrategyError> { <::gorums_runtime::Thrifty>::distribution(a0, a1) }
        fn hedge_after<>(self, a1: std::time::Duration) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::hedge_after(self.0, a1) }
        fn hedge_at_percentile<>(self, a1: f64, a2: std::time::Duration) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::hedge_at_percentile(self.0, a1, a2) }
        fn hedge_on<>(self, a1: impl IntoIterator<Item = ::gorums_runtime::tonic::Code>) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::hedge_on(self.0, a1) }
        fn hedge_budget<>(self, a1: f64, a2: u32) -> ::gorums_runtime::Thrifty { <::gorums_runtime::Thrifty>::hedge_budget(self.0, a1, a2) }
        fn system<>(& self) -> & ::gorums_quorum::Quorums<::gorums_runtime::NodeId> { <::gorums_runtime::Thrifty>::system(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Thrifty>() }
}
mod item_40 { use ::gorums_runtime::Transport as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + std::default::Default + PartialEq + std::cmp::Eq + std::hash::Hash>() {}
    fn all0<>() { is0::<::gorums_runtime::Transport>() }
    fn variants<>(it: ::gorums_runtime::Transport) { match it { ::gorums_runtime::Transport::NodeStream { .. } => {}, ::gorums_runtime::Transport::Grpc { .. } => {}, _ => {} } }
}
mod item_41 { use ::gorums_runtime::Unicast as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Unicast, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn detach<>(self) { <::gorums_runtime::Unicast>::detach(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin + std::future::Future + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::Unicast>() }
}
mod item_42 { use ::gorums_runtime::calls as _it;
}
mod item_43 { use ::gorums_runtime::calls::Aggregated as _it;
    fn is0<X: ::gorums_runtime::Method + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::FirstReply> + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::Threshold> + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::AllReplies>>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::Aggregated<M>>() }
    fn is1<X: ::gorums_runtime::calls::Idempotent>() {}
    fn all1<M: ::gorums_runtime::calls::Idempotent>() { is1::<::gorums_runtime::calls::Aggregated<M>>() }
    fn is2<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug>() {}
    fn all2<M>() { is2::<::gorums_runtime::calls::Aggregated<M>>() }
}
mod item_44 { use ::gorums_runtime::calls::Aggregation as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash>() {}
    fn all0<>() { is0::<::gorums_runtime::calls::Aggregation>() }
    fn variants<>(it: ::gorums_runtime::calls::Aggregation) { match it { ::gorums_runtime::calls::Aggregation::First { .. } => {}, ::gorums_runtime::calls::Aggregation::Majority { .. } => {}, ::gorums_runtime::calls::Aggregation::All { .. } => {}, ::gorums_runtime::calls::Aggregation::Threshold { .. } => {}, _ => {} } }
}
mod item_45 { use ::gorums_runtime::calls::AllReplies as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::calls::AllReplies>() }
    fn is1<X: ::gorums_runtime::calls::Decide<::gorums_runtime::calls::AllReplies>>() {}
    fn all1<M: ::gorums_runtime::Method>() { is1::<::gorums_runtime::calls::Aggregated<M>>() }
}
mod item_46 { use ::gorums_runtime::calls::CorrectableCall as _it;
}
mod item_47 { use ::gorums_runtime::calls::Decide as _it;
    const _: () = {
    struct Of<Q, It: ::gorums_runtime::calls::Decide<Q>>(It, std::marker::PhantomData<(Q,It,)>);
    impl<Q, It: ::gorums_runtime::calls::Decide<Q>> Of<Q, It> {
        fn decide<>(a0: ::gorums_runtime::calls::Tally<'_, It, Q>) -> std::option::Option<It::Output> { <It>::decide(a0) }
        fn reachable<>(a0: & Q, a1: & ::gorums_runtime::Replies<It::Reply>, a2: & ::gorums_runtime::calls::Outstanding<'_>) -> bool { <It>::reachable(a0, a1, a2) }
    }
    };
}
mod item_48 { use ::gorums_runtime::calls::Decided as _it;
    fn is0<X: PartialEq>() {}
    fn all0<T: PartialEq>() { is0::<::gorums_runtime::calls::Decided<T>>() }
    fn is1<X: std::clone::Clone>() {}
    fn all1<T: std::clone::Clone>() { is1::<::gorums_runtime::calls::Decided<T>>() }
    fn is2<X: std::cmp::Eq>() {}
    fn all2<T: std::cmp::Eq>() { is2::<::gorums_runtime::calls::Decided<T>>() }
    fn is3<X: std::fmt::Debug>() {}
    fn all3<T: std::fmt::Debug>() { is3::<::gorums_runtime::calls::Decided<T>>() }
    fn value<T>(it: ::gorums_runtime::calls::Decided<T>) -> T { it.value }
    fn node_ids<T>(it: ::gorums_runtime::calls::Decided<T>) -> std::vec::Vec<::gorums_runtime::NodeId> { it.node_ids }
}
mod item_49 { use ::gorums_runtime::calls::Decision as _it;
    fn is0<X: std::clone::Clone>() {}
    fn all0<F: std::clone::Clone>() { is0::<::gorums_runtime::calls::Decision<F>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<F>() { is1::<::gorums_runtime::calls::Decision<F>>() }
}
mod item_50 { use ::gorums_runtime::calls::FirstReply as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::calls::FirstReply>() }
    fn is1<X: ::gorums_runtime::calls::Decide<::gorums_runtime::calls::FirstReply>>() {}
    fn all1<M: ::gorums_runtime::Method>() { is1::<::gorums_runtime::calls::Aggregated<M>>() }
}
mod item_51 { use ::gorums_runtime::calls::Idempotent as _it;
}
mod item_52 { use ::gorums_runtime::calls::MulticastCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::calls::MulticastCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn start<>(self) -> ::gorums_runtime::Multicast { <::gorums_runtime::calls::MulticastCall<M>>::start(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::MulticastCall<M>>() }
}
mod item_53 { use ::gorums_runtime::calls::NodeCallFuture as _it;
    fn is0<X: std::marker::Send + std::marker::Unpin + std::future::Future + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::NodeCallFuture<M>>() }
}
mod item_54 { use ::gorums_runtime::calls::NodeCallHandle as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::calls::NodeCallHandle<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn is_done<>(& self) -> bool { <::gorums_runtime::calls::NodeCallHandle<M>>::is_done(&self.0) }
        fn detach<>(self) { <::gorums_runtime::calls::NodeCallHandle<M>>::detach(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::future::Future + Drop + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::NodeCallHandle<M>>() }
}
mod item_55 { use ::gorums_runtime::calls::Outstanding as _it;
    const _: () = {
    struct Of<'a>(::gorums_runtime::calls::Outstanding<'a>, std::marker::PhantomData<()>);
    impl<'a> Of<'a> {
        fn nodes<>(& self) -> usize { <::gorums_runtime::calls::Outstanding<'a>>::nodes(&self.0) }
        fn lost<>(& self) -> &'a [::gorums_runtime::NodeId] { <::gorums_runtime::calls::Outstanding<'a>>::lost(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug>() {}
    fn all0<'a>() { is0::<::gorums_runtime::calls::Outstanding<'a>>() }
}
mod item_56 { use ::gorums_runtime::calls::QuorumCallFuture as _it;
    fn is0<X: std::marker::Unpin + std::future::Future + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::calls::Decide<Q>, Q>() { is0::<::gorums_runtime::calls::QuorumCallFuture<M, Q>>() }
}
mod item_57 { use ::gorums_runtime::calls::QuorumCallHandle as _it;
    const _: () = {
    struct Of<T: std::marker::Send + 'static>(::gorums_runtime::calls::QuorumCallHandle<T>, std::marker::PhantomData<(T,)>);
    impl<T: std::marker::Send + 'static> Of<T> {
        fn is_done<>(& self) -> bool { <::gorums_runtime::calls::QuorumCallHandle<T>>::is_done(&self.0) }
        fn detach<>(self) { <::gorums_runtime::calls::QuorumCallHandle<T>>::detach(self.0) }
        fn with_node_ids<>(self) -> impl std::future::Future<Output = std::result::Result<::gorums_runtime::calls::Decided<T>, ::gorums_runtime::errors::QuorumCallError>> + std::marker::Send { <::gorums_runtime::calls::QuorumCallHandle<T>>::with_node_ids(self.0) }
    }
    };
    fn is0<X: std::future::Future>() {}
    fn all0<T: std::marker::Send + 'static>() { is0::<::gorums_runtime::calls::QuorumCallHandle<T>>() }
    fn is1<X: std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Drop + std::fmt::Debug>() {}
    fn all1<T>() { is1::<::gorums_runtime::calls::QuorumCallHandle<T>>() }
}
mod item_58 { use ::gorums_runtime::calls::QuorumOf as _it;
    fn is0<X: std::clone::Clone>() {}
    fn all0<S: std::clone::Clone>() { is0::<::gorums_runtime::calls::QuorumOf<S>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<S: std::fmt::Debug>() { is1::<::gorums_runtime::calls::QuorumOf<S>>() }
}
mod item_59 { use ::gorums_runtime::calls::Responses as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::calls::Responses<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn ignore_errors<>(self) -> ::gorums_runtime::calls::SuccessfulResponses<M> { <::gorums_runtime::calls::Responses<M>>::ignore_errors(self.0) }
        async fn collect_n<>(self, a1: usize) -> std::vec::Vec<(::gorums_runtime::NodeId, std::result::Result<M::Reply, ::gorums_runtime::errors::NodeError>)> { <::gorums_runtime::calls::Responses<M>>::collect_n(self.0, a1).await }
        fn let_go<>(self) { <::gorums_runtime::calls::Responses<M>>::let_go(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::Responses<M>>() }
}
mod item_60 { use ::gorums_runtime::calls::Rest as _it;
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + Drop + std::fmt::Debug>() {}
    fn all0<R: ::gorums_runtime::prost::Message + std::default::Default + 'static>() { is0::<::gorums_runtime::calls::Rest<R>>() }
}
mod item_61 { use ::gorums_runtime::calls::SuccessfulResponses as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::calls::SuccessfulResponses<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        async fn collect_n<>(self, a1: usize) -> ::gorums_runtime::Replies<M::Reply> { <::gorums_runtime::calls::SuccessfulResponses<M>>::collect_n(self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::SuccessfulResponses<M>>() }
}
mod item_62 { use ::gorums_runtime::calls::Tally as _it;
    fn is0<X: std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::Method, Q>() { is0::<::gorums_runtime::calls::Tally<'_, M, Q>>() }
    fn spec<'a, M: ::gorums_runtime::Method, Q>(it: ::gorums_runtime::calls::Tally<'a, M, Q>) -> &'a Q { it.spec }
    fn request<'a, M: ::gorums_runtime::Method, Q>(it: ::gorums_runtime::calls::Tally<'a, M, Q>) -> &'a M::Request { it.request }
    fn replies<'a, M: ::gorums_runtime::Method, Q>(it: ::gorums_runtime::calls::Tally<'a, M, Q>) -> &'a mut ::gorums_runtime::Replies<M::Reply> { it.replies }
}
mod item_63 { use ::gorums_runtime::calls::Threshold as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::calls::Threshold>() }
    fn is1<X: ::gorums_runtime::calls::Decide<::gorums_runtime::calls::Threshold>>() {}
    fn all1<M: ::gorums_runtime::Method>() { is1::<::gorums_runtime::calls::Aggregated<M>>() }
}
mod item_64 { use ::gorums_runtime::calls::WithNodeIds as _it;
    fn is0<X: std::future::IntoFuture>() {}
    fn all0<M: ::gorums_runtime::calls::Decide<Q>, Q: std::marker::Send + std::marker::Sync + 'static>() { is0::<::gorums_runtime::calls::WithNodeIds<M, Q>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<M: ::gorums_runtime::calls::Decide<Q>, Q>() { is1::<::gorums_runtime::calls::WithNodeIds<M, Q>>() }
}
mod item_65 { use ::gorums_runtime::calls::WithNodeIdsFuture as _it;
    fn is0<X: std::marker::Unpin + std::future::Future + std::fmt::Debug>() {}
    fn all0<M: ::gorums_runtime::calls::Decide<Q>, Q>() { is0::<::gorums_runtime::calls::WithNodeIdsFuture<M, Q>>() }
}
mod item_66 { use ::gorums_runtime::errors as _it;
}
mod item_67 { use ::gorums_runtime::errors::Closed as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::Closed>() }
}
mod item_68 { use ::gorums_runtime::errors::ConfigurationError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::UnknownNode> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ConfigurationError>() }
    fn variants<>(it: ::gorums_runtime::errors::ConfigurationError) { match it { ::gorums_runtime::errors::ConfigurationError::Empty { .. } => {}, ::gorums_runtime::errors::ConfigurationError::UnknownNode { .. } => {}, _ => {} } }
}
mod item_69 { use ::gorums_runtime::errors::CredentialsError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::CredentialsError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::CredentialsError>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::ManagerError>() }
    fn is2<X: std::convert::From<::gorums_runtime::errors::CredentialsError>>() {}
    fn all2<>() { is2::<::gorums_runtime::errors::ServerError>() }
    fn is3<X: std::convert::From<::gorums_runtime::errors::CredentialsError>>() {}
    fn all3<>() { is3::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::CredentialsError) { match it { ::gorums_runtime::errors::CredentialsError::Certificate { .. } => {}, ::gorums_runtime::errors::CredentialsError::Key { .. } => {}, ::gorums_runtime::errors::CredentialsError::Authority { .. } => {}, ::gorums_runtime::errors::CredentialsError::Mismatch { .. } => {}, ::gorums_runtime::errors::CredentialsError::NotValidNow { .. } => {}, ::gorums_runtime::errors::CredentialsError::NoCertificate { .. } => {}, ::gorums_runtime::errors::CredentialsError::NoAuthority { .. } => {}, ::gorums_runtime::errors::CredentialsError::ServerName { .. } => {}, _ => {} } }
}
mod item_70 { use ::gorums_runtime::errors::LastError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::LastError>() }
    fn status<>(it: ::gorums_runtime::errors::LastError) -> ::gorums_runtime::tonic::Status { it.status }
    fn at<>(it: ::gorums_runtime::errors::LastError) -> std::time::SystemTime { it.at }
}
mod item_71 { use ::gorums_runtime::errors::ManagerError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::convert::From<::gorums_runtime::errors::UnknownNode> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ManagerError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::ManagerError>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::ManagerError) { match it { ::gorums_runtime::errors::ManagerError::InvalidAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::ReservedId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::InvalidOptions { .. } => {}, ::gorums_runtime::errors::ManagerError::Credentials { .. } => {}, ::gorums_runtime::errors::ManagerError::UnknownNode { .. } => {}, ::gorums_runtime::errors::ManagerError::Closed { .. } => {}, ::gorums_runtime::errors::ManagerError::Connect { .. } => {}, _ => {} } }
}
mod item_72 { use ::gorums_runtime::errors::MulticastError as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::MulticastError, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn panic_message<>(& self) -> std::option::Option<& str> { <::gorums_runtime::errors::MulticastError>::panic_message(&self.0) }
        fn errors<>(& self) -> & [::gorums_runtime::errors::NodeError] { <::gorums_runtime::errors::MulticastError>::errors(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + std::fmt::Display + std::convert::AsRef<[::gorums_runtime::errors::NodeError]> + std::error::Error>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::MulticastError>() }
}
mod item_73 { use ::gorums_runtime::errors::NodeError as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::NodeError, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn node_id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::errors::NodeError>::node_id(&self.0) }
        fn address<>(& self) -> & str { <::gorums_runtime::errors::NodeError>::address(&self.0) }
        fn status<>(& self) -> & ::gorums_runtime::tonic::Status { <::gorums_runtime::errors::NodeError>::status(&self.0) }
        fn may_be_handled<>(& self) -> bool { <::gorums_runtime::errors::NodeError>::may_be_handled(&self.0) }
        fn tls<>(& self) -> std::option::Option<& ::gorums_runtime::errors::TlsError> { <::gorums_runtime::errors::NodeError>::tls(&self.0) }
        fn code<>(& self) -> ::gorums_runtime::tonic::Code { <::gorums_runtime::errors::NodeError>::code(&self.0) }
        fn into_status<>(self) -> ::gorums_runtime::tonic::Status { <::gorums_runtime::errors::NodeError>::into_status(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::convert::From<::gorums_runtime::errors::UnknownNode> + std::clone::Clone + std::fmt::Debug + std::fmt::Display + std::error::Error>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::NodeError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::NodeError>>() {}
    fn all1<>() { is1::<::gorums_runtime::tonic::Status>() }
}
mod item_74 { use ::gorums_runtime::errors::NodeErrors as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::NodeErrors, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_CAPACITY() -> usize { <::gorums_runtime::errors::NodeErrors>::CAPACITY }
        fn const_CAPACITY_BYTES() -> usize { <::gorums_runtime::errors::NodeErrors>::CAPACITY_BYTES }
        fn missed<>(& self) -> u64 { <::gorums_runtime::errors::NodeErrors>::missed(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + ::futures::Stream + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::NodeErrors>() }
}
mod item_75 { use ::gorums_runtime::errors::QuorumCallError as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::QuorumCallError, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn kind<>(& self) -> ::gorums_runtime::errors::QuorumCallErrorKind { <::gorums_runtime::errors::QuorumCallError>::kind(&self.0) }
        fn panic_message<>(& self) -> std::option::Option<& str> { <::gorums_runtime::errors::QuorumCallError>::panic_message(&self.0) }
        fn replies<>(& self) -> usize { <::gorums_runtime::errors::QuorumCallError>::replies(&self.0) }
        fn replied<>(& self) -> & [::gorums_runtime::NodeId] { <::gorums_runtime::errors::QuorumCallError>::replied(&self.0) }
        fn replies_of<T: 'static>(& self) -> std::option::Option<& ::gorums_runtime::Replies<T>> { <::gorums_runtime::errors::QuorumCallError>::replies_of::<T>(&self.0) }
        fn unanswered<>(& self) -> & [::gorums_runtime::NodeId] { <::gorums_runtime::errors::QuorumCallError>::unanswered(&self.0) }
        fn errors<>(& self) -> & [::gorums_runtime::errors::NodeError] { <::gorums_runtime::errors::QuorumCallError>::errors(&self.0) }
        fn may_be_handled<>(& self) -> bool { <::gorums_runtime::errors::QuorumCallError>::may_be_handled(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + std::fmt::Display + std::convert::AsRef<[::gorums_runtime::errors::NodeError]> + std::error::Error>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::QuorumCallError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::QuorumCallError>>() {}
    fn all1<>() { is1::<::gorums_runtime::tonic::Status>() }
}
mod item_76 { use ::gorums_runtime::errors::QuorumCallErrorKind as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::QuorumCallErrorKind>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::QuorumCallErrorKind>>() {}
    fn all1<>() { is1::<::gorums_runtime::interceptors::CallOutcome>() }
    fn variants<>(it: ::gorums_runtime::errors::QuorumCallErrorKind) { match it { ::gorums_runtime::errors::QuorumCallErrorKind::Incomplete { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::DeadlineExceeded { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Closed { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Cancelled { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Panicked { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::NotIdempotent { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Overloaded { .. } => {}, _ => {} } }
}
mod item_77 { use ::gorums_runtime::errors::ServerError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::tonic::transport::Error> + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ServerError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::ServerError>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::ServerError) { match it { ::gorums_runtime::errors::ServerError::Bind { .. } => {}, ::gorums_runtime::errors::ServerError::Transport { .. } => {}, ::gorums_runtime::errors::ServerError::Credentials { .. } => {}, ::gorums_runtime::errors::ServerError::DescriptorSet { .. } => {}, _ => {} } }
}
mod item_78 { use ::gorums_runtime::errors::ShutdownError as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::ShutdownError, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn calls<>(& self) -> usize { <::gorums_runtime::errors::ShutdownError>::calls(&self.0) }
        fn one_way<>(& self) -> usize { <::gorums_runtime::errors::ShutdownError>::one_way(&self.0) }
        fn node_ids<>(& self) -> impl ExactSizeIterator<Item = ::gorums_runtime::NodeId> { <::gorums_runtime::errors::ShutdownError>::node_ids(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Display + std::fmt::Debug + std::error::Error>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ShutdownError>() }
}
mod item_79 { use ::gorums_runtime::errors::StrategyError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::StrategyError>() }
    fn variants<>(it: ::gorums_runtime::errors::StrategyError) { match it { ::gorums_runtime::errors::StrategyError::NoQuorum { .. } => {}, ::gorums_runtime::errors::StrategyError::Weight { .. } => {}, ::gorums_runtime::errors::StrategyError::Empty { .. } => {}, _ => {} } }
}
mod item_80 { use ::gorums_runtime::errors::SystemError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::convert::From<::gorums_runtime::errors::ManagerError> + std::convert::From<::gorums_runtime::errors::ServerError> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::SystemError) { match it { ::gorums_runtime::errors::SystemError::NotAMember { .. } => {}, ::gorums_runtime::errors::SystemError::InvalidCluster { .. } => {}, ::gorums_runtime::errors::SystemError::Unproved { .. } => {}, ::gorums_runtime::errors::SystemError::Credentials { .. } => {}, ::gorums_runtime::errors::SystemError::NoTls { .. } => {}, ::gorums_runtime::errors::SystemError::ServesAlready { .. } => {}, ::gorums_runtime::errors::SystemError::Manager { .. } => {}, ::gorums_runtime::errors::SystemError::Server { .. } => {}, _ => {} } }
}
mod item_81 { use ::gorums_runtime::errors::TlsError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::TlsError>() }
    fn variants<>(it: ::gorums_runtime::errors::TlsError) { match it { ::gorums_runtime::errors::TlsError::Required { .. } => {}, ::gorums_runtime::errors::TlsError::NotSpoken { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRequired { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRefused { .. } => {}, ::gorums_runtime::errors::TlsError::WrongName { .. } => {}, ::gorums_runtime::errors::TlsError::WrongNode { .. } => {}, ::gorums_runtime::errors::TlsError::UnknownAuthority { .. } => {}, ::gorums_runtime::errors::TlsError::InvalidCertificate { .. } => {}, ::gorums_runtime::errors::TlsError::Handshake { .. } => {}, _ => {} } }
}
mod item_82 { use ::gorums_runtime::errors::UnknownNode as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::UnknownNode, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::errors::UnknownNode>::id(&self.0) }
    }
    };
    fn is0<X: std::convert::From<::gorums_runtime::errors::UnknownNode>>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ConfigurationError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::UnknownNode>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::ManagerError>() }
    fn is2<X: std::convert::From<::gorums_runtime::errors::UnknownNode>>() {}
    fn all2<>() { is2::<::gorums_runtime::errors::NodeError>() }
    fn is3<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::cmp::Eq + std::fmt::Debug + std::fmt::Display + std::error::Error>() {}
    fn all3<>() { is3::<::gorums_runtime::errors::UnknownNode>() }
}
mod item_83 { use ::gorums_runtime::include_proto as _it;
}
mod item_84 { use ::gorums_runtime::interceptors as _it;
}
mod item_85 { use ::gorums_runtime::interceptors::AllowedPeers as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::AllowedPeers, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn members<>() -> ::gorums_runtime::interceptors::AllowedPeers { <::gorums_runtime::interceptors::AllowedPeers>::members() }
        fn only<I: std::convert::Into<::gorums_runtime::NodeId>>(a0: impl IntoIterator<Item = I>) -> ::gorums_runtime::interceptors::AllowedPeers { <::gorums_runtime::interceptors::AllowedPeers>::only::<I>(a0) }
        fn of<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::interceptors::AllowedPeers { <::gorums_runtime::interceptors::AllowedPeers>::of(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + ::gorums_runtime::interceptors::ServerInterceptor>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::AllowedPeers>() }
}
mod item_86 { use ::gorums_runtime::interceptors::AnyMessage as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::AnyMessage, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: impl ::gorums_runtime::prost::Message + 'static) -> ::gorums_runtime::interceptors::AnyMessage { <::gorums_runtime::interceptors::AnyMessage>::new(a0) }
        fn downcast_ref<T: ::gorums_runtime::prost::Message + 'static>(& self) -> std::option::Option<& T> { <::gorums_runtime::interceptors::AnyMessage>::downcast_ref::<T>(&self.0) }
        fn downcast_mut<T: ::gorums_runtime::prost::Message + 'static>(& mut self) -> std::option::Option<& mut T> { <::gorums_runtime::interceptors::AnyMessage>::downcast_mut::<T>(&mut self.0) }
        fn downcast<T: ::gorums_runtime::prost::Message + 'static>(self) -> std::result::Result<T, ::gorums_runtime::interceptors::AnyMessage> { <::gorums_runtime::interceptors::AnyMessage>::downcast::<T>(self.0) }
        fn encoded_len<>(& self) -> usize { <::gorums_runtime::interceptors::AnyMessage>::encoded_len(&self.0) }
        fn encode_to_vec<>(& self) -> std::vec::Vec<u8> { <::gorums_runtime::interceptors::AnyMessage>::encode_to_vec(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::AnyMessage>() }
}
mod item_87 { use ::gorums_runtime::interceptors::CallOutcome as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::CallOutcome, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn name<>(self) -> &'static str { <::gorums_runtime::interceptors::CallOutcome>::name(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::convert::From<::gorums_runtime::errors::QuorumCallErrorKind> + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::CallOutcome>() }
    fn variants<>(it: ::gorums_runtime::interceptors::CallOutcome) { match it { ::gorums_runtime::interceptors::CallOutcome::Decided { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Incomplete { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::DeadlineExceeded { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Closed { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Panicked { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Answered { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Sent { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Failed { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Detached { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Cancelled { .. } => {}, ::gorums_runtime::interceptors::CallOutcome::Overloaded { .. } => {}, _ => {} } }
}
mod item_88 { use ::gorums_runtime::interceptors::CallWatch as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::interceptors::CallWatch>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::interceptors::CallWatch> Of<It> {
        fn node<>(& mut self, a1: & mut ::gorums_runtime::interceptors::NodeOutcome<'_>) { <It>::node(&mut self.0, a1) }
        fn end<>(& mut self, a1: ::gorums_runtime::interceptors::CallOutcome, a2: std::time::Duration) { <It>::end(&mut self.0, a1, a2) }
    }
    };
}
mod item_89 { use ::gorums_runtime::interceptors::ClientCall as _it;
    const _: () = {
    struct Of<'x>(::gorums_runtime::interceptors::ClientCall<'x>, std::marker::PhantomData<()>);
    impl<'x> Of<'x> {
        fn method<>(& self) -> &'static ::gorums_runtime::MethodDescriptor { <::gorums_runtime::interceptors::ClientCall<'x>>::method(&self.0) }
        fn configuration_id<>(& self) -> std::option::Option<::gorums_runtime::ConfigurationId> { <::gorums_runtime::interceptors::ClientCall<'x>>::configuration_id(&self.0) }
        fn nodes<>(& self) -> & [::gorums_runtime::NodeId] { <::gorums_runtime::interceptors::ClientCall<'x>>::nodes(&self.0) }
        fn remaining<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::interceptors::ClientCall<'x>>::remaining(&self.0) }
        fn metadata_mut<>(& mut self) -> & mut ::gorums_runtime::tonic::metadata::MetadataMap { <::gorums_runtime::interceptors::ClientCall<'x>>::metadata_mut(&mut self.0) }
        fn request_as<T: ::gorums_runtime::prost::Message + 'static>(& self) -> std::option::Option<& T> { <::gorums_runtime::interceptors::ClientCall<'x>>::request_as::<T>(&self.0) }
        fn request_as_mut<T: ::gorums_runtime::prost::Message + 'static>(& mut self) -> std::option::Option<& mut T> { <::gorums_runtime::interceptors::ClientCall<'x>>::request_as_mut::<T>(&mut self.0) }
        fn request_len<>(& self) -> usize { <::gorums_runtime::interceptors::ClientCall<'x>>::request_len(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin>() {}
    fn all0<'a>() { is0::<::gorums_runtime::interceptors::ClientCall<'a>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<>() { is1::<::gorums_runtime::interceptors::ClientCall<'_>>() }
}
mod item_90 { use ::gorums_runtime::interceptors::ClientInterceptor as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::interceptors::ClientInterceptor>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::interceptors::ClientInterceptor> Of<It> {
        fn start<>(& self, a1: & mut ::gorums_runtime::interceptors::ClientCall<'_>) -> std::result::Result<std::option::Option<std::boxed::Box<(dyn ::gorums_runtime::interceptors::CallWatch)>>, ::gorums_runtime::tonic::Status> { <It>::start(&self.0, a1) }
    }
    };
}
mod item_91 { use ::gorums_runtime::interceptors::Faults as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::Faults, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn with_seed<>(a0: u64) -> ::gorums_runtime::interceptors::Faults { <::gorums_runtime::interceptors::Faults>::with_seed(a0) }
        fn delay<>(& self, a1: std::time::Duration) { <::gorums_runtime::interceptors::Faults>::delay(&self.0, a1) }
        fn fail<>(& self, a1: f64, a2: ::gorums_runtime::tonic::Status) { <::gorums_runtime::interceptors::Faults>::fail(&self.0, a1, a2) }
        fn heal<>(& self) { <::gorums_runtime::interceptors::Faults>::heal(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + ::gorums_runtime::interceptors::ServerInterceptor + ::gorums_runtime::interceptors::ClientInterceptor + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::Faults>() }
}
mod item_92 { use ::gorums_runtime::interceptors::Latencies as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::Latencies, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn methods<>(& self) -> std::vec::Vec<std::string::String> { <::gorums_runtime::interceptors::Latencies>::methods(&self.0) }
        fn count<>(& self, a1: & str) -> u64 { <::gorums_runtime::interceptors::Latencies>::count(&self.0, a1) }
        fn quantile<>(& self, a1: & str, a2: f64) -> std::option::Option<std::time::Duration> { <::gorums_runtime::interceptors::Latencies>::quantile(&self.0, a1, a2) }
        fn reset<>(& self) { <::gorums_runtime::interceptors::Latencies>::reset(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::default::Default + ::gorums_runtime::interceptors::ServerInterceptor + ::gorums_runtime::interceptors::ClientInterceptor + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::Latencies>() }
}
mod item_93 { use ::gorums_runtime::interceptors::Logging as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + std::default::Default + ::gorums_runtime::interceptors::ServerInterceptor + ::gorums_runtime::interceptors::ClientInterceptor>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::Logging>() }
}
mod item_94 { use ::gorums_runtime::interceptors::Next as _it;
    const _: () = {
    struct Of<'x>(::gorums_runtime::interceptors::Next<'x>, std::marker::PhantomData<()>);
    impl<'x> Of<'x> {
        async fn run<>(self, a1: ::gorums_runtime::interceptors::ServerCall) -> std::result::Result<::gorums_runtime::interceptors::AnyMessage, ::gorums_runtime::tonic::Status> { <::gorums_runtime::interceptors::Next<'x>>::run(self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin>() {}
    fn all0<'a>() { is0::<::gorums_runtime::interceptors::Next<'a>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<>() { is1::<::gorums_runtime::interceptors::Next<'_>>() }
}
mod item_95 { use ::gorums_runtime::interceptors::NodeOutcome as _it;
    const _: () = {
    struct Of<'x>(::gorums_runtime::interceptors::NodeOutcome<'x>, std::marker::PhantomData<()>);
    impl<'x> Of<'x> {
        fn node_id<>(& self) -> ::gorums_runtime::NodeId { <::gorums_runtime::interceptors::NodeOutcome<'x>>::node_id(&self.0) }
        fn elapsed<>(& self) -> std::time::Duration { <::gorums_runtime::interceptors::NodeOutcome<'x>>::elapsed(&self.0) }
        fn error<>(& self) -> std::option::Option<& ::gorums_runtime::tonic::Status> { <::gorums_runtime::interceptors::NodeOutcome<'x>>::error(&self.0) }
        fn reply_as<T: ::gorums_runtime::prost::Message + 'static>(& self) -> std::option::Option<& T> { <::gorums_runtime::interceptors::NodeOutcome<'x>>::reply_as::<T>(&self.0) }
        fn reply_as_mut<T: ::gorums_runtime::prost::Message + 'static>(& mut self) -> std::option::Option<& mut T> { <::gorums_runtime::interceptors::NodeOutcome<'x>>::reply_as_mut::<T>(&mut self.0) }
        fn reject<>(& mut self, a1: ::gorums_runtime::tonic::Status) { <::gorums_runtime::interceptors::NodeOutcome<'x>>::reject(&mut self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin>() {}
    fn all0<'a>() { is0::<::gorums_runtime::interceptors::NodeOutcome<'a>>() }
    fn is1<X: std::fmt::Debug>() {}
    fn all1<>() { is1::<::gorums_runtime::interceptors::NodeOutcome<'_>>() }
}
mod item_96 { use ::gorums_runtime::interceptors::ServerCall as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::interceptors::ServerCall, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn name<>(& self) -> & str { <::gorums_runtime::interceptors::ServerCall>::name(&self.0) }
        fn method<>(& self) -> std::option::Option<&'static ::gorums_runtime::MethodDescriptor> { <::gorums_runtime::interceptors::ServerCall>::method(&self.0) }
        fn context<>(& self) -> & ::gorums_runtime::Context { <::gorums_runtime::interceptors::ServerCall>::context(&self.0) }
        fn metadata_mut<>(& mut self) -> & mut ::gorums_runtime::tonic::metadata::MetadataMap { <::gorums_runtime::interceptors::ServerCall>::metadata_mut(&mut self.0) }
        fn request<>(& self) -> std::option::Option<& ::gorums_runtime::interceptors::AnyMessage> { <::gorums_runtime::interceptors::ServerCall>::request(&self.0) }
        fn request_as<T: ::gorums_runtime::prost::Message + 'static>(& self) -> std::option::Option<& T> { <::gorums_runtime::interceptors::ServerCall>::request_as::<T>(&self.0) }
        fn request_as_mut<T: ::gorums_runtime::prost::Message + 'static>(& mut self) -> std::option::Option<& mut T> { <::gorums_runtime::interceptors::ServerCall>::request_as_mut::<T>(&mut self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::ServerCall>() }
}
mod item_97 { use ::gorums_runtime::interceptors::ServerInterceptor as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::interceptors::ServerInterceptor>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::interceptors::ServerInterceptor> Of<It> {
        fn intercept<>(& self, a1: ::gorums_runtime::interceptors::ServerCall, a2: ::gorums_runtime::interceptors::Next<'_>) -> impl std::future::Future<Output = std::result::Result<::gorums_runtime::interceptors::AnyMessage, ::gorums_runtime::tonic::Status>> + std::marker::Send { <It>::intercept(&self.0, a1, a2) }
    }
    };
}
mod item_98 { use ::gorums_runtime::interceptors::TraceContext as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + std::default::Default + ::gorums_runtime::interceptors::ClientInterceptor + ::gorums_runtime::interceptors::ServerInterceptor>() {}
    fn all0<>() { is0::<::gorums_runtime::interceptors::TraceContext>() }
}
mod item_99 { use ::gorums_runtime::metrics as _it;
}
mod item_100 { use ::gorums_runtime::metrics::Buckets as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::metrics::Buckets, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn count<>(& self) -> u64 { <::gorums_runtime::metrics::Buckets>::count(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Buckets>() }
    fn counts<>(it: ::gorums_runtime::metrics::Buckets) -> std::vec::Vec<(f64, u64)> { it.counts }
    fn sum<>(it: ::gorums_runtime::metrics::Buckets) -> f64 { it.sum }
}
mod item_101 { use ::gorums_runtime::metrics::Description as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::metrics::Description, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn all<>() -> &'static [::gorums_runtime::metrics::Description] { <::gorums_runtime::metrics::Description>::all() }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Description>() }
    fn name<>(it: ::gorums_runtime::metrics::Description) -> &'static str { it.name }
    fn help<>(it: ::gorums_runtime::metrics::Description) -> &'static str { it.help }
    fn unit<>(it: ::gorums_runtime::metrics::Description) -> &'static str { it.unit }
    fn kind<>(it: ::gorums_runtime::metrics::Description) -> ::gorums_runtime::metrics::Kind { it.kind }
    fn labels<>(it: ::gorums_runtime::metrics::Description) -> &'static [&'static str] { it.labels }
}
mod item_102 { use ::gorums_runtime::metrics::Family as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Family>() }
    fn description<>(it: ::gorums_runtime::metrics::Family) -> &'static ::gorums_runtime::metrics::Description { it.description }
    fn samples<>(it: ::gorums_runtime::metrics::Family) -> std::vec::Vec<::gorums_runtime::metrics::Sample> { it.samples }
}
mod item_103 { use ::gorums_runtime::metrics::Kind as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Kind>() }
    fn variants<>(it: ::gorums_runtime::metrics::Kind) { match it { ::gorums_runtime::metrics::Kind::Counter { .. } => {}, ::gorums_runtime::metrics::Kind::Gauge { .. } => {}, ::gorums_runtime::metrics::Kind::Histogram { .. } => {}, _ => {} } }
}
mod item_104 { use ::gorums_runtime::metrics::Labels as _it;
}
mod item_105 { use ::gorums_runtime::metrics::Metrics as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::metrics::Metrics, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_runtime::metrics::Metrics { <::gorums_runtime::metrics::Metrics>::new() }
        fn snapshot<>(& self) -> std::vec::Vec<::gorums_runtime::metrics::Family> { <::gorums_runtime::metrics::Metrics>::snapshot(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Metrics>() }
}
mod item_106 { use ::gorums_runtime::metrics::Sample as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Sample>() }
    fn labels<>(it: ::gorums_runtime::metrics::Sample) -> ::gorums_runtime::metrics::Labels { it.labels }
    fn value<>(it: ::gorums_runtime::metrics::Sample) -> ::gorums_runtime::metrics::Value { it.value }
}
mod item_107 { use ::gorums_runtime::metrics::Value as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq>() {}
    fn all0<>() { is0::<::gorums_runtime::metrics::Value>() }
    fn variants<>(it: ::gorums_runtime::metrics::Value) { match it { ::gorums_runtime::metrics::Value::Counter { .. } => {}, ::gorums_runtime::metrics::Value::Gauge { .. } => {}, ::gorums_runtime::metrics::Value::Histogram { .. } => {}, _ => {} } }
}
mod item_108 { use ::gorums_runtime::prost as _it;
}
mod item_109 { use ::gorums_runtime::prost_types as _it;
}
mod item_110 { use ::gorums_runtime::quorum as _it;
}
mod item_111 { use ::gorums_runtime::server as _it;
}
mod item_112 { use ::gorums_runtime::server::BoundServer as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::BoundServer, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn address<>(& self) -> std::net::SocketAddr { <::gorums_runtime::server::BoundServer>::address(&self.0) }
        fn listen_address<>(& self) -> & str { <::gorums_runtime::server::BoundServer>::listen_address(&self.0) }
        async fn serve<>(self) -> std::result::Result<(), ::gorums_runtime::errors::ServerError> { <::gorums_runtime::server::BoundServer>::serve(self.0).await }
        async fn serve_until<>(self, a1: impl std::future::Future<Output = ()> + std::marker::Send) -> std::result::Result<(), ::gorums_runtime::errors::ServerError> { <::gorums_runtime::server::BoundServer>::serve_until(self.0, a1).await }
        fn start<>(self) -> ::gorums_runtime::server::RunningServer { <::gorums_runtime::server::BoundServer>::start(self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::BoundServer>() }
}
mod item_113 { use ::gorums_runtime::server::Clients as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::Clients, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_FIRST_ID() -> ::gorums_runtime::NodeId { <::gorums_runtime::server::Clients>::FIRST_ID }
        fn new<>() -> ::gorums_runtime::server::Clients { <::gorums_runtime::server::Clients>::new() }
        fn with_options<>(a0: impl FnOnce(::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::ManagerBuilder) -> ::gorums_runtime::server::Clients { <::gorums_runtime::server::Clients>::with_options(a0) }
        fn configuration<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::server::Clients>::configuration(&self.0) }
        fn membership<>(& self) -> ::gorums_runtime::Membership { <::gorums_runtime::server::Clients>::membership(&self.0) }
        fn connectivity<>(& self) -> ::gorums_runtime::Connectivity { <::gorums_runtime::server::Clients>::connectivity(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::Clients>() }
}
mod item_114 { use ::gorums_runtime::server::Groups as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::server::Groups<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn new<>() -> ::gorums_runtime::server::Groups<T> { <::gorums_runtime::server::Groups<T>>::new() }
        fn insert<>(& self, a1: u64, a2: impl std::convert::Into<std::sync::Arc<T>>) -> std::option::Option<std::sync::Arc<T>> { <::gorums_runtime::server::Groups<T>>::insert(&self.0, a1, a2) }
        fn remove<>(& self, a1: u64) -> std::option::Option<std::sync::Arc<T>> { <::gorums_runtime::server::Groups<T>>::remove(&self.0, a1) }
        fn get<>(& self, a1: u64) -> std::option::Option<std::sync::Arc<T>> { <::gorums_runtime::server::Groups<T>>::get(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::default::Default + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<T>() { is0::<::gorums_runtime::server::Groups<T>>() }
}
mod item_115 { use ::gorums_runtime::server::Health as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::Health, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_runtime::server::Health { <::gorums_runtime::server::Health>::new() }
        async fn set_ready<>(& self, a1: bool) { <::gorums_runtime::server::Health>::set_ready(&self.0, a1).await }
        async fn set_service_ready<S: ::gorums_runtime::server::ServiceName>(& self, a1: bool) { <::gorums_runtime::server::Health>::set_service_ready::<S>(&self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::Health>() }
}
mod item_116 { use ::gorums_runtime::server::ReplicaServer as _it;
    const _: () = {
    struct Of<S>(::gorums_runtime::server::ReplicaServer<S>, std::marker::PhantomData<(S,)>);
    impl<S> Of<S> {
        fn timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::server::ReplicaServer<S> { <::gorums_runtime::server::ReplicaServer<S>>::timeout(self.0, a1) }
        fn accept_compressed<>(self, a1: ::gorums_runtime::tonic::codec::CompressionEncoding) -> ::gorums_runtime::server::ReplicaServer<S> { <::gorums_runtime::server::ReplicaServer<S>>::accept_compressed(self.0, a1) }
        fn send_compressed<>(self, a1: ::gorums_runtime::tonic::codec::CompressionEncoding) -> ::gorums_runtime::server::ReplicaServer<S> { <::gorums_runtime::server::ReplicaServer<S>>::send_compressed(self.0, a1) }
    }
    };
    fn is0<X: ::gorums_runtime::tonic::server::NamedService + std::fmt::Debug>() {}
    fn all0<S: ::gorums_runtime::server::ServiceName>() { is0::<::gorums_runtime::server::ReplicaServer<S>>() }
    fn is1<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone>() {}
    fn all1<S>() { is1::<::gorums_runtime::server::ReplicaServer<S>>() }
}
mod item_117 { use ::gorums_runtime::server::Router as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::Router, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::new() }
        fn add_replica<S: ::gorums_runtime::server::ServiceName>(self, a1: ::gorums_runtime::server::ReplicaServer<S>) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::add_replica::<S>(self.0, a1) }
        fn max_message_size<>(self, a1: usize) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::max_message_size(self.0, a1) }
        fn stream_limits<>(self, a1: ::gorums_runtime::server::StreamLimits) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::stream_limits(self.0, a1) }
        fn intercept<>(self, a1: impl ::gorums_runtime::interceptors::ServerInterceptor) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::intercept(self.0, a1) }
        fn metrics<>(self, a1: & ::gorums_runtime::metrics::Metrics) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::metrics(self.0, a1) }
        fn clients<>(self, a1: ::gorums_runtime::server::Clients) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::clients(self.0, a1) }
        fn names<>(& self) -> impl ExactSizeIterator<Item = &'static str> + '_ { <::gorums_runtime::server::Router>::names(&self.0) }
        fn stream_shutdown<>(& self) -> ::gorums_runtime::server::StreamShutdown { <::gorums_runtime::server::Router>::stream_shutdown(&self.0) }
        fn into_routes<>(self) -> ::gorums_runtime::tonic::service::Routes { <::gorums_runtime::server::Router>::into_routes(self.0) }
    }
    };
    fn is0<X: std::convert::From<::gorums_runtime::server::Router>>() {}
    fn all0<>() { is0::<::gorums_runtime::Server>() }
    fn is1<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all1<>() { is1::<::gorums_runtime::server::Router>() }
}
mod item_118 { use ::gorums_runtime::server::RunningServer as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::RunningServer, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn address<>(& self) -> std::net::SocketAddr { <::gorums_runtime::server::RunningServer>::address(&self.0) }
        fn listen_address<>(& self) -> & str { <::gorums_runtime::server::RunningServer>::listen_address(&self.0) }
        async fn shutdown<>(self) -> std::result::Result<(), ::gorums_runtime::errors::ServerError> { <::gorums_runtime::server::RunningServer>::shutdown(self.0).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::RunningServer>() }
}
mod item_119 { use ::gorums_runtime::server::Servable as _it;
    const _: () = {
    struct Of<S, It: ::gorums_runtime::server::Servable<S>>(It, std::marker::PhantomData<(S,It,)>);
    impl<S, It: ::gorums_runtime::server::Servable<S>> Of<S, It> {
        fn into_service<>(self) -> S { <It>::into_service(self.0) }
    }
    };
}
mod item_120 { use ::gorums_runtime::server::ServiceName as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::server::ServiceName>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::server::ServiceName> Of<It> {
        fn const_NAME() -> &'static str { <It>::NAME }
    }
    };
}
mod item_121 { use ::gorums_runtime::server::StreamLimits as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::StreamLimits, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_METADATA_ENTRIES() -> usize { <::gorums_runtime::server::StreamLimits>::METADATA_ENTRIES }
        fn const_METADATA_BYTES() -> usize { <::gorums_runtime::server::StreamLimits>::METADATA_BYTES }
        fn new<>() -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::new() }
        fn handlers<>(self, a1: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::handlers(self.0, a1) }
        fn backlog<>(self, a1: usize, a2: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::backlog(self.0, a1, a2) }
        fn peer_backlog_bytes<>(self, a1: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::peer_backlog_bytes(self.0, a1) }
        fn replies<>(self, a1: usize, a2: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::replies(self.0, a1, a2) }
        fn peer_reply_bytes<>(self, a1: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::peer_reply_bytes(self.0, a1) }
        fn stall_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::stall_timeout(self.0, a1) }
        fn streams_per_peer<>(self, a1: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::streams_per_peer(self.0, a1) }
        fn streams_per_address<>(self, a1: usize) -> ::gorums_runtime::server::StreamLimits { <::gorums_runtime::server::StreamLimits>::streams_per_address(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::default::Default>() {}
    fn all0<>() { is0::<::gorums_runtime::server::StreamLimits>() }
}
mod item_122 { use ::gorums_runtime::server::StreamShutdown as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::StreamShutdown, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn begin<>(& self) { <::gorums_runtime::server::StreamShutdown>::begin(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::StreamShutdown>() }
}
mod item_123 { use ::gorums_runtime::server::recommended_server as _it;
    fn recommended_server<L>(a0: ::gorums_runtime::tonic::transport::Server<L>) -> ::gorums_runtime::tonic::transport::Server<L> { ::gorums_runtime::server::recommended_server::<L>(a0) }
}
mod item_124 { use ::gorums_runtime::telemetry as _it;
}
mod item_125 { use ::gorums_runtime::testing as _it;
}
mod item_126 { use ::gorums_runtime::testing::Levels as _it;
    const _: () = {
    struct Of<T>(::gorums_runtime::testing::Levels<T>, std::marker::PhantomData<(T,)>);
    impl<T> Of<T> {
        fn give<>(& self, a1: ::gorums_runtime::Correction<T>) { <::gorums_runtime::testing::Levels<T>>::give(&self.0, a1) }
        fn fail<>(& self, a1: ::gorums_runtime::errors::QuorumCallError) { <::gorums_runtime::testing::Levels<T>>::fail(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug>() {}
    fn all0<T>() { is0::<::gorums_runtime::testing::Levels<T>>() }
}
mod item_127 { use ::gorums_runtime::testing::Link as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::testing::Link, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::new() }
        fn with_rate<>(self, a1: u64) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::with_rate(self.0, a1) }
        fn with_delay<>(self, a1: std::time::Duration) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::with_delay(self.0, a1) }
        fn with_buffer<>(self, a1: usize) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::with_buffer(self.0, a1) }
        fn with_random_splits<>(self, a1: u64) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::with_random_splits(self.0, a1) }
        fn reversed<>(& self) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Link>::reversed(&self.0) }
        fn connect<>(& self) -> (::gorums_runtime::testing::Socket, ::gorums_runtime::testing::Socket) { <::gorums_runtime::testing::Link>::connect(&self.0) }
        fn set_delay<>(& self, a1: std::time::Duration) { <::gorums_runtime::testing::Link>::set_delay(&self.0, a1) }
        fn set_paused<>(& self, a1: bool) { <::gorums_runtime::testing::Link>::set_paused(&self.0, a1) }
        fn is_paused<>(& self) -> bool { <::gorums_runtime::testing::Link>::is_paused(&self.0) }
        fn reset<>(& self) { <::gorums_runtime::testing::Link>::reset(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::default::Default + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::testing::Link>() }
}
mod item_128 { use ::gorums_runtime::testing::Replicas as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::testing::Replicas, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn manager<>(& self) -> & ::gorums_runtime::Manager { <::gorums_runtime::testing::Replicas>::manager(&self.0) }
        fn configuration<>(& self) -> ::gorums_runtime::Configuration { <::gorums_runtime::testing::Replicas>::configuration(&self.0) }
        fn stop<>(& self, a1: ::gorums_runtime::NodeId) { <::gorums_runtime::testing::Replicas>::stop(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + Drop + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::testing::Replicas>() }
}
mod item_129 { use ::gorums_runtime::testing::Socket as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::testing::Socket, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn with_peer_address<>(self, a1: std::net::SocketAddr) -> ::gorums_runtime::testing::Socket { <::gorums_runtime::testing::Socket>::with_peer_address(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + ::gorums_runtime::tonic::transport::server::Connected + Drop + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::testing::Socket>() }
}
mod item_130 { use ::gorums_runtime::testing::Systems as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::testing::Systems, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn ids<>(& self) -> impl DoubleEndedIterator<Item = ::gorums_runtime::NodeId> { <::gorums_runtime::testing::Systems>::ids(&self.0) }
        fn system<>(& self, a1: ::gorums_runtime::NodeId) -> ::gorums_runtime::System { <::gorums_runtime::testing::Systems>::system(&self.0, a1) }
        fn client<>(& self, a1: ::gorums_runtime::NodeId) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::testing::Systems>::client(&self.0, a1) }
        async fn start<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<(), ::gorums_runtime::errors::SystemError> { <::gorums_runtime::testing::Systems>::start(&self.0, a1).await }
        fn kill<>(& self, a1: ::gorums_runtime::NodeId) { <::gorums_runtime::testing::Systems>::kill(&self.0, a1) }
        async fn stop<>(& self, a1: ::gorums_runtime::NodeId) -> std::result::Result<(), ::gorums_runtime::errors::SystemError> { <::gorums_runtime::testing::Systems>::stop(&self.0, a1).await }
        fn cut<>(& self, a1: ::gorums_runtime::NodeId, a2: ::gorums_runtime::NodeId) { <::gorums_runtime::testing::Systems>::cut(&self.0, a1, a2) }
        fn cut_off<>(& self, a1: ::gorums_runtime::NodeId) { <::gorums_runtime::testing::Systems>::cut_off(&self.0, a1) }
        fn partition<>(& self, a1: & [::gorums_runtime::NodeId], a2: & [::gorums_runtime::NodeId]) { <::gorums_runtime::testing::Systems>::partition(&self.0, a1, a2) }
        fn slow<>(& self, a1: ::gorums_runtime::NodeId, a2: ::gorums_runtime::NodeId, a3: std::time::Duration) { <::gorums_runtime::testing::Systems>::slow(&self.0, a1, a2, a3) }
        fn link<>(& self, a1: ::gorums_runtime::NodeId, a2: ::gorums_runtime::NodeId) -> ::gorums_runtime::testing::Link { <::gorums_runtime::testing::Systems>::link(&self.0, a1, a2) }
        fn heal<>(& self) { <::gorums_runtime::testing::Systems>::heal(&self.0) }
        async fn connected<>(& self) { <::gorums_runtime::testing::Systems>::connected(&self.0).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + Drop + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::testing::Systems>() }
}
mod item_131 { use ::gorums_runtime::testing::correctable as _it;
    fn correctable<T>() -> (::gorums_runtime::testing::Levels<T>, ::gorums_runtime::Correctable<T>) { ::gorums_runtime::testing::correctable::<T>() }
}
mod item_132 { use ::gorums_runtime::testing::multicast_error as _it;
    fn multicast_error<M: ::gorums_runtime::Method>(a0: usize, a1: impl IntoIterator<Item = ::gorums_runtime::errors::NodeError>) -> ::gorums_runtime::errors::MulticastError { ::gorums_runtime::testing::multicast_error::<M>(a0, a1) }
}
mod item_133 { use ::gorums_runtime::testing::node_error as _it;
    fn node_error<>(a0: ::gorums_runtime::NodeId, a1: ::gorums_runtime::tonic::Status) -> ::gorums_runtime::errors::NodeError { ::gorums_runtime::testing::node_error(a0, a1) }
}
mod item_134 { use ::gorums_runtime::testing::quorum_call_error as _it;
    fn quorum_call_error<M: ::gorums_runtime::Method>(a0: ::gorums_runtime::errors::QuorumCallErrorKind, a1: usize, a2: impl IntoIterator<Item = ::gorums_runtime::errors::NodeError>) -> ::gorums_runtime::errors::QuorumCallError { ::gorums_runtime::testing::quorum_call_error::<M>(a0, a1, a2) }
}
mod item_135 { use ::gorums_runtime::testing::replicas as _it;
    async fn replicas<R: ::gorums_runtime::server::Servable<::gorums_runtime::server::Router>>(a0: u32, a1: impl FnMut(::gorums_runtime::NodeId) -> R) -> std::result::Result<::gorums_runtime::testing::Replicas, ::gorums_runtime::errors::ManagerError> { ::gorums_runtime::testing::replicas::<R>(a0, a1).await }
}
mod item_136 { use ::gorums_runtime::testing::replies as _it;
    fn replies<T>(a0: impl IntoIterator<Item = T>) -> ::gorums_runtime::Replies<T> { ::gorums_runtime::testing::replies::<T>(a0) }
}
mod item_137 { use ::gorums_runtime::testing::systems as _it;
    async fn systems<S: ::gorums_runtime::server::Servable<::gorums_runtime::Server>>(a0: u32, a1: impl Fn(& ::gorums_runtime::System) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_runtime::testing::Systems, ::gorums_runtime::errors::SystemError> { ::gorums_runtime::testing::systems::<S>(a0, a1).await }
}
mod item_138 { use ::gorums_runtime::testing::systems_with as _it;
    async fn systems_with<S: ::gorums_runtime::server::Servable<::gorums_runtime::Server>>(a0: u32, a1: impl Fn(::gorums_runtime::NodeId, ::gorums_runtime::SystemBuilder) -> ::gorums_runtime::SystemBuilder + std::marker::Send + std::marker::Sync + 'static, a2: impl Fn(& ::gorums_runtime::System) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_runtime::testing::Systems, ::gorums_runtime::errors::SystemError> { ::gorums_runtime::testing::systems_with::<S>(a0, a1, a2).await }
}
mod item_139 { use ::gorums_runtime::testing::undecided_call as _it;
    fn undecided_call<M: ::gorums_runtime::Method>(a0: ::gorums_runtime::errors::QuorumCallErrorKind, a1: ::gorums_runtime::Replies<M::Reply>, a2: impl IntoIterator<Item = ::gorums_runtime::errors::NodeError>, a3: impl IntoIterator<Item = impl std::convert::Into<::gorums_runtime::NodeId>>) -> ::gorums_runtime::errors::QuorumCallError { ::gorums_runtime::testing::undecided_call::<M>(a0, a1, a2, a3) }
}
mod item_140 { use ::gorums_runtime::tonic as _it;
}
