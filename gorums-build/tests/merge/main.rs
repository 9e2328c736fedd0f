//! Tests for several `compile_protos` calls that share an output directory.

mod conflicts;
mod descriptor_set;
mod edits;
mod equivalence;
mod guards;
mod imports;
mod linked;
mod overwritten;
mod project;
mod pruning;
mod warnings;
