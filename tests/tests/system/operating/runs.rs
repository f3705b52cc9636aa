//! `hapax run` at the limits of its policy, and after a typing error.

use anyhow::{Result, ensure};
use hapax_tests::{Spec, TestCluster, program};

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_hold_is_announced_and_named() -> Result<()> {
    let policy = "[policies.default]\nlease_ms = 5000\nmax_hold_ms = 5500\n";
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).extra(policy)).await?;
    let ran = cluster.command().run(&["run", "job", "k", "--", "sleep", "600"]).await?;
    ensure!(ran.status == 124 && !ran.stderr.contains("the lease was lost"), "{ran:?}");
    for when in ["this run reaches", "the run reached"] {
        let said = format!("{when} the policy's max_hold_ms = 5500 (5.5 s)");
        ensure!(ran.stderr.matches(&said).count() == 1, "{ran:?}");
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_was_not_found_can_be_corrected() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let hapax = cluster.command();
    let wrong = hapax.run(&["run", "job", "k", "--", "/bin/ehco", "hi"]).await?;
    ensure!(wrong.status == 127, "{wrong:?}");
    let record = hapax.run(&["get", "job", "k"]).await?.text();
    ensure!(record.starts_with("open") && !record.contains("checkpoint"), "{record}");
    ensure!(hapax.succeeds(&["run", "job", "k", "--", "/bin/echo", "hi"]).await?.text() == "hi\n");
    cluster.finish()
}
