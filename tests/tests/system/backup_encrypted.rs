//! Encrypted backups, in a directory and in a bucket of a real S3 server.

use crate::charges::{charge, keep, kept};
use age::secrecy::ExposeSecret as _;
use anyhow::{Result, ensure};
use hapax_tests::{Hapax, Spec, TestCluster, program};
use std::fs;
use std::path::Path;

/// A new key: the public one, and the file of the private one.
pub(crate) fn new_key(file: &Path) -> Result<(String, String)> {
    let key = age::pq::Identity::generate();
    fs::write(file, format!("# a comment\n{}\n", key.to_string().expose_secret()))?;
    Ok((key.to_public().to_string(), file.display().to_string()))
}

fn spec() -> Spec {
    Spec::nodes(1).shards(2)
}

/// Restores a backup of a cluster that has stopped; it must have this key.
async fn restores(hapax: &Hapax, backup: &str, identity: &str, key: &str) -> Result<()> {
    let new = TestCluster::prepare(program!(), spec())?;
    let config = new.config_file(0).display().to_string();
    hapax.succeeds(&["restore", backup, "--identity", identity, "--config", &config]).await?;
    new.launch_all()?;
    new.all_ready().await?;
    kept(&new.client().await?, key).await?;
    new.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_private_key_reads_an_encrypted_backup_and_its_damage_is_named() -> Result<()> {
    let old = TestCluster::start(program!(), spec()).await?;
    let (hapax, dir) = (old.command(), old.path("backup"));
    let ((public, private), (_, other)) = (new_key(&old.path("key"))?, new_key(&old.path("other"))?);
    let backup = dir.display().to_string();
    keep(&old.client().await?, "order-991").await?;
    let policies = old.path("policies.toml").display().to_string();
    fs::write(&policies, "[[policies.rules]]\ntenant = \"merchant-7\"\nlease_ms = 60000\n")?;
    hapax.succeeds(&["policy", "set", &policies, "--replaces", "0"]).await?;

    hapax.succeeds(&["backup", &backup, "--encrypt-to", &public]).await?;
    old.kill(0)?;
    for file in fs::read_dir(&dir)? {
        let (path, address) = (file?.path(), charge("order-991")?);
        let text = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        let secrets = ["order-991", "merchant-7", address.operation()];
        ensure!(!secrets.iter().any(|it| text.contains(it)), "{}: {text}", path.display());
    }
    hapax.succeeds(&["doctor", "--no-cluster", "--backups", &backup]).await?;
    hapax.fails(&["verify-data", &backup], "--identity").await?;
    hapax.fails(&["verify-data", &backup, "--identity", &other], "encrypted to another key").await?;

    let (verify, file) = (["verify-data", &backup, "--identity", &private], dir.join("shard-0.age"));
    let intact = fs::read(&file)?;
    let flipped = |at: usize| [&intact[..at], &[intact[at] ^ 1], &intact[at + 1..]].concat();
    let last = intact.len() - 1;
    for wrong in [flipped(3), flipped(last), intact[..last].to_vec(), fs::read(dir.join("shard-1.age"))?] {
        fs::write(&file, wrong)?;
        hapax.fails(&verify, &format!("DAMAGED: {}", file.display())).await?;
    }
    fs::write(&file, intact)?;

    restores(&hapax, &backup, &private, "order-991").await?;
    old.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_url_is_never_a_directory_and_gets_no_clear_results_unasked() -> Result<()> {
    let cluster = TestCluster::start(program!(), spec()).await?;
    let hapax = reaching(&cluster.command(), &format!("http://{}", cluster.api_addr(0)));
    for (place, why) in
        [("s3://bucket/hapax", "--encrypt-to"), ("ftp://host/hapax", "no known URL"), ("-", "files")]
    {
        let mut command = hapax.command(&["backup", place]);
        let dir = tempfile::tempdir()?;
        command.current_dir(&dir);
        let ran = hapax_tests::command::run_to_end(command, None).await?;
        ensure!(ran.status == 1 && ran.stderr.contains(why), "{place}: {ran:?}");
        ensure!(fs::read_dir(&dir)?.next().is_none(), "{place} has become a directory");
    }
    cluster.finish()
}

/// With an endpoint and credentials of its own, the library asks no cloud and no metadata service.
pub(crate) fn reaching(hapax: &Hapax, endpoint: &str) -> Hapax {
    let variables = [
        ("AWS_ENDPOINT", endpoint),
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ENDPOINT_URL_S3", endpoint),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "admin"),
        ("AWS_SECRET_ACCESS_KEY", "admin-secret"),
        ("NO_PROXY", "*"),
    ];
    variables.iter().fold(hapax.clone(), |hapax, (name, value)| hapax.with_variable(name, value))
}

mod long {
    use super::*;
    use crate::charges::claim_and_complete;
    use crate::s3::{S3, send};

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_series_in_a_bucket_is_pruned_watched_and_restored_and_each_failure_is_named() -> Result<()> {
        let old = TestCluster::start(program!(), spec()).await?;
        let mut s3 = S3::start(&old.path("s3")).await?;
        let (hapax, client) = (reaching(&old.command(), &s3.endpoint), old.client().await?);
        let (public, private) = new_key(&old.path("key"))?;
        let backup = async |place| {
            let ran = hapax.succeeds(&["backup", place, "--keep", "1", "--encrypt-to", &public]).await?;
            let saved =
                ran.text().split(" in ").nth(1).and_then(|it| Some(it.split_once(": ")?.0.to_owned()));
            anyhow::Ok((saved.unwrap_or_default(), ran.stderr))
        };

        let (first, _) = backup("s3://backups/hapax").await?;
        let (beside, _) = backup("s3://backups/hapax-2").await?;
        // Each shard's object has several parts.
        for n in 0..200 {
            claim_and_complete(&client, &charge(&format!("large-{n}"))?, &"x".repeat(250_000)).await?;
        }
        keep(&client, "order-991").await?;
        let (second, said) = backup("s3://backups/hapax/").await?;
        ensure!(said.contains(&format!("deleted {first}\n")), "{said}");
        hapax.fails(&["verify-data", &first], "it is not a backup").await?;
        hapax.fails(&["verify-data", "s3://backups/hapax"], &format!("such as {second}")).await?;
        hapax.succeeds(&["doctor", "--no-cluster", "--backups", "s3://backups/hapax"]).await?;

        hapax.succeeds(&["backup", "s3://backups/clear", "--unencrypted"]).await?;
        hapax.succeeds(&["verify-data", "s3://backups/clear"]).await?;
        hapax.fails(&["backup", "s3://backups/clear", "--unencrypted"], "is not empty").await?;
        hapax.fails(&["verify-data", "s3://absent/hapax"], "NoSuchBucket").await?;
        let stranger = hapax.clone().with_variable("AWS_SECRET_ACCESS_KEY", "wrong");
        stranger.fails(&["backup", "s3://backups/new", "--unencrypted"], "SignatureDoesNotMatch").await?;
        stranger.fails(&["verify-data", "s3://backups/clear"], "SignatureDoesNotMatch").await?;

        hapax.succeeds(&["verify-data", &beside, "--identity", &private]).await?;
        send(&s3.endpoint, "DELETE", &format!("{}/shard-1.age", beside.trim_start_matches("s3://backups/")))?;
        hapax.fails(&["verify-data", &beside, "--identity", &private], "shard-1.age").await?;
        hapax.fails(&["doctor", "--no-cluster", "--backups", &beside], "shard-1.age").await?;

        old.kill(0)?;
        restores(&hapax, &second, &private, "order-991").await?;
        s3.process.kill()?;
        hapax.fails(&["verify-data", &second, "--identity", &private], "Connection refused").await?;
        old.finish()
    }
}
