//! The calls in the README's table of options.

#![allow(dead_code, reason = "these calls only need to compile")]

use std::collections::HashMap;
use std::sync::Arc;

use correctable_gorums::{CorrectableConfiguration, CorrectableQuorumSpec};
use gorums_runtime::{NodeId, Replies};
use multicast_gorums::MulticastConfiguration;
use per_node_arg_gorums::{PerNodeArgConfiguration, PerNodeArgQuorumSpec};
use qc_future_gorums::{QcFutureConfiguration, QcFutureQuorumSpec};
use qc_gorums::{QcConfiguration, QcQuorumSpec};
use quorumcall_gorums::QuorumcallConfiguration;

use crate::Result;

gorums_runtime::include_proto!("table");

async fn quorumcall(register: QuorumcallConfiguration, state: State) -> Result<Replies<State>> {
    Ok(register.write(state).majority().await?)
}

async fn qc(register: QcConfiguration<impl QcQuorumSpec>, request: State) -> Result<State> {
    Ok(register.read(request).await?)
}

async fn per_node_arg(
    register: PerNodeArgConfiguration<impl PerNodeArgQuorumSpec>,
    state: State,
    mut states: HashMap<NodeId, State>,
) -> Result<State> {
    Ok(register.write(state, move |_, node| states.remove(&node)).await?)
}

async fn qc_future(
    register: QcFutureConfiguration<impl QcFutureQuorumSpec>,
    request: State,
) -> Result<State> {
    let read = register.read(request);
    Ok(read.await?)
}

async fn correctable(
    register: CorrectableConfiguration<impl CorrectableQuorumSpec>,
    request: State,
) -> Result<(Arc<State>, i32)> {
    let read = register.read(request);
    let _updates = read.updates();
    Ok(read.done().await?)
}

fn multicast(register: MulticastConfiguration, state: State) {
    register.write(state).detach();
}
