//! The programs of the first chapters: their setup for the guide's listings, and the checks of
//! their quorum functions under every order of responses.

#![allow(unreachable_pub, reason = "the programs are written as binaries")]

/// Includes a program, and runs its quorum spec against `$model`.
macro_rules! checked_program {
    ($file:literal, $spec:expr, $model:expr) => {
        include!($file);

        #[tokio::test(start_paused = true)]
        async fn read_matches_its_model() {
            use register::register_gorums as generated;

            let server = || gorums_runtime::Server::new(crate::tour::service());
            let read = async |nodes: gorums_runtime::Configuration| {
                let spec = $spec(&nodes);
                let register = generated::RegisterConfiguration::new(nodes).with_spec(spec);
                let state = register.read(ReadRequest {}).await?;
                Ok(state.timestamp)
            };

            let responses = crate::tour::states();
            for nodes in 3..=5 {
                crate::recipes::check_all_orders(nodes, server, &responses, read, $model).await;
            }
        }
    };
}

mod first_service {
    checked_program!("../../../tour/src/main.rs", |_| Newest, super::newest_model);

    pub(crate) mod setup {
        pub(crate) use super::register::{ReadRequest, State};
        use super::*;

        pub(crate) fn service() -> RegisterReplicaServer {
            RegisterReplicaServer::new(Replica::default())
        }

        pub(crate) fn handle(manager: &Manager) -> RegisterConfiguration<impl RegisterQuorumSpec> {
            RegisterConfiguration::new(manager.configuration()).with_spec(Newest)
        }
    }
}

mod client {
    checked_program!(
        "../../../tour/src/bin/client.rs",
        |nodes: &gorums_runtime::Configuration| Agreed,
        super::agreed_model
    );
}

use gorums_runtime::tonic::Code;

use crate::recipes::{Response, Seen, Verdict, at_majority};
pub(crate) use first_service::setup::{ReadRequest, State, handle, service};

fn states() -> [Response<State>; 3] {
    let state = |timestamp: i64| State {
        value: timestamp.to_string(),
        timestamp,
    };
    [Ok(state(2)), Ok(state(1)), Err(Code::Unavailable)]
}

fn newest_model(seen: &Seen<State>) -> Verdict<i64> {
    let newest = |states: &[State]| states.iter().map(|state| state.timestamp).max();
    at_majority(seen, |states| newest(states).expect("a state"))
}

fn agreed_model(seen: &Seen<State>) -> Verdict<i64> {
    let count = |state: &State| seen.replies.iter().filter(|other| *other == state).count();
    let agreed = seen
        .replies
        .iter()
        .find(|state| count(state) >= seen.majority());
    agreed.map_or(Verdict::Wait, |state| Verdict::Decide(state.timestamp))
}
