//! The service through which an operator reads a member's tables, and merges states into them.

use std::sync::Arc;

use gorums_runtime::tonic::{Status, Streaming};
use gorums_runtime::{Context, ReplySink};
use twox_hash::XxHash3_128;

use super::Shared;
use crate::chunks::{self, Received};
use crate::proto::tables_gorums::TablesReplica;
use crate::proto::{
    Chunk, Digests, ListRequest, Merged, PageRequest, Pair, Pairs, TableList, TableSize,
};
use crate::table::{Access, Cut, States};

/// Bounds the time for which a page holds its table's lock.
pub(crate) const MAX_PAGE_BYTES: usize = 16 << 20;

pub(crate) const MAX_BUCKETS: usize = 256;

/// The refusal of an operator without a copy.
pub(crate) const HAS_OWN_STORAGE: &str = "it has its own storage instead of tables, so the operator \
    needs the program's copy; use `Operator::with_copy`, or open the member with `Member::with_tables`";

impl TablesReplica for Shared {
    async fn list(&self, ctx: &Context, _: ListRequest) -> Result<TableList, Status> {
        let mut tables = Vec::new();
        for table in self.tables_for(ctx)? {
            tables.push(TableSize {
                prefix: table.prefix.clone(),
                keys: table.access(ctx)?.len() as u64,
            });
        }
        Ok(TableList { tables })
    }

    async fn digest(&self, ctx: &Context, page: PageRequest) -> Result<Digests, Status> {
        let table = self.table_for(ctx, &page.prefix)?;
        page.check()?;

        let mut hashes = vec![0_u64; page.buckets.len()];
        let mut keys = 0;
        let (next, pending) = {
            let mut access = table.access(ctx)?;
            let next = page.visit(&mut access, |key, state| {
                let key_hash = hash(page.seed, key);
                let sum = &mut hashes[page.bucket_of(key_hash)];
                *sum = sum.wrapping_add(hash(key_hash, state));
                keys += 1;
            });
            (next, access.finish())
        };

        pending.durable().await?;
        Ok(Digests { hashes, next, keys })
    }

    async fn scan(
        &self,
        ctx: &Context,
        page: PageRequest,
        replies: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        let table = self.table_for(ctx, &page.prefix)?;
        page.check()?;

        let mut scanned = Pairs::default();
        let pending = {
            let mut access = table.access(ctx)?;
            scanned.next = page.visit(&mut access, |key, state| {
                if page.buckets[page.bucket_of(hash(page.seed, key))] {
                    scanned.pairs.push(Pair {
                        key: key.to_vec(),
                        state: state.to_vec(),
                    });
                }
            });
            access.finish()
        };

        pending.durable().await?;
        for chunk in chunks::split(&scanned) {
            replies.send(chunk).await?;
        }
        Ok(())
    }

    async fn merge(&self, ctx: &Context, mut requests: Streaming<Chunk>) -> Result<Merged, Status> {
        // Any other caller must not make the member hold a page.
        self.tables_for(ctx)?;

        let mut received = Received::default();
        let copied = loop {
            let chunk = requests.message().await?.ok_or_else(chunks::truncated)?;
            if let Some(pairs) = received.push(&chunk)? {
                break pairs;
            }
        };

        let table = self.table_for(ctx, &copied.prefix)?;
        let pending = {
            let mut access = table.access(ctx)?;
            for Pair { key, state } in copied.pairs {
                let stored = access.get(&key);
                if let Some(merged) = (table.merge)(stored.as_deref(), &state)? {
                    access.put(&key, merged);
                }
            }
            access.finish()
        };

        pending.durable().await?;
        Ok(Merged {})
    }
}

impl Shared {
    /// Returns the member's tables, if the caller is an operator.
    fn tables_for(&self, context: &Context) -> Result<&[Arc<States>], Status> {
        self.authorize(context)?;
        let tables = self.tables.as_deref();
        tables.ok_or_else(|| Status::failed_precondition(HAS_OWN_STORAGE))
    }

    fn table_for(&self, context: &Context, prefix: &[u8]) -> Result<&Arc<States>, Status> {
        let mut tables = self.tables_for(context)?.iter();
        tables
            .find(|table| table.prefix == prefix)
            .ok_or_else(|| Status::not_found("it lacks that table; upgrade its program"))
    }
}

impl PageRequest {
    fn check(&self) -> Result<(), Status> {
        if (1..=MAX_BUCKETS).contains(&self.buckets.len()) {
            return Ok(());
        }
        Err(Status::invalid_argument(format!(
            "a page must have 1 to {MAX_BUCKETS} buckets"
        )))
    }

    /// Visits the pairs of the page. Returns the start of the next page if this one is truncated.
    fn visit(
        &self,
        access: &mut Access<'_>,
        visit: impl FnMut(&[u8], &Arc<[u8]>),
    ) -> Option<Vec<u8>> {
        let max_bytes = self.max_bytes.min(MAX_PAGE_BYTES as u64) as usize;
        let cut = access.visit_page(&self.start, self.end.as_deref(), max_bytes, visit);
        cut.map(shortest_separator)
    }

    fn bucket_of(&self, key_hash: u64) -> usize {
        (key_hash % self.buckets.len() as u64) as usize
    }
}

/// Returns the shortest key that is greater than the last, and not greater than the next. Two whole
/// keys might not fit into a request.
fn shortest_separator(Cut { last, next }: Cut<'_>) -> Vec<u8> {
    let shared = last.iter().zip(next).take_while(|(a, b)| a == b).count();
    next[..=shared].to_vec()
}

fn hash(seed: u64, bytes: &[u8]) -> u64 {
    XxHash3_128::oneshot_with_seed(seed, bytes) as u64
}
