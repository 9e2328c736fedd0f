//! The output of `public-items`, without the items that earlier folders cover.

mod item_1 { use ::gorums_runtime::AggregateCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AggregateCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn observe_failures<>(self) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::observe_failures(self.0) }
        fn verify<>(self, a1: impl std::ops::AsyncFnOnce(::gorums_runtime::NodeId, & M::Reply) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, M::Reply>) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::verify(self.0, a1) }
        fn matching<S, K, F>(self, a1: & S, a2: F) -> ::gorums_runtime::QuorumCall<::gorums_runtime::calls::Aggregated<M>, ::gorums_runtime::calls::MatchingReplies<S, K, F>> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone, K: std::cmp::Eq, F: FnMut(& M::Reply) -> K { <::gorums_runtime::AggregateCall<M>>::matching::<S, K, F>(self.0, a1, a2) }
    }
    };
}
mod item_2 { use ::gorums_runtime::AsyncCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AsyncCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn observe_failures<>(self) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::observe_failures(self.0) }
        fn verify<>(self, a1: impl std::ops::AsyncFnOnce(::gorums_runtime::NodeId, & M::Reply) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, M::Reply>) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::verify(self.0, a1) }
        fn grace<>(self, a1: impl Fn(std::time::Duration) -> std::time::Duration + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::grace(self.0, a1) }
        fn matching<S, K>(self, a1: & S, a2: impl FnMut(& M::Reply) -> K + std::marker::Send + 'static) -> ::gorums_runtime::calls::QuorumCallHandle<::gorums_runtime::Replies<M::Reply>> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone + std::marker::Send + std::marker::Sync + 'static, K: std::cmp::Eq + std::marker::Send + 'static { <::gorums_runtime::AsyncCall<M>>::matching::<S, K>(self.0, a1, a2) }
    }
    };
}
mod item_4 { use ::gorums_runtime::CallOptions as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::CallOptions, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn observe_failures<>(self) -> ::gorums_runtime::CallOptions { <::gorums_runtime::CallOptions>::observe_failures(self.0) }
    }
    };
}
mod item_16 { use ::gorums_runtime::CredentialsBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::CredentialsBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn node_keys<K: std::convert::AsRef<[u8]>>(self, a1: impl IntoIterator<Item = (::gorums_runtime::NodeId, K)>) -> ::gorums_runtime::CredentialsBuilder { <::gorums_runtime::CredentialsBuilder>::node_keys::<K>(self.0, a1) }
    }
    };
}
mod item_17 { use ::gorums_runtime::Each as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::Each>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::Each> Of<It> {
        fn each<T, E, F>(& self, a1: impl FnOnce(It::Handle) -> F + std::clone::Clone + std::marker::Send + 'static) -> ::gorums_runtime::calls::EachCall<T> where T: std::marker::Send + std::marker::Sync + 'static, E: std::convert::Into<::gorums_runtime::tonic::Status> + 'static, F: std::future::Future<Output = std::result::Result<T, E>> + std::marker::Send + 'static { <It>::each::<T, E, F>(&self.0, a1) }
    }
    };
}
mod item_18 { use ::gorums_runtime::Manager as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Manager, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn set_untrusted_nodes<A: std::convert::AsRef<str>>(& self, a1: impl IntoIterator<Item = (::gorums_runtime::NodeId, A)>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::Manager>::set_untrusted_nodes::<A>(&self.0, a1) }
    }
    };
}
mod item_19 { use ::gorums_runtime::ManagerBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn retry_budget<>(self, a1: f64, a2: u32) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::retry_budget(self.0, a1, a2) }
    }
    };
}
mod item_22 { use ::gorums_runtime::MethodDescriptor as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::MethodDescriptor, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn with_max_request_bytes<>(self, a1: u32) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_max_request_bytes(self.0, a1) }
        fn with_max_reply_bytes<>(self, a1: u32) -> ::gorums_runtime::MethodDescriptor { <::gorums_runtime::MethodDescriptor>::with_max_reply_bytes(self.0, a1) }
        fn max_request_bytes<>(& self) -> std::option::Option<u32> { <::gorums_runtime::MethodDescriptor>::max_request_bytes(&self.0) }
        fn max_reply_bytes<>(& self) -> std::option::Option<u32> { <::gorums_runtime::MethodDescriptor>::max_reply_bytes(&self.0) }
    }
    };
}
mod item_24 { use ::gorums_runtime::Node as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Node, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn lost_messages<>(& self) -> u64 { <::gorums_runtime::Node>::lost_messages(&self.0) }
    }
    };
}
mod item_30 { use ::gorums_runtime::PeerCertificate as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::PeerCertificate, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn public_key<>(& self) -> & [u8] { <::gorums_runtime::PeerCertificate>::public_key(&self.0) }
    }
    };
}
mod item_31 { use ::gorums_runtime::QuorumCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::calls::Decide<Q>, Q>(::gorums_runtime::QuorumCall<M, Q>, std::marker::PhantomData<(M,Q,)>);
    impl<M: ::gorums_runtime::calls::Decide<Q>, Q> Of<M, Q> {
        fn observe_failures<>(self) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::observe_failures(self.0) }
        fn verify<>(self, a1: impl std::ops::AsyncFnOnce(::gorums_runtime::NodeId, & M::Reply) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, M::Reply>) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::verify(self.0, a1) }
    }
    };
    const _: () = {
    struct Of<M: ::gorums_runtime::calls::Decide<Q, Output = ::gorums_runtime::Replies<<M as ::gorums_runtime::Method>::Reply>>, Q>(::gorums_runtime::QuorumCall<M, Q>, std::marker::PhantomData<(M,Q,)>);
    impl<M: ::gorums_runtime::calls::Decide<Q, Output = ::gorums_runtime::Replies<<M as ::gorums_runtime::Method>::Reply>>, Q> Of<M, Q> {
        fn grace<>(self, a1: impl Fn(std::time::Duration) -> std::time::Duration + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_runtime::QuorumCall<M, Q> { <::gorums_runtime::QuorumCall<M, Q>>::grace(self.0, a1) }
    }
    };
}
mod item_37 { use ::gorums_runtime::Server as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Server, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn max_connections_per_identity<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::max_connections_per_identity(self.0, a1) }
        fn max_handlers_per_identity<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::max_handlers_per_identity(self.0, a1) }
        fn max_connection_age<>(self, a1: std::time::Duration) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::max_connection_age(self.0, a1) }
        fn memory_budget<>(self, a1: usize) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::memory_budget(self.0, a1) }
        fn stream_limits<>(self, a1: ::gorums_runtime::server::StreamLimits) -> ::gorums_runtime::Server { <::gorums_runtime::Server>::stream_limits(self.0, a1) }
    }
    };
}
mod item_38 { use ::gorums_runtime::System as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::System, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn set_untrusted_members<I: std::convert::Into<::gorums_runtime::NodeId>, A: std::convert::AsRef<str>>(& self, a1: impl IntoIterator<Item = (I, A)>) -> std::result::Result<(), ::gorums_runtime::errors::ManagerError> { <::gorums_runtime::System>::set_untrusted_members::<I, A>(&self.0, a1) }
    }
    };
}
mod item_51 { use ::gorums_runtime::calls::EachCall as _it;
    const _: () = {
    struct Of<T: std::marker::Send + std::marker::Sync + 'static>(::gorums_runtime::calls::EachCall<T>, std::marker::PhantomData<(T,)>);
    impl<T: std::marker::Send + std::marker::Sync + 'static> Of<T> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::independent(self.0) }
        fn never_shed<>(self) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::never_shed(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::cancel_rest(self.0) }
        fn observe_failures<>(self) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::observe_failures(self.0) }
        fn verify<>(self, a1: impl std::ops::AsyncFnOnce(::gorums_runtime::NodeId, & T) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, T>) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::verify(self.0, a1) }
        fn first<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T, T> { <::gorums_runtime::calls::EachCall<T>>::first(self.0) }
        fn majority<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T> { <::gorums_runtime::calls::EachCall<T>>::majority(self.0) }
        fn all<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T> { <::gorums_runtime::calls::EachCall<T>>::all(self.0) }
        fn threshold<>(self, a1: usize) -> ::gorums_runtime::calls::EachQuorumCall<T> { <::gorums_runtime::calls::EachCall<T>>::threshold(self.0, a1) }
        fn quorum_of<S>(self, a1: & S) -> ::gorums_runtime::calls::EachQuorumCall<T> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone + std::marker::Send + 'static { <::gorums_runtime::calls::EachCall<T>>::quorum_of::<S>(self.0, a1) }
        fn matching<S, K>(self, a1: & S, a2: impl FnMut(& T) -> K + std::marker::Send + 'static) -> ::gorums_runtime::calls::EachQuorumCall<T> where S: ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + std::clone::Clone + std::marker::Send + 'static, K: std::cmp::Eq + std::marker::Send + 'static { <::gorums_runtime::calls::EachCall<T>>::matching::<S, K>(self.0, a1, a2) }
        fn quorum<O: std::marker::Send + 'static>(self, a1: impl Fn(& mut ::gorums_runtime::Replies<T>) -> std::option::Option<O> + std::marker::Send + 'static) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachCall<T>>::quorum::<O>(self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Unpin + std::fmt::Debug>() {}
    fn all0<T>() { is0::<::gorums_runtime::calls::EachCall<T>>() }
}
mod item_52 { use ::gorums_runtime::calls::EachQuorumCall as _it;
    const _: () = {
    struct Of<T: std::marker::Send + std::marker::Sync + 'static, O: std::marker::Send + 'static>(::gorums_runtime::calls::EachQuorumCall<T, O>, std::marker::PhantomData<(T,O,)>);
    impl<T: std::marker::Send + std::marker::Sync + 'static, O: std::marker::Send + 'static> Of<T, O> {
        fn with_timeout<>(self, a1: std::time::Duration) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::with_timeout(self.0, a1) }
        fn with_metadata<>(self, a1: ::gorums_runtime::tonic::metadata::MetadataMap) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::with_metadata(self.0, a1) }
        fn with_lane<>(self, a1: &'static str) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::with_lane(self.0, a1) }
        fn independent<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::independent(self.0) }
        fn never_shed<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::never_shed(self.0) }
        fn cancel_rest<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::cancel_rest(self.0) }
        fn observe_failures<>(self) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::observe_failures(self.0) }
        fn verify<>(self, a1: impl std::ops::AsyncFnOnce(::gorums_runtime::NodeId, & T) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, T>) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::verify(self.0, a1) }
        async fn with_node_ids<>(self) -> std::result::Result<::gorums_runtime::calls::Decided<O>, ::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::with_node_ids(self.0).await }
        async fn with_rest<>(self) -> std::result::Result<(O, ::gorums_runtime::calls::Rest<T>), ::gorums_runtime::errors::QuorumCallError> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::with_rest(self.0).await }
        fn start<>(self) -> ::gorums_runtime::calls::QuorumCallHandle<O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::start(self.0) }
    }
    };
    const _: () = {
    struct Of<T: std::marker::Send + std::marker::Sync + 'static>(::gorums_runtime::calls::EachQuorumCall<T>, std::marker::PhantomData<(T,)>);
    impl<T: std::marker::Send + std::marker::Sync + 'static> Of<T> {
        fn grace<>(self, a1: impl Fn(std::time::Duration) -> std::time::Duration + std::marker::Send + std::marker::Sync + 'static) -> ::gorums_runtime::calls::EachQuorumCall<T> { <::gorums_runtime::calls::EachQuorumCall<T>>::grace(self.0, a1) }
    }
    };
    fn is0<X: std::fmt::Debug>() {}
    fn all0<T, O>() { is0::<::gorums_runtime::calls::EachQuorumCall<T, O>>() }
    fn is1<X: std::future::IntoFuture>() {}
    fn all1<T: std::marker::Send + std::marker::Sync + 'static, O: std::marker::Send + 'static>() { is1::<::gorums_runtime::calls::EachQuorumCall<T, O>>() }
}
mod item_55 { use ::gorums_runtime::calls::MatchingReplies as _it;
    fn is0<X: std::fmt::Debug>() {}
    fn all0<S, K, F>() { is0::<::gorums_runtime::calls::MatchingReplies<S, K, F>>() }
}
mod item_64 { use ::gorums_runtime::calls::Rest as _it;
    fn is0<X: std::marker::Send + std::marker::Unpin + ::futures::Stream + Drop + std::fmt::Debug>() {}
    fn all0<R: std::marker::Send + 'static>() { is0::<::gorums_runtime::calls::Rest<R>>() }
}
mod item_68 { use ::gorums_runtime::calls::Verify as _it;
}
mod item_74 { use ::gorums_runtime::errors::CredentialsError as _it;
    fn variants<>(it: ::gorums_runtime::errors::CredentialsError) { match it { ::gorums_runtime::errors::CredentialsError::Certificate { .. } => {}, ::gorums_runtime::errors::CredentialsError::Key { .. } => {}, ::gorums_runtime::errors::CredentialsError::Authority { .. } => {}, ::gorums_runtime::errors::CredentialsError::Mismatch { .. } => {}, ::gorums_runtime::errors::CredentialsError::NotValidNow { .. } => {}, ::gorums_runtime::errors::CredentialsError::NoCertificate { .. } => {}, ::gorums_runtime::errors::CredentialsError::NoAuthority { .. } => {}, ::gorums_runtime::errors::CredentialsError::AuthoritiesAndKeys { .. } => {}, ::gorums_runtime::errors::CredentialsError::NoNodeId { .. } => {}, ::gorums_runtime::errors::CredentialsError::ServerName { .. } => {}, _ => {} } }
}
mod item_80 { use ::gorums_runtime::errors::QuorumCallError as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::errors::QuorumCallError, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn agreed_cause<K: std::cmp::Eq>(& self, a1: & (impl ::gorums_quorum::QuorumSystem<Node = ::gorums_runtime::NodeId> + ?std::marker::Sized), a2: impl FnMut(& ::gorums_runtime::errors::NodeError) -> K) -> std::option::Option<K> { <::gorums_runtime::errors::QuorumCallError>::agreed_cause::<K>(&self.0, a1, a2) }
    }
    };
}
mod item_82 { use ::gorums_runtime::errors::ServerError as _it;
    fn variants<>(it: ::gorums_runtime::errors::ServerError) { match it { ::gorums_runtime::errors::ServerError::Bind { .. } => {}, ::gorums_runtime::errors::ServerError::Transport { .. } => {}, ::gorums_runtime::errors::ServerError::Credentials { .. } => {}, _ => {} } }
}
mod item_86 { use ::gorums_runtime::errors::TlsError as _it;
    fn variants<>(it: ::gorums_runtime::errors::TlsError) { match it { ::gorums_runtime::errors::TlsError::Required { .. } => {}, ::gorums_runtime::errors::TlsError::NotSpoken { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRequired { .. } => {}, ::gorums_runtime::errors::TlsError::ClientCertificateRefused { .. } => {}, ::gorums_runtime::errors::TlsError::WrongName { .. } => {}, ::gorums_runtime::errors::TlsError::WrongNode { .. } => {}, ::gorums_runtime::errors::TlsError::UnknownAuthority { .. } => {}, ::gorums_runtime::errors::TlsError::UnknownKey { .. } => {}, ::gorums_runtime::errors::TlsError::InvalidCertificate { .. } => {}, ::gorums_runtime::errors::TlsError::Handshake { .. } => {}, _ => {} } }
}
mod item_88 { use ::gorums_runtime::facts as _it;
}
mod item_89 { use ::gorums_runtime::facts::agree as _it;
    fn agree<>(a0: &'static str, a1: impl std::fmt::Debug, a2: impl std::fmt::Debug) { ::gorums_runtime::facts::agree(a0, a1, a2) }
}
mod item_90 { use ::gorums_runtime::facts::are_checked as _it;
    fn are_checked<>() -> bool { ::gorums_runtime::facts::are_checked() }
}
mod item_91 { use ::gorums_runtime::facts::note as _it;
    fn note<>(a0: impl std::fmt::Display) { ::gorums_runtime::facts::note(a0) }
}
mod item_105 { use ::gorums_runtime::interceptors::ServerInterceptor as _it;
    const _: () = {
    struct Of<It: ::gorums_runtime::interceptors::ServerInterceptor>(It, std::marker::PhantomData<(It,)>);
    impl<It: ::gorums_runtime::interceptors::ServerInterceptor> Of<It> {
        fn admit<>(& self, a1: & ::gorums_runtime::MethodDescriptor, a2: & ::gorums_runtime::Context) -> std::result::Result<(), ::gorums_runtime::tonic::Status> { <It>::admit(&self.0, a1, a2) }
    }
    };
}
mod item_114 { use ::gorums_runtime::server::Router as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::Router, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn memory_budget<>(self, a1: usize) -> ::gorums_runtime::server::Router { <::gorums_runtime::server::Router>::memory_budget(self.0, a1) }
    }
    };
}
mod item_116 { use ::gorums_runtime::server::Semaphore as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::server::Semaphore, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: usize) -> ::gorums_runtime::server::Semaphore { <::gorums_runtime::server::Semaphore>::new(a0) }
        async fn acquire<>(& self, a1: & ::gorums_runtime::Context) -> std::result::Result<::gorums_runtime::server::SemaphorePermit, ::gorums_runtime::tonic::Status> { <::gorums_runtime::server::Semaphore>::acquire(&self.0, a1).await }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::server::Semaphore>() }
}
mod item_117 { use ::gorums_runtime::server::SemaphorePermit as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::fmt::Debug + Drop>() {}
    fn all0<>() { is0::<::gorums_runtime::server::SemaphorePermit>() }
}
mod item_128 { use ::gorums_runtime::testing::Servers as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::testing::Servers, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn start<>(a0: impl IntoIterator<Item = (impl ::gorums_runtime::server::Servable<::gorums_runtime::Server>, ::gorums_runtime::testing::Link)>) -> ::gorums_runtime::testing::Servers { <::gorums_runtime::testing::Servers>::start(a0) }
        fn client<>(& self) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::testing::Servers>::client(&self.0) }
        fn connect<>(& self, a1: ::gorums_runtime::NodeId, a2: & ::gorums_runtime::testing::Link) -> std::io::Result<::gorums_runtime::testing::Socket> { <::gorums_runtime::testing::Servers>::connect(&self.0, a1, a2) }
        fn kill<>(& self, a1: ::gorums_runtime::NodeId) { <::gorums_runtime::testing::Servers>::kill(&self.0, a1) }
        fn shutdown<>(& self, a1: ::gorums_runtime::NodeId) -> impl std::future::Future<Output = std::result::Result<(), ::gorums_runtime::errors::ServerError>> { <::gorums_runtime::testing::Servers>::shutdown(&self.0, a1) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::testing::Servers>() }
}
