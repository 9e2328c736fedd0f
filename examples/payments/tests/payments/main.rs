//! The payments against faulty validators.

mod epochs;
mod faulty;
mod guide;
mod network;
mod simulation;
