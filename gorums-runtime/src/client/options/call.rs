//! The options of a call.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tonic::metadata::MetadataMap;

use super::interceptor::{ClientInterceptor, ClientInterceptors};
use crate::client::nested::{self, Served, Withdrawal};
use crate::client::thrifty::Thrifty;
use crate::rpc::Deadline;
use crate::util::{debug_fields, metadata_keys};

/// The metadata by which a call names its group.
pub(crate) const GROUP: &str = "gorums-group";

/// The options of a call: its deadline, its metadata, and what happens to it once it is decided.
///
/// The generated `with_options` of a service applies them to every call made through the returned handle. Most calls
/// also have setters of their own.
///
/// ```
/// use std::time::Duration;
/// use gorums_runtime::CallOptions;
///
/// let options = CallOptions::new().with_timeout(Duration::from_millis(50)).cancel_rest();
/// ```
///
/// Mocks, which are given options, can read them:
///
/// ```
/// # use std::time::Duration;
/// # use gorums_runtime::CallOptions;
/// # let options = CallOptions::new().with_timeout(Duration::from_millis(50)).cancel_rest();
/// assert_eq!(options.timeout_if_set(), Some(Duration::from_millis(50)));
/// assert!(options.cancels_rest());
/// ```
#[derive(Clone, Default)]
#[must_use = "options do nothing until a call has them"]
pub struct CallOptions {
    pub(crate) timeout: Option<Duration>,
    /// `None` if empty: most calls have no metadata, and even an empty map costs time.
    pub(crate) metadata: Option<Arc<MetadataMap>>,
    pub(crate) cancel_rest: bool,
    pub(crate) is_independent: bool,
    /// What is around the call, inside of what its manager has.
    pub(crate) interceptors: ClientInterceptors,
    /// How the call goes to some of the nodes first. Only for methods that allow it.
    pub(crate) thrifty: Option<Thrifty>,
}

debug_fields!(CallOptions, |it| {
    timeout: it.timeout,
    metadata_keys: it.metadata_if_set().map(|metadata| metadata_keys(metadata.as_ref())),
    cancel_rest: it.cancel_rest,
    is_independent: it.is_independent,
    interceptors: it.interceptors,
    thrifty: it.thrifty,
});

impl CallOptions {
    /// No deadline, no metadata, nested in the call that a handler serves, and a decided call goes on at the nodes that
    /// have not answered.
    pub fn new() -> Self {
        Self::default()
    }

    /// Ends a call `timeout` after it started, unless it has ended by then. The deadline travels to the servers as
    /// `grpc-timeout`. Without it a call waits as long as a node may answer.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Sends `metadata` along with the request, in addition to what was set before. Its entries replace those with the
    /// same keys.
    pub fn with_metadata(mut self, metadata: MetadataMap) -> Self {
        if !metadata.is_empty() {
            let before = self.metadata.take().map(Arc::unwrap_or_clone);
            let mut headers = before.unwrap_or_default().into_headers();
            headers.extend(metadata.into_headers());
            self.metadata = Some(Arc::new(MetadataMap::from_headers(headers)));
        }
        self
    }

    /// Calls the replicas of one of several groups, where the servers have [`Groups`](crate::server::Groups). Others ignore it.
    pub fn group(self, group: u64) -> Self {
        let mut metadata = MetadataMap::new();
        metadata.insert(GROUP, group.into());
        self.with_metadata(metadata)
    }

    /// Withdraws a quorum call, once it is decided, from the nodes that have not answered yet.
    ///
    /// Use it for expensive calls that change nothing at the servers. A server may take thousands of withdrawals at
    /// once for an attack and close the connection.
    pub fn cancel_rest(mut self) -> Self {
        self.cancel_rest = true;
        self
    }

    /// Makes a call that a handler makes independent of the call that the handler serves.
    ///
    /// Otherwise such a nested call ends at the deadline of the served call, if that is before its own, and is
    /// withdrawn when the caller of the served call gives up.
    pub fn independent(mut self) -> Self {
        self.is_independent = true;
        self
    }

    /// Lets quorum calls contact one quorum first, and others when it fails or is late; see [`Thrifty`].
    ///
    /// A method has to be declared for it: with `option idempotency_level = NO_SIDE_EFFECTS` or `IDEMPOTENT` in its proto. A
    /// quorum call of another method ends as [`NotIdempotent`](crate::errors::QuorumCallErrorKind::NotIdempotent), and is not
    /// sent; [the call's own `with_thrifty`](crate::QuorumCall::with_thrifty) does not compile for such a method.
    /// [`responses`](crate::AggregateCall::responses) and one-way calls go to all nodes in any case.
    pub fn with_thrifty(mut self, thrifty: &Thrifty) -> Self {
        self.thrifty = Some(thrifty.clone());
        self
    }

