//! Adapts the client to the fault harness's workload.

use std::time::Duration;

use abd::proto::registers_gorums::RegistersConfiguration;
use abd::{Client, Flaw};
use gorums_members::Views;
use gorums_runtime::Manager;
use harness::workload::{self, Operation, Outcome};

/// The timeout of each phase.
pub(crate) const TIMEOUT: Duration = Duration::from_millis(300);

/// A client of registers whose values are numbers.
pub(crate) struct Registers(Client);

impl Registers {
    /// Creates a client whose seeds are the nodes of `manager`.
    pub(crate) fn new(manager: &Manager, flaw: Option<Flaw>) -> Self {
        let replicas = Views::new(manager.clone(), |nodes, options| {
            RegistersConfiguration::new(nodes).with_options(options.with_timeout(TIMEOUT))
        });
        // A unique client id.
        let id = fastrand::u64(1..);
        Self(Client::new(id, replicas).with_flaw(flaw))
    }
}

impl workload::Client for Registers {
    async fn perform(&self, operation: Operation) -> Option<Outcome> {
        match operation {
            Operation::Read(key) => {
                let value = self.0.read(&key.to_string()).await.ok()?;
                let value =
                    value.map_or(0, |value| value.parse().expect("only numbers are written"));
                Some(Outcome::Read(value))
            }
            Operation::Write(key, value) => {
                let written = self.0.write(&key.to_string(), &value.to_string()).await;
                written.ok().map(|()| Outcome::Written)
            }
            Operation::CompareAndSwap { .. } => unreachable!("the workload has none"),
        }
    }
}
