//! What `--check-config` refuses, and what it, the start and `policy set` warn about.

use super::text;
use anyhow::{Result, ensure};
use hapax_tests::{Spec, TestCluster, program};
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn what_a_start_would_refuse_is_named() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).secure()).await?;
    let (file, hapax) = (cluster.config_file(0), cluster.command());
    let check = async |settings: &[&str]| {
        let settings = settings.iter().flat_map(|setting| ["--set", setting]);
        let arguments = ["server", "--config", text(&file)?, "--check-config"].into_iter().chain(settings);
        // A node would take the client's directory for its own.
        hapax_tests::Hapax::new(cluster.program(), &cluster.seeds()).run(&arguments.collect::<Vec<_>>()).await
    };
    let running = check(&[]).await?;
    ensure!(running.status == 0 && running.stderr.contains("is in use"), "{running:?}");
    ensure!(check(&["storage.engine=sled"]).await?.stderr.contains("created with fjall"));
    let (missing, pki) = (cluster.path("missing"), cluster.path("pki"));
    for (setting, why) in [
        (format!("security.dir={}", missing.display()), "cannot read"),
        (format!("security.dir={}", pki.join("admin").display()), "access.toml"),
        (format!("node.data_dir={}/data", file.display()), "is not a directory"),
        (format!("node.data_dir={}", pki.display()), "no identity file"),
        (format!("audit.dir={}", file.display()), "is not a directory"),
        (format!("cluster.id={}", "ab".repeat(16)), "node.data_dir"),
        ("cluster.shards=2".to_owned(), "formed with 1 shards"),
    ] {
        let ran = check(&[&setting]).await?;
        let field = setting.split('=').next().unwrap_or_default();
        ensure!(
            ran.status == 2 && ran.stderr.contains(field) && ran.stderr.contains(why),
            "{setting}: {ran:?}"
        );
    }
    ensure!(!missing.exists());
    let gateway = cluster.path("gateway.toml");
    let addresses = "listen = '127.0.0.1:0'\nmetrics = '127.0.0.2:0'\nbackend = 'http://127.0.0.1:9'";
    for (dir, status) in [("pki/admin", 0), ("missing", 2)] {
        fs::write(&gateway, format!("{addresses}\ncaller = 'one'\ndrain_ms = '5s'\nsecurity = '{dir}'"))?;
        let ran = hapax.run(&["gateway", "--config", text(&gateway)?, "--check-config"]).await?;
        ensure!(ran.status == status, "{dir}: {ran:?}");
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lax_rule_an_empty_override_and_a_misspelled_level_are_warned_about() -> Result<()> {
    let policies = "[policies.default]\nfingerprint = 'optional'\nlease_ms = '45s'\n\
                    [[policies.rules]]\ntenant = 'acme'\noperation = 'pay'\n[log]\nlevel = 'inof'\n";
    let spec = Spec::nodes(1).shards(1).extra(policies).environment("HAPAX_CLUSTER_JOIN", "");
    let cluster = TestCluster::start(program!(), spec).await?;
    let (file, hapax) = (cluster.config_file(0), cluster.command());
    let warnings =
        ["(acme:pay) inherits fingerprint = \"optional\"", "is empty, and counts as unset", "inof"];
    let checked =
        hapax.succeeds(&["server", "--config", text(&file)?, "--join", "", "--check-config"]).await?;
    for warning in warnings {
        cluster.logs(0, warning).await?;
        ensure!(checked.stderr.contains(warning), "{checked:?}");
    }
    cluster.logs(0, "serving").await?;
    let set = hapax.succeeds(&["policy", "set", text(&file)?, "--replaces", "0"]).await?;
    ensure!(set.stderr.contains(warnings[0]), "{set:?}");
    ensure!(hapax.succeeds(&["policy", "show"]).await?.text().contains("lease_ms = 45000"));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_are_audited_without_tls_and_their_text_stays_text() -> Result<()> {
    const HOSTILE: &str = "a\u{7f}\u{9b}\u{202e}b";
    let spec = Spec::nodes(1).shards(1).extra("[audit]\ntenants = ['acme']\n");
    let cluster = TestCluster::start(program!(), spec).await?;
    let (hapax, audit) = (cluster.command(), cluster.data_dir(0).join("audit"));
    hapax.succeeds(&["claim", "pay", HOSTILE, "--tenant", "acme/eu", "--label", "a\u{202e}b"]).await?;
    hapax.succeeds(&["claim", "pay", "unaudited"]).await?;
    hapax.succeeds(&["forget", "pay", "unaudited", "--force", "--reason", "a test"]).await?;
    let mut shown = vec![
        hapax.run(&["get", "pay", HOSTILE, "--tenant", "acme/eu"]).await?,
        hapax.run(&["list", "pay", "--tenant", "acme/eu", "--json"]).await?,
        hapax.run(&["claim", HOSTILE, "k"]).await?,
    ];
    ensure!(shown[1].json()?["rows"][0]["key"] == HOSTILE, "{shown:?}");
    ensure!(cluster.stop(0).await?.success());
    hapax.succeeds(&["audit", "verify", text(&audit)?]).await?;
    let of_key = async |key| hapax.succeeds(&["audit", "show", text(&audit)?, "--key", key]).await;
    let (audited, other) = (of_key(HOSTILE).await?, of_key("unaudited").await?.text());
    ensure!(audited.text().contains("verb=\"claim\""), "{audited:?}");
    ensure!(other.contains("verb=\"forget\"") && !other.contains("verb=\"claim\""), "{other}");
    // As an earlier version wrote it.
    let old = cluster.path("old.jsonl");
    fs::write(&old, format!("{{\"key\":\"{HOSTILE}\"}}\n"))?;
    shown.extend([audited, hapax.succeeds(&["audit", "show", text(&old)?]).await?]);
    for ran in shown {
        let all = ran.text() + &ran.stderr;
        ensure!(all.contains("202e") && !all.contains(['\u{7f}', '\u{9b}', '\u{202e}']), "{all:?}");
    }
    cluster.finish()
}
