//! Overload, admission control, node health, hedging and budgets, on a simulated clock.

mod admission;
mod budgets;
mod health;
mod healthy;
mod hedging;
mod load;
mod overload;
mod recovery;
mod redialling;
mod transients;
mod waiting;
