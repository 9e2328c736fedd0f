//! HTTP/2 flow control that adapts to the link and to a server's free memory.
//!
//! hyper 1 and tonic 0.14 offer only fixed windows. h2 therefore keeps those as upper bounds, and a
//! filter beneath it replaces its WINDOW_UPDATE frames with smaller ones:
//!
//! * The connection's window starts small and grows with the bandwidth-delay product; see
//!   [`pacer`].
//! * A server also sets the windows of its streams, and closes the unread ones when it is short of
//!   memory; see [`streams`].

mod body;
mod filter;
mod pacer;
mod sizer;
mod streams;

pub(crate) use body::{InboundStreams, StreamWindow, TAG_HEADER_BYTES};
pub(crate) use filter::FlowControl;
pub(crate) use sizer::WindowSizer;

use super::io::Window;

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
}

/// The properties of a connection that matter for the size of a window.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkInfo {
    /// The largest window of a stream.
    pub(crate) window: usize,
    /// Whether the round trip may be too long for the smallest window.
    pub(crate) is_long: bool,
}

impl Default for LinkInfo {
    fn default() -> Self {
        Self {
            window: Window::NODE_STREAM.stream() as usize,
            is_long: true,
        }
    }
}
