//! Fault-injection and command-line tests.

#[cfg(unix)]
mod backup;
mod command_line;
#[cfg(unix)]
mod durability;
#[cfg(unix)]
mod many_keys;
#[cfg(unix)]
mod members;
#[cfg(unix)]
mod processes;
mod ready;
mod registers;
mod scan;
mod simulation;
#[cfg(unix)]
mod site;
#[cfg(unix)]
mod stored_files;
mod upgraded_disk;
