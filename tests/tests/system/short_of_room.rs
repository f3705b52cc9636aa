//! Disks that run out of room or stand still: what was begun can be ended, and who can write leads.

use crate::charges::{charge, claim, complete, granted, refusal};
use anyhow::{Result, ensure};
use hapax_client::{
    ClaimReply, CompleteReply, ErrorCode, ReleaseReply, RenewReply,
    request::{ReleaseAsk, RenewAsk},
};
use hapax_tests::http::{self, metric};
use hapax_tests::inject::Disk;
use hapax_tests::leaders::{leads, spread};
use hapax_tests::{Spec, TestCluster, program, until};
use std::time::Duration;

/// A charge is made under a claim, and meanwhile the disks fall below their reserve. A holder that could not report
/// its end would lose its lease, and the retry would charge once more.
async fn what_is_held_is_ended_on_full_disks(nodes: usize) -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(nodes).shards(2).faulty()).await?;
    let client = cluster.client().await?;
    let grant = async |key| granted(&client, &charge(key)?).await;
    let (charged, running, unused) =
        (grant("charged").await?, grant("running").await?, grant("unused").await?);
    for i in 0..nodes {
        cluster.order_now(i, |orders| orders.disk.full = true).await?;
    }
    let error = refusal(&client, "new").await?;
    ensure!(error.code() == ErrorCode::Unavailable && error.is_definite(), "{error}");

    let reply = client.complete(complete(&charge("charged")?, charged, "paid")).await?.reply;
    ensure!(matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted), "{reply:?}");
    let renew = RenewAsk {
        address: charge("running")?,
        token: running,
        seq: 1,
        lease_ms: None,
        checkpoint: None,
        mark: false,
    };
    let reply = client.renew(renew).await?.reply;
    ensure!(matches!(reply, RenewReply::Renewed(_)), "{reply:?}");
    let release = ReleaseAsk { address: charge("unused")?, token: unused, reason: None };
    let reply = client.release(release).await?.reply;
    ensure!(matches!(reply, ReleaseReply::Released), "{reply:?}");
    match client.claim(claim(&charge("charged")?)).await?.reply {
        ClaimReply::Replayed(replayed) => ensure!(replayed.result == hapax_client::Payload::from("paid")),
        other => anyhow::bail!("the retry is not told of the charge: {other:?}"),
    }

    for i in 0..nodes {
        cluster.order_now(i, |orders| orders.disk.full = false).await?;
    }
    grant("new").await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_is_completed_renewed_and_released_while_new_ones_find_no_room() -> Result<()> {
    what_is_held_is_ended_on_full_disks(1).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_is_ended_while_no_node_has_room_for_new_ones() -> Result<()> {
    what_is_held_is_ended_on_full_disks(3).await
}

mod slow {
    use super::*;

    /// One disk of three fills up, then stands still: the node leads nothing any more, says so, and every key is served.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_node_whose_disk_takes_nothing_leads_nothing_and_says_so() -> Result<()> {
        const SHARDS: u32 = 6;
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(SHARDS).faulty()).await?;
        let client = cluster.client().await?;
        spread(&client, SHARDS as usize).await?;
        let troubles = [
            ("full", Disk { full: true, ..Disk::default() }),
            ("stalled", Disk { stalled: true, ..Disk::default() }),
        ];
        for (name, trouble) in troubles {
            cluster.order_now(0, |orders| orders.disk = trouble).await?;
            let mut n = 0;
            let all_led = until("the other nodes to lead all", Duration::from_secs(20), async || {
                // Whether a disk stands still shows only where something is written.
                n += 1;
                let probe = charge(&format!("{name}-probe-{n}")).map_err(|error| error.to_string())?;
                let _maybe_late = client.within(Duration::from_millis(500)).claim(claim(&probe)).await;
                let leads = leads(&client).await?;
                let led =
                    |node: &str| leads.iter().find(|(name, _)| name == node).map_or(0, |(_, led)| led.len());
                let others = led("node-2") + led("node-3");
                if led("node-1") == 0 && others == SHARDS as usize {
                    Ok(())
                } else {
                    Err(format!("{leads:?}"))
                }
            });
            all_led.await?;
            let (status, text) = http::get(&cluster.http_addr(0), "/readyz").await?;
            ensure!(status == 503 && text.contains("the disk"), "{name}: {status} {text}");
            ensure!(metric(&cluster.metrics(0).await?, "hapax_can_lead", &[]) == 0.0);
            for n in 0..24 {
                granted(&client.within(Duration::from_secs(10)), &charge(&format!("{name}-{n}"))?).await?;
            }
            cluster.order_now(0, |orders| orders.disk = Disk::default()).await?;
            cluster.ready(0).await?;
            spread(&client, SHARDS as usize).await?;
        }
        cluster.finish()
    }
}
