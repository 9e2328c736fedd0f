use std::time::Duration;

use gorums_faults::{Fault, Simulation, seeds};
use gorums_runtime::Carrier;

use super::register::{User, raise, simulation};
use super::report;

/// Returns a simulation whose clients use `carrier`, and which loses writes.
fn lossy(carrier: Carrier) -> Simulation<User> {
    simulation()
        .lost_disks(|_| true)
        // Fewer faults take less time to shrink.
        .without(Fault::Pause)
        .without(Fault::Partition)
        .without(Fault::DiskStall)
        .without(Fault::Delay)
        .without(Fault::Reset)
        .unrest(Duration::from_secs(2))
        .client_managers(move |manager| match carrier {
            Carrier::Http2 => manager.without_direct_streams(),
            _ => manager,
        })
        .before_faults(move |manager| async move {
            raise(&manager, 0).await?;
            assert!(manager.nodes().any(|node| node.carrier() == Some(carrier)));
            Ok(())
        })
}

#[test]
fn faults_aim_at_the_messages_of_both_carriers() {
    for carrier in [Carrier::Direct, Carrier::Http2] {
        seeds::one_fails(0..200, |seed| {
            if lossy(carrier).run(seed).is_ok() {
                return Ok(());
            }

            let report = report(seed, || lossy(carrier));
            match report.contains("just after it replies to Raise") {
                true => Err(report.into()),
                false => Ok(()),
            }
        });
    }
}
