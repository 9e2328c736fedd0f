//! The parts of the descriptor messages that `prost_types` lacks.
//!
//! `prost_types` drops fields that it does not know: the extensions that hold custom options,
//! `debug_redact`, and everything that editions added. These messages read only those fields, from
//! the same bytes.

use prost::Message;

/// `google.protobuf.compiler.CodeGeneratorRequest`, with the descriptors still encoded.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Request {
    #[prost(string, repeated, tag = "1")]
    pub(crate) file_to_generate: Vec<String>,
    #[prost(string, tag = "2")]
    pub(crate) parameter: String,
    /// The version of protoc, still encoded. buf sends none.
    #[prost(bytes = "vec", optional, tag = "3")]
    pub(crate) compiler_version: Option<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "15")]
    pub(crate) proto_file: Vec<Vec<u8>>,
}

/// `google.protobuf.FileDescriptorSet`, with the descriptors still encoded.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct FileSet {
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub(crate) file: Vec<Vec<u8>>,
}

/// `google.protobuf.compiler.CodeGeneratorResponse`: the fields that editions added.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ResponseEditions {
    #[prost(int32, optional, tag = "3")]
    pub(crate) minimum_edition: Option<i32>,
    #[prost(int32, optional, tag = "4")]
    pub(crate) maximum_edition: Option<i32>,
}

/// `google.protobuf.FileDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct File {
    #[prost(message, repeated, tag = "4")]
    pub(crate) message_type: Vec<MessageType>,
    #[prost(message, repeated, tag = "5")]
    pub(crate) enum_type: Vec<EnumType>,
    #[prost(message, repeated, tag = "6")]
    pub(crate) service: Vec<Service>,
    #[prost(message, repeated, tag = "7")]
    pub(crate) extension: Vec<Field>,
    #[prost(message, optional, tag = "8")]
    pub(crate) options: Option<FileOptions>,
    #[prost(int32, tag = "14")]
    pub(crate) edition: i32,
    #[prost(string, repeated, tag = "15")]
    pub(crate) option_dependency: Vec<String>,
}

/// `google.protobuf.FileDescriptorProto`, reduced to its name.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct FileName {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
}

/// `google.protobuf.FileDescriptorProto`, with only the source information decoded.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct RawFile {
    #[prost(bytes = "vec", optional, tag = "1")]
    name: Option<Vec<u8>>,
    #[prost(bytes = "vec", optional, tag = "2")]
    package: Option<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "3")]
    dependency: Vec<Vec<u8>>,
    #[prost(int32, repeated, packed = "false", tag = "10")]
    public_dependency: Vec<i32>,
    #[prost(int32, repeated, packed = "false", tag = "11")]
    weak_dependency: Vec<i32>,
    #[prost(bytes = "vec", repeated, tag = "4")]
    message_type: Vec<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "5")]
    enum_type: Vec<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "6")]
    service: Vec<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "7")]
    extension: Vec<Vec<u8>>,
    #[prost(bytes = "vec", optional, tag = "8")]
    options: Option<Vec<u8>>,
    #[prost(message, optional, tag = "9")]
    pub(crate) source_code_info: Option<SourceCodeInfo>,
    #[prost(bytes = "vec", optional, tag = "12")]
    syntax: Option<Vec<u8>>,
    #[prost(int32, optional, tag = "14")]
    edition: Option<i32>,
    #[prost(bytes = "vec", repeated, tag = "15")]
    option_dependency: Vec<Vec<u8>>,
}

/// `google.protobuf.SourceCodeInfo`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SourceCodeInfo {
    #[prost(message, repeated, tag = "1")]
    pub(crate) location: Vec<Location>,
}

/// `google.protobuf.SourceCodeInfo.Location`, with comments in any encoding.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Location {
    #[prost(int32, repeated, tag = "1")]
    pub(crate) path: Vec<i32>,
    #[prost(int32, repeated, tag = "2")]
    pub(crate) span: Vec<i32>,
    #[prost(bytes = "vec", optional, tag = "3")]
    pub(crate) leading_comments: Option<Vec<u8>>,
    #[prost(bytes = "vec", optional, tag = "4")]
    pub(crate) trailing_comments: Option<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "6")]
    pub(crate) leading_detached_comments: Vec<Vec<u8>>,
}

