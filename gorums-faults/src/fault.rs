//! The kinds of faults.

use std::fmt::{self, Display, Formatter};

/// A kind of fault that a [`Simulation`](crate::Simulation) injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Fault {
    /// A replica loses its memory, its tasks and possibly its pending commits, and restarts later.
    Crash,
    /// Most or all replicas crash at the same moment.
    PowerFailure,
    /// A replica stops running for a while, as in a garbage collection or a VM migration. Its clock
    /// keeps running.
    Pause,
    /// Links are cut in one or both directions. They either hold data back, or reset and refuse
    /// connections.
    Partition,
    /// Individual messages are delayed, so that messages on other connections overtake them.
    Delay,
    /// Connections are reset. Messages in flight may still arrive.
    Reset,
    /// A disk completes no commits for a while.
    DiskStall,
    /// Commits fail until the replica restarts. Off by default; see
    /// [`disk_errors`](crate::Simulation::disk_errors).
    DiskError,
    /// A replica crashes, loses its disk, and restarts later on an empty one. Off by default; see
    /// [`lost_disks`](crate::Simulation::lost_disks).
    DiskLoss,
}

impl Display for Fault {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Crash => "crash",
            Self::PowerFailure => "power failure",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Delay => "delay",
            Self::Reset => "reset",
            Self::DiskStall => "disk stall",
            Self::DiskError => "disk error",
            Self::DiskLoss => "disk loss",
        })
    }
}
