//! The output of `public-items`, without the items that earlier folders cover.

mod item_1 { use ::gorums_runtime::AggregateCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AggregateCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::with_metadata(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::independent(self.0) }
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
        fn independent<>(self) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::independent(self.0) }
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
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_metadata(self.0, a1) }
        fn group<>(self, a1: u64) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::group(self.0, a1) }
        fn cancel_rest<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::cancel_rest(self.0) }
        fn independent<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::independent(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_thrifty(self.0, a1) }
        fn with_interceptor<>(self, a1: impl ::gorums_runtime::interceptors::ClientInterceptor) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::with_interceptor(self.0, a1) }
        fn timeout_if_set<>(& self) -> std::option::Option<std::time::Duration> { <::gorums_runtime::CallOptions>::timeout_if_set(&self.0) }
        fn metadata_if_set<>(& self) -> std::option::Option<& ::gorums_runtime::tonic::metadata::MetadataMap> { <::gorums_runtime::CallOptions>::metadata_if_set(&self.0) }
        fn thrifty_if_set<>(& self) -> std::option::Option<& ::gorums_runtime::Thrifty> { <::gorums_runtime::CallOptions>::thrifty_if_set(&self.0) }
        fn cancels_rest<>(& self) -> bool { <::gorums_runtime::CallOptions>::cancels_rest(&self.0) }
        fn is_independent<>(& self) -> bool { <::gorums_runtime::CallOptions>::is_independent(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + std::default::Default>() {}
    fn all0<>() { is0::<::gorums_runtime::CallOptions>() }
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
mod item_17 { use ::gorums_runtime::Manager as _it;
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
        fn one_way_limit<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::one_way_limit(self.0, a1) }
        fn transport<>(self, a1: ::gorums_runtime::Transport) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::transport(self.0, a1) }
        fn keep_connected<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::keep_connected(self.0) }
        fn check_node_ids<>(self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::check_node_ids(self.0) }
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
        fn keep_alive<>(self, a1: std::time::Duration, a2: std::time::Duration) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::keep_alive(self.0, a1, a2) }
        fn const_DEFAULT_STREAM_KEEP_ALIVE() -> std::time::Duration { <::gorums_runtime::ManagerBuilder>::DEFAULT_STREAM_KEEP_ALIVE }
        fn stream_keep_alive<>(self, a1: impl std::convert::Into<std::option::Option<std::time::Duration>>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::stream_keep_alive(self.0, a1) }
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
        fn max_header_size<>(self, a1: usize) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::max_header_size(self.0, a1) }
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
mod item_24 { use ::gorums_runtime::NodeCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::NodeCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::with_metadata(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::NodeCall<M> { <::gorums_runtime::NodeCall<M>>::independent(self.0) }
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
        fn independent<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::independent(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::cancel_rest(self.0) }
        fn with_thrifty<>(self, a1: & ::gorums_runtime::Thrifty) -> ::gorums_runtime::QuorumCall<M, Q> where M: ::gorums_runtime::calls::Idempotent { <::gorums_runtime::QuorumCall<M, Q>>::with_thrifty(self.0, a1) }
        fn with_node_ids<>(self) -> ::gorums_runtime::calls::WithNodeIds<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::with_node_ids(self.0) }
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
mod item_35 { use ::gorums_runtime::Server as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Server, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn const_DEFAULT_GRACE() -> std::time::Duration { <::gorums_runtime::Server>::DEFAULT_GRACE }
        fn const_DEFAULT_HANDSHAKE_TIMEOUT() -> std::time::Duration { <::gorums_runtime::Server>::DEFAULT_HANDSHAKE_TIMEOUT }
        fn new<>(a0: impl ::gorums_runtime::server::Servable<::gorums_runtime::server::Router>) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::new(a0) }
        fn tls<>(self, a1: impl std::convert::Into<::gorums_runtime::RotatingCredentials>) -> std::result::Result<::gorums_runtime::Server, ::gorums_runtime::errors::ServerError> { <::gorums_runtime::Server>::tls(self.0, a1) }
        fn configure<>(self, a1: impl FnOnce(::gorums_runtime::tonic::transport::Server) -> ::gorums_runtime::tonic::transport::Server) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::configure(self.0, a1) }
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
mod item_36 { use ::gorums_runtime::System as _it;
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
mod item_42 { use ::gorums_runtime::calls::Aggregated as _it;
    fn is0<X: ::gorums_runtime::Method + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::FirstReply> + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::Threshold> + ::gorums_runtime::calls::Decide<::gorums_runtime::calls::AllReplies>>() {}
    fn all0<M: ::gorums_runtime::Method>() { is0::<::gorums_runtime::calls::Aggregated<M>>() }
    fn is1<X: ::gorums_runtime::calls::Idempotent>() {}
    fn all1<M: ::gorums_runtime::calls::Idempotent>() { is1::<::gorums_runtime::calls::Aggregated<M>>() }
    fn is2<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug>() {}
    fn all2<M>() { is2::<::gorums_runtime::calls::Aggregated<M>>() }
}
mod item_50 { use ::gorums_runtime::calls::Idempotent as _it;
}
mod item_65 { use ::gorums_runtime::errors::Closed as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::Closed>() }
}
mod item_66 { use ::gorums_runtime::errors::ConfigurationError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::UnknownNode> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ConfigurationError>() }
    fn variants<>(it: ::gorums_runtime::errors::ConfigurationError) { match it { ::gorums_runtime::errors::ConfigurationError::Empty { .. } => {}, ::gorums_runtime::errors::ConfigurationError::UnknownNode { .. } => {}, _ => {} } }
}
mod item_67 { use ::gorums_runtime::errors::CredentialsError as _it;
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
mod item_69 { use ::gorums_runtime::errors::ManagerError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::convert::From<::gorums_runtime::errors::UnknownNode> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ManagerError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::ManagerError>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::ManagerError) { match it { ::gorums_runtime::errors::ManagerError::InvalidAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::ReservedId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::InvalidOptions { .. } => {}, ::gorums_runtime::errors::ManagerError::Credentials { .. } => {}, ::gorums_runtime::errors::ManagerError::UnknownNode { .. } => {}, ::gorums_runtime::errors::ManagerError::Closed { .. } => {}, ::gorums_runtime::errors::ManagerError::Connect { .. } => {}, _ => {} } }
}
mod item_71 { use ::gorums_runtime::errors::NodeError as _it;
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
mod item_73 { use ::gorums_runtime::errors::QuorumCallError as _it;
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
mod item_75 { use ::gorums_runtime::errors::ServerError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::tonic::transport::Error> + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::ServerError>() }
    fn is1<X: std::convert::From<::gorums_runtime::errors::ServerError>>() {}
    fn all1<>() { is1::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::ServerError) { match it { ::gorums_runtime::errors::ServerError::Bind { .. } => {}, ::gorums_runtime::errors::ServerError::Transport { .. } => {}, ::gorums_runtime::errors::ServerError::Credentials { .. } => {}, ::gorums_runtime::errors::ServerError::DescriptorSet { .. } => {}, _ => {} } }
}
mod item_76 { use ::gorums_runtime::errors::StrategyError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::StrategyError>() }
    fn variants<>(it: ::gorums_runtime::errors::StrategyError) { match it { ::gorums_runtime::errors::StrategyError::NoQuorum { .. } => {}, ::gorums_runtime::errors::StrategyError::Weight { .. } => {}, ::gorums_runtime::errors::StrategyError::Empty { .. } => {}, _ => {} } }
}
mod item_77 { use ::gorums_runtime::errors::SystemError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::convert::From<::gorums_runtime::errors::CredentialsError> + std::convert::From<::gorums_runtime::errors::ManagerError> + std::convert::From<::gorums_runtime::errors::ServerError> + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::SystemError>() }
    fn variants<>(it: ::gorums_runtime::errors::SystemError) { match it { ::gorums_runtime::errors::SystemError::NotAMember { .. } => {}, ::gorums_runtime::errors::SystemError::InvalidCluster { .. } => {}, ::gorums_runtime::errors::SystemError::Unproved { .. } => {}, ::gorums_runtime::errors::SystemError::Credentials { .. } => {}, ::gorums_runtime::errors::SystemError::NoTls { .. } => {}, ::gorums_runtime::errors::SystemError::ServesAlready { .. } => {}, ::gorums_runtime::errors::SystemError::Manager { .. } => {}, ::gorums_runtime::errors::SystemError::Server { .. } => {}, _ => {} } }
}
mod item_78 { use ::gorums_runtime::errors::TlsError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::errors::TlsError>() }
    fn variants<>(it: ::gorums_runtime::errors::TlsError) { match it { ::gorums_runtime::errors::TlsError::Required { .. } => {}, ::gorums_runtime::errors::TlsError::NotSpoken { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRequired { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRefused { .. } => {}, ::gorums_runtime::errors::TlsError::WrongName { .. } => {}, ::gorums_runtime::errors::TlsError::WrongNode { .. } => {}, ::gorums_runtime::errors::TlsError::UnknownAuthority { .. } => {}, ::gorums_runtime::errors::TlsError::InvalidCertificate { .. } => {}, ::gorums_runtime::errors::TlsError::Handshake { .. } => {}, _ => {} } }
}
mod item_79 { use ::gorums_runtime::errors::UnknownNode as _it;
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
mod item_111 { use ::gorums_runtime::server::Groups as _it;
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
mod item_112 { use ::gorums_runtime::server::Health as _it;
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
mod item_116 { use ::gorums_runtime::server::Servable as _it;
    const _: () = {
    struct Of<S, It: ::gorums_runtime::server::Servable<S>>(It, std::marker::PhantomData<(S,It,)>);
    impl<S, It: ::gorums_runtime::server::Servable<S>> Of<S, It> {
        fn into_service<>(self) -> S { <It>::into_service(self.0) }
    }
    };
}
mod item_130 { use ::gorums_runtime::testing::replicas as _it;
    async fn replicas<R: ::gorums_runtime::server::Servable<::gorums_runtime::server::Router>>(a0: u32, a1: impl FnMut(::gorums_runtime::NodeId) -> R) -> std::result::Result<::gorums_runtime::testing::Replicas, ::gorums_runtime::errors::ManagerError> { ::gorums_runtime::testing::replicas::<R>(a0, a1).await }
}
mod item_132 { use ::gorums_runtime::testing::systems as _it;
    async fn systems<S: ::gorums_runtime::server::Servable<::gorums_runtime::Server>>(a0: u32, a1: impl Fn(& ::gorums_runtime::System) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_runtime::testing::Systems, ::gorums_runtime::errors::SystemError> { ::gorums_runtime::testing::systems::<S>(a0, a1).await }
}
mod item_133 { use ::gorums_runtime::testing::systems_with as _it;
    async fn systems_with<S: ::gorums_runtime::server::Servable<::gorums_runtime::Server>>(a0: u32, a1: impl Fn(::gorums_runtime::NodeId, ::gorums_runtime::SystemBuilder) -> ::gorums_runtime::SystemBuilder + std::marker::Send + std::marker::Sync + 'static, a2: impl Fn(& ::gorums_runtime::System) -> S + std::marker::Send + std::marker::Sync + 'static) -> std::result::Result<::gorums_runtime::testing::Systems, ::gorums_runtime::errors::SystemError> { ::gorums_runtime::testing::systems_with::<S>(a0, a1, a2).await }
}
mod item_134 { use ::gorums_runtime::testing::undecided_call as _it;
    fn undecided_call<M: ::gorums_runtime::Method>(a0: ::gorums_runtime::errors::QuorumCallErrorKind, a1: ::gorums_runtime::Replies<M::Reply>, a2: impl IntoIterator<Item = ::gorums_runtime::errors::NodeError>, a3: impl IntoIterator<Item = impl std::convert::Into<::gorums_runtime::NodeId>>) -> ::gorums_runtime::errors::QuorumCallError { ::gorums_runtime::testing::undecided_call::<M>(a0, a1, a2, a3) }
}
