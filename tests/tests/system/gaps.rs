//! Records are lost by a restore or by a snapshot of all disks, and no payment is made twice or lost.

use crate::backup::restored;
use anyhow::{Result, ensure};
use hapax_client::{Client, Ending, ExecuteError, address, fingerprint};
use hapax_tests::{Spec, TestCluster, program};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::ready;
use std::process::Command;

/// The payments that were made, by key, and the tokens that they were made under.
#[derive(Default)]
pub(crate) struct Bank(Mutex<BTreeMap<String, Vec<u64>>>);

impl Bank {
    /// Pays with no option set; returns the name of what the caller gets, or `gap` if it is held back.
    pub(crate) async fn pay(&self, client: &Client, key: &str) -> Result<String> {
        let execute = client.execute(address("acme", "pay", key)?, fingerprint::bytes(b"1"));
        let paid = execute.run(|run| {
            self.0.lock().entry(key.to_owned()).or_default().push(run.token().as_u64());
            ready(anyhow::Ok(Ending::Success(7)))
        });
        Ok(match paid.await {
            Ok(executed) => executed.name().to_owned(),
            Err(ExecuteError::Claim(error)) if error.is_held_back() => "gap".to_owned(),
            Err(error) => error.to_string(),
        })
    }

    /// Checks what a payment gets, and that no key was paid twice.
    pub(crate) async fn expect(&self, client: &Client, key: &str, expected: &str) -> Result<()> {
        let got = self.pay(client, key).await?;
        let all = self.0.lock().clone();
        ensure!(all.values().all(|tokens| tokens.len() == 1), "a key was paid twice: {all:?}");
        ensure!(got == expected, "{key}: {got}, not {expected}");
        Ok(())
    }

    fn token(&self, key: &str) -> u64 {
        self.0.lock()[key][0]
    }

    /// Imports all payments, as an operator does from the ledger.
    pub(crate) async fn import(&self, cluster: &TestCluster) -> Result<()> {
        let rows: String = self.0.lock().keys().map(|key| format!("{key}\n")).collect();
        let file = cluster.path("ledger.csv");
        std::fs::write(&file, format!("key\n{rows}"))?;
        let words =
            format!("import {} --tenant acme --operation pay --key key --state success", file.display());
        cluster.command().succeeds(&Vec::from_iter(words.split(' '))).await.map(drop)
    }
}

/// A UUID of version 7 that is made now.
pub(crate) fn dated_key(client: &Client, number: u8) -> String {
    let ms = client.env().wall_ms();
    format!("{:08x}-{:04x}-7000-8000-{number:012x}", ms >> 16, ms & 0xffff)
}

pub(crate) const IMPORTED: [&str; 5] = ["gap", "close", "--imported", "--reason", "from-the-ledger"];
pub(crate) const ACCEPTED: [&str; 5] = ["gap", "close", "--accept-loss", "--reason", "no-ledger"];

