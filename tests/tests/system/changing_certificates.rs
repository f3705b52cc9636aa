//! Certificates that come, and are replaced, while people work.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::certificates::{ALL, tls};
use hapax_tests::ledger::Ledger;
use hapax_tests::load::{Caller, Load, Progress};
use hapax_tests::{Hapax, Spec, TestCluster, note, program, until};
use hapax_tls::Port;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

const LOAD: Load = Load { keys: 100_000, copies: 3, workers: 16, within: Duration::from_secs(180) };
/// How long nodes take at most to use a changed directory; a loaded machine takes longer than the 10 s that are
/// promised.
const IN_FORCE: Duration = Duration::from_secs(60);

/// Copies some files from one security directory to another, one after the other, as a person does.
fn copy(names: &[&str], from: &Path, to: &Path) -> Result<()> {
    for name in names {
        std::fs::copy(from.join(name), to.join(name))
            .with_context(|| format!("{name} to {}", to.display()))?;
    }
    Ok(())
}

/// The HTTP status of a request that needs a role, on a connection that stays open.
async fn status_over(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> Result<String> {
    stream.write_all(b"HEAD /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n").await?;
    stream.flush().await?;
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(tokio::time::timeout(IN_FORCE, stream.read_u8()).await.context("no response")??);
    }
    Ok(String::from_utf8(head)?.split(' ').nth(1).context("not HTTP")?.to_owned())
}

/// Waits until every node has taken over its directory for the `times`th time.
async fn taken(cluster: &TestCluster, times: usize) -> Result<()> {
    until("all nodes to use what is new", IN_FORCE, async || {
        let count = |i| cluster.log(i).matches("loaded new certificates or grants").count();
        match (0..cluster.len()).map(count).min() {
            Some(all) if all >= times => Ok(()),
            all => Err(format!("{all:?} of {times}")),
        }
    })
    .await
}

/// It asks its peers for its records before it listens itself.
#[tokio::test(flavor = "multi_thread")]
async fn a_secure_node_with_damaged_records_gets_them_from_its_peers() -> Result<()> {
    let spec = Spec { shards: 1, ..Spec::nodes(3).secure() };
    let cluster =
        TestCluster::start(program!(), spec.extra("[limits]\nlog_entries_per_shard = 100\n")).await?;
    let load = LOAD.begin(Caller::of(&cluster).await?);
    // Without the first entries the log cannot rebuild the records.
    until("the log to be purged", LOAD.within, async || {
        let metrics = cluster.metrics(2).await.map_err(|error| error.to_string())?;
        let purged = metrics.lines().find(|line| line.starts_with("hapax_shard_purged_index{"));
        match purged.and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok()) {
            Some(index) if index > 0.0 => Ok(()),
            index => Err(format!("{index:?}")),
        }
    })
    .await?;
    let ledger = load.end().await?;
    cluster.kill(2)?;
    overwrite_files(cluster.data_dir(2).join("records"))?;
    cluster.launch(2)?;
    cluster.all_ready().await?;
    cluster.logs(2, "is damaged; set it aside").await?;
    let read = ledger.check_on_every_node(&cluster).await?;
    ensure!(read == 3 * usize::try_from(ledger.keys())?, "{read}");
    cluster.finish()
}

pub(crate) fn overwrite_files(top: std::path::PathBuf) -> Result<()> {
    let mut folders = vec![top];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder)? {
            let (path, length) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?.len())))?;
            if path.is_dir() {
                folders.push(path);
            } else {
                std::fs::write(path, vec![0x5a; usize::try_from(length)?])?;
            }
        }
    }
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_authority_and_all_certificates_are_replaced_under_load_without_a_failed_call() -> Result<()>
    {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).secure()).await?;
        let load = LOAD.begin(Caller::patient(&cluster).await?);
        load.goes_on(500).await?;

        // A new authority, and a certificate of it for everybody.
        let (new, config) = (cluster.path("pki-2"), cluster.config_file(0));
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let hapax = Hapax::new(cluster.program(), "127.0.0.1:1");
        let client = text(&new.join(ALL));
        for arguments in [
            vec!["cert", "init", "--config", &text(&config), "--out", &text(&new)],
            vec!["cert", "client", ALL, "--ca", &text(&new.join("ca")), "--out", &client],
        ] {
            let ran = hapax.run(&arguments).await?;
            ensure!(ran.status == 0, "{ran:?}");
        }
        let old = cluster.certificates()?;
        let everybody: Vec<(PathBuf, PathBuf)> =
            ["node-1", "node-2", "node-3", ALL].iter().map(|name| (new.join(name), old.of(name))).collect();

        // Both are trusted; then everybody shows the new one; then the old one is trusted no more.
        let both =
            [std::fs::read(old.of("ca").join("ca.crt"))?, std::fs::read(new.join("ca/ca.crt"))?].concat();
        for (_, own) in &everybody {
            std::fs::write(own.join("ca.crt"), &both)?;
        }
        taken(&cluster, 1).await?;
        let of_before = tls(&old.of(ALL))?;
        for (new, own) in &everybody {
            copy(&["own.crt", "own.key"], new, own)?;
        }
        taken(&cluster, 2).await?;
        let mut kept_open =
            of_before.dial(Port::Http, TcpStream::connect(cluster.api_addr(0)).await?).await?;
        ensure!(status_over(&mut kept_open).await? == "200", "both authorities are trusted");
        for (new, own) in &everybody {
            copy(&["ca.crt"], new, own)?;
        }
        taken(&cluster, 3).await?;
        let status = status_over(&mut kept_open).await?;
        ensure!(status == "401", "an open connection outlives its authority: {status}");
        load.goes_on(500).await?;
        let progress = load.progress.clone();
        let keys = load.end().await?.keys();
        note!("{keys} keys while the authority was replaced; {} errors", progress.errors());
        ensure!(progress.errors() == 0, "{} calls failed", progress.errors());
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn an_open_cluster_becomes_secure_with_one_restart_and_loses_nothing() -> Result<()> {
        let mut cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
        let ledger = Arc::new(Ledger::new("orders.place"));
        let run = async |cluster: &TestCluster, calls: u32| {
            let progress = Arc::new(Progress::default());
            let callers = Caller::of(cluster).await?;
            let running = tokio::spawn(LOAD.run(callers, Arc::clone(&ledger), Arc::clone(&progress)));
            until("the load to go on", LOAD.within, async || match progress.done() {
                done if done >= calls => Ok(()),
                done => Err(format!("{done} calls done")),
            })
            .await?;
            progress.no_more(LOAD.copies);
            running.await??;
            Ok::<_, anyhow::Error>(())
        };
        run(&cluster, 2000).await?;
        let before = ledger.keys();
        for i in 0..cluster.len() {
            ensure!(cluster.stop(i).await?.success(), "node {} did not stop well", i + 1);
        }
        cluster.make_secure()?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        // The same requests again: each is answered with what was kept. Then new ones.
        run(&cluster, 3 * before + 2000).await?;
        ledger.unbroken()?;
        let (keys, read) = (ledger.keys(), ledger.check_on_every_node(&cluster).await?);
        note!("{before} keys in an open cluster, {} more in the secure one", keys - before);
        ensure!(keys > before && read == 3 * usize::try_from(keys)?, "{before}, {keys}, {read}");
        cluster.finish()
    }
}
