//! Overload, hedging, retries, endings, node health and stragglers, on a simulated clock.

mod admission;
mod budgets;
mod cluster;
mod each;
mod endings;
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
mod thrifty;
mod transients;
mod waiting;
