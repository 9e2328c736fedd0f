//! Finds the head and the end among the bytes of a direct stream.

use bytes::{Buf, Bytes, BytesMut};

use super::fields::{FIELDS_FLAG, Fields, FieldsError};
use crate::rpc::{PREFIX_BYTES, decode_prefix};

/// A piece of a direct stream.
#[derive(Debug)]
pub(crate) enum Part {
    /// Length-prefixed messages. They may start and end anywhere in a message.
    Data(Bytes),
    /// A head or an end.
    Fields(Box<Fields>),
}

/// A parser that passes messages on as their bytes arrive, and so needs no limit for them.
#[derive(Debug)]
pub(crate) struct Parser {
    /// The bytes that have arrived, and are not passed on yet.
    pub(crate) input: BytesMut,
    /// The offset in `input` of the next prefix, which may be beyond its end.
    next_prefix: u64,
    max_header_bytes: usize,
}

impl Parser {
    pub(crate) fn new(max_header_bytes: usize) -> Self {
        Self {
            input: BytesMut::new(),
            next_prefix: 0,
            max_header_bytes,
        }
    }

    /// Returns the next part, or `None` if that needs more input.
    #[inline]
    pub(crate) fn next(&mut self) -> Result<Option<Part>, FieldsError> {
        if self.input.is_empty() {
            return Ok(None);
        }

        while let Some((flag, len)) = self.prefix()
            && flag != FIELDS_FLAG
        {
            self.next_prefix += PREFIX_BYTES as u64 + len as u64;
        }
        if self.next_prefix == 0 {
            return self.next_fields();
        }

        let len = self.next_prefix.min(self.input.len() as u64);
        self.next_prefix -= len;
        Ok(Some(Part::Data(self.input.split_to(len as usize).freeze())))
    }

    /// Returns the flag and the length in the next prefix, if all of it has arrived.
    #[inline]
    fn prefix(&self) -> Option<(u8, usize)> {
        let offset = usize::try_from(self.next_prefix).ok()?;
        decode_prefix(self.input.get(offset..)?)
    }

    /// Decodes the head or the end at the start of the input, if all of it has arrived.
    #[cold]
    fn next_fields(&mut self) -> Result<Option<Part>, FieldsError> {
        let Some((_, bytes)) = self.prefix() else {
            return Ok(None);
        };

        let max_bytes = self.max_header_bytes;
        if bytes > max_bytes {
            return Err(FieldsError::TooLarge { bytes, max_bytes });
        }
        let Some(message) = self.input[PREFIX_BYTES..].get(..bytes) else {
            return Ok(None);
        };

        let fields = Fields::decode(message, max_bytes)?;
        self.input.advance(PREFIX_BYTES + bytes);
        Ok(Some(Part::Fields(Box::new(fields))))
    }
}
