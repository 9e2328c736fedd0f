//! The new public items, for any types that meet the released bounds. That it compiles is the test.

use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};

use gorums_openraft::{Encoding, InMemory, Member, MemberBuilder, SnapshotCodec, TypeConfig};
use gorums_runtime::{ReplySink, System};
use openraft::errors::RaftError;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::{Config, ConfigError};

fn yields<T>(_: impl Future<Output = T> + Send) {}

fn sink<T>() {
    let _: fn(ReplySink<T>, usize) -> ReplySink<T> = ReplySink::with_buffer_limit;
}

fn encodings() -> [impl Copy + Debug + Default + Eq + RefUnwindSafe + Send + Sync + Unpin + UnwindSafe; 2] {
    [Encoding::Postcard, Encoding::MessagePack]
}

fn builder<C: TypeConfig, M: RaftStateMachine<C>, S, T>() {
    let _: fn(&System, u64, Config) -> MemberBuilder<C, M, InMemory> = Member::builder;
    let _: fn(MemberBuilder<C, M, S>, Encoding) -> MemberBuilder<C, M, S> = MemberBuilder::encoding;
    let _: fn(MemberBuilder<C, M, S>, T) -> MemberBuilder<C, M, T> = MemberBuilder::snapshot_codec;
}

fn builder_traits<C, M>(builder: MemberBuilder<C, M>) -> impl Debug + Send + Sync + Unpin {
    builder
}

fn start<C: TypeConfig, M: RaftStateMachine<C>>(builder: MemberBuilder<C, M, impl SnapshotCodec<M::SnapshotData>>, log: impl RaftLogStorage<C>, machine: M) {
    yields::<Result<Member<C, M>, RaftError<C, ConfigError>>>(builder.start(log, machine));
}
