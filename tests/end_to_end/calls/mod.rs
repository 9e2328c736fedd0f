//! Two-way calls of every type, as their callers see them.

mod aggregate;
mod aliases;
mod busy_tasks;
mod cancellation;
mod correctable;
mod correctable_stream;
mod deadline;
mod encoding;
mod error_text;
mod faults;
mod groups;
mod may_be_handled;
mod metadata;
mod node_call;
mod order;
mod panicking_messages;
mod partial_failures;
mod per_node;
mod quorum_call;
mod quorums;
mod reverse_calls;
mod started_call;
mod streamed_replies;
mod upload_errors;
mod uploads;
