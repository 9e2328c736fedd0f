//! Programs that use the features added since 856d98c.

mod names;
mod notary;
mod public_items;

use gorums_runtime::errors::NodeError;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Context, Each};
use notary::Text;
use notary::notary_gorums::each_::NotaryHandle;
use notary::notary_gorums::{NotaryConfiguration, NotaryReplica, NotaryReplicaServer};

fn text(bytes: usize) -> Text {
    Text { text: "x".repeat(bytes) }
}

struct Replica;

impl NotaryReplica for Replica {
    async fn sign(&self, _: &Context, request: Text) -> Result<Text, Status> {
        Ok(request)
    }

    async fn hold(&self, _: &Context, _: Text) {
        std::future::pending().await
    }
}

fn servers(count: usize) -> Servers {
    Servers::start((0..count).map(|_| (NotaryReplicaServer::new(Replica), Link::new())))
}

#[tokio::test(start_paused = true)]
async fn steps_are_verified_and_messages_are_limited() {
    let manager = servers(3).client().connect().await.unwrap();
    let notaries = NotaryConfiguration::new(manager.configuration());
    let majority = gorums_quorum::Quorums::majority(notaries.nodes().map(|it| it.id()));
    let votes = notaries
        .each(async |notary: NotaryHandle| notary.sign(notary.sign(text(1)).await?).await)
        .verify(async |node, _: &Text| if node.get() == 1 { Err(Status::unauthenticated("forged")) } else { Ok(()) })
        .matching(&majority, |vote| vote.text.clone())
        .grace(|elapsed| elapsed);
    assert_eq!(votes.await.unwrap().len(), 2);

    let error = notaries.sign(text(10)).majority().await.unwrap_err();
    assert_eq!(error.agreed_cause(&majority, NodeError::code), Some(Code::OutOfRange));
}

#[test]
fn size_options_are_built_in() {
    let out = tempfile::tempdir().unwrap();
    gorums_build::configure().out_dir(out.path()).compile_protos(&["proto/notary.proto"], &["proto"]).unwrap();
}
