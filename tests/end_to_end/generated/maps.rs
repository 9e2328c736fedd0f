//! The types of map fields.

use std::collections::HashMap;

use gorums_runtime::prost::Message;
use tests::golden::kitchen_sink::Everything;
use tests::golden::redaction::Shown;

#[test]
fn equal_maps_have_one_order_and_one_encoding() {
    let sent = Everything {
        colors: (0..100).rev().map(|key| (key, 1)).collect(),
        ..Everything::default()
    };
    let encoded = sent.encode_to_vec();

    let received = Everything::decode(&*encoded).expect("the same message");

    assert!(received.colors.keys().copied().eq(0..100));
    assert_eq!(received.encode_to_vec(), encoded);
}

#[test]
fn hash_map_field_is_encoded_and_decoded() {
    let sent = Shown {
        hashed: HashMap::from([("a".to_owned(), 1), ("b".to_owned(), 0)]),
        ..Shown::default()
    };

    assert_eq!(Shown::decode(&*sent.encode_to_vec()), Ok(sent));
}
