//! Tests of the simulator and its checkers, in one binary that is linked once.

mod histories;
mod random;
mod simulation;
