// The test of `export` in the chapter on streams, which includes this file.

/// A replica that exports one entry. The key's name selects how the export ends.
#[derive(Default)]
struct Exporter {
    entries: Entries,
}

impl StorageReplica for Exporter {
    handlers! {
        get read read_agreed collect collect_async read_correctable
        hint spread write write_shards write_future
    }

    async fn history(
        &self,
        ctx: &Context,
        key: Key,
        replies: &ReplySink<Entry>,
    ) -> Result<(), Status> {
        let mut entries = vec![Ok(entry("one", 1))];
        if key.name == "unreadable" {
            entries.push(Err(std::io::ErrorKind::NotFound.into()));
        }
        let entries = futures::stream::iter(entries).boxed();

        if key.name == "dropped" {
            let runtime = tokio::runtime::Builder::new_current_thread().build()?;
            let entered = runtime.enter();
            export(ctx, entries, replies);
            drop(entered);
            runtime.shutdown_background();
        } else {
            export(ctx, entries, replies);
        }
        Ok(())
    }
}

/// Returns the number of entries in the export of `name`.
async fn download(node: &StorageNode, name: &str) -> Result<usize, Status> {
    let key = Key { name: name.into() };
    let mut entries = node.client().history(key).await?.into_inner();

    let mut count = 0;
    while entries.message().await?.is_some() {
        count += 1;
    }
    Ok(count)
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let replicas = testing::replicas(1, |_| StorageReplicaServer::new(Exporter::default())).await?;
    let node = StorageConfiguration::new(replicas.configuration()).node(NodeId::new(1))?;

    for (name, expected) in [
        ("complete", Ok(1)),
        ("unreadable", Err(Code::NotFound)),
        ("dropped", Err(Code::Internal)),
    ] {
        let outcome = download(&node, name).await;
        assert_eq!(outcome.map_err(|status| status.code()), expected, "{name}");
    }
    Ok(())
}
