//! The simulation of a service.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gorums_faults::{Clients, Rng, Simulation};
use gorums_members::Views;
use gorums_runtime::interceptors::ServerInterceptor;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, MethodDescriptor};
use gorums_service::Service;

use crate::proto::counter_gorums::CounterReplicaServer;
use crate::site::{Client, Counter, bind, raise};

const SEEDS: u32 = 10;

/// The highest view that a client has heard of, and the number of runs that have ended with five members.
#[derive(Default)]
struct Seen {
    view: AtomicU32,
    grown: AtomicU32,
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
        Some(())
    }

    fn last(&mut self) -> Vec<u64> {
        vec![0]
    }
}

impl Drop for User {
    fn drop(&mut self) {
        let members = self.0.known_view().map_or(0, |view| view.members().len());
        self.1.grown.fetch_add((members == 5).into(), Relaxed);
    }
}

fn simulation(service: &Service, seen: &Arc<Seen>) -> Simulation<User> {
    let seen = Arc::clone(seen);
    let user = move |manager| User(Views::new(manager, bind), Arc::clone(&seen));
    let simulation = service.simulation(3, 2, Clients::new(1, user));
    simulation.client_managers(|manager| manager.default_timeout(Duration::from_millis(300)))
}

/// Refuses the copies of an operator.
struct NoCopies;

impl ServerInterceptor for NoCopies {
    fn admit(&self, method: &MethodDescriptor, _: &Context) -> Result<(), Status> {
        if method.full_name().starts_with("members.Tables/") {
            return Err(Status::permission_denied("no copies"));
        }
        Ok(())
    }

    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }
}

#[test]
fn run_fails_if_the_operator_cannot_finish() {
    let service = crate::site::service().server(|server| server.intercept(NoCopies));
    let failure = simulation(&service, &Arc::default()).run(0).unwrap_err();
    assert!(failure.to_string().contains("no copies"), "{failure}");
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

    for seed in 0..SEEDS {
        simulation(&service, &seen)
            .tolerates(1)
            .run(seed.into())
            .unwrap();
    }

    // Two additions lead to view 3, and a replacement takes two more.
    assert_eq!(seen.grown.load(Relaxed), SEEDS);
    assert!(seen.view.load(Relaxed) >= 5);
}
