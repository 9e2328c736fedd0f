//! Reads and writes: the two phases.

use std::sync::atomic::{AtomicU64, Ordering};

use gorums_members::{CallError, Versioned, Views};
use gorums_runtime::{Manager, Replies};

use crate::flaw::Flaw;
use crate::proto::registers_gorums::RegistersConfiguration;
use crate::proto::{QueryRequest, StoreRequest, Stored, Tag};

/// The replicas of the current view. A call through it follows the changes of members.
pub type Replicas = Views<RegistersConfiguration>;

/// Returns the replicas of a cluster. The nodes of `manager` are only the seeds, from which a
/// client learns the view.
pub fn connect(manager: Manager) -> Replicas {
    Views::new(manager, |nodes, options| {
        RegistersConfiguration::new(nodes).with_options(options)
    })
}

/// A client of replicated registers.
///
/// ```no_run
/// use abd::Client;
/// use gorums_runtime::Manager;
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let seeds = ["10.0.0.1:4000", "10.0.0.2:4000"];
/// let manager = Manager::builder().addresses(seeds).cluster("demo").connect_lazy().await?;
/// let client = Client::new(7, abd::connect(manager));
/// client.write("greeting", "hello").await?;
/// assert_eq!(client.read("greeting").await?.as_deref(), Some("hello"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Client {
    /// Distinguishes this client's writes from those of all others.
    id: u64,
    replicas: Replicas,
    /// The highest tag number this client has issued. Keeps the tags of concurrent writes distinct.
    last_number: AtomicU64,
    flaw: Option<Flaw>,
}

/// An error from a read or a write.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No majority replied in time. A write may still take effect, now or later.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The maximum tag is already in use.
    #[error("the register {key:?} can no longer be written: its tag has reached the maximum")]
    NoGreaterTag {
        /// The register.
        key: String,
    },
}

impl Client {
    /// Creates a client. No other client, past or present, may write with the same `id`.
    pub fn new(id: u64, replicas: Replicas) -> Self {
        Self {
            id,
            replicas,
            last_number: AtomicU64::new(0),
            flaw: None,
        }
    }

    /// Injects a protocol bug, for tests.
    pub fn with_flaw(self, flaw: Option<Flaw>) -> Self {
        Self { flaw, ..self }
    }

    /// Reads a register. `None` if it was never written.
    ///
    /// # Errors
    ///
    /// [`ClientError::Call`].
    ///
    /// # Cancel safety
    ///
    /// A read has no effect if its future is dropped.
    pub async fn read(&self, key: &str) -> Result<Option<String>, ClientError> {
        let replies = self.query(key).await?;
        let newest = newest(&replies);

        let mut agreed = majority_has(&replies, &newest);
        if self.flaw == Some(Flaw::NoWriteBack) {
            agreed = true;
        }
        if !agreed {
            self.store(key, newest.clone()).await?;
        }

        Ok(newest.tag.map(|_| newest.value))
    }

    /// Writes a register.
    ///
    /// # Errors
    ///
    /// See [`ClientError`]. The write may have taken effect, or may later.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the write may take effect, now or later.
    pub async fn write(&self, key: &str, value: &str) -> Result<(), ClientError> {
        if self.flaw == Some(Flaw::NoQuery) {
            return self.write_after(0, key, value).await;
        }

        let newest = newest(&self.query(key).await?);
        let (seen, _) = newest.version();
        self.write_after(seen, key, value).await
    }

    /// Stores a value with a new tag whose number is above `seen`.
    async fn write_after(&self, seen: u64, key: &str, value: &str) -> Result<(), ClientError> {
        let tag = Tag {
            number: self
                .number_after(seen)
                .ok_or_else(|| ClientError::NoGreaterTag {
                    key: key.to_owned(),
                })?,
            writer: self.id,
        };
        let stored = Stored {
            tag: Some(tag),
            value: value.to_owned(),
        };

        self.store(key, stored).await?;
        Ok(())
    }

    /// Phase 1: queries a majority.
    async fn query(&self, key: &str) -> Result<Replies<Stored>, CallError> {
        let request = || QueryRequest {
            key: key.to_owned(),
        };
        if self.flaw == Some(Flaw::SmallQuorum) {
            let current = self.replicas.current().await?;
            return Ok(current.query(request()).threshold(1).await?);
        }

        self.replicas
            .call(|all| all.query(request()).majority())
            .await
    }

    /// Phase 2: stores a value at a majority.
    ///
    /// A change of members repeats only this call, with the same tag. A repeat of the whole write
    /// would choose a new tag, and could take effect twice.
    async fn store(&self, key: &str, stored: Stored) -> Result<(), CallError> {
        let request = || StoreRequest {
            key: key.to_owned(),
            stored: Some(stored.clone()),
        };
        self.replicas
            .call(|all| all.store(request()).majority())
            .await?;
        Ok(())
    }

    /// Returns a tag number above `seen` and above those of this client's other writes, or `None`
    /// on overflow.
    fn number_after(&self, seen: u64) -> Option<u64> {
        let next = |last: u64| last.max(seen).checked_add(1);
        let last = self
            .last_number
            .try_update(Ordering::Relaxed, Ordering::Relaxed, next);
        last.ok().and_then(next)
    }
}

/// Returns the value with the greatest tag.
fn newest(replies: &Replies<Stored>) -> Stored {
    let newest = replies.messages().max_by_key(|stored| stored.version());
    newest.cloned().unwrap_or_default()
}

/// Returns whether a majority of the call's view has replied with the tag of `value`.
fn majority_has(replies: &Replies<Stored>, value: &Stored) -> bool {
    replies.form_with(&replies.majority(), |stored| {
        stored.version() == value.version()
    })
}

#[cfg(test)]
mod tests {
    use gorums_runtime::testing::replies;

    use super::*;

    fn stored(number: u64, writer: u64, value: &str) -> Stored {
        Stored {
            tag: Some(Tag { number, writer }),
            value: value.to_owned(),
        }
    }

    #[test]
    fn newest_orders_by_number_then_writer() {
        let values = [
            stored(2, 1, "b"),
            stored(1, 9, "a"),
            stored(2, 3, "c"),
            stored(2, 3, "c"),
        ];
        assert_eq!(newest(&replies(5, values)), stored(2, 3, "c"));
    }

    #[test]
    fn majority_counts_the_silent_replicas() {
        let new = stored(2, 3, "c");
        let values = [stored(2, 1, "b"), new.clone(), new.clone()];
        assert!(majority_has(&replies(3, values.clone()), &new));
        assert!(!majority_has(&replies(5, values), &new));
    }

    #[test]
    fn replicas_agree_that_a_register_was_never_written() {
        let replies = replies(3, [Stored::default(), Stored::default()]);
        let newest = newest(&replies);
        assert_eq!(newest.tag, None);
        assert!(majority_has(&replies, &newest));
    }
}
