//! How a method is called.

use crate::options::MethodOption;

/// How a method is called. At most one of these options may be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallType {
    /// A call to one node, by default.
    Plain,
    /// A call to one node, by an explicit option.
    Rpc,
    /// One-way to one node.
    Unicast,
    /// One-way to all nodes.
    Multicast,
    /// A quorum call with a quorum function.
    Qc,
    /// Like `Qc`, but started immediately.
    QcFuture,
    /// A quorum call with intermediate results.
    Correctable,
    /// Like `Correctable`, with streamed replies.
    CorrectablePr,
    /// A quorum call whose caller aggregates.
    QuorumCall,
    /// Like `QuorumCall`, but started immediately.
    Async,
}

impl CallType {
    /// The call types that have an option.
    const WITH_OPTION: [(Self, MethodOption); 9] = [
        (Self::Rpc, MethodOption::Rpc),
        (Self::Unicast, MethodOption::Unicast),
        (Self::Multicast, MethodOption::Multicast),
        (Self::Qc, MethodOption::Qc),
        (Self::QcFuture, MethodOption::QcFuture),
        (Self::Correctable, MethodOption::Correctable),
        (Self::CorrectablePr, MethodOption::CorrectablePr),
        (Self::QuorumCall, MethodOption::QuorumCall),
        (Self::Async, MethodOption::Async),
    ];

    pub(crate) fn from_option(option: MethodOption) -> Option<Self> {
        let mut known = Self::WITH_OPTION.into_iter();
        known.find_map(|(call_type, known_option)| (known_option == option).then_some(call_type))
    }

    /// Returns the option that selects this call type.
    pub(crate) fn option(self) -> Option<MethodOption> {
        let mut known = Self::WITH_OPTION.into_iter();
        known.find_map(|(call_type, option)| (call_type == self).then_some(option))
    }

    /// Returns whether the result depends on replies from several nodes.
    pub(crate) fn is_quorum_call(self) -> bool {
        !matches!(
            self,
            Self::Plain | Self::Rpc | Self::Unicast | Self::Multicast
        )
    }

    /// Returns whether the quorum spec has a function for this call type.
    pub(crate) fn has_quorum_function(self, custom_return_type: bool) -> bool {
        match self {
            Self::QuorumCall | Self::Async => custom_return_type,
            _ => self.is_quorum_call(),
        }
    }

    /// Returns whether the request may be a stream.
    pub(crate) fn takes_client_stream(self) -> bool {
        matches!(self, Self::Plain | Self::Multicast)
    }

    /// Returns whether the reply may be a stream.
    pub(crate) fn takes_server_stream(self) -> bool {
        matches!(
            self,
            Self::Plain | Self::Correctable | Self::CorrectablePr | Self::QuorumCall
        )
    }
}