/// Backs a cluster up, pays these keys, stops it, and restores it.
async fn lose(old: TestCluster, bank: &Bank, keys: &[&str], spec: Spec) -> Result<TestCluster> {
    let backup = old.path("backup").display().to_string();
    old.command().succeeds(&["backup", &backup]).await?;
    for key in keys {
        bank.expect(&old.client().await?, key, "fresh").await?;
    }

    old.kill(0)?;
    let new = restored(&backup, spec).await?;
    old.finish()?;
    Ok(new)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_nothing_is_paid_twice_and_an_import_lets_the_rest_run() -> Result<()> {
    let (old, bank) = (TestCluster::start(program!(), Spec::nodes(1).shards(2)).await?, Bank::default());
    let client = old.client().await?;
    let [saved, lost, never] = [1, 2, 3].map(|number| dated_key(&client, number));
    bank.expect(&client, &saved, "fresh").await?;
    let new = lose(old, &bank, &["order-1", &lost], Spec::nodes(1).shards(2).secure()).await?;

    let client = new.client().await?;
    bank.expect(&client, "order-1", "gap").await?;
    bank.expect(&client, &saved, "replayed").await?;
    bank.expect(&client, &lost, "in_doubt").await?;
    bank.expect(&client, &never, "in_doubt").await?;
    let status = new.command().run(&["status"]).await?.text();
    ensure!(status.starts_with("degraded") && status.contains("hapax gap close --imported"), "{status}");
    ensure!(new.metrics(0).await?.contains("\nhapax_gaps_open 1"));

    // The gap outlasts a kill and a split.
    new.kill(0)?;
    new.launch(0)?;
    new.ready(0).await?;
    new.command().succeeds(&["cluster", "set", "--shards", "4"]).await?;
    for number in 1..12 {
        bank.expect(&client, &format!("order-{number}"), "gap").await?;
    }

    bank.import(&new).await?;
    new.command().succeeds(&IMPORTED).await?;
    let audit = new
        .command()
        .succeeds(&["audit", "show", &new.data_dir(0).join("audit").display().to_string()])
        .await?;
    ensure!(audit.text().contains("gap_close") && audit.text().contains("from-the-ledger"), "{audit:?}");
    for (key, expected) in [("order-1", "spent"), (&lost, "spent"), (&never, "fresh"), ("order-2", "fresh")] {
        bank.expect(&client, key, expected).await?;
    }
    ensure!(new.metrics(0).await?.contains("\nhapax_gaps_open 0"));
    new.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accepted_loss_frees_only_undated_keys_and_a_second_restore_opens_the_gap_again() -> Result<()> {
    let (old, bank) = (TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?, Bank::default());
    let lost = dated_key(&old.client().await?, 1);
    let first = lose(old, &bank, &[&lost], Spec::nodes(1).shards(1)).await?;
    let since = async |cluster: &TestCluster| {
        let status = cluster.command().run(&["status", "--json"]).await?.json()?;
        anyhow::Ok(status["state"]["gaps"][0]["since_ms"].as_u64())
    };
    let first_since = since(&first).await?;

    first.command().succeeds(&ACCEPTED).await?;
    let second = lose(first, &bank, &["order-1"], Spec::nodes(1).shards(1)).await?;
    let client = second.client().await?;
    bank.expect(&client, "order-1", "gap").await?;
    ensure!(first_since.is_some() && since(&second).await? == first_since, "the first loss is still missing");

    second.command().succeeds(&ACCEPTED).await?;
    bank.expect(&client, "order-2", "fresh").await?;
    bank.expect(&client, &lost, "in_doubt").await?;
    second.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declared_loss_opens_a_gap_and_no_token_repeats() -> Result<()> {
    let (cluster, bank) = (TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?, Bank::default());
    let (data, snapshot) = (cluster.data_dir(0), cluster.path("snapshot"));
    cluster.stop(0).await?;
    ensure!(Command::new("cp").arg("-a").args([&data, &snapshot]).status()?.success());
    let start = async |cluster: &TestCluster| {
        cluster.launch(0)?;
        cluster.ready(0).await?;
        cluster.client().await
    };
    let client = start(&cluster).await?;
    let lost = dated_key(&client, 1);
    for key in ["order-1", &lost] {
        bank.expect(&client, key, "fresh").await?;
    }
    let backups = cluster.path("backups").display().to_string();
    let back_up = ["backup", &backups, "--keep", "1"];
    cluster.command().succeeds(&back_up).await?;

    cluster.stop(0).await?;
    std::fs::remove_dir_all(&data)?;
    std::fs::rename(&snapshot, &data)?;
    let client = start(&cluster).await?;
    cluster.command().succeeds(&["gap", "declare", "--reason", "snapshot"]).await?;
    cluster.command().succeeds(&back_up).await?;
    ensure!(std::fs::read_dir(&backups)?.count() == 2, "the backup with the lost records is gone");
    bank.expect(&client, "order-1", "gap").await?;
    bank.expect(&client, &lost, "in_doubt").await?;

    bank.import(&cluster).await?;
    cluster.command().succeeds(&IMPORTED).await?;
    cluster.kill(0)?;
    let client = start(&cluster).await?;
    bank.expect(&client, &lost, "spent").await?;
    bank.expect(&client, "order-2", "fresh").await?;
    ensure!(bank.token("order-2") >> 56 > bank.token(&lost) >> 56, "it has a new epoch");

    // A restore of it serves, with tokens that are higher still.
    let new = lose(cluster, &bank, &[], Spec::nodes(1).shards(1)).await?;
    new.command().succeeds(&IMPORTED).await?;
    bank.expect(&new.client().await?, "order-3", "fresh").await?;
    ensure!(bank.token("order-3") > bank.token("order-2"));
    new.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_gap_moves_with_the_replicas_to_a_node_that_joins_later() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).joining(1).shards(2)).await?;
    let (client, bank) = (cluster.client().await?, Bank::default());
    let earlier = dated_key(&client, 1);
    cluster.command().succeeds(&["gap", "declare", "--reason", "snapshot"]).await?;

    cluster.launch(1)?;
    cluster.all_ready().await?;
    cluster.command().succeeds(&["cluster", "set", "--replication", "1"]).await?;
    cluster.command().succeeds(&["node", "drain", "node-1", "--timeout", "60s"]).await?;
    for number in 0..8 {
        bank.expect(&client, &format!("order-{number}"), "gap").await?;
    }
    bank.expect(&client, &earlier, "in_doubt").await?;

    cluster.command().succeeds(&IMPORTED).await?;
    for key in ["order-1", &earlier] {
        bank.expect(&client, key, "fresh").await?;
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_refused_while_the_old_cluster_answers() -> Result<()> {
    for spec in [Spec::nodes(1).shards(1), Spec::nodes(1).shards(1).secure()] {
        let old = TestCluster::start(program!(), spec).await?;
        let backup = old.path("backup").display().to_string();
        old.command().succeeds(&["backup", &backup]).await?;

        let new = TestCluster::prepare(program!(), Spec::nodes(1).shards(1))?;
        let restore = ["restore", &backup, "--config", &new.config_file(0).display().to_string()];
        new.command().fails(&restore, "still answers").await?;
        old.kill(0)?;
        new.command().succeeds(&restore).await?;
        new.finish().and(old.finish())?;
    }
    Ok(())
}
