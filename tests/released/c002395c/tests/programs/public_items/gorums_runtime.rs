//! The output of `public-items`, without the items that earlier folders cover.

mod item_1 { use ::gorums_runtime::AggregateCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AggregateCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn verify<>(self, a1: impl AsyncFnOnce(::gorums_runtime::NodeId, & M::Reply) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, M::Reply>) -> ::gorums_runtime::AggregateCall<M> { <::gorums_runtime::AggregateCall<M>>::verify(self.0, a1) }
    }
    };
}
mod item_2 { use ::gorums_runtime::AsyncCall as _it;
    const _: () = {
    struct Of<M: ::gorums_runtime::Method>(::gorums_runtime::AsyncCall<M>, std::marker::PhantomData<(M,)>);
    impl<M: ::gorums_runtime::Method> Of<M> {
        fn verify<>(self, a1: impl AsyncFnOnce(::gorums_runtime::NodeId, & M::Reply) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, M::Reply>) -> ::gorums_runtime::AsyncCall<M> { <::gorums_runtime::AsyncCall<M>>::verify(self.0, a1) }
    }
    };
}
mod item_18 { use ::gorums_runtime::Manager as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::Manager, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn max_message_size<>(& self) -> usize { <::gorums_runtime::Manager>::max_message_size(&self.0) }
    }
    };
}
mod item_19 { use ::gorums_runtime::ManagerBuilder as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::ManagerBuilder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn cluster<>(self, a1: impl std::convert::Into<std::string::String>) -> ::gorums_runtime::ManagerBuilder { <::gorums_runtime::ManagerBuilder>::cluster(self.0, a1) }
    }
    };
}
mod item_38 { use ::gorums_runtime::System as _it;
    const _: () = {
    struct Of<>(::gorums_runtime::System, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn report_problem<>(& self, a1: & str) -> ::gorums_runtime::status::Problem { <::gorums_runtime::System>::report_problem(&self.0, a1) }
        fn has_node_keys<>(& self) -> bool { <::gorums_runtime::System>::has_node_keys(&self.0) }
    }
    };
}
mod item_45 { use ::gorums_runtime::calls::EachCall as _it;
    const _: () = {
    struct Of<T: std::marker::Send + std::marker::Sync + 'static>(::gorums_runtime::calls::EachCall<T>, std::marker::PhantomData<(T,)>);
    impl<T: std::marker::Send + std::marker::Sync + 'static> Of<T> {
        fn verify<>(self, a1: impl AsyncFnOnce(::gorums_runtime::NodeId, & T) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, T>) -> ::gorums_runtime::calls::EachCall<T> { <::gorums_runtime::calls::EachCall<T>>::verify(self.0, a1) }
    }
    };
}
mod item_46 { use ::gorums_runtime::calls::EachQuorumCall as _it;
    const _: () = {
    struct Of<T: std::marker::Send + std::marker::Sync + 'static, O: std::marker::Send + 'static>(::gorums_runtime::calls::EachQuorumCall<T, O>, std::marker::PhantomData<(T,O,)>);
    impl<T: std::marker::Send + std::marker::Sync + 'static, O: std::marker::Send + 'static> Of<T, O> {
        fn verify<>(self, a1: impl AsyncFnOnce(::gorums_runtime::NodeId, & T) -> std::result::Result<(), ::gorums_runtime::tonic::Status> + for<'a> ::gorums_runtime::calls::Verify<'a, T>) -> ::gorums_runtime::calls::EachQuorumCall<T, O> { <::gorums_runtime::calls::EachQuorumCall<T, O>>::verify(self.0, a1) }
    }
    };
}
mod item_58 { use ::gorums_runtime::errors::ManagerError as _it;
    fn variants<>(it: ::gorums_runtime::errors::ManagerError) { match it { ::gorums_runtime::errors::ManagerError::InvalidAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::ReservedId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateId { .. } => {}, ::gorums_runtime::errors::ManagerError::DuplicateAddress { .. } => {}, ::gorums_runtime::errors::ManagerError::InvalidCluster { .. } => {}, ::gorums_runtime::errors::ManagerError::InvalidOptions { .. } => {}, ::gorums_runtime::errors::ManagerError::Credentials { .. } => {}, ::gorums_runtime::errors::ManagerError::UnknownNode { .. } => {}, ::gorums_runtime::errors::ManagerError::Closed { .. } => {}, ::gorums_runtime::errors::ManagerError::Connect { .. } => {}, _ => {} } }
}
mod item_120 { use ::gorums_runtime::status::Problem as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_runtime::status::Problem>() }
}
mod item_121 { use ::gorums_runtime::status::Snapshot as _it;
    fn problems<>(it: ::gorums_runtime::status::Snapshot) -> std::vec::Vec<std::string::String> { it.problems }
}
