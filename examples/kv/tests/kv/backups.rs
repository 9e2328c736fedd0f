//! Backups of running members.

use gorums_service::Settings;
use harness::backups::{self, Counters};
use kv::Client;

use crate::{Failure, KV};

struct Store(Client);

impl Counters for Store {
    const HAS_VIEWS: bool = true;

    async fn connect(settings: Settings) -> Result<Self, Failure> {
        let client = Client::connect(settings).await;
        Ok(Self(client.map_err(|error| error as Failure)?))
    }

    async fn set(&self, writer: usize, count: usize) -> Result<(), Failure> {
        Ok(self
            .0
            .put(&writer.to_le_bytes(), &count.to_le_bytes())
            .await?)
    }

    async fn get(&self, writer: usize) -> Result<usize, Failure> {
        match self.0.get(&writer.to_le_bytes()).await? {
            Some(value) => Ok(usize::from_le_bytes(value[..].try_into()?)),
            None => Ok(0),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_restore_to_states_that_existed() -> Result<(), Failure> {
    backups::restore_to_states_that_existed::<Store>(KV).await
}
