//! The output of `public-items`, without the items that earlier folders cover.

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
mod item_60 { use ::gorums_runtime::calls::Rest as _it;
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + Drop + std::fmt::Debug>() {}
    fn all0<R: ::gorums_runtime::prost::Message + std::default::Default + 'static>() { is0::<::gorums_runtime::calls::Rest<R>>() }
}
mod item_76 { use ::gorums_runtime::errors::QuorumCallErrorKind as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::hash::Hash + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::QuorumCallErrorKind>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::QuorumCallErrorKind>>() {}
    fn all1<>() { is1::<::gorums_runtime::interceptors::CallOutcome>() }
    fn variants<>(it: ::gorums_runtime::errors::QuorumCallErrorKind) { match it { ::gorums_runtime::errors::QuorumCallErrorKind::Incomplete { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::DeadlineExceeded { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Closed { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Cancelled { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Panicked { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::NotIdempotent { .. } => {}, ::gorums_runtime::errors::QuorumCallErrorKind::Overloaded { .. } => {}, _ => {} } }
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
