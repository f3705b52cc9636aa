//! A cluster is restored from its archive under its own id, and its callers go on.

use super::{Archive, WITHIN, caught_up, lose_disks, names, put_back};
use crate::charges::{charge, claim, keep, kept};
use crate::gaps::{Bank, IMPORTED};
use anyhow::{Context as _, Result, ensure};
use hapax_client::ClaimReply;
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The words of a command about a key of [`charge`].
pub(super) fn about<'a>(verb: &'a str, key: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    [&["--tenant", "acme", verb, "payments.charge", key], more].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_loss_of_every_disk_a_service_goes_on_with_its_certificate_and_its_results() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(2).secure())?;
    let certificates = cluster.certificates()?;
    certificates.grant(
        "[clients.reader]\nreader = [\"*\"]\n[clients.archive]\nreader = [\"*\"]\narchiver = true\n",
    )?;
    let with =
        |name| anyhow::Ok(cluster.command().with_certificate(&certificates.client(cluster.program(), name)?));
    let (reader, archive) = (with("reader")?, Archive { hapax: with("archive")?, ..Archive::of(&cluster)? });
    cluster.launch_all()?;
    cluster.all_ready().await?;
    let (hapax, client, bank) = (cluster.command(), cluster.client().await?, Bank::default());
    reader.fails(&archive.follow_words(), "role archiver").await?;

    for key in ["in-the-base", "erased", "reset"] {
        keep(&client, key).await?;
    }
    let mut follower = archive.follow("follower", &[])?;
    caught_up(&cluster, &mut follower).await?;
    hapax.succeeds(&about("forget", "erased", &["--reason", "asked"])).await?;
    hapax.succeeds(&about("forget", "reset", &["--reset", "--reason", "asked"])).await?;
    let policies = cluster.path("policies.toml").display().to_string();
    fs::write(&policies, "[[policies.rules]]\ntenant = \"merchant-7\"\nlease_ms = 60000\n")?;
    hapax.succeeds(&["policy", "set", &policies, "--replaces", "0"]).await?;

    // The feeds go on through a split, with changes on both sides of it.
    let keys = Vec::from_iter((0..40).map(|number| format!("order-{number}")));
    for (number, key) in keys.iter().enumerate() {
        keep(&client, key).await?;
        if number == 20 {
            hapax.succeeds(&["cluster", "set", "--shards", "4", "--wait"]).await?;
        }
    }
    client.claim(claim(&charge("running")?).lease(Duration::from_secs(600))).await?;
    caught_up(&cluster, &mut follower).await?;
    let drill = archive.hapax.succeeds(&archive.words(&["verify-data"], &["--compare"])).await?.text();
    ensure!(drill.contains("has all 43 records"), "{drill}");
    ensure!(hapax.succeeds(&["status"]).await?.text().contains("the archive is"));
    hapax.succeeds(&["doctor", "--no-cluster", "--backups", &archive.place]).await?;
    ensure!(names(Path::new(&archive.place), "base-")?.len() == 1, "a split needs no new base");
    let clear =
        Command::new("grep").args(["-raE", "order-|merchant-7|payments.charge", &archive.place]).output()?;
    ensure!(clear.status.code() == Some(1), "{clear:?}");

    follower.kill()?;
    bank.expect(&client, "lost", "fresh").await?;
    lose_disks(&cluster, "old")?;
    let said = archive.restore(&cluster, &[]).await?;
    ensure!(said.contains("shard 3: whole until"), "{said}");
    for key in keys.iter().map(String::as_str).chain(["in-the-base"]) {
        kept(&client, key).await?;
    }
    bank.expect(&client, "lost", "gap").await?;
    let erased = client.claim(claim(&charge("erased")?)).await?.reply;
    ensure!(matches!(erased, ClaimReply::Spent(_)), "{erased:?}");
    let get = async |key| hapax.run(&about("get", key, &["--json"])).await?.json();
    let (reset, running) = (get("reset").await?, get("running").await?);
    ensure!(reset["state"] == "absent" && running["marked"] == true, "{reset} {running}");
    ensure!(hapax.succeeds(&["policy", "show"]).await?.text().contains("merchant-7"));

    // The old chain stays until the gap is closed.
    let _follower = archive.follow("successor", &[])?;
    archive.logs("successor", "is complete", 1).await?;
    ensure!(names(Path::new(&archive.place), "base-")?.len() == 2);
    hapax.succeeds(&IMPORTED).await?;
    archive.logs("successor", "is complete", 2).await?;
    ensure!(names(Path::new(&archive.place), "base-")?.len() == 1);
    cluster.finish()
}

/// The head of a node's answer to a get, by a caller that has seen these ranks.
fn head_of_get(cluster: &TestCluster, node: usize, seen: &str) -> Result<String> {
    let body = r#"{"tenant": "acme", "operation": "payments.charge", "key": "order-1"}"#;
    let (url, rank) = (format!("http://{}/v1/get", cluster.api_addr(node)), format!("Hapax-Rank:{seen}"));
    let words = ["--silent", "--include", "--noproxy", "*", "--header", &rank, "--json", body, &url];
    Ok(String::from_utf8(Command::new("curl").args(words).output()?.stdout)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_cluster_stops_when_it_meets_its_successor_and_no_caller_goes_back() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    let (client, backup) = (cluster.client().await?, cluster.path("backup").display().to_string());
    keep(&client, "order-1").await?;
    cluster.command().succeeds(&["backup", &backup]).await?;
    lose_disks(&cluster, "old")?;
    super::copy(&cluster.node_dir(2).join("old"), &cluster.node_dir(2).join("old-again"))?;

    cluster
        .command()
        .succeeds(&["restore", &backup, "--config", &cluster.config_file(0).display().to_string()])
        .await?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    cluster.settled(&[0, 1, 2]).await?;
    kept(&client, "order-1").await?;
    let head = head_of_get(&cluster, 0, "")?;
    let rank = head.lines().find_map(|line| line.strip_prefix("hapax-rank: ")).context(head.clone())?;
    ensure!(head_of_get(&cluster, 1, rank)?.starts_with("HTTP/1.1 200"));

    cluster.kill(2)?;
    put_back(&cluster, 2, "old-again")?;
    cluster.launch(2)?;
    cluster.logs(2, "this is a second cluster").await?;
    kept(&client, "order-1").await?;

    // Alone, the old cluster cannot know of its successor.
    (0..3).try_for_each(|i| cluster.kill(i).and_then(|_| put_back(&cluster, i, "old")))?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    kept(&cluster.client().await?, "order-1").await?;
    let other = format!("{}.{}", "f".repeat(32), "f".repeat(16));
    ensure!(head_of_get(&cluster, 0, &other)?.starts_with("HTTP/1.1 200"), "the rank of another region");
    ensure!(head_of_get(&cluster, 0, &format!("{other},{rank}"))?.starts_with("HTTP/1.1 503"));
    let (impatient, address) = (client.within(Duration::from_secs(1)), charge("order-2")?);
    let refusal = until("a refusal of the old founding", WITHIN, async || {
        match impatient.claim(claim(&address)).await {
            Err(error) if !error.text().contains("founded again") => Err(error.to_string()),
            other => Ok(other),
        }
    });
    ensure!(refusal.await?.is_err(), "the client went back");
    cluster.finish()
}
