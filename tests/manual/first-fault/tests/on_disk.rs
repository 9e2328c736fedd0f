//! The register with the fix from the README of gorums-faults.

include!("../src/main.rs");

mod on_disk {
    use gorums_runtime::System;

    use super::*;

    include!("../src/on_disk.rs");

    #[test]
    fn durable_register_holds() {
        Simulation::seeds(0..20, |_| {
            let replica = |system: &System, disk| {
                RegisterReplicaServer::new(Replica::open(system.id(), disk))
            };
            let clients = Clients::new(4, User::new).model(Registers::new(0)).invariant(reads_grow);
            Simulation::new(3, replica, clients).tolerates(1)
        });
    }
}
