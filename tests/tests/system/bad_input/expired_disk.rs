//! A disk full of results that have expired: the space comes back although nobody calls, also after a restart.

use super::{claim, complete};
use anyhow::{Context as _, Result, ensure};
use hapax_client::{ClaimReply, Client, ErrorCode, address};
use hapax_tests::bad_machines::disks::Small;
use hapax_tests::{Spec, TestCluster, note, program, until};
use std::time::{Duration, Instant};

const DISK_MIB: u32 = 512;
const RESULT_BYTES: usize = 200_000;
/// Results are stored until claims have been refused for so long, or this has gone on for a while: a fast disk gives back
/// as fast as this test writes.
const REFUSED_FOR: Duration = Duration::from_secs(1);
const WRITES_FOR: Duration = Duration::from_secs(20);
/// From the last write until the space is there again.
const WITHIN: Duration = Duration::from_secs(60);

const CONFIG: &str = "reserve_bytes = 134217728
segment_bytes = 50331648

[policies.default]
retention_success_ms = 5000
abandoned_ms = 5000
memory_ms = 0";

/// Stores results one after another, under keys of its own.
async fn write(client: &Client, name: &str) -> Result<u64> {
    let (began, mut refused_since, mut stored) = (Instant::now(), None, 0);
    for n in 0_u64.. {
        let address = address("acme", "payments.charge", format!("{name}-{n}"))?;
        let granted = client.within(Duration::from_secs(5)).claim(claim(&address)).await;
        let token = match granted.map(|replied| replied.reply) {
            Ok(ClaimReply::Granted(granted)) => granted.token,
            Ok(reply) => anyhow::bail!("{name}-{n}: {reply:?}"),
            Err(error) => {
                // On a busy machine a call may also take too long.
                let is_full = [ErrorCode::Unavailable, ErrorCode::Overloaded, ErrorCode::Deadline]
                    .contains(&error.code());
                ensure!(is_full, "{name}-{n}: {error}");
                let since: Instant = *refused_since.get_or_insert_with(Instant::now);
                if since.elapsed() > REFUSED_FOR {
                    break;
                }
                continue;
            }
        };
        refused_since = None;
        let ask = complete(&address, token, vec![b'x'; RESULT_BYTES]);
        // It may come too late for the reserve; then the claim lapses.
        stored += u64::from(client.within(Duration::from_secs(5)).complete(ask).await.is_ok());
        if began.elapsed() > WRITES_FOR {
            break;
        }
    }
    Ok(stored)
}

async fn free_mib(cluster: &TestCluster) -> Result<u64> {
    let metrics = cluster.metrics(0).await?;
    let line = metrics.lines().find_map(|line| line.strip_prefix("hapax_disk_free_bytes "));
    let bytes: f64 = line.context("the metric is missing")?.parse()?;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is a number of bytes")]
    Ok(bytes as u64 >> 20)
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_disk_full_of_expired_results_takes_writes_again_although_nobody_calls() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(4).extra(CONFIG))?;
        let Some(small) = Small::mount(&cluster.data_dir(0), DISK_MIB)? else {
            hapax_tests::not_checked("a full disk, since this process may not mount a file system");
            return cluster.finish();
        };
        cluster.launch(0)?;
        cluster.ready(0).await?;
        for round in ["running", "restarted"] {
            let client = cluster.client().await?;
            let names = ["a", "b", "c", "d"].map(|name| format!("{round}-{name}"));
            let stored =
                futures_util::future::try_join_all(names.iter().map(|name| write(&client, name))).await?;
            let (last_write, free) = (Instant::now(), free_mib(&cluster).await?);
            note!("{round}: {} results stored, {free} MiB free", stored.iter().sum::<u64>());
            drop(client);
            if round == "restarted" {
                cluster.kill(0)?;
                cluster.launch(0)?;
            }
            // Nothing but this looks at the node. What stays is the log's segment in use, its spare one, and fjall's journal.
            let least = u64::from(DISK_MIB) / 2;
            until("the space to come back", WITHIN, async || match free_mib(&cluster).await {
                Ok(free) if free >= least => Ok(()),
                Ok(free) => Err(format!("{free} MiB are free, {least} should be")),
                Err(error) => Err(format!("{error:#}")),
            })
            .await?;
            note!("{round}: free again after {} s", last_write.elapsed().as_secs());
            cluster.ready(0).await?;
            let client = cluster.client().await?;
            let address = address("acme", "payments.charge", format!("{round}-after"))?;
            let reply = client.claim(claim(&address)).await?.reply;
            ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
        }
        cluster.kill(0)?;
        // Before the directory that it is mounted on is removed.
        drop(small);
        cluster.finish()
    }
}
