//! The options that `gorums.proto` and `gorums_limits.proto` declare.

use prost_types::field_descriptor_proto::Type;

macro_rules! options {
    ($($option:ident = $name:literal,)*) => {
        /// A Gorums option.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum MethodOption {
            $($option,)*
        }

        impl MethodOption {
            /// All options, in the order of their declarations.
            pub(crate) const ALL: &[Self] = &[$(Self::$option,)*];

            /// Returns the option's name without the package.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Self::$option => $name,)*
                }
            }
        }
    };
}

options! {
    Qc = "qc",
    Correctable = "correctable",
    CorrectablePr = "correctable_pr",
    Multicast = "multicast",
    QcFuture = "qc_future",
    Rpc = "rpc",
    Unicast = "unicast",
    QuorumCall = "quorumcall",
    Async = "async",
    QfWithReq = "qf_with_req",
    QfWithProgress = "qf_with_progress",
    PerNodeArg = "per_node_arg",
    CustomReturnType = "custom_return_type",
    Ordered = "ordered",
    Concurrent = "concurrent",
    Lane = "lane",
    RemoteCall = "remotecall",
    Scatter = "scatter",
    CorrectableStream = "correctable_stream",
    MaxRequestBytes = "max_request_bytes",
    MaxReplyBytes = "max_reply_bytes",
}

impl MethodOption {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let mut options = Self::ALL.iter().copied();
        options.find(|option| option.name() == name)
    }

    /// Returns the option of which this one is another name, or else this one.
    pub(crate) fn canonical(self) -> Self {
        match self {
            Self::RemoteCall => Self::Rpc,
            Self::Scatter => Self::PerNodeArg,
            Self::CorrectableStream => Self::CorrectablePr,
            _ => self,
        }
    }

    /// Returns the type that the option's declaration must have.
    pub(crate) fn value_type(self) -> Type {
        match self {
            Self::CustomReturnType | Self::Lane => Type::String,
            Self::MaxRequestBytes | Self::MaxReplyBytes => Type::Uint32,
            _ => Type::Bool,
        }
    }
}

/// Returns the names of all Gorums options, without the package.
pub fn option_names() -> Vec<&'static str> {
    MethodOption::ALL
        .iter()
        .map(|option| option.name())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gorums_proto_declares_exactly_the_known_options() {
        let bodies = [crate::GORUMS_PROTO, crate::GORUMS_LIMITS_PROTO].map(|proto| {
            proto
                .split_once("extend google.protobuf.MethodOptions {")
                .unwrap()
                .1
        });
        let declared: Vec<_> = bodies
            .iter()
            .flat_map(|body| body.lines())
            .filter_map(|line| line.trim().split_once(" = "))
            .map(|(declaration, _)| declaration.rsplit(' ').next().unwrap())
            .collect();
        assert_eq!(declared, option_names());
    }
}
