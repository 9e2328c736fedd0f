//! Descriptors for tests.

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use crate::descriptor::Sources;
use crate::model::Package;

pub(crate) fn file(name: &str, package: &str, imports: &[&str]) -> FileDescriptorProto {
    FileDescriptorProto {
        name: Some(name.to_owned()),
        package: Some(package.to_owned()),
        dependency: imports.iter().map(|name| (*name).to_owned()).collect(),
        syntax: Some("proto3".to_owned()),
        ..Default::default()
    }
}

pub(crate) fn message(name: &str, field: Vec<FieldDescriptorProto>) -> DescriptorProto {
    DescriptorProto {
        name: Some(name.to_owned()),
        field,
        ..Default::default()
    }
}

pub(crate) fn field(name: &str, field_type: Type) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(name.to_owned()),
        label: Some(Label::Optional.into()),
        r#type: Some(field_type.into()),
        ..Default::default()
    }
}

pub(crate) fn sources(files: &[FileDescriptorProto], to_generate: &[&str]) -> Sources {
    let files: Vec<_> = files.iter().map(Message::encode_to_vec).collect();
    let to_generate: Vec<_> = to_generate.iter().map(|name| (*name).to_owned()).collect();
    Sources::decode(&files, &to_generate).expect("descriptors")
}

/// Creates a package without files or services.
pub(crate) fn package(name: &str) -> Package<'static> {
    Package {
        name: name.to_owned(),
        files: Vec::new(),
        services: Vec::new(),
    }
}
