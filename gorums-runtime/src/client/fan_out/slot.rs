//! Passes replies from a call's untyped state machine to its typed owner, without an allocation.

use std::any::Any;

use prost::{DecodeError, Message};

use crate::wire::Payload;

/// A reply on the heap, where a user's future or a task needs to own it.
pub(crate) type AnyReply = Box<dyn Any + Send + Sync>;

/// Unwraps a reply of type `R`.
pub(crate) fn unbox<R: 'static>(reply: Box<dyn Any>) -> R {
    match reply.downcast() {
        Ok(reply) => *reply,
        Err(_) => unreachable!("the call's type fixes that of its values"),
    }
}

/// Storage for one reply. A fan-out fills it through [`AnySlot`], and the owner takes the reply.
pub(crate) struct Slot<R> {
    reply: Option<R>,
    decode: fn(Payload<'_>) -> Result<R, DecodeError>,
    encoded_len: fn(&R) -> usize,
}

impl<R> Slot<R> {
    /// Creates a slot for the replies of a method.
    pub(crate) fn for_messages() -> Self
    where
        R: Message + Default,
    {
        Self {
            reply: None,
            decode: |payload| R::decode(payload),
            encoded_len: R::encoded_len,
        }
    }

    /// Creates a slot for the results of a user's steps, which need not be messages.
    pub(crate) fn for_steps() -> Self {
        Self {
            reply: None,
            decode: |_| unreachable!("the call has sent no request"),
            encoded_len: |_| 0,
        }
    }

    /// Takes the reply that the fan-out has just reported.
    pub(crate) fn take(&mut self) -> R {
        self.reply.take().expect(IS_FILLED)
    }
}

const IS_FILLED: &str = "the fan-out has filled the slot";

/// A [`Slot`] of any type.
pub(crate) trait AnySlot: Send {
    fn decode(&mut self, payload: Payload<'_>) -> Result<(), DecodeError>;

    fn put(&mut self, reply: AnyReply);

    fn reply(&mut self) -> &mut (dyn Any + Send);

    fn encoded_len(&mut self) -> usize;

    fn take_boxed(&mut self) -> AnyReply;
}

impl<R: Send + Sync + 'static> AnySlot for Slot<R> {
    fn decode(&mut self, payload: Payload<'_>) -> Result<(), DecodeError> {
        self.reply = Some((self.decode)(payload)?);
        Ok(())
    }

    fn put(&mut self, reply: AnyReply) {
        self.reply = Some(unbox(reply));
    }

    fn reply(&mut self) -> &mut (dyn Any + Send) {
        self.reply.as_mut().expect(IS_FILLED)
    }

    fn encoded_len(&mut self) -> usize {
        (self.encoded_len)(self.reply.as_mut().expect(IS_FILLED))
    }

    fn take_boxed(&mut self) -> AnyReply {
        Box::new(self.take())
    }
}
