//! Calls to the operating system, which must be Linux.

use std::io;

/// A signal for a child process.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Order {
    Stop,
    GoOn,
}

/// Arranges for this process to be killed when the parent thread that spawned it exits.
#[cfg(target_os = "linux")]
pub(crate) fn end_with_the_parent() -> io::Result<()> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)?;
    Ok(())
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn end_with_the_parent() -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "it needs Linux"))
}

#[cfg(target_os = "linux")]
pub(crate) fn tell(process: u32, order: Order) -> io::Result<()> {
    use nix::sys::signal::{Signal, kill};
    let signal = match order {
        Order::Stop => Signal::SIGSTOP,
        Order::GoOn => Signal::SIGCONT,
    };
    kill(nix::unistd::Pid::from_raw(process.cast_signed()), signal)?;
    Ok(())
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn tell(_: u32, _: Order) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "it needs Linux"))
}
