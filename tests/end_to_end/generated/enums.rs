//! The accessors of enum fields, with numbers that the program does not know.

use gorums_runtime::prost::{Message, UnknownEnumValue};
use tests::golden::enum_getters::placeholders::{Shape, Size};
use tests::golden::enum_getters::{Collections, Color, Command, Mode, Names, Placeholders};
use tests::golden::enum_getters_proto2::{Defaults, Level, State};

const UNKNOWN: i32 = 77;
const ERROR: UnknownEnumValue = UnknownEnumValue(UNKNOWN);

#[test]
fn unknown_number_is_an_error_if_the_default_has_a_meaning() {
    let mut command = Command::decode(&[0x08, 77, 0x10, 77][..]).expect("a message");
    assert_eq!(command.try_mode(), Err(ERROR));
    assert_eq!(command.try_fallback(), Err(ERROR));

    command.set_mode(Mode::Write);
    command.set_fallback(Mode::Read);
    assert_eq!(command.try_mode(), Ok(Mode::Write));
    assert_eq!(command.try_fallback(), Ok(Mode::Read));
    assert_eq!(command.encode_to_vec(), [0x08, 1, 0x10, 0]);
}

#[test]
fn unknown_number_reads_as_a_default_without_a_meaning() {
    let message = Placeholders {
        color: UNKNOWN,
        maybe: Some(UNKNOWN),
        shape: UNKNOWN,
        size: UNKNOWN,
    };

    assert_eq!(message.color(), Color::Unspecified);
    assert_eq!(message.maybe(), Color::Unspecified);
    assert_eq!(message.shape(), Shape::Unknown);
    assert_eq!(message.size(), Size::Invalid);
}

#[test]
fn unknown_number_in_a_list_is_an_error() {
    let mut collections = Collections::default();
    collections.push_colors(Color::Red);
    assert_eq!(collections.try_colors(), Ok(vec![Color::Red]));

    collections.colors.push(UNKNOWN);
    assert_eq!(collections.try_colors(), Err(ERROR));
    assert_eq!(collections.encode_to_vec(), [0x0a, 2, 1, 77]);
}

#[test]
fn unknown_number_in_a_map_differs_from_a_missing_key() {
    let mut collections = Collections {
        by_name: [("a".to_owned(), UNKNOWN)].into(),
        ..Collections::default()
    };
    assert_eq!(collections.try_by_name("a"), Err(ERROR));
    assert_eq!(collections.try_by_name("b"), Ok(None));

    let previous = collections.insert_by_name("a".to_owned(), Color::Red);
    assert_eq!(previous, Some(Err(ERROR)));
    assert_eq!(collections.try_by_name("a"), Ok(Some(Color::Red)));

    assert_eq!(collections.insert_hashed(-1, Mode::Read), None);
    assert_eq!(collections.try_hashed(-1), Ok(Some(Mode::Read)));
    let entries: [&[u8]; 2] = [&[0x12, 5, 0x0a, 1, b'a', 0x10, 1], &[0x1a, 2, 0x08, 1]];
    assert_eq!(collections.encode_to_vec(), entries.concat());
}

#[test]
fn missing_fields_have_their_declared_defaults() {
    let defaults = Defaults::decode(&[][..]).expect("a message");

    assert_eq!(defaults.try_first(), Ok(Level::Low));
    assert_eq!(defaults.try_negative(), Ok(Level::Below));
    assert_eq!(defaults.try_unset(), Ok(Level::Low));
    assert_eq!(defaults.try_alias(), Ok(Level::High));
    assert_eq!(defaults.try_open(), Ok(State::Open));
    assert_eq!(defaults.placeholder(), Level::Unknown);
}

#[test]
fn required_and_repeated_fields_of_proto2_keep_their_encoding() {
    let message = Defaults {
        negative: 0,
        expanded: vec![1, 2],
        packed: vec![1, 2],
        ..Defaults::default()
    };

    let fields: [&[u8]; 4] = [
        &[0x08, 1],
        &[0x10, 0],
        &[0x38, 1, 0x38, 2],
        &[0x42, 2, 1, 2],
    ];
    assert_eq!(message.encode_to_vec(), fields.concat());
}

#[test]
fn debug_shows_names_and_unknown_numbers() {
    let command = Command {
        mode: Mode::Write.into(),
        fallback: Some(UNKNOWN),
        ..Command::default()
    };

    assert_eq!(
        format!("{command:?}"),
        "Command { mode: Write, fallback: Some(77), color: Unspecified, choice: None }"
    );
}

#[test]
fn getter_avoids_the_names_of_other_methods() {
    let names = Names {
        mode: UNKNOWN,
        try_mode: Some(true),
        from: Mode::Write.into(),
        ..Names::default()
    };

    assert!(names.try_mode());
    assert_eq!(names.try_mode_(), Err(ERROR));
    assert_eq!(names.try_from_(), Ok(Mode::Write));
    assert_eq!(names.try_into_(), Ok(Mode::Read));
    assert_eq!(names.try_type(), Ok(Mode::Read));
    assert_eq!(names.try_match(true), Ok(None));
}
