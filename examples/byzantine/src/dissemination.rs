//! Quorum functions for signed states: a dissemination quorum system.
//!
//! A Byzantine replica can hide the newest state but cannot forge one. It therefore suffices that
//! the quorums of a read and of the last write share a correct replica.
//!
//! The paper: Malkhi, Reiter: Byzantine quorum systems. Distributed Computing 11(4), 1998.

use gorums_runtime::Replies;
use gorums_runtime::prost::Message;

use crate::proto::register_gorums::RegisterQuorumSpec;
use crate::proto::{SignedState, State, WriteResponse};
use crate::quorum::Tolerant;

/// Decides with the quorums of a dissemination system.
#[derive(Debug)]
pub(crate) struct Dissemination(pub(crate) Tolerant);

impl RegisterQuorumSpec for Dissemination {
    /// Returns the newest state of a quorum. The call must `verify` the replies.
    fn read_qf(&self, replies: &mut Replies<SignedState>) -> Option<State> {
        if !replies.form(&self.0.quorums) {
            return None;
        }
        let states = replies.messages();
        let states = states.filter_map(|signed| State::decode(&*signed.state).ok());
        states.max_by_key(|state| state.timestamp)
    }

    /// Returns an acknowledgement, once a quorum has acknowledged this write.
    fn write_qf(
        &self,
        request: &SignedState,
        replies: &mut Replies<WriteResponse>,
    ) -> Option<WriteResponse> {
        let written = State::decode(&*request.state).ok()?;
        self.0.acknowledged(written.timestamp, replies)
    }
}

#[cfg(test)]
mod tests {
    use gorums_runtime::{NodeId, testing};

    use super::*;
    use crate::signing::Writer;

    /// How a replica answers a read.
    #[derive(Clone, Copy, Debug)]
    enum Reply {
        /// With the state that has this timestamp.
        Honest(i64),
        /// With the initial state.
        Unwritten,
        /// With a state of this timestamp that another writer signed.
        Forged(i64),
        /// With a state of this timestamp under the signature of another one.
        Altered(i64),
        /// With bytes that are not a state.
        Nonsense,
    }
    use Reply::{Altered, Forged, Honest, Nonsense, Unwritten};

    fn state(timestamp: i64) -> State {
        State {
            value: format!("written at {timestamp}"),
            timestamp,
        }
    }

    /// Feeds `answers` to a read in order. Returns its result and the number of replies it needed.
    fn read(replicas: u32, answers: &[Reply]) -> Option<(usize, State)> {
        let writer = Writer::new().expect("a key");
        let other = Writer::new().expect("a key");
        let quorums = dissemination(replicas);
        let signed = |answer: &Reply| match *answer {
            Honest(timestamp) => writer.sign(&state(timestamp)),
            Unwritten => SignedState::default(),
            Forged(timestamp) => other.sign(&state(timestamp)),
            Altered(timestamp) => SignedState {
                state: state(timestamp).encode_to_vec(),
                ..writer.sign(&state(1))
            },
            Nonsense => SignedState {
                state: b"nonsense".to_vec(),
                signature: b"nonsense".to_vec(),
            },
        };
        let mut replies = Replies::of(replicas as usize);
        (1..).zip(answers).find_map(|(number, answer)| {
            let reply = signed(answer);
            writer.verifier().check(&reply).ok()?;
            replies.extend([(NodeId::new(number), reply)]);
            let decided = quorums.read_qf(&mut replies)?;
            Some((number as usize, decided))
        })
    }

    /// Returns whether a write of timestamp 3 is decided when replicas acknowledge these
    /// timestamps.
    fn write(replicas: u32, acknowledged: &[i64]) -> bool {
        let writer = Writer::new().expect("a key");
        let quorums = dissemination(replicas);
        let replies = acknowledged
            .iter()
            .map(|&timestamp| WriteResponse { timestamp });
        let mut replies = testing::replies(replicas as usize, replies);
        let decided = quorums.write_qf(&writer.sign(&state(3)), &mut replies);
        decided.is_some_and(|reply| reply.timestamp == 3)
    }

    fn dissemination(replicas: u32) -> Dissemination {
        let replicas = (1..=replicas).map(NodeId::new).collect();
        let tolerant = Tolerant::dissemination(replicas).expect("enough replicas");
        Dissemination(tolerant)
    }

    #[test]
    fn read_waits_for_a_dissemination_quorum() {
        let undecided: [&[Reply]; 4] = [
            &[],
            &[Honest(1)],
            &[Honest(1), Honest(2)],
            &[Unwritten, Honest(1)],
        ];
        for answers in undecided {
            assert_eq!(read(4, answers), None, "{answers:?}");
        }
        assert_eq!(read(7, &[Honest(1); 4]), None);
    }

    #[test]
    fn a_read_returns_the_newest_state_of_a_quorum() {
        let decided: [(&[Reply], i64); 6] = [
            (&[Honest(1), Honest(1), Honest(1)], 1),
            (&[Honest(1), Honest(2), Honest(3)], 3),
            (&[Honest(3), Honest(2), Honest(1)], 3),
            (&[Honest(2), Honest(3), Honest(2)], 3),
            (&[Honest(1), Unwritten, Unwritten], 1),
            (&[Honest(1), Honest(1), Honest(1), Honest(2)], 1),
        ];
        for (answers, newest) in decided {
            let expected = Some((3, state(newest)));
            assert_eq!(read(4, answers), expected, "{answers:?}");
        }
        let nothing = read(4, &[Unwritten; 3]);
        assert_eq!(nothing, Some((3, State::default())));
        assert_eq!(read(7, &[Honest(4); 5]), Some((5, state(4))));
    }

    #[test]
    fn unverified_replies_are_ignored() {
        for lie in [Forged(42), Altered(42), Nonsense] {
            let answers = [lie, Honest(1), Honest(2), Unwritten];
            assert_eq!(read(4, &answers), Some((4, state(2))), "{lie:?}");
            let answers = [Honest(1), Honest(2), lie];
            assert_eq!(read(4, &answers), None, "{lie:?}");
            let answers = [Honest(1), Honest(2), lie, Honest(3)];
            assert_eq!(read(4, &answers), Some((4, state(3))), "{lie:?}");
        }
        assert_eq!(read(4, &[Forged(1), Altered(2), Nonsense, Forged(3)]), None);
    }

    #[test]
    fn a_write_needs_a_quorum_of_acknowledgements_of_its_own_timestamp() {
        let undecided: [&[i64]; 8] = [
            &[],
            &[3],
            &[3, 3],
            &[1, 1, 1, 1],
            &[3, 1, 1],
            &[3, 3, 1],
            &[1, 3, 3, 4],
            &[4, 4, 4, 4],
        ];
        for acknowledged in undecided {
            assert!(!write(4, acknowledged), "{acknowledged:?}");
        }
        let decided: [&[i64]; 4] = [&[3, 3, 3], &[3, 3, 3, 3], &[1, 3, 3, 3], &[3, 4, 3, 3]];
        for acknowledged in decided {
            assert!(write(4, acknowledged), "{acknowledged:?}");
        }
        assert!(!write(7, &[3; 4]));
        assert!(write(7, &[3; 5]));
    }
}
