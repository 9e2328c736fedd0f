//! The output of `public-items`, without the items that earlier folders cover.
//! The bounds `T: 'a` are additions, because the tool omits implied bounds.

mod item_18 { use ::gorums_runtime::Manager as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Manager, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn status<>(& self) -> ::gorums_runtime::status::Snapshot { <::gorums_runtime::Manager>::status(&self.0) }
    }
    };
}
mod item_32 { use ::gorums_runtime::Replies as _it;
    fn is0<X: IntoIterator>() {}
    fn all0<'a, T: 'a>() { is0::<&'a ::gorums_runtime::Replies<T>>() }
    fn is1<X: IntoIterator>() {}
    fn all1<'a, T: 'a>() { is1::<&'a mut ::gorums_runtime::Replies<T>>() }
    fn is6<X: std::default::Default + IntoIterator>() {}
    fn all6<T>() { is6::<::gorums_runtime::Replies<T>>() }
}
mod item_38 { use ::gorums_runtime::System as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::System, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn status_service<>(& self) -> ::gorums_runtime::server::ReplicaServer<::gorums_runtime::status::StatusService> { <::gorums_runtime::System>::status_service(&self.0) }
    }
    };
}
mod item_51 { use ::gorums_runtime::calls::Rest as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + ::futures::Stream + Drop + std::fmt::Debug>() {}
    fn all0<R: std::marker::Send + 'static>() { is0::<::gorums_runtime::calls::Rest<R>>() }
}
mod item_107 { use ::gorums_runtime::server::ReplicaServer as _it;
    const _: () = {
    struct Of<S>(::gorums_runtime::server::ReplicaServer<S>, std::marker::PhantomData<(S,)>);
    impl<S> Of<S> {
        fn descriptor_set<>(self, a1: impl std::convert::Into<std::vec::Vec<u8>>) -> ::gorums_runtime::server::ReplicaServer<S> { <::gorums_runtime::server::ReplicaServer<S>>::descriptor_set(self.0, a1) }
    }
    };
}
mod item_116 { use ::gorums_runtime::status as _it;
}
mod item_117 { use ::gorums_runtime::status::ClusterStatus as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::status::ClusterStatus, std::marker::PhantomData<()>);
    impl<> Of<> {
        async fn query<>(a0: & ::gorums_runtime::Configuration, a1: std::time::Duration) -> ::gorums_runtime::status::ClusterStatus { <::gorums_runtime::status::ClusterStatus>::query(a0, a1).await }
        fn answers<>(& self) -> & std::collections::BTreeMap<::gorums_runtime::NodeId, std::result::Result<::gorums_runtime::status::Snapshot, ::gorums_runtime::errors::NodeError>> { <::gorums_runtime::status::ClusterStatus>::answers(&self.0) }
        fn is_healthy<>(& self) -> bool { <::gorums_runtime::status::ClusterStatus>::is_healthy(&self.0) }
        fn problems<>(& self) -> std::vec::Vec<std::string::String> { <::gorums_runtime::status::ClusterStatus>::problems(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + FromIterator<(::gorums_runtime::NodeId, std::result::Result<::gorums_runtime::status::Snapshot, ::gorums_runtime::errors::NodeError>)> + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::status::ClusterStatus>() }
}
mod item_118 { use ::gorums_runtime::status::NodeState as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::status::NodeState>() }
    fn variants<>(it: ::gorums_runtime::status::NodeState) { match it { ::gorums_runtime::status::NodeState::Up { .. } => {}, ::gorums_runtime::status::NodeState::Down { .. } => {}, ::gorums_runtime::status::NodeState::Unknown { .. } => {}, _ => {} } }
}
mod item_119 { use ::gorums_runtime::status::NodeStatus as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::status::NodeStatus, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>(a0: ::gorums_runtime::NodeId, a1: std::string::String, a2: ::gorums_runtime::status::NodeState, a3: std::time::SystemTime) -> ::gorums_runtime::status::NodeStatus { <::gorums_runtime::status::NodeStatus>::new(a0, a1, a2, a3) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::status::NodeStatus>() }
    fn is1<X: FromIterator<::gorums_runtime::status::NodeStatus>>() {}
    fn all1<>() { is1::<::gorums_runtime::status::Snapshot>() }
    fn node_id<>(it: ::gorums_runtime::status::NodeStatus) -> ::gorums_runtime::NodeId { it.node_id }
    fn address<>(it: ::gorums_runtime::status::NodeStatus) -> std::string::String { it.address }
    fn state<>(it: ::gorums_runtime::status::NodeStatus) -> ::gorums_runtime::status::NodeState { it.state }
    fn since<>(it: ::gorums_runtime::status::NodeStatus) -> std::time::SystemTime { it.since }
    fn failure<>(it: ::gorums_runtime::status::NodeStatus) -> std::option::Option<::gorums_runtime::tonic::Status> { it.failure }
    fn latency<>(it: ::gorums_runtime::status::NodeStatus) -> std::option::Option<std::time::Duration> { it.latency }
    fn queued<>(it: ::gorums_runtime::status::NodeStatus) -> usize { it.queued }
    fn lost_messages<>(it: ::gorums_runtime::status::NodeStatus) -> u64 { it.lost_messages }
    fn last_error<>(it: ::gorums_runtime::status::NodeStatus) -> std::option::Option<::gorums_runtime::errors::LastError> { it.last_error }
    fn delivery_failure<>(it: ::gorums_runtime::status::NodeStatus) -> std::option::Option<::gorums_runtime::errors::LastError> { it.delivery_failure }
}
mod item_120 { use ::gorums_runtime::status::Snapshot as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::clone::Clone + std::fmt::Debug + std::default::Default + FromIterator<::gorums_runtime::status::NodeStatus> + std::fmt::Display>() {}
    fn all0<>() { is0::<::gorums_runtime::status::Snapshot>() }
    fn member<>(it: ::gorums_runtime::status::Snapshot) -> std::option::Option<::gorums_runtime::NodeId> { it.member }
    fn nodes<>(it: ::gorums_runtime::status::Snapshot) -> std::vec::Vec<::gorums_runtime::status::NodeStatus> { it.nodes }
}
mod item_121 { use ::gorums_runtime::status::StatusService as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::marker::Copy + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::status::StatusService>() }
}
