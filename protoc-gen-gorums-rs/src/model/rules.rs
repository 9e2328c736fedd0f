//! Validates combinations of method options and streaming.
//!
//! Advice must not lead to another error. A message therefore suggests a call type only if the
//! method would be valid with that type.

use super::{CallType, Shape};
use crate::options::{MethodOption, MethodOptions};

/// A method before validation.
#[derive(Debug)]
pub(super) struct Declared<'a> {
    pub(super) options: &'a MethodOptions,
    pub(super) shape: Shape,
    /// The options of the imported `gorums.proto`, which differ between Gorums versions.
    pub(super) available: &'a [MethodOption],
}

/// A mismatch between a call type and the rest of a method.
#[derive(Clone, Copy, Debug)]
enum Violation {
    NoQuorumFunction(MethodOption),
    ReplyLimitWithoutReply,
    PerNodeArgWithOneNode,
    RequestStream,
    ReplyStream,
    NoReplyStream,
    LaneWithTonicClient,
}

impl Declared<'_> {
    /// Returns the call type, or `None` if the options conflict.
    pub(super) fn call_type(&self) -> Option<CallType> {
        match self.call_types().as_slice() {
            [] => Some(CallType::Plain),
            [call_type] => Some(*call_type),
            [CallType::QuorumCall, CallType::Async] => Some(CallType::Async),
            _ => None,
        }
    }

    /// Returns an error message with a remedy for each violated rule.
    pub(super) fn broken_rules(&self) -> Vec<String> {
        let mut broken = Vec::new();
        let call_type = self.call_type().unwrap_or_else(|| self.best_call_type());
        if self.call_type().is_none() {
            broken.push(self.conflict(call_type));
        }

        for violation in self.violations(call_type) {
            let message = self.message(violation, call_type);
            broken.push(match self.alternative(violation, call_type) {
                Some(alternative) => format!("{message}, or {alternative}"),
                None => message,
            });
        }

        broken.extend(self.invalid_lane_name());
        broken
    }

    fn call_types(&self) -> Vec<CallType> {
        MethodOption::ALL
            .iter()
            .copied()
            .filter(|option| self.options.has(*option))
            .filter_map(CallType::from_option)
            .collect()
    }

    /// Returns the declared call type with the fewest violations.
    fn best_call_type(&self) -> CallType {
        self.call_types()
            .into_iter()
            .min_by_key(|call_type| self.violations(*call_type).len())
            .unwrap_or(CallType::Plain)
    }

    fn fits(&self, call_type: CallType) -> bool {
        self.violations(call_type).is_empty()
    }

    /// Returns the violations that the method would have with `call_type`.
    fn violations(&self, call_type: CallType) -> Vec<Violation> {
        let mut violations = Vec::new();

        let has_custom_type = self.options.has(MethodOption::CustomReturnType);
        for option in [
            MethodOption::QfWithReq,
            MethodOption::QfWithProgress,
            MethodOption::CustomReturnType,
        ] {
            if self.options.has(option) && !call_type.has_quorum_function(has_custom_type) {
                violations.push(Violation::NoQuorumFunction(option));
            }
        }

        let is_one_way = matches!(call_type, CallType::Multicast | CallType::Unicast);
        if self.options.has(MethodOption::MaxReplyBytes) && is_one_way {
            violations.push(Violation::ReplyLimitWithoutReply);
        }

        let has_many_nodes = call_type.is_quorum_call() || call_type == CallType::Multicast;
        if self.options.has(MethodOption::PerNodeArg) && !has_many_nodes {
            violations.push(Violation::PerNodeArgWithOneNode);
        }

        if self.shape.client_stream && !call_type.takes_client_stream() {
            violations.push(Violation::RequestStream);
        }
        if self.shape.server_stream && !call_type.takes_server_stream() {
            violations.push(Violation::ReplyStream);
        }
        if !self.shape.server_stream && call_type == CallType::CorrectablePr {
            violations.push(Violation::NoReplyStream);
        }

        let uses_tonic_client = call_type == CallType::Plain && self.shape.server_stream;
        if self.options.has(MethodOption::Lane) && uses_tonic_client {
            violations.push(Violation::LaneWithTonicClient);
        }

        violations
    }

    /// Describes `violation`, with the remedy that keeps the call type.
    fn message(&self, violation: Violation, call_type: CallType) -> String {
        let name = self.quoted_call_type(call_type);
        match violation {
            Violation::NoQuorumFunction(option) => format!(
                "{} requires a call type with a quorum function; remove it",
                self.quoted(option)
            ),
            Violation::ReplyLimitWithoutReply => {
                "`gorums.max_reply_bytes` has no effect on a one-way method; remove it".to_owned()
            }
            Violation::PerNodeArgWithOneNode => format!(
                "{} requires a call to multiple nodes; remove it",
                self.quoted(MethodOption::PerNodeArg)
            ),
            Violation::RequestStream => format!(
                "{name} sends one request, but the method takes a stream; \
                 remove `stream` before the request type"
            ),
            Violation::ReplyStream => {
                let why = match call_type {
                    CallType::Multicast | CallType::Unicast => "has no replies",
                    CallType::Rpc => "takes one reply",
                    _ => "takes one reply from each node",
                };
                format!(
                    "{name} {why}, but the method returns a stream; \
                     remove `stream` before the reply type"
                )
            }
            Violation::NoReplyStream => format!(
                "{name} requires a reply stream, but the method returns a single reply; \
                 write `returns (stream ...)`"
            ),
            Violation::LaneWithTonicClient => {
                "`gorums.lane` has no effect on a method that is called through tonic's client; \
                 remove it"
                    .to_owned()
            }
        }
    }

    /// Returns the remedy that changes the call type, if a similar type makes the method valid.
    fn alternative(&self, violation: Violation, call_type: CallType) -> Option<String> {
        use CallType::{
            Async, Correctable, Multicast, Plain, Qc, QcFuture, QuorumCall, Rpc, Unicast,
        };

        let similar: &[CallType] = match (violation, call_type) {
            (Violation::RequestStream | Violation::ReplyStream, Rpc) => {
                return self.fits(Plain).then(|| "remove the option".to_owned());
            }
            (Violation::NoQuorumFunction(_), _) if self.shape.server_stream => &[Correctable],
            (Violation::NoQuorumFunction(_), Async) => &[QcFuture],
            (Violation::NoQuorumFunction(_), _) => &[Qc, QuorumCall],
            (Violation::PerNodeArgWithOneNode, Unicast) | (Violation::RequestStream, _) => {
                &[Multicast]
            }
            (Violation::PerNodeArgWithOneNode, _) => &[Qc, QuorumCall, Multicast],
            (Violation::ReplyStream, Multicast | Unicast)
            | (Violation::ReplyLimitWithoutReply, _) => &[],
            (Violation::ReplyStream, _) => &[QuorumCall, Correctable],
            (Violation::NoReplyStream, _) => &[Correctable],
            (Violation::LaneWithTonicClient, _) => &[QuorumCall],
        };

        let names: Vec<String> = similar
            .iter()
            .filter(|other| self.fits(**other))
            .filter_map(|other| other.option())
            .filter(|option| self.available.contains(option))
            .map(|option| self.quoted(option))
            .collect();
        let action = match call_type {
            Plain => "add",
            _ => "change the call type to",
        };
        (!names.is_empty()).then(|| format!("{action} {}", list(&names, "or")))
    }

    fn conflict(&self, best: CallType) -> String {
        let call_types = self.call_types();
        let names: Vec<String> = call_types
            .iter()
            .map(|call_type| self.quoted_call_type(*call_type))
            .collect();
        let names = list(&names, "and");

        let kept = if call_types.iter().all(|call_type| self.fits(*call_type)) {
            "one".to_owned()
        } else {
            self.quoted_call_type(best)
        };
        format!("{names} are conflicting call types; keep only {kept}")
    }

    fn invalid_lane_name(&self) -> Option<String> {
        const MAX_NAME_BYTES: usize = 32;

        let name = self.options.lane.as_ref()?;
        let has_valid_bytes = name
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'));
        if (1..=MAX_NAME_BYTES).contains(&name.len()) && has_valid_bytes {
            return None;
        }

        Some(format!(
            "`gorums.lane` has the invalid name {name:?}; \
             use 1 to {MAX_NAME_BYTES} lower-case letters, digits, `_` or `-`"
        ))
    }

    /// Formats `option`, under its alias if the method uses one.
    fn quoted(&self, option: MethodOption) -> String {
        let name = self.options.written_name(option).unwrap_or(option.name());
        format!("`gorums.{name}`")
    }

    fn quoted_call_type(&self, call_type: CallType) -> String {
        self.quoted(call_type.option().unwrap_or(MethodOption::Rpc))
    }
}

/// Formats `names` as `a, b and c`, or with another `conjunction`.
fn list(names: &[String], conjunction: &str) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => {
            format!("{} {conjunction} {last}", first.join(", "))
        }
        _ => names.join(", "),
    }
}

#[cfg(test)]
mod tests;
