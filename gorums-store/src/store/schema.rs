//! The redb tables of all formats. Format 3 differs from format 2 only in its label.

use redb::{
    Database, ReadableDatabase, ReadableTable, TableDefinition, TableError, TypeName, Value,
};

use crate::{BoxError, Pair};

/// The records in format 1, which has no other table.
const FORMAT_1_RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("state");

pub(super) const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");

/// The label. It reuses the table name of format 1 so that an old program fails with a type
/// mismatch instead of starting empty.
pub(super) const LABEL: TableDefinition<'_, (), EncodedLabel> = TableDefinition::new("state");

/// Returns the encoded label, or `None` in format 1.
pub(super) fn read_label(database: &Database) -> Result<Option<Vec<u8>>, BoxError> {
    match database.begin_read()?.open_table(LABEL) {
        Ok(table) => {
            let label = table.get(())?.ok_or("the label is missing")?;
            Ok(Some(label.value().to_vec()))
        }
        Err(TableError::TableTypeMismatch { .. } | TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

pub(super) fn read_records(database: &Database) -> Result<Vec<Pair>, BoxError> {
    let mut pairs = Vec::new();
    visit_records(database, |key, value| {
        pairs.push((key.to_vec(), value.to_vec()))
    })?;
    Ok(pairs)
}

/// Calls `visit` with each key and its value.
pub(super) fn visit_records(
    database: &Database,
    mut visit: impl FnMut(&[u8], &[u8]),
) -> Result<(), BoxError> {
    let is_format_1 = read_label(database)?.is_none();
    let records = if is_format_1 {
        FORMAT_1_RECORDS
    } else {
        RECORDS
    };

    let table = match database.begin_read()?.open_table(records) {
        // Format 1 created the file first, and its table in a second step.
        Err(TableError::TableDoesNotExist(_)) if is_format_1 => return Ok(()),
        table => table?,
    };

    for pair in table.iter()? {
        let (key, value) = pair?;
        visit(key.value(), value.value());
    }
    Ok(())
}

/// Writes the label durably. The same transaction converts an empty or format 1 database to
/// format 2.
pub(super) fn write_label(database: &Database, label: &[u8]) -> Result<(), BoxError> {
    let is_format_1 = read_label(database)?.is_none();
    let transaction = database.begin_write()?;
    if is_format_1 {
        // An empty database has no table to rename. Opening the table creates it.
        transaction.open_table(FORMAT_1_RECORDS)?;
        transaction.rename_table(FORMAT_1_RECORDS, RECORDS)?;
    }

    transaction.open_table(LABEL)?.insert((), label)?;
    Ok(transaction.commit()?)
}

/// The value type of [`LABEL`]: bytes, under a type name that explains the mismatch to the user of
/// an old program.
#[derive(Debug)]
pub(super) struct EncodedLabel;

impl Value for EncodedLabel {
    type SelfType<'a> = &'a [u8];
    type AsBytes<'a> = &'a [u8];

    fn fixed_width() -> Option<usize> {
        None
    }

    fn from_bytes<'a>(data: &'a [u8]) -> &'a [u8]
    where
        Self: 'a,
    {
        data
    }

    fn as_bytes<'a, 'b: 'a>(value: &'a &'b [u8]) -> &'a [u8]
    where
        Self: 'b,
    {
        value
    }

    fn type_name() -> TypeName {
        // This text is part of the file format.
        TypeName::new("a format that this program does not know: use a newer one")
    }
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    #[test]
    fn migration_keeps_the_records_and_locks_out_format_1_programs() -> Result<(), BoxError> {
        let database = Database::builder().create_with_backend(InMemoryBackend::new())?;
        let transaction = database.begin_write()?;
        transaction
            .open_table(FORMAT_1_RECORDS)?
            .insert(&[1][..], &[2][..])?;
        transaction.commit()?;
        assert_eq!(read_records(&database)?, [(vec![1], vec![2])]);

        write_label(&database, b"label")?;
        assert_eq!(read_records(&database)?, [(vec![1], vec![2])]);
        let transaction = database.begin_write()?;
        let error = transaction.open_table(FORMAT_1_RECORDS).unwrap_err();
        assert!(error.to_string().contains("use a newer one"), "{error}");
        Ok(())
    }
}
