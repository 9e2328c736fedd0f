//! Members on real files and sockets: backups, outdated files, and addresses.

mod operators;
mod site;
mod witnesses;

use std::fs;
use std::os::unix::fs::symlink;

use gorums_faults::Failure;
use gorums_members::{Operator, RestoreOptions};
use gorums_runtime::Manager;
use gorums_runtime::status::ClusterStatus;
use gorums_store::StoreError;
use tokio::time::timeout;

use crate::lab::{assert_fails, ids};
use crate::proposer;
use site::{CLUSTER, SYSTEM, Site, TIMEOUT, addresses};

#[tokio::test(flavor = "multi_thread")]
async fn three_files_of_five_are_restored_and_the_others_replaced() -> Result<(), Failure> {
    let mut original = Site::founded(5).await?;
    let before = original.client().await?.view().await?;
    let mut site = original.back_up().await;

    let restored = site.restore(&[1, 3, 5], false)?;
    assert!(
        restored.to_string().contains("member 2 has no file"),
        "{restored}"
    );
    let view = restored.view().unwrap();
    assert_eq!(ids(view), [1, 2, 3, 4, 5]);
    assert_ne!(view.epoch(), before.epoch());

    // The file that was left out neither counts nor joins.
    site.start([1, 3, 5]).await?;
    site.listed().await;
    site.start([2]).await?;
    assert_fails(site.replace(2).await, "empty directory");
    assert_eq!(site.read().await?, 1);

    site.stop([2]).await;
    for id in [2, 4] {
        fs::remove_file(site.path(id))?;
        site.start([id]).await?;
        site.replace(id).await?;
    }
    site.stop([1, 3]).await;
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_that_a_restore_has_left_out_is_not_listed() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;
    site.restore(&[1, 3], false)?;

    site.start(1..=3).await?;
    timeout(TIMEOUT, site.members[&2].member.unlisted()).await?;
    timeout(TIMEOUT, site.members[&1].member.listed()).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn minority_is_restored_only_on_request() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.replace(2).await?;
    let mut site = site.back_up().await;

    let file = fs::read(site.path(2))?;
    assert_fails(
        site.restore(&[2], false),
        "members 1, 3, or pass --accept-lost-writes",
    );
    assert!(fs::read(site.path(2))? == file);

    let restored = site.restore(&[2], true)?;
    assert_eq!(ids(restored.view().unwrap()), [2]);
    assert!(restored.to_string().contains("--start-alone"), "{restored}");

    site.starts_alone = true;
    site.start([2]).await?;
    site.listed().await;
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_restore_can_be_repeated() -> Result<(), Failure> {
    let mut original = Site::founded(3).await?;
    let mut site = original.back_up().await;

    // Two attempts, which have written only the first two files, and then only the first.
    for unwritten in [&[3][..], &[2, 3]] {
        let files: Vec<_> = unwritten
            .iter()
            .map(|id| (site.path(*id), fs::read(site.path(*id))))
            .collect();
        site.restore(&[1, 2, 3], false)?;
        for (path, content) in files {
            fs::write(path, content?)?;
        }
    }

    let restored = site.restore(&[1, 2, 3], false)?;
    site.start(1..=3).await?;
    site.listed().await;
    for running in site.members.values() {
        assert_eq!(running.member.view().as_ref(), restored.view());
    }
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_refuses_two_clusters_and_a_missing_address() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?.back_up().await;
    let other = Site::founded(3).await?.back_up().await;

    let last = site.peers.pop().unwrap();
    assert_fails(site.restore(&[1, 2, 3], false), "it lacks member 3");

    site.peers.push(last);
    fs::copy(other.path(3), site.path(3))?;
    assert_fails(
        site.restore(&[1, 2, 3], false),
        "another `init` or `restore`",
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_a_file_from_before_its_first_view_is_caught() -> Result<(), Failure> {
    let mut site = Site::new(3);
    site.start([3]).await?;
    site.stop([3]).await;
    let snapshot = fs::read(site.path(3))?;

    site.start(1..=3).await?;
    site.init().await?;
    site.listed().await;
    // A start is recorded by the time that the member serves.
    site.stop([3]).await;
    site.start([3]).await?;
    site.listed().await;

    site.stop([3]).await;
    fs::write(site.path(3), snapshot)?;
    site.start([3]).await?;
    let error = site.members[&3].running.ready().await.unwrap_err();
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_from_before_a_lone_member_grew_does_not_serve() -> Result<(), Failure> {
    let mut site = Site::new(2);
    let both = site.peers.clone();
    site.peers.truncate(1);
    site.start([1]).await?;
    site.init().await?;
    site.stop([1]).await;
    let snapshot = fs::read(site.path(1))?;

    site.starts_alone = true;
    site.start([1]).await?;
    site.starts_alone = false;
    site.peers = both.clone();
    site.start([2]).await?;
    site.replace(2).await?;
    site.stop([1]).await;
    site.start([1]).await?;
    site.listed().await;
    site.stop([1, 2]).await;

    fs::write(site.path(1), snapshot)?;
    site.peers.truncate(1);
    site.start([1]).await?;
    assert_fails(site.read().await, "waits for other members");

    // Member 1 does not know member 2, which greets it.
    site.peers = both;
    site.start([2]).await?;
    let error = site.members[&1].running.ready().await.unwrap_err();
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_whose_view_is_gone_checks_its_file_with_the_new_members() -> Result<(), Failure> {
    let mut site = Site::new(4);
    let all = site.peers.clone();
    site.peers.truncate(3);
    site.start(1..=3).await?;
    site.init().await?;
    site.listed().await;
    site.stop([1]).await;

    // Only member 4 can tell member 1 the view, and accept its file.
    site.peers = all;
    site.start([4]).await?;
    site.replace(4).await?;
    site.stop([2, 3]).await;
    site.start([1]).await?;
    site.listed().await;
    assert_eq!(ids(&site.members[&1].member.view().unwrap()), [1, 2, 3, 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_disk_that_returns_is_not_listed() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop([2]).await;
    let original = fs::read(site.path(2))?;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    site.replace(2).await?;
    site.listed().await;

    site.stop([2]).await;
    fs::write(site.path(2), original)?;
    site.start([2]).await?;
    let member = &site.members[&2].member;
    tokio::select! {
        biased;
        () = member.listed() => Err("the replaced disk is listed".into()),
        () = member.unlisted() => Ok(()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn view_never_gets_the_address_of_an_operators_tunnel() -> Result<(), Failure> {
    let mut site = Site::new(3);
    site.start(1..=3).await?;
    let mut tunnels = Vec::new();
    for id in 1..=3 {
        let tunnel = site.dir.path().join(format!("tunnel-{id}.sock"));
        symlink(format!("{id}.sock"), &tunnel)?;
        tunnels.push((id, format!("unix:{}", tunnel.display())));
    }
    let operator = async || {
        let manager = Manager::builder().nodes(tunnels.clone()).cluster(CLUSTER);
        let manager = manager.default_timeout(TIMEOUT).connect_lazy().await;
        Operator::new(proposer::connect(manager.unwrap()))
    };

    assert_eq!(addresses(&operator().await.init().await?), site.peers);
    site.listed().await;
    site.stop([2]).await;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    let through_tunnel = operator().await.replace(2, Some(&tunnels[1].1)).await;
    assert_fails(through_tunnel, "member 2 lists itself at");
    assert_eq!(
        addresses(&operator().await.replace(2, None).await?),
        site.peers
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_member_counts_after_replace_and_keeps_its_new_address() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    let old_list = site.manager().connect_lazy().await?;
    let operator = Operator::new(proposer::connect(old_list));
    site.stop([2]).await;
    site.peers[1].1 += ".moved";
    site.start([2]).await?;

    timeout(TIMEOUT, site.members[&2].member.unlisted()).await?;
    assert_fails(operator.replace(2, None).await, "give its new address");
    operator.replace(2, Some(&site.peers[1].1)).await?;
    site.listed().await;

    site.stop([2]).await;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    assert_eq!(addresses(&operator.replace(2, None).await?), site.peers);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_without_a_list_keeps_the_addresses() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;

    let paths = [1, 2, 3].map(|id| site.path(id));
    let restored = gorums_members::restore(SYSTEM, paths, &RestoreOptions::default())?;
    assert_eq!(addresses(restored.view().unwrap()), site.peers);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn init_refuses_founders_with_different_addresses() -> Result<(), Failure> {
    let mut site = Site::new(2);
    site.start([1]).await?;
    site.peers[1].1 += ".other";
    site.start([2]).await?;

    assert_fails(site.init().await, "give all the same list");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_member_that_does_not_count() -> Result<(), Failure> {
    let mut site = Site::new(1);
    site.start([1]).await?;
    let manager = site.manager().connect_lazy().await?;
    let status = async || {
        ClusterStatus::query(&manager.configuration(), TIMEOUT)
            .await
            .to_string()
    };
    assert!(status().await.contains("run `init` once"));

    site.init().await?;
    assert!(!status().await.contains("`init`"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_clears_a_proposal_that_has_lost_its_majority() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop([2, 3]).await;
    site.abstains = true;
    site.start([2, 3]).await?;
    site.listed().await;

    // Only member 1 accepts the view with member 4.
    site.peers
        .push((4, format!("unix:{}/4.sock", site.dir.path().display())));
    site.start([4]).await?;
    assert_fails(site.replace(4).await, "only an operator");
    site.stop([2, 3, 4]).await;
    site.abstains = false;
    site.start([3]).await?;
    site.listed().await;

    let operator = Operator::new(site.client().await?);
    assert_fails(operator.remove(2).await, "run `restore`");

    site.stop([1, 3]).await;
    site.restore(&[1, 3], false)?;
    site.start([1, 3]).await?;
    site.listed().await;
    let operator = Operator::new(site.client().await?);
    assert_eq!(ids(&operator.remove(2).await?), [1, 3]);
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_refuses_an_address_that_names_no_host() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;

    for address in [
        "0.0.0.0:4000",
        "[::]:4000",
        "[::ffff:0.0.0.0]:4000",
        "0:4000",
    ] {
        site.peers[1].1 = address.to_owned();
        assert_fails(site.restore(&[1, 2, 3], false), "--listen");
    }
    Ok(())
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn commands_refuse_an_address_that_names_no_host() -> Result<(), Failure> {
    let mut site = Site::new(2);
    let port = std::net::TcpListener::bind("127.0.0.1:0")?
        .local_addr()?
        .port();
    let reachable = format!("127.0.0.1:{port}");
    let founder = site.peers[0].clone();
    site.listens_on = Some(reachable.clone());
    site.peers[1].1 = format!("0.0.0.0:{port}");
    site.start([2]).await?;

    site.listens_on = None;
    site.start([1]).await?;
    assert_fails(site.init().await, "--listen");

    site.stop([1]).await;
    site.peers = vec![founder];
    site.starts_alone = true;
    site.start([1]).await?;
    site.init().await?;

    let operator = Operator::new(site.client().await?);
    for address in [reachable, format!("0.0.0.0:{port}")] {
        assert_fails(operator.add(2, Some(&address)).await, "--listen");
        assert_fails(operator.replace(2, Some(&address)).await, "--listen");
    }
    Ok(())
}
