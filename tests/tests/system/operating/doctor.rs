//! `hapax doctor`, `health` and `node wait` on real nodes, sound and not.

use super::text;
use anyhow::{Context as _, Result, ensure};
use hapax_tests::{Spec, TestCluster, program};
use serde_json::Value;

/// The checks of one run, and whether it succeeded.
async fn doctor(cluster: &TestCluster, more: &[&str]) -> Result<(Vec<Value>, bool)> {
    let ran = cluster.command().run(&[&["doctor", "--json"], more].concat()).await?;
    let report = ran.json()?;
    Ok((report["checks"].as_array().context("no checks")?.clone(), ran.status == 0))
}

fn has(checks: &[Value], name: &str, grade: &str, found: &str) -> Result<()> {
    let check = checks.iter().find(|check| check["name"] == name).with_context(|| format!("no {name}"))?;
    ensure!(check["grade"] == grade && check["found"].to_string().contains(found), "{check}");
    ensure!(check["next"].is_string() == ["warning", "failed"].contains(&grade), "{check}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_node_a_shared_zone_and_an_old_backup_are_named() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).zones(&["a", "a", "b"]).secure()).await?;
    let (hapax, backups, config) = (cluster.command(), cluster.path("backups"), cluster.config_file(0));
    let all = ["--backups", text(&backups)?, "--config", text(&config)?];
    has(&doctor(&cluster, &all[..2]).await?.0, "backup", "failed", "cannot read")?;
    for _ in 0..3 {
        hapax.succeeds(&["backup", all[1], "--keep", "2"]).await?;
    }
    ensure!(std::fs::read_dir(&backups)?.count() == 2);
    hapax.succeeds(&["node", "wait", "--timeout", "30s"]).await?;
    let (checks, _) = doctor(&cluster, &all).await?;
    for name in [
        "configuration",
        "node-certificate",
        "client-addresses",
        "peer-addresses",
        "versions",
        "replicas",
        "backup",
    ] {
        has(&checks, name, "ok", "")?;
    }
    has(&checks, "zones", "warning", "zone a would stop")?;
    ensure!(
        checks.iter().any(|it| it["name"] == "sync-latency" && it["found"].to_string().contains("median"))
    );
    ensure!(!doctor(&cluster, &["--strict"]).await?.1);

    cluster.kill(2)?;
    let (checks, is_fine) =
        doctor(&cluster, &["--backups", all[1], "--backup-age", "1ms", "--timeout", "4s"]).await?;
    ensure!(!is_fine);
    has(&checks, "client-addresses", "failed", "node-3")?;
    has(&checks, "peer-addresses", "failed", "does not reach node-3")?;
    has(&checks, "versions", "skipped", "node-3")?;
    has(&checks, "certificates", "skipped", "node-3")?;
    has(&checks, "backup", "failed", " old")?;
    hapax.fails(&["node", "wait", "--timeout", "3s"], "node-3").await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_certificate_is_made_that_its_node_would_refuse() -> Result<()> {
    let old = TestCluster::prepare(program!(), Spec::nodes(1).secure())?;
    let new = TestCluster::prepare(program!(), Spec::nodes(1))?;
    let (config, ca, out) = (new.config_file(0), old.certificates()?.of("ca"), new.path("out"));
    let line =
        ["cert", "node", "node-1", "--config", text(&config)?, "--ca", text(&ca)?, "--out", text(&out)?];
    new.command().fails(&line, "needs a new authority").await?;
    ensure!(!out.exists());
    old.finish().and(new.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_alive_before_it_is_ready_and_its_certificate_is_watched() -> Result<()> {
    for spec in [Spec::nodes(1), Spec::nodes(1).secure()] {
        let cluster = TestCluster::prepare(program!(), spec)?;
        let (anyone, http) =
            (hapax_tests::command::Hapax::new(cluster.program(), &cluster.seeds()), cluster.http_addr(0));
        anyone.fails(&["health", &http], "cannot connect").await?;
        has(&doctor(&cluster, &["--timeout", "1s"]).await?.0, "cluster", "failed", "")?;
        if let Ok(made) = cluster.certificates() {
            let (ca, own) = (made.of("ca"), made.of("node-1"));
            let by = ["--host", "localhost", "--days", "9", "--ca", text(&ca)?, "--out", text(&own)?];
            anyone.succeeds(&[&["cert", "node", "node-1"], &by[..]].concat()).await?;
        }
        cluster.launch(0)?;
        cluster.logs(0, "waiting for a cluster").await?;
        anyone.succeeds(&["health", &http]).await?;
        anyone.fails(&["health", "--ready", &http], "is not ready").await?;
        cluster.command().fails(&["health", "--ready", &http], "waiting for a cluster").await?;
        cluster.init().await?;
        cluster.all_ready().await?;
        anyone.succeeds(&["health", "--ready", &http]).await?;
        let (grade, found) =
            if cluster.tls().is_some() { ("warning", "node-1: the certificate") } else { ("ok", "") };
        has(&doctor(&cluster, &[]).await?.0, "certificates", grade, found)?;
        cluster.finish()?;
    }
    Ok(())
}
