// The tests of the scan, whose listing includes this file.

use gorums_runtime::Transport;
use gorums_runtime::testing::{Link, Servers};
use tokio::time::{Instant, sleep};

use crate::recipes::{MS, TRANSPORTS};

const KEYS: usize = 300;
const REPLY_LIMIT: usize = 10;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);

/// The time at which the fast replica has sent about half of its keys.
const HALFWAY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    Killed,
    Stopped,
    Frozen,
    TwoKilled,
}

fn name(number: usize) -> String {
    format!("{number:01000}")
}

/// Returns a replica that lacks every third key. Replica 0 sends its keys in 2 s, and the others
/// in 4 s.
fn replica(index: usize) -> (Server, Link) {
    let disk = Disk::in_memory();
    for number in (0..KEYS).filter(|number| number % 3 != index) {
        let stored = Entry {
            key: name(number),
            ..entry("value", 1)
        };
        // A commit in memory is complete at once.
        drop(disk.commit(Batch::new().put(name(number), stored.encode_to_vec())));
    }
    let store = Store::open(disk).expect("valid entries");

    let bits_per_second = if index == 0 { 800_000 } else { 400_000 };
    let link = Link::new().with_rate(bits_per_second).with_buffer(4096);
    (Server::new(KeysReplicaServer::new(store)).grace(MS), link)
}

async fn check(transport: Transport, fault: Fault) -> crate::Result {
    let replicas = [0, 1, 2].map(replica);
    let fast_link = replicas[0].1.clone();
    let servers = Servers::start(replicas);
    let builder = servers.client().transport(transport).default_timeout(DEFAULT_TIMEOUT);
    let manager = builder.reply_limit(REPLY_LIMIT, usize::MAX).connect().await?;

    let [fast, second] = [1, 2].map(NodeId::new);
    let interrupt = async {
        sleep(HALFWAY).await;
        match fault {
            Fault::None => {}
            Fault::Killed => servers.kill(fast),
            Fault::Stopped => servers.shutdown(fast).await.expect("a shutdown"),
            Fault::Frozen => fast_link.reversed().set_paused(true),
            Fault::TwoKilled => [fast, second].into_iter().for_each(|id| servers.kill(id)),
        }
    };

    let start = Instant::now();
    let nodes = manager.configuration();
    let majority = nodes.majority();
    let (listed, ()) = tokio::join!(list_keys(nodes, &majority), interrupt);

    if fault == Fault::TwoKilled {
        assert_eq!(listed.unwrap_err().kind(), QuorumCallErrorKind::Incomplete);
    } else {
        assert!(listed?.into_iter().eq((0..KEYS).map(name)), "keys are missing");
        assert!(start.elapsed() > 3 * HALFWAY, "the fault came too late");
    }
    Ok(())
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    for transport in TRANSPORTS {
        for fault in [Fault::None, Fault::Killed, Fault::Stopped, Fault::Frozen, Fault::TwoKilled] {
            println!("{transport:?}, {fault:?}");
            check(transport, fault).await?;
        }
    }
    Ok(())
}
