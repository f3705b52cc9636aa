//! Every recording rule and every query of the dashboards returns data from a cluster under load. Those that need a route are
//! checked by [`super::regions`].

use super::prometheus::Prometheus;
use super::traffic::{Charge, Load, Shop};
use super::{deployed, read};
use anyhow::{Context as _, Result, ensure};
use hapax_tests::{Spec, TestCluster, note, program};
use serde_json::Value;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

/// What Grafana puts in for each variable: with `All` chosen, and with one value.
const VARIABLES: [(&str, [&str; 2]); 7] = [
    ("$__rate_interval", ["10s", "10s"]),
    ("$__range", ["5m", "5m"]),
    ("$job", ["hapax", "hapax"]),
    ("$tenant", [".*", "acme|trial"]),
    ("$operation", [".*", r"payments\\.charge"]),
    ("$node", [".*", "node-1|node-2"]),
    ("$route", [".*", "acme"]),
];

/// The dashboard that has no data without a route.
pub(super) const OF_REGIONS: &str = "regions.json";

/// Two pairs with labels from the start, of which one is only observed.
const PAIRS: &str = r#"[[policies.rules]]
tenant = "trial"
mode = "observe"
[metrics]
named = ["acme:payments.charge", "trial:payments.charge"]"#;

/// Adds the queries of the panels and the variables in a part of a dashboard.
fn collect(part: &Value, queries: &mut BTreeSet<String>) {
    queries.extend(part["expr"].as_str().map(str::to_owned));
    let values = part["query"].as_str().and_then(|it| it.strip_prefix("label_values(")?.strip_suffix(')'));
    if let Some((series, label)) = values.and_then(|it| it.rsplit_once(", ")) {
        queries.insert(format!("{series} unless on ({label}) vector(1)"));
    }
    let (members, items) = (part.as_object().map(|it| it.values()), part.as_array());
    for child in members.into_iter().flatten().chain(items.into_iter().flatten()) {
        collect(child, queries);
    }
}

/// The queries of the chosen dashboards, as Grafana would send them.
pub(super) fn of_dashboards(is_chosen: impl Fn(&OsStr) -> bool) -> Result<BTreeSet<String>> {
    let mut written = BTreeSet::new();
    for entry in fs::read_dir(deployed("grafana/dashboards"))? {
        let (name, before) = (entry?.file_name(), written.len());
        if !is_chosen(&name) {
            continue;
        }
        collect(
            &serde_json::from_str(&read(&format!("grafana/dashboards/{}", name.display()))?)?,
            &mut written,
        );
        ensure!(written.len() > before, "{name:?} has no query");
    }
    ensure!(!written.is_empty(), "no dashboard was chosen");
    let filled = |query: &String, choice: usize| {
        VARIABLES.iter().fold(query.clone(), |query, (name, values)| query.replace(name, values[choice]))
    };
    Ok(written.iter().flat_map(|query| [filled(query, 0), filled(query, 1)]).collect())
}

/// The metrics that a query names. One that does not exist could hide behind an `or`.
fn metrics(query: &str) -> impl Iterator<Item = String> {
    let words = query.split(|c: char| !c.is_ascii_alphanumeric() && !"_:".contains(c));
    words
        .filter(|word| ["hapax_", "hapax:", "process_"].iter().any(|it| word.starts_with(it)))
        .map(str::to_owned)
}

/// Checks a scrape by Prometheus's own rules.
pub(super) fn lint(scrape: &str, file: &Path) -> Result<()> {
    fs::write(file, scrape)?;
    let output = Command::new("promtool").args(["check", "metrics"]).stdin(File::open(file)?).output();
    let output = output.context("cannot run promtool")?;
    let said = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "{}: {}", file.display(), String::from_utf8_lossy(&said));
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn every_rule_is_healthy_and_every_query_returns_data() -> Result<()> {
        let spec = Spec::nodes(3).shards(3).extra(PAIRS).extra("[anomaly]\nminute_ms = 1000");
        let cluster = TestCluster::start(program!(), spec).await?;
        let shop = Shop::start(&cluster).await?;
        Charge::new(&cluster, "acme", "lost").leave_in_doubt().await?;
        let _loads = [
            Load::charges(&cluster),
            Load::constant_key(&cluster),
            Load::adoption(&cluster),
            Load::requests(&shop.gateway, "/charges"),
        ];
        let prometheus = Prometheus::start(&cluster, Some(&shop.metrics)).await?;
        let import = [
            "import",
            "-",
            "--tenant",
            "acme",
            "--operation",
            "payments.charge",
            "--key=id",
            "--state=success",
        ];
        let imported = cluster.command().run_with(b"id\nold-1\nold-2\n", &import).await?;
        ensure!(imported.status == 0, "{}", imported.stderr);

        let rules = prometheus.healthy_rules().await?;
        let files = read("prometheus/rules.yml")? + &read("prometheus/alerts.yml")?;
        ensure!(rules.len() == files.matches("expr: ").count(), "{} rules are loaded", rules.len());
        let recording = rules.iter().filter(|rule| rule["type"] == "recording");
        let recorded: BTreeSet<String> =
            recording.filter_map(|it| it["name"].as_str().map(str::to_owned)).collect();
        let archive = cluster.path("archive").display().to_string();
        let _follower = hapax_tests::process::NodeProcess::start(
            cluster.command().command(&["backup", &archive, "--follow"]),
            &cluster.path("follower"),
        )?;
        let queries = of_dashboards(|name| name != OF_REGIONS)?;
        note!("{} rules, {} recorded names, {} queries", rules.len(), recorded.len(), queries.len());
        let named: BTreeSet<String> =
            queries.iter().flat_map(|query| metrics(query)).chain(recorded).collect();
        prometheus.all_hold(named.into_iter().chain(queries).collect()).await?;

        for i in 0..cluster.len() {
            lint(&cluster.metrics(i).await?, &cluster.node_dir(i).join("scrape"))?;
        }
        lint(&shop.gateway.metrics().await?, &cluster.path("gateway-scrape"))?;
        prometheus.healthy_rules().await?;
        cluster.finish()
    }
}
