//! What a node keeps from the other users of its machine, and where it refuses to keep records.

use super::text;
use crate::charges::{keep, kept};
use anyhow::{Result, ensure};
use hapax_tests::ports::Ports;
use hapax_tests::process::NodeProcess;
use hapax_tests::{Hapax, Spec, TestCluster, program};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const WITHIN: Duration = Duration::from_secs(60);

/// The files and directories that the group or other users have a right to.
fn shared(path: &Path) -> Vec<PathBuf> {
    let below = fs::read_dir(path).into_iter().flatten().flatten().flat_map(|entry| shared(&entry.path()));
    let is_shared = path.metadata().is_ok_and(|found| found.mode() & 0o077 != 0);
    below.chain(is_shared.then(|| path.to_owned())).collect()
}

/// A directory on tmpfs, if this machine has one.
fn in_memory() -> Option<tempfile::TempDir> {
    let dir = tempfile::tempdir_in("/dev/shm").ok().filter(|dir| hapax_host::files::is_in_memory(dir.path()));
    if dir.is_none() {
        hapax_tests::not_checked("data in memory, since /dev/shm is no tmpfs");
    }
    dir
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_user_can_read_what_a_node_stores_or_finds_in_its_directory() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).secure()).await?;
    let dir = cluster.data_dir(0);
    keep(&cluster.client().await?, "order-991").await?;
    cluster.stop(0).await?;
    ensure!(shared(&dir).is_empty(), "{:?}", shared(&dir));

    ensure!(Command::new("chmod").args(["-R", "go+rX"]).arg(&dir).status()?.success());
    cluster.launch(0)?;
    kept(&cluster.client().await?, "order-991").await?;
    ensure!(shared(&dir).is_empty(), "{:?}", shared(&dir));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_needs_certificates_or_a_plain_word_also_on_the_loopback() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1))?;
    let file = cluster.config_file(0);
    let check = ["server", "--config", text(&file)?, "--check-config"];
    cluster.command().succeeds(&check).await?;

    fs::write(&file, fs::read_to_string(&file)?.replace("open = true", ""))?;
    let refused = cluster.command().run(&check).await?;
    ensure!(refused.status == 2 && refused.stderr.contains("hapax cert init --config"), "{refused:?}");
    cluster.launch(0)?;
    ensure!(cluster.stopped(0).await?.code() == Some(2) && cluster.log(0).contains("security.open = true"));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_monitor_port_shows_nothing_under_a_public_name() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    for (path, host, status) in [
        ("/state.json", "shop.example:7421", 403),
        ("/metrics", "shop.example", 403),
        ("/readyz", "shop.example", 200),
        ("/healthz", "shop.example", 200),
        ("/state.json", "localhost:7421", 200),
        ("/metrics", "127.0.0.1:7421", 200),
    ] {
        let mut stream = tokio::net::TcpStream::connect(cluster.http_addr(0)).await?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        ensure!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{host}{path}: {answer}");
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_start_nor_a_restore_puts_records_into_memory() -> Result<()> {
    const WHY: &str = "is on a file system in memory";
    let Some(memory) = in_memory() else { return Ok(()) };
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let backup = old.path("backup");
    old.command().succeeds(&["backup", text(&backup)?]).await?;
    old.kill(0)?;

    let spec = Spec { dir: Some(memory.path().to_owned()), ..Spec::nodes(1).shards(1) };
    let cluster = TestCluster::prepare(program!(), spec)?;
    let (hapax, file) = (cluster.command(), cluster.config_file(0));
    let checked = hapax.run(&["server", "--config", text(&file)?, "--check-config"]).await?;
    ensure!(checked.status == 2 && checked.stderr.contains(WHY), "{checked:?}");
    hapax.fails(&["restore", text(&backup)?, "--config", text(&file)?], WHY).await?;
    cluster.launch(0)?;
    ensure!(!cluster.stopped(0).await?.success() && cluster.log(0).contains(WHY), "{}", cluster.log(0));
    ensure!(!cluster.data_dir(0).exists());
    old.finish()?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_serves_from_memory() -> Result<()> {
    let Some(memory) = in_memory() else { return Ok(()) };
    let ports = Ports::take()?;
    let hapax = Hapax::new(Path::new(program!()), &format!("127.0.0.1:{}", ports.base() + 1));
    let (dir, base) = (memory.path().join("dev"), ports.base().to_string());
    let mut command = Command::new(program!());
    command.args(["dev", "--nodes", "1", "--dir", text(&dir)?, "--base-port", &base]);
    let mut dev = NodeProcess::start(command, &memory.path().join("log"))?;
    dev.until("a payment", WITHIN, async || hapax.succeeds(&["run", "pay", "k", "--", "true"]).await).await?;
    ensure!(dev.end(rustix::process::Signal::TERM)?.success());
    Ok(())
}
