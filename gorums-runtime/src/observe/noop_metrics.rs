//! No-op recorders, used when the `metrics` feature is disabled.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use crate::rpc::NodeAddress;

#[derive(Clone, Debug, Default)]
pub(crate) struct ClientMeter {}

impl ClientMeter {
    pub(crate) fn of_clients(self) -> Self {
        self
    }

    pub(crate) fn begin(&self, _: &'static str, _: Instant) -> CallMeter {
        CallMeter {}
    }

    pub(crate) fn node(&self, _: &NodeAddress) -> NodeMeter {
        NodeMeter {}
    }
}

#[derive(Debug, Default)]
pub(crate) struct CallMeter {}

impl CallMeter {
    pub(crate) fn end(&mut self, _: usize, _: &'static str) {}
}

#[derive(Debug, Default)]
pub(crate) struct NodeMeter {}

impl NodeMeter {
    pub(crate) fn is_on(&self) -> bool {
        false
    }

    pub(crate) fn reply(&self, _: Duration) {}
    pub(crate) fn fail(&self, _: &Status) {}
    pub(crate) fn drop_call(&self) {}
    pub(crate) fn connect(&self) {}
    pub(crate) fn fail_connection(&self) {}
    pub(crate) fn lose(&self, _: u64) {}
    pub(crate) fn move_to(&self, _: &NodeAddress) {}
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ServerMeter {}

impl ServerMeter {
    pub(crate) fn method(&self, _: &'static str) -> HandlerMeter {
        HandlerMeter {}
    }

    pub(crate) fn refuse_unknown(&self) {}
    pub(crate) fn start_accepting(&self) {}
    pub(crate) fn refuse_connection(&self) {}
    pub(crate) fn note_waiting(&self, _: &mut usize, _: usize) {}
}

#[derive(Clone, Debug, Default)]
pub(crate) struct HandlerMeter {}

impl HandlerMeter {
    pub(crate) fn wait(&self) -> WaitTimer {
        WaitTimer {}
    }

    pub(crate) fn waited(&self, _: &WaitTimer) {}
    pub(crate) fn refuse(&self, _: &Status) {}
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WaitTimer {}

#[derive(Debug, Default)]
pub(crate) struct HandlerTimer {}

impl HandlerTimer {
    pub(crate) fn begin(&mut self, _: &HandlerMeter, _: Option<&mut HandlerBurst>) {}
    pub(crate) fn refuse(&self, _: &Status) {}
}

#[derive(Debug, Default)]
pub(crate) struct HandlerBurst {}

impl HandlerBurst {
    pub(crate) fn end(&mut self) {}
}
