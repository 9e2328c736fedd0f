//! The client.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, TryStreamExt, stream};
use gorums_members::Views;
use gorums_runtime::Manager;
use gorums_service::{BoxError, Settings};

use crate::error::check_size;
use crate::proposer::Proposer;
use crate::proto::KeysRequest;
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::{Cause, Error};

/// The timeout of each call, unless the settings have one. An operation makes several calls.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of keys that a listing reads at once.
const MAX_PENDING_READS: usize = 16;

/// A client of the store. Clones share the connections, and may run operations at the same time.
///
/// Dropping an operation's future leaves its outcome [unknown](Error::OutcomeUnknown).
#[derive(Clone, Debug)]
pub struct Client(Arc<Proposer>);

impl Client {
    /// Creates a client, which connects at its first operation.
    ///
    /// # Errors
    ///
    /// If the settings cannot be used.
    pub async fn connect(mut settings: Settings) -> Result<Self, BoxError> {
        settings.timeout.get_or_insert(DEFAULT_TIMEOUT);
        let manager = settings.connect().await?;

        // Two programs that seed `fastrand` alike would draw the same id from it.
        let id = getrandom::u64().map_err(|error| error.to_string())?;
        Ok(Self::with_id(manager, id))
    }

    /// Creates a client for a simulation. No two clients may ever have the same `id`.
    pub fn with_id(manager: Manager, id: u64) -> Self {
        let acceptors = Views::new(manager, |nodes, options| {
            AcceptorsConfiguration::new(nodes).with_options(options)
        });
        Self(Arc::new(Proposer::new(acceptors, id)))
    }

    /// Returns the value of `key`. Each of its errors is [`Error::NotApplied`].
    pub async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        check_size(key, None).map_err(Error::NotApplied)?;
        self.0.read(key).await.map_err(Error::NotApplied)
    }

    /// Sets `key` to `value`.
    pub async fn put(&self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.0.set_if(key, Some(value), |_| true).await.map(drop)
    }

    /// Deletes `key`, and returns whether it had a value.
    pub async fn delete(&self, key: &[u8]) -> Result<bool, Error> {
        self.0.set_if(key, None, Option::is_some).await
    }

    /// Sets `key` to `new` if it has the `expected` value, and returns whether it had. `None` stands
    /// for a missing key.
    pub async fn cas(
        &self,
        key: &[u8],
        expected: Option<&[u8]>,
        new: Option<&[u8]>,
    ) -> Result<bool, Error> {
        self.0
            .set_if(key, new, |value| value.as_deref() == expected)
            .await
    }

    /// Returns the keys that start with `prefix`, in the order of their bytes, with their values.
    ///
    /// The result is no snapshot. It has each key that exists during the whole listing, and each pair
    /// has existed at some moment of the listing. Each of its errors is [`Error::NotApplied`].
    pub fn list(
        &self,
        prefix: &[u8],
    ) -> impl Stream<Item = Result<(Vec<u8>, Vec<u8>), Error>> + Send {
        let first = KeysRequest {
            start: prefix.to_vec(),
            end: end_of(prefix),
        };
        let pages = stream::try_unfold(Some(first), move |range| async move {
            let Some(range) = range else { return Ok(None) };
            let (keys, rest) = self.keys(range).await.map_err(Error::NotApplied)?;
            Ok(Some((stream::iter(keys.into_iter().map(Ok)), rest)))
        });

        let reads = pages.try_flatten().map_ok(move |key: Vec<u8>| async move {
            let value = self.get(&key).await?;
            Ok(value.map(|value| (key, value)))
        });
        reads
            .try_buffered(MAX_PENDING_READS)
            .try_filter_map(|pair| async { Ok(pair) })
    }

    /// Returns the first keys that a majority has in `range`, and the rest of that range.
    async fn keys(
        &self,
        range: KeysRequest,
    ) -> Result<(BTreeSet<Vec<u8>>, Option<KeysRequest>), Cause> {
        let keys = self
            .0
            .acceptors
            .call(|all| all.keys(range.clone()).cancel_rest().majority());
        let pages = keys.await?;

        // Beyond the shortest page, the keys would come from a minority.
        let next = pages.messages().filter_map(|page| page.next.clone()).min();
        let listed = pages.messages().flat_map(|page| page.keys.clone());
        let complete = listed.filter(|key| next.as_ref().is_none_or(|next| key < next));
        Ok((
            complete.collect(),
            next.map(|start| KeysRequest { start, ..range }),
        ))
    }
}

/// Returns the first key after all that start with `prefix`, if there is one.
fn end_of(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}
