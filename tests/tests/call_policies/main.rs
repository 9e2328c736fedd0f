//! Admission control, hedging, retries and stragglers' responses, on a simulated clock.

mod admission;
mod cluster;
mod hedging;
mod observers;
mod rest;
mod retries;
