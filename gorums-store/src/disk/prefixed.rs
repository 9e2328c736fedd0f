//! A backend for the keys of another that start with a prefix.

use std::sync::Arc;

use super::{Backend, Batch, Completion, DiskError, Pair};

#[derive(Debug)]
pub(super) struct Prefixed {
    pub(super) prefix: Vec<u8>,
    pub(super) whole: Arc<dyn Backend>,
}

impl Backend for Prefixed {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        let strip = |(key, value): Pair| Some((key.strip_prefix(&*self.prefix)?.to_vec(), value));
        Ok(self.whole.load()?.into_iter().filter_map(strip).collect())
    }

    fn commit(&self, mut batch: Batch, completion: Completion) {
        for (key, _) in &mut batch.changes {
            key.splice(..0, self.prefix.iter().copied());
        }
        self.whole.commit(batch, completion);
    }

    fn ready(&self, completion: Completion) {
        self.whole.ready(completion);
    }
}
