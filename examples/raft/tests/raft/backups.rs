//! Backups of running servers.

use std::error::Error;
use std::time::Duration;

use gorums_service::Settings;
use harness::backups::{self, Counters};
use harness::processes::Processes;
use raft::Client;
use raft::proto::clients_gorums::ClientsConfiguration;

const RAFT: &str = env!("CARGO_BIN_EXE_raft");

type Failure = Box<dyn Error>;

struct Map(Client);

impl Counters for Map {
    const HAS_VIEWS: bool = false;

    async fn connect(settings: Settings) -> Result<Self, Failure> {
        let servers = ClientsConfiguration::new(settings.connect().await?.configuration());
        Ok(Self(Client::new(servers, Duration::from_secs(30))))
    }

    async fn set(&self, writer: usize, count: usize) -> Result<(), Failure> {
        Ok(self.0.put(&writer.to_string(), &count.to_string()).await?)
    }

    async fn get(&self, writer: usize) -> Result<usize, Failure> {
        let value = self.0.get(&writer.to_string()).await?;
        Ok(value.map_or(Ok(0), |value| value.parse())?)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_restore_to_states_that_existed() -> Result<(), Failure> {
    backups::restore_to_states_that_existed::<Map>(RAFT).await
}

#[test]
fn backup_needs_all_servers_but_the_removed_ones() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut servers = Processes::start(RAFT, dir.path(), 3)?;
    assert!(
        servers
            .run(&["client"], "put k v\nmembers 1 2\n")?
            .status
            .success()
    );
    servers.kill(2)?;

    for (listed, reason) in [
        (3, "2 of the 3 required"),
        (2, "would lack the members [3]"),
    ] {
        let output = servers.first(listed).run(&["backup", "copy"], "")?;
        assert!(
            String::from_utf8(output.stderr)?.contains(reason),
            "{listed}"
        );
        assert!(!dir.path().join("copy").exists());
    }

    let backup = ["backup", "copy", "--without", "3"];
    let restore = ["restore", "copy/1.redb", "copy/2.redb", "--without", "3"];
    for command in [&backup[..], &restore] {
        let output = servers.run(command, "")?;
        assert!(output.status.success(), "{output:?}");
    }
    Ok(())
}
