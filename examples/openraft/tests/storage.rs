//! Runs openraft's storage test suite on the log and the state machine.

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use openraft_kv::{Log, StateMachine, Types};

struct Stores;

impl StoreBuilder<Types, Log, StateMachine> for Stores {
    async fn build(&self) -> Result<((), Log, StateMachine), StorageError<Types>> {
        Ok(Default::default())
    }
}

#[tokio::test(start_paused = true)]
async fn storage_passes_the_openraft_suite() {
    Suite::test_all(Stores).await.expect("they pass");
}
