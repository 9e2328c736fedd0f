//! A cluster on `gorums-openraft` in the middle of its change to MessagePack.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gorums_openraft::{Encoding, Member};
use gorums_runtime::server::Groups;
use gorums_runtime::{System, testing};
use tokio::time::timeout;

use crate::raft_storage::{Storage, Types};

const GROUP: u64 = 1;

#[tokio::test(start_paused = true)]
async fn members_with_different_encodings_share_a_group() {
    let groups: Vec<Groups<Member<Types, Storage>>> = (0..2).map(|_| Groups::new()).collect();
    let served = groups.clone();
    let service = move |system: &System| gorums_openraft::service(&served[system.id().get() as usize - 1]);
    let systems = testing::systems(2, service).await.unwrap();

    let mut members = Vec::new();
    for ((id, groups), encoding) in systems.ids().zip(groups).zip([Encoding::MessagePack, Encoding::Postcard]) {
        let storage = Storage::default();
        let builder = Member::builder(&systems.system(id), GROUP, Default::default()).encoding(encoding);
        let member = Arc::new(builder.start(storage.clone(), storage).await.unwrap());
        groups.insert(GROUP, Arc::clone(&member));
        members.push(member);
    }

    members[0].raft.initialize(BTreeSet::from([1, 2])).await.unwrap();
    for (number, member) in (1..).zip(&members) {
        let written = timeout(Duration::from_secs(60), member.client_write(format!("{number}"))).await;
        assert_eq!(written.unwrap().unwrap(), number);
    }
}
