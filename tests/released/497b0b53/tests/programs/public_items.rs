//! The new public items, for any types that meet the released bounds. That it compiles is the test.

use std::time::Duration;

use gorums_openraft::{MemberBuilder, TypeConfig};
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{Context, ReplySink};
use openraft::storage::RaftStateMachine;

fn sink<T>() {
    let _: fn(&ReplySink<T>, Status) = ReplySink::fail;
}

fn context() {
    let _: fn(&Context) -> &MetadataMap = Context::http_headers;
}

fn builder<C: TypeConfig, M: RaftStateMachine<C>, S>() {
    let _: fn(MemberBuilder<C, M, S>, Duration) -> MemberBuilder<C, M, S> = MemberBuilder::append_timeout;
}
