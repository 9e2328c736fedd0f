//! Quorum functions that return their failure as a value.

use gorums_faults::Failure;
use gorums_runtime::NodeId;
use tokio::time::sleep;

use super::has_search;
use crate::abd;
use crate::lab::Protocol::Abd;
use crate::lab::{GET, KEY, Lab, founded, ms};
use crate::proposer::{self, Acceptors};

/// Returns whether a majority has replied before the first error, and within 100 ms.
async fn is_available(client: &Acceptors) -> Result<bool, Failure> {
    let request = abd::slot(KEY, 0, 0);
    let call = client.call(|all| {
        let query = all.prepare(request.clone());
        query.quorum_with_progress(|slots, progress| {
            if slots.is_majority() {
                return Some(true);
            }
            let has_failed = !progress.errors().is_empty() || progress.done_waiting(ms(100));
            has_failed.then_some(false)
        })
    });
    Ok(call.await?)
}

/// Returns a client whose only member has been replaced by its other seed.
async fn left_behind(lab: &Lab) -> Result<(Acceptors, NodeId), Failure> {
    let client = proposer::connect(lab.manager([1, 2]).await);
    let host = lab.latest_client();
    assert!(is_available(&client).await?);

    let operator = lab.client(1).await;
    lab.add(&operator, 2).await?;
    lab.remove(&operator, 1).await?;
    Ok((client, host))
}

#[test]
fn client_learns_from_the_refusals_of_a_decided_call() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        assert!(is_available(&client).await?);
        let view = lab.add(&lab.client(1).await, 4).await?;
        sleep(ms(100)).await;

        // Only a refusal can teach the view.
        lab.block(&[(1, GET), (2, GET), (3, GET)]);
        assert!(!is_available(&client).await?);
        assert_eq!(client.known_view(), Some(view));
        assert!(is_available(&client).await?);
        Ok(())
    });
}

#[test]
fn client_searches_after_a_call_that_errors_have_decided() {
    founded(Abd, 1, async |lab| {
        let (client, _) = left_behind(lab).await?;
        lab.isolate(&[1]);

        assert!(!is_available(&client).await?);
        sleep(ms(50)).await;
        assert!(is_available(&client).await?);
        Ok(())
    });
}

#[test]
fn client_searches_after_a_call_that_silence_has_decided() {
    founded(Abd, 1, async |lab| {
        let (client, host) = left_behind(lab).await?;
        lab.cluster.systems().cut(host, NodeId::new(1));

        assert!(!is_available(&client).await?);
        sleep(ms(50)).await;
        assert!(is_available(&client).await?);
        Ok(())
    });
}

#[test]
fn call_that_a_majority_has_decided_starts_no_search() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.isolate(&[3]);

        let searches = has_search(lab, async {
            assert_eq!(lab.read(&client).await.unwrap(), 1);
        });
        assert!(!searches.await);
        Ok(())
    });
}
