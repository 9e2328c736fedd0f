//! Tables: the state that an operator can copy without the program's help.

mod merge;
mod states;
mod tables;

use std::fmt;
use std::sync::Arc;

use gorums_runtime::Context;
use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;

pub use merge::{Merge, PaxosSlot, Versioned};
use states::Pending;
pub(crate) use states::{Access, Cut, States};
pub use tables::Tables;

/// The limit on a key and its encoded state. A copy has room for the merge of several such states.
const MAX_PAIR_BYTES: usize = 256 << 20;

const UNKNOWN_FIELDS_REMEDY: &str = "upgrade its program. If the fields were removed on purpose, \
    call `Tables::drop_unknown_fields` at all members";

/// A member's durable map from keys to states of the type `V`. Clones share the map.
///
/// [`Tables::open`] returns a table. It keeps all states in memory, and returns each only once it
/// is durable. A key that was never written has the default state. No key can be removed, because a
/// copy would bring it back, so mark a deleted key in its state.
///
/// Each method takes the context of a [guarded](crate::Member::guard) handler, and does its work
/// when it is called. Its future only waits for the disk. So an ordered handler can call
/// [`Context::release`] in between, and its updates share a sync with those of later requests.
///
/// # Errors
///
/// Each future fails with `FailedPrecondition` if the member had left the view of the handler's
/// call, with `Unavailable` if the disk has failed to write one of its states, and with `Internal`
/// if the handler is not guarded.
pub struct Table<V> {
    states: Arc<States>,
    survives_merges: fn(V, &V) -> bool,
}

/// The result of [`Table::range`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Page<V> {
    /// The keys and their states, ordered by the keys' bytes.
    pub pairs: Vec<(Vec<u8>, V)>,
    /// The first key of the next page, unless this page completes the range.
    pub next: Option<Vec<u8>>,
}

impl<V: Message + Clone + Default + PartialEq> Table<V> {
    /// Returns the state of `key`.
    ///
    /// # Errors
    ///
    /// See [`Table`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub fn get<K: AsRef<[u8]>>(
        &self,
        context: &Context,
        key: K,
    ) -> impl Future<Output = Result<V, Status>> + use<V, K> {
        once_durable(self.read(context, key.as_ref()))
    }

    /// Applies `change` to the state of `key`, and returns its result once that state is durable.
    ///
    /// `change` runs under the table's lock, so it must not use a table.
    ///
    /// # Errors
    ///
    /// See [`Table`]. These errors also leave the state as it was:
    ///
    /// * `Internal`, unless [merging](Merge) the old and the new state, in either order, gives the
    ///   new one, and the new one merged with itself is unchanged. A copy would undo or repeat any
    ///   other change.
    /// * `OutOfRange`, if the key and its encoded state exceed 256 MiB, or the state is nested too
    ///   deeply to be decoded.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change is still written.
    pub fn update<K: AsRef<[u8]>, F: FnOnce(&mut V) -> R, R>(
        &self,
        context: &Context,
        key: K,
        change: F,
    ) -> impl Future<Output = Result<R, Status>> + use<V, K, F, R> {
        once_durable(self.apply(context, key.as_ref(), change))
    }

    /// Returns the first page of the keys from `start` on, and before `end`. The page has at most
    /// `max_bytes` of keys and encoded states, but at least one pair if the range has any.
    ///
    /// # Errors
    ///
    /// See [`Table`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub fn range(
        &self,
        context: &Context,
        start: &[u8],
        end: Option<&[u8]>,
        max_bytes: usize,
    ) -> impl Future<Output = Result<Page<V>, Status>> + use<V> {
        once_durable(self.read_page(context, start, end, max_bytes))
    }

    fn read(&self, context: &Context, key: &[u8]) -> Result<(V, Pending), Status> {
        let mut access = self.states.access(context)?;
        let encoded = access.get(key);
        let pending = access.finish();

        Ok((decode(encoded.as_deref())?, pending))
    }

    fn apply<R>(
        &self,
        context: &Context,
        key: &[u8],
        change: impl FnOnce(&mut V) -> R,
    ) -> Result<(R, Pending), Status> {
        let mut access = self.states.access(context)?;
        let old: V = decode(access.get(key).as_deref())?;
        let mut new = old.clone();
        let result = change(&mut new);

        if !merge::are_equal(&old, &new) {
            access.put(key, self.encode_change(key, old, &new)?);
        }
        Ok((result, access.finish()))
    }

    /// Returns the encoding of `new`, if that state may take the place of `old`.
    fn encode_change(&self, key: &[u8], old: V, new: &V) -> Result<Vec<u8>, Status> {
        let table = &self.states;
        let bytes = key.len() + new.encoded_len();
        if bytes > MAX_PAIR_BYTES {
            return Err(Status::out_of_range(format!(
                "a key and its state may have {MAX_PAIR_BYTES} bytes in {table}, not {bytes}; \
                 spread the state over several keys"
            )));
        }

        if !(self.survives_merges)(old, new) {
            return Err(Status::internal(format!(
                "a copy would undo or repeat this update of {table}: merging the old and the new \
                 state must give the new one, in either order and repeatedly; raise the state's \
                 version or ballot with each change. With your own `Merge`, make the change with \
                 `merge_with`, or correct that function"
            )));
        }

        let encoded = new.encode_to_vec();
        match V::decode(encoded.as_slice()) {
            Ok(_) => Ok(encoded),
            Err(error) => Err(Status::out_of_range(format!(
                "the state could not be read from {table} again: {error}"
            ))),
        }
    }

    fn read_page(
        &self,
        context: &Context,
        start: &[u8],
        end: Option<&[u8]>,
        max_bytes: usize,
    ) -> Result<(Page<V>, Pending), Status> {
        let mut encoded = Vec::new();
        let mut access = self.states.access(context)?;
        let cut = access.visit_page(start, end, max_bytes, |key, state| {
            encoded.push((key.to_vec(), Arc::clone(state)));
        });
        let next = cut.map(|cut| cut.next.to_vec());
        let pending = access.finish();

        let mut pairs = Vec::with_capacity(encoded.len());
        for (key, state) in encoded {
            pairs.push((key, decode(Some(&state))?));
        }
        Ok((Page { pairs, next }, pending))
    }
}

