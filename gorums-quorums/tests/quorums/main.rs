//! Tests of the library and the program, in one binary that is linked once.

mod brute_force;
mod command_line;
mod docs;
mod optimum;
mod quoracle;
