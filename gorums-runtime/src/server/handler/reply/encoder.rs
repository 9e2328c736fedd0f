//! Encodes replies and errors for a node stream.

use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

use crate::rpc::status::{never_ok, sendable};
use crate::rpc::{Deadline, Encode, MessageSize, MethodDescriptor};
use crate::wire::{CallId, END, GrpcFrame, MessageHeader, MethodName, Queue, ReplyTo, RpcStatus};

/// Encoder for the replies and errors of one node stream call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplyEncoder {
    pub(crate) call_id: u64,
    /// The caller's deadline, without the handler timeout.
    pub(crate) deadline: Deadline,
    pub(crate) method: &'static MethodDescriptor,
    pub(crate) max_message_size: MessageSize,
    /// Whether the client supports the protocol extensions.
    pub(crate) extended: bool,
}

impl ReplyEncoder {
    /// Returns the details that the queue needs to drop this call's replies.
    #[inline]
    pub(crate) fn reply_to(&self) -> ReplyTo {
        // The client reports the failure of a one-way call whenever it arrives.
        let deadline = self
            .deadline
            .instant()
            .filter(|_| !CallId::is_one_way(self.call_id));

        ReplyTo {
            call_id: CallId::received(self.call_id),
            deadline,
            is_streamed: self.method.streams_replies(),
        }
    }

    /// Encodes `reply` into `frame` and checks its size.
    #[inline(always)]
    pub(crate) fn reply(&self, reply: &dyn Encode, frame: &mut GrpcFrame) -> Result<(), Status> {
        self.header().write(reply, frame)?;
        if frame.as_slice().len() > self.max_message_size.max_bytes() {
            self.max_message_size.check("reply", reply.encoded_len())?;
        }
        Ok(())
    }

    /// Encodes an error reply. Returns `None` if there is nothing that can be sent.
    pub(crate) fn failure(self, status: &Status) -> Option<GrpcFrame> {
        // As in gRPC, this code is the normal end of a stream.
        if status.code() == Code::Ok && self.method.streams_replies() {
            return self.end();
        }
        self.failure_of(MethodName::Descriptor(self.method), status)
    }

    /// Encodes an error reply that names `method`, which the server may not know.
    pub(crate) fn failure_of(self, method: MethodName<'_>, status: &Status) -> Option<GrpcFrame> {
        let status = sendable(never_ok(status.clone()));
        let metadata = self.extended.then(|| utf8_entries(status.metadata()));
        let mut encoded = RpcStatus::from_status(&status);
        if self.extended {
            encoded.set_exact_details(status.details());
        }

        let header = MessageHeader {
            method: Some(method),
            status: Some(&encoded),
            metadata: metadata.as_ref(),
            ..self.final_header()
        };

        let frame = header.encode_empty().or_else(|_| {
            // The metadata exceeds the limits. Send the rest of the status without it.
            let bare = MessageHeader {
                metadata: None,
                ..header
            };
            bare.encode_empty()
        });
        frame.ok()
    }

    /// Enqueues an error reply.
    #[cold]
    pub(crate) fn refuse(self, status: &Status, queue: &Queue) {
        if let Some(frame) = self.failure(status) {
            queue.push_reply(&frame, self.reply_to());
        }
    }

    /// Encodes the end-of-stream marker. Returns `None` if the client does not support it.
    pub(crate) fn end(self) -> Option<GrpcFrame> {
        if !self.extended {
            return None;
        }
        self.final_header().encode_empty().ok()
    }

    /// Returns the header of the call's final message.
    fn final_header(self) -> MessageHeader<'static> {
        let ends = self.extended && self.method.streams_replies();
        MessageHeader {
            entry: ends.then_some((END, b"")),
            ..self.header()
        }
    }

    fn header(self) -> MessageHeader<'static> {
        MessageHeader {
            call_id: self.call_id,
            method: Some(MethodName::Descriptor(self.method)),
            ..MessageHeader::default()
        }
    }
}

/// Returns the entries of `metadata` that a node stream can carry.
fn utf8_entries(metadata: &MetadataMap) -> MetadataMap {
    let entries = metadata.as_ref().iter();
    let headers = entries
        .filter(|(_, value)| str::from_utf8(value.as_bytes()).is_ok())
        .map(|(key, value)| (key.clone(), value.clone()));
    MetadataMap::from_headers(headers.collect())
}

/// Encodes an error reply for a request that has no handler.
pub(crate) fn failure(
    call_id: u64,
    method: MethodName<'_>,
    status: &Status,
) -> Result<GrpcFrame, Status> {
    let status = RpcStatus::from_status(status);
    let header = MessageHeader {
        call_id,
        method: Some(method),
        status: Some(&status),
        ..MessageHeader::default()
    };
    header.encode_empty()
}
