//! Call options, message options and client interceptors.

mod call;
mod extras;
mod interceptor;
mod manager;
mod retry;
mod setters;
mod stragglers;

pub use call::CallOptions;
pub(crate) use call::GROUP;
pub use extras::Verify;
pub(crate) use extras::{Extras, GraceLength};
pub(crate) use interceptor::ClientInterceptors;
pub use interceptor::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
pub(crate) use manager::{BufferedReplies, DEFAULT_REPLY_LIMIT, ManagerOptions};
pub use retry::Retry;
pub(crate) use retry::RetryCodes;
pub(crate) use setters::option_methods;
pub(crate) use stragglers::StragglerPolicy;