    /// Puts `interceptor` around the calls that have these options, inside of those that were added before; see
    /// [`ClientInterceptor`].
    pub fn with_interceptor(mut self, interceptor: impl ClientInterceptor) -> Self {
        self.interceptors.push(interceptor);
        self
    }

    // Not `timeout` and `metadata`: those have been setters, and programs use them.

    /// How long a call may take, if [`with_timeout`](Self::with_timeout) has set it.
    pub fn timeout_if_set(&self) -> Option<Duration> {
        self.timeout
    }

    /// What is sent along with a request, if [`with_metadata`](Self::with_metadata) has set it.
    pub fn metadata_if_set(&self) -> Option<&MetadataMap> {
        self.metadata.as_deref()
    }

    /// How calls go to some of the nodes first, if [`with_thrifty`](Self::with_thrifty) has set it.
    pub fn thrifty_if_set(&self) -> Option<&Thrifty> {
        self.thrifty.as_ref()
    }

    /// Whether [`cancel_rest`](Self::cancel_rest) was called.
    pub fn cancels_rest(&self) -> bool {
        self.cancel_rest
    }

    /// Whether [`independent`](Self::independent) was called.
    pub fn is_independent(&self) -> bool {
        self.is_independent
    }

    /// The deadline of a call that starts `now`.
    pub(crate) fn deadline(&self, now: Instant) -> Deadline {
        let own = Deadline::since(now, self.timeout);
        match self.served() {
            Some(served) => own.or_earlier(served.deadline()),
            None => own,
        }
    }

    /// When a call that starts now is withdrawn because it serves nobody any more.
    pub(crate) fn withdrawal(&self) -> Withdrawal {
        Withdrawal::with(self.served())
    }

    /// Whether a call that starts now would serve nobody.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.served().is_some_and(|served| served.is_abandoned())
    }

    /// The call that a call which starts now serves, if any.
    #[inline]
    fn served(&self) -> Option<Arc<dyn Served>> {
        match self.is_independent {
            true => None,
            false => nested::current(),
        }
    }
}

/// The setters for the options of a call that has not started. `$options` is where the call has them.
macro_rules! option_methods {
    (decided $($options:tt)+) => {
        option_methods!($($options)+);

        /// Withdraws the call, once it is decided, from the nodes that have not answered yet. See
        /// [`CallOptions::cancel_rest`](crate::CallOptions::cancel_rest).
        pub fn cancel_rest(mut self) -> Self {
            self.$($options)+ = self.$($options)+.cancel_rest();
            self
        }

        /// Contacts one quorum first, and others when it fails or is late; see [`Thrifty`](crate::Thrifty).
        ///
        /// It compiles only for methods with `option idempotency_level = NO_SIDE_EFFECTS` or `IDEMPOTENT` in their proto.
        pub fn with_thrifty(self, thrifty: &crate::Thrifty) -> Self
        where
            M: crate::rpc::Idempotent,
        {
            self.thrifty(thrifty)
        }

        /// The same for any method: a call of one that is not declared idempotent fails.
        #[doc(hidden)]
        pub fn thrifty(mut self, thrifty: &crate::Thrifty) -> Self {
            self.$($options)+ = self.$($options)+.with_thrifty(thrifty);
            self
        }
    };
    ($($options:tt)+) => {
        /// Ends the call `timeout` after it started, with `DeadlineExceeded` unless it has ended by then. The
        /// deadline travels to the servers as `grpc-timeout`. Without it a call waits as long as a node may answer.
        pub fn with_timeout(mut self, timeout: std::time::Duration) -> Self {
            self.$($options)+ = self.$($options)+.with_timeout(timeout);
            self
        }

        /// Sends `metadata` along with the request, in addition to that of the service's options. Its entries replace
        /// those with the same keys.
        pub fn with_metadata(mut self, metadata: tonic::metadata::MetadataMap) -> Self {
            self.$($options)+ = self.$($options)+.with_metadata(metadata);
            self
        }

        /// Makes a call that a handler makes independent of the call that the handler serves. See
        /// [`CallOptions::independent`](crate::CallOptions::independent).
        pub fn independent(mut self) -> Self {
            self.$($options)+ = self.$($options)+.independent();
            self
        }
    };
}

pub(crate) use option_methods;
