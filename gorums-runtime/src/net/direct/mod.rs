//! Direct streams: one request and its response on a connection of their own, without HTTP/2.
//!
//! `docs/wire.md` specifies the format. A connection starts as HTTP/2, and switches if both ends
//! offer direct streams in their first SETTINGS. Each end then sends a head, its messages and an
//! end. This module turns those into HTTP bodies and back, so the layers above run the same node
//! stream as over HTTP/2.
//!
//! | | Client | Server |
//! |---|---|---|
//! | sends its offer | `net/dial/opening.rs` | `net/flow/filter.rs` |
//! | reads the other's offer | `net/dial/preface.rs` | `server/accept/offer.rs` |
//! | head, and the connection's life | `net/channel/direct.rs` | `server/accept/direct.rs` |
//! | polls the [`Reader`] | the task that delivers the replies | the session |
//! | polls the [`Writer`] | a task of its own | the connection's task |

mod fields;
mod parser;
mod reader;
mod writer;

pub(crate) use fields::Fields;
#[cfg(feature = "_fuzz")]
pub(crate) use parser::{Parser, Part};
pub(crate) use reader::Reader;
pub(crate) use writer::Writer;

use super::io::{BoxedConnection, IoBudget};

/// Splits a connection that has switched. `max_header_bytes` limits the other end's head and
/// trailers.
pub(crate) fn split(connection: BoxedConnection, max_header_bytes: usize) -> (Reader, Writer) {
    let (read_half, write_half) = tokio::io::split(connection);
    let budget = IoBudget::default();

    let reader = Reader::new(read_half, budget.clone(), max_header_bytes);
    (reader, Writer::new(write_half, budget))
}
