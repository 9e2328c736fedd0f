//! Validates combinations of method options and streaming.

use super::{CallType, Shape};
use crate::options::{MethodOption, MethodOptions};

/// A method before validation.
#[derive(Debug)]
pub(super) struct Declared<'a> {
    pub(super) options: &'a MethodOptions,
    pub(super) shape: Shape,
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
        // The other rules depend on the call type.
        let Some(call_type) = self.call_type() else {
            return vec![self.two_call_types()];
        };

        let mut broken = self.misplaced_modifiers(call_type);
        broken.extend(self.wrong_client_stream(call_type));
        broken.extend(self.wrong_server_stream(call_type));
        broken.extend(self.wrong_lane(call_type));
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

    /// Formats the option with which the method selects `call_type`.
    fn quoted(&self, call_type: CallType) -> Option<String> {
        let name = self.options.written_name(call_type.option()?)?;
        Some(format!("`gorums.{name}`"))
    }

    fn two_call_types(&self) -> String {
        let names: Vec<_> = self
            .call_types()
            .into_iter()
            .filter_map(|call_type| self.quoted(call_type))
            .collect();
        format!("{} are conflicting call types; keep only one", list(&names))
    }

    fn misplaced_modifiers(&self, call_type: CallType) -> Vec<String> {
        let has_custom_type = self.options.has(MethodOption::CustomReturnType);
        let has_function = call_type.has_quorum_function(has_custom_type);
        let mut broken = Vec::new();
        for option in [MethodOption::QfWithReq, MethodOption::CustomReturnType] {
            if self.options.has(option) && !has_function {
                broken.push(format!(
                    "`gorums.{}` requires a call type with a quorum function; \
                     add a call type such as `gorums.qc`, or remove it",
                    option.name()
                ));
            }
        }

        let is_one_way = matches!(call_type, CallType::Multicast | CallType::Unicast);
        if self.options.has(MethodOption::MaxReplyBytes) && is_one_way {
            broken.push(
                "`gorums.max_reply_bytes` has no effect on a one-way method; remove it".to_owned(),
            );
        }

        let has_many_nodes = call_type.is_quorum_call() || call_type == CallType::Multicast;
        if let Some(name) = self.options.written_name(MethodOption::PerNodeArg)
            && !has_many_nodes
        {
            broken.push(format!(
                "`gorums.{name}` requires a call to multiple nodes; \
                 add a call type such as `gorums.qc` or `gorums.multicast`, or remove it"
            ));
        }

        broken
    }

    fn wrong_lane(&self, call_type: CallType) -> Option<String> {
        const MAX_NAME_BYTES: usize = 32;

        let name = self.options.lane.as_ref()?;
        let has_valid_bytes = name
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'));
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !has_valid_bytes {
            return Some(format!(
                "`gorums.lane` has the invalid name {name:?}; \
                 use 1 to {MAX_NAME_BYTES} lower-case letters, digits, `_` or `-`"
            ));
        }

        let uses_tonic_client = call_type == CallType::Plain && self.shape.server_stream;
        uses_tonic_client.then(|| {
            "`gorums.lane` has no effect on a method that is called through tonic's client; \
             add `gorums.quorumcall`, or remove it"
                .to_owned()
        })
    }

    fn wrong_client_stream(&self, call_type: CallType) -> Option<String> {
        if !self.shape.client_stream || call_type.takes_client_stream() {
            return None;
        }
        let option = self.quoted(call_type)?;
        Some(format!(
            "{option} sends one request, but the method takes a stream; \
             remove `stream` before the request type, or use `gorums.multicast`"
        ))
    }

    fn wrong_server_stream(&self, call_type: CallType) -> Option<String> {
        let option = self.quoted(call_type)?;

        if self.shape.server_stream && !call_type.takes_server_stream() {
            let why = match call_type {
                CallType::Multicast | CallType::Unicast => "has no replies",
                CallType::Rpc => "takes one reply",
                _ => "takes one reply from each node",
            };
            let instead = match call_type {
                CallType::Multicast | CallType::Unicast => "",
                CallType::Rpc => ", or remove the option",
                _ => ", or use `gorums.quorumcall` or `gorums.correctable`",
            };
            return Some(format!(
                "{option} {why}, but the method returns a stream; \
                 remove `stream` before the reply type{instead}"
            ));
        }

        if !self.shape.server_stream && call_type == CallType::CorrectablePr {
            return Some(format!(
                "{option} requires a reply stream, but the method returns a single reply; \
                 write `returns (stream ...)`, or use `gorums.correctable`"
            ));
        }

        None
    }
}

/// Formats `names` as `a, b and c`.
fn list(names: &[String]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_violations_are_reported() {
        let options = MethodOptions {
            set: [
                MethodOption::Rpc,
                MethodOption::QfWithReq,
                MethodOption::CustomReturnType,
                MethodOption::PerNodeArg,
            ]
            .into(),
            custom_return_type: Some("M".to_owned()),
            ..MethodOptions::default()
        };
        let declared = Declared {
            options: &options,
            shape: Shape {
                client_stream: true,
                server_stream: true,
            },
        };
        assert_eq!(declared.broken_rules().len(), 5);
    }
}
