//! The ends of streams.

use futures::StreamExt;
use gorums_runtime::Transport;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::tonic::Code;
use tokio::time::sleep;

use crate::journal::Entry;
use crate::journal::journal_gorums::{JournalConfiguration, JournalReplicaServer};
use crate::replica::Journal;
use crate::{SECOND, TRANSPORTS};

const ENTRY: Entry = Entry { number: 7 };

async fn connect(transport: Transport, journal: Journal) -> JournalConfiguration {
    let service = JournalReplicaServer::new(journal).timeout(SECOND);
    let servers = Servers::start([(service, Link::new())]);
    let manager = servers.client().transport(transport).connect().await.unwrap();
    JournalConfiguration::new(manager.configuration())
}

#[tokio::test(start_paused = true)]
async fn failure_of_a_producer_follows_its_replies() {
    for transport in TRANSPORTS {
        let nodes = connect(transport, Journal::default()).await;
        let responses = nodes.export(ENTRY).responses();
        let results: Vec<_> = responses.map(|(_, result)| result.map_err(|error| error.code())).collect().await;
        assert_eq!(results, [Ok(ENTRY), Err(Code::DataLoss)], "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn stream_that_the_replica_timeout_cuts_short_fails() {
    for transport in TRANSPORTS {
        let nodes = connect(transport, Journal::default()).await;
        let responses = nodes.follow(ENTRY).responses();
        let results: Vec<_> = responses.map(|(_, result)| result.map_err(|error| error.code())).collect().await;
        assert_eq!(results, [Ok(ENTRY), Err(Code::DeadlineExceeded)], "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn streaming_multicast_loses_nothing_at_the_replica_timeout() {
    for transport in TRANSPORTS {
        let journal = Journal::default();
        let nodes = connect(transport, journal.clone()).await;

        for number in 0..10 {
            nodes.append(Entry { number }).detach();
            sleep(SECOND / 4).await;
        }
        assert_eq!(journal.appended(), Vec::from_iter(0..10), "{transport:?}");
    }
}
