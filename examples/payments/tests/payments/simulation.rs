//! Double spending under random faults.

use std::sync::Arc;

use fastrand::Rng;
use gorums_faults::{Client, Clients, Simulation, seeds};
use gorums_runtime::{Manager, NodeId, System};
use payments::{Committee, Member, Validator, Wallet};

use crate::faulty::{Fault, key, service};

/// An owner who opens a new account for each operation.
struct Owner {
    committee: Arc<Committee>,
    manager: Manager,
}

/// An operation on the account with this number.
#[derive(Clone, Debug)]
enum Operation {
    PayTwice(u64),
    /// Two conflicting orders at once.
    DoubleSpend(u64),
}

impl Client for Owner {
    type Operation = Operation;
    /// The number of certificates.
    type Outcome = usize;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Operation {
        match rng.bool() {
            true => Operation::PayTwice(number),
            false => Operation::DoubleSpend(number),
        }
    }

    async fn perform(&mut self, operation: &Operation) -> Option<usize> {
        let wallet = |account| {
            Wallet::new(
                key(100 + account),
                Arc::clone(&self.committee),
                &self.manager,
            )
        };
        match *operation {
            Operation::PayTwice(account) => {
                let mut wallet = wallet(account);
                wallet.pay(1).await.ok()?;
                wallet.pay(1).await.ok().map(|_| 2)
            }
            // The validators state each certified payment as a fact.
            Operation::DoubleSpend(account) => {
                let (mut first, mut second) = (wallet(account), wallet(account));
                let later = async {
                    tokio::time::sleep(std::time::Duration::from_millis(account % 30)).await;
                    second.pay(2).await
                };
                let (first, second) = tokio::join!(first.pay(1), later);
                Some(usize::from(first.is_ok()) + usize::from(second.is_ok()))
            }
        }
    }
}

/// Returns a simulation of four validators, the first `liars` of which equivocate.
fn simulation(liars: u32) -> Simulation<Owner> {
    let member = |id| Member {
        id: NodeId::new(id),
        stake: 1,
        address: String::new(),
        vote_key: key(id.into()).verifying_key(),
        network_key: Vec::new(),
    };
    let committee = Arc::new(Committee::new(0, (1..=4).map(member).collect()).unwrap());
    // Keeping the state across crashes models a disk that commits instantly.
    let validators =
        [1, 2, 3, 4].map(|id| Arc::new(Validator::new(key(id), Arc::clone(&committee))));
    let replica = move |system: &System, _| {
        let id = system.id().get();
        let fault = (id <= liars).then_some(Fault::Equivocating);
        service(id, Arc::clone(&validators[id as usize - 1]), fault)
    };
    let clients = Clients::new(2, move |manager| Owner {
        committee: Arc::clone(&committee),
        manager,
    });
    Simulation::new(4, replica, clients).tolerates(1)
}

#[test]
fn no_order_is_spent_twice_with_one_liar() {
    Simulation::seeds(0..6, |_| simulation(1));
}

#[test]
fn two_liars_of_four_certify_conflicting_orders() {
    let found = seeds::find(0..200, |seed| simulation(2).run(seed).map(drop));
    let (_, failure) = found.expect("a double spend");
    assert!(
        failure.to_string().contains("the fact payment"),
        "{failure}"
    );
}
