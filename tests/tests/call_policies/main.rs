//! Admission control, hedging, retries, node health and stragglers, on a simulated clock.

mod admission;
mod budgets;
mod cluster;
mod health;
mod hedging;
mod observers;
mod quorums;
mod rest;
mod retries;
mod shutdown;
