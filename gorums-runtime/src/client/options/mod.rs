//! Call options, message options and client interceptors.

mod call;
mod interceptor;
mod message;
mod retry;
mod stragglers;

pub use call::CallOptions;
pub(crate) use call::{GROUP, option_methods};
pub use interceptor::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
pub(crate) use message::{BufferedReplies, DEFAULT_REPLY_LIMIT, MessageOptions};
pub use retry::Retry;
pub(crate) use stragglers::StragglerPolicy;
