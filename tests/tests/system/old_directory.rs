//! A data directory that is put back from an older copy: its node is refused, and says what to do.

use crate::charges::{charge, claim, keep, kept};
use anyhow::{Result, ensure};
use hapax_tests::files::copy;
use hapax_tests::{Spec, TestCluster, program, until};
use std::time::Duration;

const KEYS: usize = 9;
/// How long a node may take to find out that its directory is old.
const WITHIN: Duration = Duration::from_secs(30);
/// What it says then.
const ADVICE: &str = "Put the newest data directory back";

mod slow {
    use super::*;

    /// Nodes 1 and 2 acknowledge what node 3 never sees. Then node 1 is away, and node 2 comes back with an older
    /// directory: together with node 3 it would make a quorum that has forgotten.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn completed_charges_do_not_run_again_after_a_directory_was_set_back() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
        let (data, old, newest) = (cluster.data_dir(1), cluster.path("old"), cluster.path("newest"));
        cluster.stop(1).await?;
        copy(&data, &old)?;
        cluster.launch(1)?;
        cluster.all_ready().await?;
        cluster.kill(2)?;
        let client = cluster.client().await?;
        for n in 0..KEYS {
            keep(&client, &format!("order-{n}")).await?;
        }
        cluster.kill(1)?;
        std::fs::rename(&data, &newest)?;
        std::fs::rename(&old, &data)?;
        cluster.kill(0)?;
        cluster.launch(2)?;
        cluster.launch(1)?;
        until("the old directory to be refused", WITHIN, async || match cluster.readiness(1).await {
            Ok((503, text)) if text.contains(ADVICE) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        let client = cluster.client().await?.within(Duration::from_secs(2));
        for n in 0..KEYS {
            let reply = client.claim(claim(&charge(&format!("order-{n}"))?)).await;
            ensure!(reply.is_err(), "order-{n}: {reply:?}");
        }
        let status = cluster.stop(1).await?;
        ensure!(!status.success(), "it ended as if nothing were wrong");
        let log = cluster.log(1);
        ensure!(log.lines().last().is_some_and(|line| line.contains(ADVICE)), "{log}");

        std::fs::remove_dir_all(&data)?;
        std::fs::rename(&newest, &data)?;
        cluster.launch(1)?;
        cluster.ready(1).await?;
        let client = cluster.client().await?;
        for n in 0..KEYS {
            kept(&client, &format!("order-{n}")).await?;
        }
        cluster.finish()
    }
}
