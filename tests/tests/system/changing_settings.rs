//! Policies and settings change while a node runs: by an administrator only, audited, and for good.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::{Hapax, Spec, TestCluster, http, program};

/// Runs a command, and checks its exit status and that it prints `text`.
async fn expect(hapax: &Hapax, arguments: &[&str], status: i32, text: &str) -> Result<()> {
    let ran = hapax.run(arguments).await?;
    ensure!(
        ran.status == status && format!("{} {ran:?}", ran.text()).contains(text),
        "{arguments:?}: {ran:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_and_settings_apply_at_once_are_audited_and_survive_a_kill() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).secure().extra("\n[policies.default]\nlease_ms = 11000\n");
    let cluster = TestCluster::start(program!(), spec).await?;
    let (admin, path) = (cluster.command(), cluster.path("policies.toml"));
    let file = path.to_str().context("a path is no text")?;
    let lease =
        async |key| anyhow::Ok(admin.run(&["claim", "pay", key, "--json"]).await?.json()?["lease_ms"].take());
    std::fs::write(file, "[policies.default]\nlease_ms = 12000\n")?;
    expect(&admin, &["policy", "set", file], 1, "--replaces 0").await?;
    ensure!(lease("a").await? == 11_000);
    expect(&admin, &["policy", "set", file, "--replaces", "0"], 0, "version 1").await?;
    ensure!(lease("b").await? == 12_000);

    std::fs::write(file, admin.run(&["policy", "show"]).await?.text().replace("12000", "13000"))?;
    expect(&admin, &["policy", "diff", file], 0, "default: lease_ms 12000 -> 13000").await?;
    expect(&admin, &["policy", "set", file, "--replaces", "0"], 1, "version 1, not 0").await?;
    expect(&admin, &["policy", "set", file], 0, "version 2").await?;
    expect(&admin, &["cluster", "set", "--replication", "2"], 1, "1, 3, 5 or 7").await?;
    expect(&admin, &["cluster", "set", "--lost-after", "3h", "--paused", "true"], 0, "3 h").await?;

    cluster.kill(0)?;
    cluster.certificates()?.grant("[clients.watcher]\nmonitor = true\n")?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    ensure!(lease("c").await? == 13_000);
    let metrics = cluster.metrics(0).await?;
    ensure!(http::metric(&metrics, "hapax_policies_version", &[]) == 2.0);
    ensure!(http::metric(&metrics, "hapax_planner_paused", &[]) == 1.0);
    let audit = cluster.data_dir(0).join("audit");
    for line in ["lease_ms 11000 -> 12000", "paused = true"] {
        expect(&admin, &["audit", "show", audit.to_str().context("a path is no text")?], 0, line).await?;
    }

    let monitor = admin.with_certificate(&cluster.certificates()?.client(cluster.program(), "watcher")?);
    expect(&monitor, &["cluster", "show"], 0, "3 h").await?;
    expect(&monitor, &["shard", "list"], 0, "node-1 leader").await?;
    expect(&monitor, &["policy", "show"], 1, "role admin").await?;
    expect(&monitor, &["cluster", "set", "--moves", "1"], 1, "role admin").await?;
    cluster.finish()
}
