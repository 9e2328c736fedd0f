//! The layer between h2 and the socket: flow control that adapts to the link and to a server's free
//! memory, and keepalive timeouts.
//!
//! hyper 1 offers fixed and adaptive windows. A fixed one that fills a long link builds a long
//! queue in front of a slow link. The adaptive ones fill most of a long link, as
//! `docs/benchmarks.md` shows, but we leave them off:
//!
//! * They only grow, up to 16 MiB for each connection. A server cannot shrink them when its memory
//!   is short, or when a link slows down.
//! * The connection's window equals a stream's, so one unread stream can stall all the others.
//! * They start at 64 KiB, and h2 closes a connection once the charges for its unread small frames
//!   exceed half of its window; see [`Window::connection`].
//!
//! So h2 gets large fixed windows, and the peer is granted less. [`Http2Io`] passes all bytes
//! through a [`Filter`], which works in three steps:
//!
//! 1. On a read, it counts DATA against the connection's window in the [`pacer`]. A server also
//!    counts it against the request's window in [`streams`], until the [`body`] reports it as read.
//! 2. On a write, it drops h2's WINDOW_UPDATE frames for those windows.
//! 3. On a flush, it inserts its own WINDOW_UPDATE frames, and any SETTINGS frame that throttles
//!    the streams or measures the round trip. h2 does not see the acknowledgement.
//!
//! For example, a client uploads over a link of 100 MB/s with a round trip of 100 ms. The server
//! grants 1 MiB and receives it within one round trip, so it grants 3 MiB, then 9, then 27. The
//! link is now the limit, and the window stays at three times its 10 MB per round trip. If the
//! handler stops reading, `ReadAhead` first buffers requests up to the backlog limit, and then the
//! request's window of 20 MiB closes. If enough such requests use up the connection's share of the
//! memory, the server throttles it: streams start with 1 KiB, and get more only while they are
//! read.
//!
//! The tables in `filter/tests.rs` show the three steps, and the start of a throttle.

mod body;
mod connection;
mod filter;
mod pacer;
mod sizer;
mod streams;

pub(crate) use body::{InboundStreams, StreamWindow, TAG_HEADER_BYTES};
pub(crate) use connection::Http2Io;
pub(crate) use filter::Filter;
pub(crate) use sizer::WindowSizer;

use std::time::Duration;

use super::io::Window;

/// The round trip from which a link may be too long for the smallest window.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(5);

/// The memory that h2 0.4 uses for each unread DATA frame, apart from its data. That is about 270
/// bytes in a slab whose capacity doubles.
const FRAME_BYTES: usize = 512;

/// The settings that a server announces in place of h2's, which are higher.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Announced {
    /// The window of a stream, which must not exceed 1 GiB.
    pub(crate) window: u32,
    /// The limit on concurrent streams, unless it is h2's.
    pub(crate) max_streams: Option<u32>,
    pub(crate) offers_direct_streams: bool,
}

/// The properties of a connection that matter for the size of a window.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkInfo {
    /// The largest window of a stream.
    pub(crate) window: usize,
    /// The round trip to the client. It is unknown behind a proxy.
    pub(crate) round_trip: Option<Duration>,
}

impl LinkInfo {
    pub(crate) fn is_long(self) -> bool {
        self.round_trip
            .is_none_or(|round_trip| round_trip >= LONG_ROUND_TRIP)
    }
}

impl Default for LinkInfo {
    fn default() -> Self {
        Self {
            window: Window::NODE_STREAM.stream() as usize,
            round_trip: None,
        }
    }
}
