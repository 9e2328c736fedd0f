//! Detects that a round trip through MessagePack has changed a value.
//!
//! MessagePack keeps numbers and texts, but not their Rust types. So `Some(None)` decodes as
//! `None`, and an `untagged` enum as its first variant that fits. The user's types need not
//! implement `PartialEq`, so the check compares the values as they report themselves to serde.

use std::fmt;

use serde::ser::{
    SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant,
};
use serde::{Serialize, Serializer};

/// Returns whether both values consist of the same types, names, numbers and lengths.
pub(crate) fn has_same_shape<T: Serialize>(original: &T, decoded: &T) -> bool {
    Shape::of(original) == Shape::of(decoded)
}

/// The sum of a value's numbers, the lengths of its texts, and the hashes of its types and names. A
/// sum ignores their order, which a hash map or set does not keep.
#[derive(Default, PartialEq)]
struct Shape(u64);

impl Shape {
    fn of(value: &impl Serialize) -> Result<Self, fmt::Error> {
        let mut shape = Self::default();
        value.serialize(&mut shape)?;
        Ok(shape)
    }

    /// Adds the FNV-1a hash of `name`. For the name of a type, the compiler computes that hash, so
    /// a long `Vec<u8>` stays cheap.
    #[inline]
    fn add(&mut self, name: &str) -> &mut Self {
        const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
        const PRIME: u64 = 0x100_0000_01b3;

        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(PRIME);
        self.0 = self.0.wrapping_add(name.bytes().fold(OFFSET_BASIS, step));
        self
    }
}

/// Implements the methods for values without parts. Each converts its value to a number.
macro_rules! scalars {
    ($($method:ident($value:ident: $type:ty) => $number:expr,)*) => {$(
        #[inline]
        fn $method(self, $value: $type) -> fmt::Result {
            self.add(stringify!($type));
            self.0 = self.0.wrapping_add($number);
            Ok(())
        }
    )*};
}

impl Serializer for &mut Shape {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_i8(value: i8) => value as u64,
        serialize_i16(value: i16) => value as u64,
        serialize_i32(value: i32) => value as u64,
        serialize_i64(value: i64) => value as u64,
        serialize_i128(value: i128) => value as u64,
        serialize_u8(value: u8) => value.into(),
        serialize_u16(value: u16) => value.into(),
        serialize_u32(value: u32) => value.into(),
        serialize_u64(value: u64) => value,
        serialize_u128(value: u128) => value as u64,
        serialize_f32(value: f32) => value.to_bits().into(),
        serialize_f64(value: f64) => value.to_bits(),
        serialize_bool(value: bool) => value.into(),
        serialize_char(value: char) => value.into(),
        serialize_str(value: &str) => value.len() as u64,
        serialize_bytes(value: &[u8]) => value.len() as u64,
    }

    fn serialize_none(self) -> fmt::Result {
        self.serialize_unit_struct("None")
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> fmt::Result {
        value.serialize(self.add("Some"))
    }

    fn serialize_unit(self) -> fmt::Result {
        self.serialize_unit_struct("()")
    }

    fn serialize_unit_struct(self, name: &str) -> fmt::Result {
        self.add(name);
        Ok(())
    }

    fn serialize_unit_variant(self, name: &str, _: u32, variant: &str) -> fmt::Result {
        self.add(name).add(variant);
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &str, value: &T) -> fmt::Result {
        value.serialize(self.add(name))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> fmt::Result {
        value.serialize(self.add(name).add(variant))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, fmt::Error> {
        Ok(self.add("[]"))
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, fmt::Error> {
        Ok(self.add("(,)"))
    }

    fn serialize_tuple_struct(self, name: &str, _: usize) -> Result<Self, fmt::Error> {
        Ok(self.add(name))
    }

    fn serialize_tuple_variant(
        self,
        name: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Self, fmt::Error> {
        Ok(self.add(name).add(variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, fmt::Error> {
        Ok(self.add("{}"))
    }

    fn serialize_struct(self, name: &str, _: usize) -> Result<Self, fmt::Error> {
        Ok(self.add(name))
    }

    fn serialize_struct_variant(
        self,
        name: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Self, fmt::Error> {
        Ok(self.add(name).add(variant))
    }
}

/// Implements the trait for a value with parts. Each method adds a part, and its `name` if any.
macro_rules! compound {
    ($trait:ident: $($method:ident($($name:ident)?)),*) => {
        impl $trait for &mut Shape {
            type Ok = ();
            type Error = fmt::Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($name: &str,)? part: &T) -> fmt::Result {
                $(self.add($name);)?
                part.serialize(&mut **self)
            })*

            fn end(self) -> fmt::Result {
                Ok(())
            }
        }
    };
}

compound!(SerializeSeq: serialize_element());
compound!(SerializeTuple: serialize_element());
compound!(SerializeTupleStruct: serialize_field());
compound!(SerializeTupleVariant: serialize_field());
compound!(SerializeMap: serialize_key(), serialize_value());
compound!(SerializeStruct: serialize_field(name));
compound!(SerializeStructVariant: serialize_field(name));
