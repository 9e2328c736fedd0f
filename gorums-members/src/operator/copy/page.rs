//! The copy of one page, among the members of one majority.

use std::collections::{BTreeMap, BTreeSet};

use gorums_runtime::NodeId;
use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;

use super::calls::{ByMember, Failure, Members};
use crate::member::MAX_BUCKETS;
use crate::proto::{Digests, PageRequest, Pair, Pairs};

/// A page that each member of a majority has durably.
pub(super) struct Copied {
    /// The start of the next page, unless the table is complete.
    pub(super) next: Option<Vec<u8>>,
    pub(super) keys: u64,
    pub(super) transferred_bytes: usize,
}

/// Gives each member of a majority all the states that this majority has in `page`.
///
/// Each read may end the page earlier. Only the keys before the earliest end count as copied,
/// because some member has not shown the later ones.
pub(super) async fn copy(members: &Members, mut page: PageRequest) -> Result<Copied, Failure> {
    page.buckets = vec![true];
    let call = members.candidates()?.digest(page.clone());
    let mut digests = members.first_majority(call).await?;
    let majority: Vec<NodeId> = digests.keys().copied().collect();
    let mut transferred_bytes = size_of_all(&digests);
    page.keep_differences(&digests)?;

    // Beside a writer, most pages differ in a key or two.
    if page.has_differences() {
        page.buckets = vec![true; MAX_BUCKETS];
        digests = members.digest(&majority, page.clone()).await?;
        transferred_bytes += size_of_all(&digests);
        page.keep_differences(&digests)?;
    }

    if page.has_differences() {
        let scans = members.scan(&majority, page.clone()).await?;
        transferred_bytes += size_of_all(&scans);
        for (id, scan) in &scans {
            page.truncate(*id, scan.next.as_ref())?;
        }

        let lacking = page.lacking_pairs(scans);
        transferred_bytes += size_of_all(&lacking);
        members.merge(lacking).await?;
    }

    let keys = digests.values().map(|digest| digest.keys).max();
    Ok(Copied {
        next: page.end,
        keys: keys.unwrap_or_default(),
        transferred_bytes,
    })
}

impl PageRequest {
    /// Narrows the page to the buckets in which `digests` differ, and to the keys that all cover.
    fn keep_differences(&mut self, digests: &ByMember<Digests>) -> Result<(), Failure> {
        for (id, digest) in digests {
            if digest.hashes.len() != self.buckets.len() {
                return Err(malformed_reply(*id));
            }
            self.truncate(*id, digest.next.as_ref())?;
        }

        for (bucket, is_wanted) in self.buckets.iter_mut().enumerate() {
            let mut hashes = digests.values().map(|digest| digest.hashes[bucket]);
            let first = hashes.next();
            *is_wanted = hashes.any(|hash| Some(hash) != first);
        }
        Ok(())
    }

    fn has_differences(&self) -> bool {
        self.buckets.contains(&true)
    }

    /// Ends the page before `next`, if the member `id` has truncated its reply there.
    fn truncate(&mut self, id: NodeId, next: Option<&Vec<u8>>) -> Result<(), Failure> {
        let Some(next) = next else {
            return Ok(());
        };

        // The copy would never end.
        if *next <= self.start {
            return Err(malformed_reply(id));
        }
        if self.is_before_end(next) {
            self.end = Some(next.clone());
        }
        Ok(())
    }

    fn is_before_end(&self, key: &Vec<u8>) -> bool {
        self.end.as_ref().is_none_or(|end| key < end)
    }

    /// Returns the pairs that only other members have, for each member that lacks any.
    fn lacking_pairs(&self, scans: ByMember<Pairs>) -> ByMember<Pairs> {
        let mut owned: ByMember<BTreeSet<(&Vec<u8>, &Vec<u8>)>> = BTreeMap::new();
        for (id, scan) in &scans {
            let pairs = scan.pairs.iter().map(|pair| (&pair.key, &pair.state));
            let in_page = pairs.filter(|(key, _)| self.is_before_end(key));
            owned.insert(*id, in_page.collect());
        }
        let all: BTreeSet<_> = owned.values().flatten().copied().collect();

        let mut lacking = BTreeMap::new();
        for (id, own) in owned.iter().filter(|(_, own)| own.len() < all.len()) {
            let pairs = all.difference(own).map(|(key, state)| Pair {
                key: key.to_vec(),
                state: state.to_vec(),
            });
            let message = Pairs {
                prefix: self.prefix.clone(),
                pairs: pairs.collect(),
                next: None,
            };
            lacking.insert(*id, message);
        }
        lacking
    }
}

fn size_of_all<T: Message>(messages: &ByMember<T>) -> usize {
    messages.values().map(Message::encoded_len).sum()
}

fn malformed_reply(id: NodeId) -> Failure {
    Failure::Member(id, Status::internal("its reply does not fit the page"))
}
