#![doc = include_str!("../README.md")]
//!
//! # Where to start
//!
//! | system | constructor |
//! |---|---|
//! | majority, all, any, k of n | [`Quorums::majority`], [`Quorums::all`], [`Quorums::any`], [`Quorums::at_least`] |
//! | votes or stake | [`Quorums::weights`] with a [`Share`] |
//! | grid, any shape | [`Quorums::row`] and its [`Quorums::dual`] |
//! | hierarchy | [`Quorums::hierarchical`] |
//! | joint consensus | [`Quorums::and`] |
//! | failure domains | [`Quorums::spread`] |
//! | Byzantine nodes | [`Quorums::dissemination`], [`Quorums::masking`], [`Quorums::one_correct`], [`Quorums::most_correct`] |
//! | fast paths | [`Quorums::fast`], [`Quorums::epaxos`] |
//! | any expression | [`Quorums::choose`], `&`, `\|`, `str::parse` |
//! | intersecting read and write quorums | [`ReadWrite`], [`check_common`] |
//! | a custom rule | [`QuorumSystem`] |
//!
//! Three types track replies as they arrive: [`Votes`] counts yes and no votes, [`Matching`] counts
//! matching replies, and [`Acknowledged`] computes the commit index of a replicated log.

mod acknowledged;
mod display;
mod error;
mod intersection;
mod matching;
mod minimal;
mod node_set;
mod parse;
mod pick;
mod quorums;
mod read_write;
mod rule;
mod shapes;
mod system;
mod universe;
mod verdict;
mod votes;
mod weight_table;
mod weights;

pub use acknowledged::Acknowledged;
pub use error::{Disjoint, QuorumError};
pub use intersection::check_common;
pub use matching::Matching;
pub use minimal::Minimal;
pub use node_set::NodeSet;
pub use parse::ParseError;
pub use quorums::Quorums;
pub use read_write::ReadWrite;
pub use system::QuorumSystem;
pub use universe::Universe;
pub use verdict::Verdict;
pub use votes::Votes;
pub use weights::Share;
