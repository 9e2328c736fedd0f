/// Implements the named `Storage` quorum functions, for a type with a `quorums` field.
#[doc(hidden)]
#[macro_export]
macro_rules! guide_quorum_functions {
    ($($method:ident)*) => { $($crate::guide_quorum_functions! { @$method })* };
    (@read) => {
        fn read_qf(&self, replies: &mut Replies<Entry>) -> Option<Entry> {
            let is_quorum = replies.form(&self.quorums);
            is_quorum.then(|| replies.take_max_by_key(|entry| entry.version))?
        }
    };
    (@write) => {
        fn write_qf(&self, _: &Entry, replies: &mut Replies<Ack>) -> Option<Ack> {
            let new = replies.messages().all(|ack| ack.new);
            replies.form(&self.quorums).then_some(Ack { new })
        }
    };
    (@write_shards) => {
        /// Waits for all nodes, because a reader needs every shard.
        fn write_shards_qf(&self, replies: &mut Replies<Ack>) -> Option<Ack> {
            let all = Quorums::all(self.quorums.nodes().iter().copied());
            let new = replies.messages().all(|ack| ack.new);
            replies.form(&all).then_some(Ack { new })
        }
    };
    (@write_future) => {
        fn write_future_qf(&self, replies: &mut Replies<Ack>) -> Option<Ack> {
            let new = replies.messages().all(|ack| ack.new);
            replies.form(&self.quorums).then_some(Ack { new })
        }
    };
    (@read_agreed) => {
        fn read_agreed_qf(&self, replies: &mut Replies<Entry>) -> Option<Agreed> {
            if !replies.form(&self.quorums) {
                return None;
            }

            let newest = replies.messages().max_by_key(|entry| entry.version)?;
            let holders = replies.messages().filter(|entry| *entry == newest);
            Some(Agreed { entry: Some(newest.clone()), replicas: holders.count() as u32 })
        }
    };
    (@read_correctable) => {
        fn read_correctable_qf(&self, replies: &mut Replies<Entry>) -> Option<Correction<Entry>> {
            let level = replies.distinct_nodes() as i32;
            let newest = replies.messages().max_by_key(|entry| entry.version)?.clone();
            Some(if replies.form(&self.quorums) {
                Correction::last(newest, level)
            } else {
                Correction::preliminary(newest, level)
            })
        }
    };
}
