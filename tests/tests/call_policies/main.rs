//! Overload, hedging, retries, node health and stragglers, on a simulated clock.

mod admission;
mod budgets;
mod cluster;
mod health;
mod healthy;
mod hedging;
mod load;
mod observers;
mod overload;
mod quorums;
mod recovery;
mod rest;
mod retries;
mod shutdown;
mod transients;
mod waiting;
