//! The payments against faulty validators.

mod faulty;
mod guide;
mod network;
mod simulation;
