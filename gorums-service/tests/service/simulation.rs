//! The simulation of a service.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gorums_faults::{Clients, Rng, Simulation};
use gorums_members::Views;
use gorums_service::Service;

use crate::proto::counter_gorums::CounterReplicaServer;
use crate::site::{Client, Counter, bind, raise};

const SEEDS: u64 = 10;

/// The highest view that a client has heard of, and the most members in a view.
#[derive(Default)]
struct Seen {
    view: AtomicU32,
    members: AtomicU32,
}

struct User(Client, Arc<Seen>);

impl gorums_faults::Client for User {
    type Operation = u64;
    type Outcome = ();

    fn next(&mut self, number: u64, _: &mut Rng) -> u64 {
        number
    }

    async fn perform(&mut self, value: &u64) -> Option<()> {
        raise(&self.0, *value).await.ok()?;

        let view = self.0.known_view()?;
        self.1.view.fetch_max(view.number() as u32, Relaxed);
        self.1
            .members
            .fetch_max(view.members().len() as u32, Relaxed);
        Some(())
    }

    fn last(&mut self) -> Vec<u64> {
        vec![0]
    }
}

#[test]
fn operator_adds_the_spares_and_replaces_lost_disks() {
    let seen = Arc::new(Seen::default());
    let service = Service::with_system("counter", |system, tables| {
        // Until it has a view, a member lists only the founders and itself.
        assert_eq!(
            system.configuration().size(),
            3 + usize::from(system.id().get() > 3)
        );
        Ok(CounterReplicaServer::new(Counter(tables.open("counts")?)))
    });

    Simulation::seeds(0..SEEDS, |_| {
        let seen = Arc::clone(&seen);
        let user = move |manager| User(Views::new(manager, bind), Arc::clone(&seen));
        let simulation = service.simulation(3, 2, Clients::new(1, user));
        simulation.client_managers(|manager| manager.default_timeout(Duration::from_millis(300)))
    });

    // Two additions lead to view 3, and a replacement takes two more.
    assert_eq!(seen.members.load(Relaxed), 5);
    assert!(seen.view.load(Relaxed) >= 5);
}
