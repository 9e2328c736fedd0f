//! The handlers of the table.

use std::sync::{Arc, Mutex};

use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, DetachedSink, ReplySink};

use crate::table::table_gorums::TableReplica;
use crate::table::{Query, Row};

/// The replica. Clones share its watches.
#[derive(Clone, Default)]
pub(crate) struct Replica {
    watches: Arc<Mutex<Vec<DetachedSink<Row>>>>,
}

impl Replica {
    pub(crate) fn end_watches(&self) {
        let mut watches = self.watches.lock().unwrap();
        watches.drain(..).for_each(DetachedSink::finish);
    }

    fn detach_watches(&self) -> Vec<DetachedSink<Row>> {
        let watches = self.watches.lock().unwrap();
        watches.iter().map(|watch| watch.detach()).collect()
    }
}

fn row(query: Query) -> Row {
    Row {
        data: vec![0; query.row_bytes as usize],
        number: query.number,
    }
}

impl TableReplica for Replica {
    async fn read(&self, _: &Context, query: Query) -> Result<Row, Status> {
        Ok(row(query))
    }

    async fn write(&self, _: &Context, query: Query) -> Result<Row, Status> {
        for watch in self.detach_watches() {
            // The watcher counts the events that it misses.
            let _ = watch.send(row(query)).await;
            watch.finish();
        }
        Ok(Row::default())
    }

    async fn scan(&self, _: &Context, query: Query, sink: &ReplySink<Row>) -> Result<(), Status> {
        for _ in 0..query.rows {
            sink.send(row(query)).await?;
        }
        Ok(())
    }

    async fn watch(&self, _: &Context, _: Query, sink: &ReplySink<Row>) -> Result<(), Status> {
        self.watches.lock().unwrap().push(sink.detach());
        Ok(())
    }
}