async fn once_durable<T>(outcome: Result<(T, Pending), Status>) -> Result<T, Status> {
    let (value, pending) = outcome?;
    pending.durable().await?;
    Ok(value)
}

/// Decodes a state that the table has encoded, or returns that of an absent key.
fn decode<V: Message + Default>(encoded: Option<&[u8]>) -> Result<V, Status> {
    V::decode(encoded.unwrap_or_default())
        .map_err(|error| Status::internal(format!("cannot decode a stored state: {error}")))
}

/// Implements [`states::MergeEncoded`] for the type `V`.
fn merge_encoded<V: Merge<Rule>, Rule>(
    stored: Option<&[u8]>,
    received: &[u8],
) -> Result<Option<Vec<u8>>, Status> {
    let other: V = decode_whole(received)?;
    let Some(stored) = stored else {
        return Ok(Some(received.to_vec()));
    };

    let old: V = decode(Some(stored))?;
    let mut new = old.clone();
    new.merge_copy(&other);
    if merge::are_equal(&old, &new) {
        return Ok(None);
    }

    decode_whole::<V>(stored)?;
    Ok(Some(new.encode_to_vec()))
}

/// Decodes a state for a merge, which must not lose the fields that prost drops.
fn decode_whole<V: Message + Default>(encoded: &[u8]) -> Result<V, Status> {
    match V::decode(encoded) {
        Ok(state) if !has_dropped_fields(&state, encoded) => Ok(state),
        _ => Err(Status::unimplemented(format!(
            "a state has fields that this member does not know; {UNKNOWN_FIELDS_REMEDY}"
        ))),
    }
}

/// Returns whether `state` lacks fields of the bytes from which it was decoded.
fn has_dropped_fields(state: &impl Message, encoded: &[u8]) -> bool {
    state.encoded_len() < encoded.len()
}

impl<V> Clone for Table<V> {
    fn clone(&self) -> Self {
        Self {
            states: Arc::clone(&self.states),
            survives_merges: self.survives_merges,
        }
    }
}

impl<V> fmt::Debug for Table<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = self.states.prefix.escape_ascii().to_string();
        f.debug_struct("Table")
            .field("prefix", &prefix)
            .finish_non_exhaustive()
    }
}
