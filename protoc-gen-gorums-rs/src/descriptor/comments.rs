//! Comments that are not UTF-8.

use prost::{DecodeError, Message};

use super::mirror;

/// Converts the comments in an encoded file descriptor to UTF-8, replacing invalid bytes.
/// protoc copies comments verbatim, but prost only decodes valid UTF-8.
pub(crate) fn in_utf8(descriptor: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut file = mirror::RawFile::decode(descriptor)?;

    let locations = file
        .source_code_info
        .iter_mut()
        .flat_map(|info| &mut info.location);
    for location in locations {
        let comments = location
            .leading_comments
            .iter_mut()
            .chain(&mut location.trailing_comments)
            .chain(&mut location.leading_detached_comments);
        for comment in comments {
            *comment = String::from_utf8_lossy(comment).into_owned().into_bytes();
        }
    }

    Ok(file.encode_to_vec())
}

#[cfg(test)]
mod tests {
    use prost_types::{DescriptorProto, FileDescriptorProto, FileOptions, SourceCodeInfo};

    use super::*;

    #[test]
    fn only_comments_are_changed() {
        let location = |comment: &str| prost_types::source_code_info::Location {
            path: vec![4, 0],
            span: vec![1, 2, 3],
            leading_comments: Some(comment.to_owned()),
            trailing_comments: Some("ü".to_owned()),
            leading_detached_comments: vec!["ü".to_owned()],
        };
        let file = |comment: &str| FileDescriptorProto {
            name: Some("a.proto".to_owned()),
            package: Some("a".to_owned()),
            dependency: vec!["b.proto".to_owned(), "c.proto".to_owned()],
            public_dependency: vec![1],
            weak_dependency: vec![0],
            message_type: vec![DescriptorProto::default(); 2],
            enum_type: vec![Default::default()],
            service: vec![Default::default()],
            extension: vec![Default::default()],
            options: Some(FileOptions::default()),
            source_code_info: Some(SourceCodeInfo {
                location: vec![location(comment)],
            }),
            syntax: Some("proto3".to_owned()),
        };

        let mut bytes = file("caf!").encode_to_vec();
        let letter = bytes.iter().position(|byte| *byte == b'!').unwrap();
        bytes[letter] = 0xe9;
        assert!(FileDescriptorProto::decode(&*bytes).is_err());

        let converted = in_utf8(&bytes).unwrap();
        assert_eq!(
            FileDescriptorProto::decode(&*converted),
            Ok(file("caf\u{fffd}"))
        );
    }
}
