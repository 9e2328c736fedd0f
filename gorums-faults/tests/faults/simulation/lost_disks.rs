use std::cell::RefCell;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use gorums_faults::{CheckError, Disk, Fault, Simulation, seeds};
use gorums_runtime::{NodeId, System};

use super::register::{clients, replica, simulation};
use super::report;

#[test]
fn majority_register_loses_a_write_only_with_lost_disks() {
    let lossy = || simulation().lost_disks(|_| true);
    let seed = seeds::one_fails(0..50, |seed| lossy().run(seed).map(drop));

    let failure = lossy().run(seed).unwrap_err();
    let is_violation = matches!(failure.downcast_ref(), Some(CheckError::Violation(_)));
    assert!(is_violation, "{failure}");

    simulation().run(seed).unwrap();
    simulation().lost_disks(|_| false).run(seed).unwrap();
    lossy().without(Fault::DiskLoss).run(seed).unwrap();

    let report = report(seed, lossy);
    assert!(report.contains("lose the disk of replica"), "{report}");
}

#[test]
fn disk_is_lost_exactly_when_the_test_permits_it() {
    let mut losses = 0;
    for seed in 0..10 {
        let disk_ids = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&disk_ids);
        let observed = move |system: &System, disk: Disk| {
            let views = gorums_store::Disk::from(disk.clone()).open_views().unwrap();
            let mut seen = seen.lock().unwrap();
            if !seen.contains(&(system.id(), views.disk_id)) {
                assert!(disk.load().is_empty());
                seen.push((system.id(), views.disk_id));
            }
            replica(system, disk)
        };

        // Each replica also has the disk with which it starts.
        let expected = Rc::new(RefCell::new([1, 2, 3].map(NodeId::new).to_vec()));
        let permitted = Rc::clone(&expected);
        let may_lose = move |id| {
            let is_permitted = id != NodeId::new(1);
            if is_permitted {
                permitted.borrow_mut().push(id);
            }
            is_permitted
        };

        let simulation = Simulation::new(3, observed, clients()).lost_disks(may_lose);
        simulation.run(seed).unwrap();

        let mut owners: Vec<_> = disk_ids.lock().unwrap().iter().map(|(id, _)| *id).collect();
        let mut expected = expected.take();
        owners.sort();
        expected.sort();
        assert_eq!(owners, expected, "seed {seed}");
        losses += owners.len() - 3;
    }
    assert!(losses >= 20, "{losses} losses in 10 seeds");
}