/// `google.protobuf.DescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct MessageType {
    #[prost(message, repeated, tag = "2")]
    pub(crate) field: Vec<Field>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) nested_type: Vec<MessageType>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) enum_type: Vec<EnumType>,
    #[prost(message, repeated, tag = "6")]
    pub(crate) extension: Vec<Field>,
    #[prost(message, repeated, tag = "8")]
    pub(crate) oneof_decl: Vec<Oneof>,
    #[prost(message, optional, tag = "7")]
    pub(crate) options: Option<MessageOptions>,
}

/// `google.protobuf.FieldDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Field {
    /// The options, still encoded, because their extensions are declared in other descriptors.
    #[prost(bytes = "vec", tag = "8")]
    pub(crate) options: Vec<u8>,
}

impl Field {
    /// Returns the features set directly on this field.
    pub(crate) fn features(&self) -> Option<FeatureSet> {
        self.built_in_options().features
    }

    pub(crate) fn built_in_options(&self) -> FieldOptions {
        FieldOptions::decode(self.options.as_slice()).unwrap_or_default()
    }
}

/// `google.protobuf.FieldOptions`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct FieldOptions {
    #[prost(bool, tag = "16")]
    pub(crate) debug_redact: bool,
    #[prost(int32, tag = "17")]
    pub(crate) retention: i32,
    #[prost(message, optional, tag = "21")]
    features: Option<FeatureSet>,
}

/// `google.protobuf.EnumDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct EnumType {
    #[prost(message, repeated, tag = "2")]
    pub(crate) value: Vec<EnumValue>,
}

/// `google.protobuf.EnumValueDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct EnumValue {
    #[prost(int32, tag = "2")]
    pub(crate) number: i32,
    #[prost(message, optional, tag = "3")]
    pub(crate) options: Option<EnumValueOptions>,
}

/// `google.protobuf.EnumValueOptions`.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct EnumValueOptions {
    #[prost(bool, tag = "3")]
    pub(crate) debug_redact: bool,
}

/// `google.protobuf.OneofDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Oneof {
    #[prost(message, optional, tag = "2")]
    pub(crate) options: Option<OneofOptions>,
}

/// `google.protobuf.ServiceDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Service {
    #[prost(message, repeated, tag = "2")]
    pub(crate) method: Vec<Method>,
}

/// `google.protobuf.MethodDescriptorProto`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Method {
    /// The options, still encoded, because their extensions are declared in other descriptors.
    #[prost(bytes = "vec", tag = "4")]
    pub(crate) options: Vec<u8>,
}

/// Declares the options message of each element. The `features` field has a different number in
/// each.
macro_rules! options {
    ($($element:ident: $options:ident = $tag:tt,)*) => {$(
        #[doc = concat!("`google.protobuf.", stringify!($options), "`.")]
        #[derive(Clone, PartialEq, Message)]
        pub(crate) struct $options {
            #[prost(message, optional, tag = $tag)]
            pub(crate) features: Option<FeatureSet>,
        }

        impl $element {
            /// Returns the features set directly on this element.
            pub(crate) fn features(&self) -> Option<FeatureSet> {
                self.options.as_ref()?.features
            }
        }
    )*};
}

options! {
    File: FileOptions = "50",
    MessageType: MessageOptions = "12",
    Oneof: OneofOptions = "1",
}

/// `google.protobuf.FeatureSet`, reduced to the features that affect generated code.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct FeatureSet {
    #[prost(int32, optional, tag = "1")]
    pub(crate) field_presence: Option<i32>,
    #[prost(int32, optional, tag = "3")]
    pub(crate) repeated_field_encoding: Option<i32>,
    #[prost(int32, optional, tag = "5")]
    pub(crate) message_encoding: Option<i32>,
}
