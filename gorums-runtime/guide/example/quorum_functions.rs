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
            let level = replies.len() as i32;
            let newest = replies.messages().max_by_key(|entry| entry.version)?.clone();
            Some(if replies.form(&self.quorums) {
                Correction::last(newest, level)
            } else {
                Correction::preliminary(newest, level)
            })
        }
    };
    (@follow) => {
        /// Needs a spec that observes progress, or it overlooks the end of a stream.
        fn follow_qf(
            &self,
            subscription: &Subscription,
            replies: &mut Replies<Entry>,
        ) -> Option<Correction<Entry>> {
            const RENEWAL: Duration = Duration::from_secs(5);

            // Keeping only each node's latest entry stays within the reply limit.
            let mut latest = std::collections::BTreeMap::new();
            latest.extend(replies.take_all());
            replies.extend(latest);

            let is_reached = |version| replies.form_with(&self.quorums, |entry| entry.version >= version);
            let reached = replies.messages().filter(|entry| is_reached(entry.version));
            if let Some(entry) = reached.max_by_key(|entry| entry.version).cloned() {
                let is_new = entry.version > subscription.after;
                if is_new || replies.done_waiting(RENEWAL) {
                    return Some(Correction::last(entry, 0));
                }
            }

            // No reply counts here, so this asks whether a quorum of the streams is open.
            if !replies.can_form(&self.quorums, |_| false) {
                return replies.give_up();
            }
            None
        }
    };
}
