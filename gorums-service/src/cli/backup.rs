//! The command that copies the files of running members.

use std::path::Path;

use super::process::Process;
use super::{Failure, output, progress};
use crate::Settings;
use crate::backup::Source;

const MIB: u64 = 1 << 20;

/// Makes a backup of the service `name` in `dir`. A signal ends it, and removes its files.
pub(super) async fn run(
    name: &'static str,
    source: Source,
    settings: &Settings,
    dir: &Path,
    process: &Process,
) -> Result<(), Failure> {
    let show = progress::show(output::warn);
    let report = |copied: u64, total: u64| {
        let line = format!(
            "copied {} of {} MiB",
            copied.div_ceil(MIB),
            total.div_ceil(MIB)
        );
        show(line, copied == total);
    };

    tokio::select! {
        () = process.stop_signal()? => Err("the backup was interrupted".into()),
        backup = source.back_up(name, settings, dir, &report) => Ok(output::print(backup?)?),
    }
}
