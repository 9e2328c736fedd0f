/// Implements the named `Storage` handlers, for a type with an `entries` field.
#[doc(hidden)]
#[macro_export]
macro_rules! guide_handlers {
    ($($method:ident)*) => { $($crate::guide_handlers! { @$method })* };
    (@hint) => { $crate::guide_handlers! { @one_way hint } };
    (@spread) => { $crate::guide_handlers! { @one_way spread } };
    (@write) => { $crate::guide_handlers! { @writes write } };
    (@write_shards) => { $crate::guide_handlers! { @writes write_shards } };
    (@write_future) => { $crate::guide_handlers! { @writes write_future } };
    (@get) => {
        async fn get(&self, _: &Context, key: Key) -> Result<Entry, Status> {
            let entry = Some(self.entries.get(&key)).filter(|entry| entry.version > 0);
            entry.ok_or_else(|| Status::not_found(format!("no entry {}", key.name)))
        }
    };
    (@one_way $method:ident) => {
        async fn $method(&self, _: &Context, entry: Entry) {
            self.entries.put(entry);
        }
    };
    (@writes $method:ident) => {
        async fn $method(&self, _: &Context, entry: Entry) -> Result<Ack, Status> {
            let new = self.entries.put(entry);
            Ok(Ack { new })
        }
    };
    (@history) => {
        async fn history(
            &self,
            _: &Context,
            key: Key,
            replies: &ReplySink<Entry>,
        ) -> Result<(), Status> {
            replies.send(self.entries.get(&key)).await
        }
    };
    (@$method:ident) => {
        async fn $method(&self, _: &Context, key: Key) -> Result<Entry, Status> {
            Ok(self.entries.get(&key))
        }
    };
}
