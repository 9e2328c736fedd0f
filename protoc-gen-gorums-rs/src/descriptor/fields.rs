//! Decodes a message's fields without a schema.

use prost::DecodeError;
// The primitives that prost's derived code uses.
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, key_len, skip_field};

/// A field value, classified by wire type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    Varint(u64),
    Bytes(&'a [u8]),
    /// The encoded fields of a group.
    Group(&'a [u8]),
    /// A fixed-width number. The generator needs the value of none.
    Fixed,
}

/// Returns the number and value of each field, in wire order.
pub(crate) fn read(mut bytes: &[u8]) -> Result<Vec<(u32, Value<'_>)>, DecodeError> {
    let mut fields = Vec::new();
    while !bytes.is_empty() {
        let (number, wire_type) = decode_key(&mut bytes)?;
        let start = bytes;
        skip_field(wire_type, number, &mut bytes, DecodeContext::default())?;
        let mut encoded = &start[..start.len() - bytes.len()];

        let value = match wire_type {
            WireType::Varint => Value::Varint(decode_varint(&mut encoded)?),
            WireType::LengthDelimited => {
                // Skip the length prefix.
                decode_varint(&mut encoded)?;
                Value::Bytes(encoded)
            }
            WireType::StartGroup => {
                // Drop the key that ends the group.
                Value::Group(&encoded[..encoded.len() - key_len(number)])
            }
            _ => Value::Fixed,
        };
        fields.push((number, value));
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_read_in_wire_order() {
        let bytes = [
            0x08, 0x96, 0x01, 0x12, 0x02, b'o', b'k', 0x1d, 1, 2, 3, 4, 0x08, 0x00,
        ];
        assert_eq!(
            read(&bytes),
            Ok(vec![
                (1, Value::Varint(150)),
                (2, Value::Bytes(b"ok")),
                (3, Value::Fixed),
                (1, Value::Varint(0)),
            ])
        );
    }

    #[test]
    fn groups_are_read_whole() {
        let bytes = [0x0b, 0x13, 0x08, 0x01, 0x14, 0x0c, 0x10, 0x05];
        assert_eq!(
            read(&bytes),
            Ok(vec![(1, Value::Group(&bytes[1..5])), (2, Value::Varint(5))])
        );
    }

    #[test]
    fn truncated_or_nonsensical_bytes_are_malformed() {
        for bytes in [
            &[0x08][..],
            &[0x12, 0x05, 1],
            &[0x0b],
            &[0x0c],
            &[0x0f],
            &[0x80; 11],
        ] {
            assert!(read(bytes).is_err(), "{bytes:?}");
        }
    }
}
