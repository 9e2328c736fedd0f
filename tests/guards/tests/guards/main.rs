//! Every way into a server, against every guard. `docs/identity.md` has a short form of the table.

mod expiry;
mod host;
mod way;

use tests::on_both;

use crate::host::{Guard, Host};
use crate::way::Way;

const GUARDS: [Guard; 6] = [
    Guard::Admit,
    Guard::Intercept,
    Guard::AdmitClient,
    Guard::AllowedPeers,
    Guard::MutualTls,
    Guard::NodeKeys,
];

const OPEN: bool = true;
const SHUT: bool = false;

/// The state of each way after each of the `GUARDS` has revoked the caller's access.
const TABLE: [(Way, [bool; 6]); 9] = [
    (Way::Call, [SHUT, SHUT, OPEN, SHUT, SHUT, SHUT]),
    (Way::LaterMessage, [SHUT, SHUT, OPEN, SHUT, OPEN, SHUT]),
    (Way::CallToClient, [OPEN, OPEN, SHUT, SHUT, SHUT, SHUT]),
    (Way::AddedService, [OPEN, OPEN, OPEN, OPEN, SHUT, SHUT]),
    (Way::Health, [OPEN, OPEN, OPEN, OPEN, SHUT, SHUT]),
    (Way::Reflection, [SHUT, OPEN, OPEN, SHUT, SHUT, SHUT]),
    (Way::Status, [SHUT, SHUT, OPEN, SHUT, SHUT, SHUT]),
    (Way::Store, [SHUT, SHUT, OPEN, SHUT, SHUT, SHUT]),
    (Way::Raft, [SHUT, SHUT, OPEN, SHUT, SHUT, SHUT]),
];

#[tokio::test(start_paused = true)]
async fn each_guard_shuts_exactly_its_ways() {
    on_both(async |transport| {
        for (column, guard) in GUARDS.into_iter().enumerate() {
            let mut host = Host::start(guard, transport).await;
            for (way, _) in TABLE {
                // A client is never among the allowed peers.
                let is_open = !matches!((way, guard), (Way::CallToClient, Guard::AllowedPeers));
                assert_eq!(
                    way.is_open(&mut host).await,
                    is_open,
                    "{way:?} before {guard:?}"
                );
            }

            // A new stream of the caller would replace the one that carries the later message.
            assert!(Way::LaterMessage.is_open(&mut host).await);
            host.revoke();
            let mut rows = TABLE;
            rows.sort_by_key(|(way, _)| *way != Way::LaterMessage);

            for (way, states) in rows {
                let is_open = way.is_open(&mut host).await;
                assert_eq!(is_open, states[column], "{way:?} after {guard:?}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn listed_key_of_a_client_opens_all_but_the_members_services() {
    on_both(async |transport| {
        let mut host = Host::start(Guard::NodeKeys, transport).await;
        host.remove_caller_from_members();

        for (way, _) in TABLE {
            let is_for_members = matches!(way, Way::Store | Way::Raft);
            assert_eq!(way.is_open(&mut host).await, !is_for_members, "{way:?}");
        }
    })
    .await;
}
