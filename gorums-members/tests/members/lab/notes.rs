//! A second table of the lab's members, which a test uses directly.

use gorums_faults::Failure;
use gorums_members::{Merge, Table, Versioned};
use gorums_runtime::{Context, prost};

#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
pub(crate) struct Note {
    #[prost(string, tag = "1")]
    pub(crate) author: String,
    #[prost(uint64, tag = "2")]
    pub(crate) version: u64,
    #[prost(string, tag = "3")]
    pub(crate) text: String,
}

/// A [`Note`] in a program from before it had an author.
#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
pub(crate) struct EarlierNote {
    #[prost(uint64, tag = "2")]
    pub(crate) version: u64,
    #[prost(string, tag = "3")]
    pub(crate) text: String,
}

impl Versioned for Note {
    type Version = u64;

    fn version(&self) -> u64 {
        self.version
    }
}

impl Versioned for EarlierNote {
    type Version = u64;

    fn version(&self) -> u64 {
        self.version
    }
}

pub(crate) fn note(version: u64, text: &str) -> Note {
    Note {
        version,
        text: text.to_owned(),
        ..Note::default()
    }
}

/// One member's notes, with the context of a guarded handler at that member.
pub(crate) struct Notes {
    pub(crate) table: Table<Note>,
    pub(crate) context: Context,
}

impl Notes {
    /// Merges `note` at once. The future waits until it is durable.
    pub(crate) fn put(
        &self,
        key: &str,
        note: Note,
    ) -> impl Future<Output = Result<(), Failure>> + use<> {
        let merge = move |stored: &mut Note| stored.merge_with(&note);
        let durable = self.table.update(&self.context, key.to_owned(), merge);
        async { Ok(durable.await?) }
    }

    pub(crate) async fn get(&self, key: &str) -> Result<Note, Failure> {
        Ok(self.table.get(&self.context, key).await?)
    }

    pub(crate) async fn all(&self) -> Result<Vec<(Vec<u8>, Note)>, Failure> {
        let page = self.table.range(&self.context, b"", None, usize::MAX);
        Ok(page.await?.pairs)
    }
}
