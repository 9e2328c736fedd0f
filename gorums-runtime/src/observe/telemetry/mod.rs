//! The spans and events that calls emit to [tracing]. This page lists all their names.
//!
//! Without a subscriber, tracing costs a call a few atomic loads. The target of all spans and events is
//! `gorums_runtime`. Where OpenTelemetry's conventions for RPCs define a name, it is used.
//!
//! # Spans
//!
//! A call is a span of level `DEBUG`, from its start until it ends or is dropped, and so is a handler. The span is
//! current while the call is polled, so it contains the events of the call's nodes and whatever a quorum function logs.
//!
//! | span | of |
//! |---|---|
//! | `quorum_call` | [`QuorumCall`](crate::QuorumCall), also as a [handle](crate::calls::QuorumCallHandle), an [aggregation](crate::AggregateCall) or a [`Correctable`](crate::Correctable) |
//! | `responses` | [`Responses`](crate::calls::Responses) |
//! | `node_call` | [`NodeCall`](crate::NodeCall) |
//! | `multicast` | [`Multicast`](crate::Multicast), until each of its replicas has answered, or been sent the request on a stream |
//! | `unicast` | [`Unicast`](crate::Unicast), until its replica has answered |
//! | `handler` | a replica's handler of a call, while it runs. The spans of calls that it makes are inside it |
//!
//! | field | of | value |
//! |---|---|---|
//! | `otel.name` | all | the method and its service, such as `register.Register/Read` |
//! | `otel.kind` | all | `client`, or `server` for handlers |
//! | `rpc.system.name` | all | `grpc` |
//! | `rpc.system`, `rpc.service` | all | `grpc`, and the service, such as `register.Register`: names from older OpenTelemetry conventions |
//! | `rpc.method` | all | the same as `otel.name` |
//! | `gorums.configuration.id` | calls to several nodes | the configuration's id |
//! | `gorums.nodes` | calls to several nodes | the number of the configuration's nodes |
//! | `gorums.node.id`, `server.address`, `server.port` | calls to one node | the node |
//! | `gorums.deadline` | calls with a timeout | the timeout, such as `50ms` |
//! | `gorums.peer.id` | handlers | the id of the caller, if it is a member of the server's system |
//! | `gorums.outcome` | calls, once they end | see below |
//! | `rpc.response.status_code` | handlers that fail | the name of the status code, such as `NOT_FOUND` |
//! | `otel.status_code` | failures | `ERROR`. Of handlers, only codes that are the server's fault count, such as `INTERNAL` |
//! | `error.type` | the same | the outcome of the call, or the name of the handler's status code, as in the metrics |
//!
//! | outcome | how the call ended |
//! |---|---|
//! | `decided` | its quorum function decided; responses: their reader stopped reading |
//! | `incomplete`, `deadline_exceeded`, `closed`, `cancelled`, `panicked` | see [`QuorumCallErrorKind`](crate::errors::QuorumCallErrorKind) |
//! | `answered` | its node replied; responses: all nodes replied or failed |
//! | `sent` | one-way calls: the request was handed to the transport on all nodes |
//! | `failed` | one-way calls and calls to one node: with an error |
//! | `detached` | one-way calls: its caller detached it |
//! | `cancelled` | it was dropped |
//!
//! # Traces
//!
//! With the [interceptor](crate::interceptors) `TraceContext`, which needs the crate's feature `opentelemetry`, a handler's
//! span is a child of the span of the call that it serves, in the other process: calls carry the W3C trace context.
//!
//! # Events
//!
//! Each reply is an event of level `TRACE` with the message `reply`. Each failure of a node is an event of level
//! `DEBUG` with the message `failure`. If a node answers after the call was decided, its event is outside the call's
//! span.
//!
//! A member of a [`System`](crate::System) emits an event of level `INFO` when it is connected to a peer, with the message
//! `peer_connected`, and when that connection is lost, with the message `peer_lost`. If it stops with unfinished requests to
//! its peers, it emits an event of level `WARN` with the message `shutdown_incomplete`.
//!
//! A manager that [connects lazily](crate::ManagerBuilder::connect_lazy) emits an event of level `WARN` with the message
//! `node_name_unresolved` for each node without an id whose name cannot be resolved.
//!
//! If two nodes of a manager lead to the same server, it emits an event of level `WARN` with the message `nodes_share_server` for
//! each of them.
//!
//! A server whose client claims the id of a member that has a stream from another process emits an event of level
//! `WARN` with the message `node_id_claimed_again` and the fields `gorums.node.id` and `error`, which names both processes,
//! at most once a minute. The older process loses the id, tries again ever more rarely, and emits the same event.
//!
//! If a client claims the id of a member, and its certificate does not prove that, the server refuses it and emits an
//! event of level `WARN` with the message `node_id_refused`.
//!
//! A server emits an event of level `WARN` with the message `tls_handshake_failed` if a client's TLS handshake fails, if a
//! client connects without TLS to a server that uses it, or the other way round. Clients that say nothing are not
//! reported, because load balancers connect only to see whether the port is open.
//!
//! A server emits an event of level `ERROR` with the message `handler_panicked` and the fields `rpc.method` and `error` when
//! a handler panics.
//!
//! A server emits an event of level `WARN` with the message `handler_keeps_turn`, once per handler, if the handler has kept its
//! turn on a node stream for a second while other requests of the stream wait behind it. Such a handler should
//! call [`release`](crate::Context::release): if it waits for a peer whose own handler waits for one of these requests,
//! neither ever ends.
//!
//! A server emits an event of level `WARN` with the message `handler_blocks_thread` if a handler has run for 100 ms without
//! waiting. Other calls on its thread stood still meanwhile, and those that wait behind it on its node stream. If such a
//! stream handles several methods at once, the first time may pass unreported.
//!
//! A server emits `accept_failed` if it cannot accept connections, usually for lack of file descriptors, and
//! `connection_limit_reached` if it closes one because of [`max_connections`](crate::Server::max_connections). Each has the
//! level `WARN` and appears at most once a minute, with a `hint`, the `error` or the `limit`, and the `count` of occurrences
//! since the last such event.
//!
//! | field | value |
//! |---|---|
//! | `rpc.method` | of a handler that keeps its turn, or blocks its thread: its service and method |
//! | `gorums.peer.id`, `client.address`, `client.port` | of such a handler: the caller, as far as it is known; of a client that is refused: the id that it claims, and its address; of a failed handshake: the client's address |
//! | `gorums.waiting` | of such a handler: the number of requests that wait |
//! | `hint` | of a handler that keeps its turn, or blocks its thread: what to do |
//! | `gorums.node.id`, `server.address`, `server.port` | the node |
//! | `duration_us` | the time since the request was sent, or for which a handler has blocked, in microseconds, as a number |
//! | `rpc.grpc.status_code` | of a failure: the number of the status code |
//! | `error` | of a failure, or a lost peer: the message of the status; of a client that is refused: what its certificate proves; of a failed handshake: why, and what to do |

mod event;
mod span;

#[cfg(feature = "_tls-any")]
pub(crate) use event::claim_refused;
pub(crate) use event::{
    Throttle, accept_failed, blocked, claimed_again, connection_limit_reached, failed,
    handler_panicked, handshake_failed, kept_turn, micros, peer_connected, peer_lost, replied,
    same_server, shows_replies, shutdown_incomplete, unresolved,
};
pub(crate) use span::{CallSpan, handler_failed, handler_span};

const TARGET: &str = "gorums_runtime";
