//! A Prometheus of a test's own, with the shortened rules. It listens on the loopback, and scrapes only the test's processes.
//!
//! An alert is named as in a query, with the labels that it must have: `HapaxNodeDown{instance="node-2"}`. The `instance`
//! of a node is its name.

use super::{PROVOKED, read, shorten};
use anyhow::{Context as _, Result, anyhow, ensure};
use hapax_tests::certificates::ALL;
use hapax_tests::ports::Ports;
use hapax_tests::process::NodeProcess;
use hapax_tests::spec::name;
use hapax_tests::{TestCluster, note, until};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, interval, timeout};

const WAIT_TIMEOUT: Duration = Duration::from_secs(150);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Prometheus learns something new only once a second.
const QUERY_INTERVAL: Duration = Duration::from_millis(250);
/// Runs Prometheus until standard input closes, so that it ends even if the test is killed. It has its own process group.
const UNTIL_INPUT_ENDS: &str = "exec 3<&0; (read -r line <&3; kill 0) & exec prometheus \"$@\"";

/// How far a drill has come with an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Silent,
    Fired,
    Cleared,
}

pub(super) struct Prometheus {
    address: String,
    process: NodeProcess,
    stages: BTreeMap<String, Stage>,
    started: Instant,
    _ports: Ports,
}

impl Prometheus {
    /// Starts it, and waits until it has scraped every node of the cluster, and the gateway with this metrics address.
    pub(super) async fn start(cluster: &TestCluster, gateway: Option<&str>) -> Result<Self> {
        Self::start_for(&[("hapax", cluster)], gateway).await
    }

    /// The same for several clusters, each with the name of its job.
    pub(super) async fn start_for(jobs: &[(&str, &TestCluster)], gateway: Option<&str>) -> Result<Self> {
        let (dir, ports) = (jobs[0].1.path("prometheus"), Ports::take()?);
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("rules.yml"), shorten::durations(&read("prometheus/rules.yml")?)?)?;
        let alerts = shorten::durations(&read("prometheus/alerts.yml")?)?;
        fs::write(dir.join("alerts.yml"), shorten::limits(&alerts)?)?;
        fs::write(dir.join("prometheus.yml"), config(jobs, gateway).to_string())?;
        let address = format!("127.0.0.1:{}", ports.base());
        let mut command = Command::new("sh");
        command.current_dir(&dir).args(["-c", UNTIL_INPUT_ENDS, "sh"]);
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
        command.arg(format!("--web.listen-address={address}"));
        let mut process = NodeProcess::start(command, &dir.join("log"))?;
        process.until("Prometheus to answer", WAIT_TIMEOUT, async || get(&address, "rules").await).await?;
        let own = Self { address, process, stages: BTreeMap::new(), started: Instant::now(), _ports: ports };
        let nodes: usize = jobs.iter().map(|(_, cluster)| cluster.len()).sum();
        own.holds(&format!("sum(up) == {}", nodes + usize::from(gateway.is_some()))).await?;
        Ok(own)
    }

    /// The series that a query returns now.
    pub(super) async fn query(&self, query: &str) -> Result<Vec<Value>> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let data = get(&self.address, &format!("query?query={encoded}")).await.context(query.to_owned())?;
        Ok(data["result"].as_array().context("no result")?.clone())
    }

    /// Waits until each query has returned a number, or with `found` false, until each has returned none.
    async fn wait(&self, mut queries: Vec<String>, found: bool) -> Result<()> {
        let mut pace = interval(QUERY_INTERVAL);
        let what = if found { "queries to return data" } else { "queries to return nothing" };
        let waited = until(what, WAIT_TIMEOUT, async || {
            pace.tick().await;
            let mut left = Vec::new();
            for query in &queries {
                let series = self.query(query).await.map_err(|error| format!("{error:#}"))?;
                if series.iter().any(|it| it["value"][1] != "NaN") != found {
                    left.push(query.clone());
                }
            }
            queries = left;
            if queries.is_empty() { Ok(()) } else { Err(queries.join("\n")) }
        });
        let Err(error) = waited.await else { return Ok(()) };
        let active = self.query("ALERTS or up == 0").await.unwrap_or_default();
        let active: Vec<String> = active.iter().map(|series| series["metric"].to_string()).collect();
        Err(anyhow!("{error:#}\nactive:\n{}\n{}", active.join("\n"), self.process.tail()))
    }

    /// Waits until a query returns a number.
    pub(super) async fn holds(&self, query: &str) -> Result<()> {
        self.all_hold(vec![query.to_owned()]).await
    }

    /// Waits until each query has returned a number.
    pub(super) async fn all_hold(&self, queries: Vec<String>) -> Result<()> {
        self.wait(queries, true).await
    }

    /// Waits until each alert has been inactive while every target answered: a failed scrape silences most alerts, too.
    pub(super) async fn silent(&mut self, alerts: &[&str]) -> Result<()> {
        self.wait(alerts.iter().map(|it| format!("{} or up == 0", selector(it, ".+"))).collect(), false)
            .await?;
        for alert in alerts {
            let stage = self.stages.entry((*alert).to_owned()).or_insert(Stage::Silent);
            if *stage == Stage::Fired {
                *stage = Stage::Cleared;
                note!("{:>4} s: {alert} has cleared", self.started.elapsed().as_secs());
            }
        }
        Ok(())
    }

    /// Waits until each alert has fired. It must have been seen silent before.
    pub(super) async fn firing(&mut self, alerts: &[&str]) -> Result<()> {
        self.wait(alerts.iter().map(|it| selector(it, "firing")).collect(), true).await?;
        for alert in alerts {
            *self.stages.get_mut(*alert).with_context(|| format!("{alert} was never silent"))? = Stage::Fired;
            note!("{:>4} s: {alert} has fired", self.started.elapsed().as_secs());
        }
        Ok(())
    }

    /// Waits until every rule has been evaluated without an error, and returns them.
    pub(super) async fn healthy_rules(&self) -> Result<Vec<Value>> {
        let mut pace = interval(QUERY_INTERVAL);
        let rules = until("every rule to be healthy", WAIT_TIMEOUT, async || {
            pace.tick().await;
            let data = get(&self.address, "rules").await.map_err(|error| format!("{error:#}"))?;
            let groups = data["groups"].as_array().into_iter().flatten();
            let rules: Vec<Value> =
                groups.filter_map(|it| it["rules"].as_array()).flatten().cloned().collect();
            match rules.iter().find(|rule| rule["health"] != "ok") {
                Some(rule) => Err(rule.to_string()),
                None => Ok(rules),
            }
        });
        let rules = rules.await?;
        let log = self.process.tail();
        for failure in ["Evaluating rule failed", "Expanding alert template failed"] {
            ensure!(!log.contains(failure), "{log}");
        }
        Ok(rules)
    }

    /// Ends a drill: exactly its alerts in [`PROVOKED`] must have fired and cleared.
    pub(super) async fn finish(self, drill: &str) -> Result<()> {
        self.healthy_rules().await?;
        ensure!(self.stages.values().all(|stage| *stage == Stage::Cleared), "{:?}", self.stages);
        let cleared: BTreeSet<&str> = self.stages.keys().map(|alert| split(alert).0).collect();
        let (_, listed) = PROVOKED.iter().find(|(name, _)| *name == drill).context("no such drill")?;
        ensure!(cleared == listed.iter().copied().collect(), "listed: {listed:?}, provoked: {cleared:?}");
        Ok(())
    }
}

/// An alert's name, and its labels with the closing brace.
fn split(alert: &str) -> (&str, &str) {
    alert.split_once('{').unwrap_or((alert, "}"))
}

fn selector(alert: &str, state: &str) -> String {
    let (name, labels) = split(alert);
    format!("ALERTS{{alertname=\"{name}\", alertstate=~\"{state}\", {labels}")
}

/// The job that scrapes a cluster's nodes.
fn job(job_name: &str, cluster: &TestCluster) -> Value {
    let target = |i| json!({"targets": [cluster.http_addr(i)], "labels": {"instance": name(i)}});
    let targets: Vec<Value> = (0..cluster.len()).map(target).collect();
    let mut nodes = json!({"job_name": job_name, "static_configs": targets});
    if let Ok(certificates) = cluster.certificates() {
        let file = |name: &str| certificates.of(ALL).join(name);
        nodes["scheme"] = json!("https");
        nodes["tls_config"] =
            json!({"ca_file": file("ca.crt"), "cert_file": file("own.crt"), "key_file": file("own.key")});
    }
    nodes
}

/// The configuration; JSON is YAML.
fn config(jobs: &[(&str, &TestCluster)], gateway: Option<&str>) -> Value {
    let gateways =
        gateway.map(|at| json!({"job_name": "hapax-gateway", "static_configs": [{"targets": [at]}]}));
    json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": ["rules.yml", "alerts.yml"],
        "scrape_configs": jobs.iter().map(|(name, cluster)| job(name, cluster)).chain(gateways).collect::<Vec<_>>(),
    })
}

/// The data that a path of the API returns. With HTTP/1.0 the answer is not chunked.
async fn get(address: &str, path: &str) -> Result<Value> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(format!("GET /api/v1/{path} HTTP/1.0\r\n\r\n").as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        anyhow::Ok(answer)
    };
    let answer = timeout(REQUEST_TIMEOUT, exchange).await.context("no answer in time")??;
    let (_, body) = answer.split_once("\r\n\r\n").context("not HTTP")?;
    let mut body: Value = serde_json::from_str(body).with_context(|| answer.clone())?;
    ensure!(body["status"] == "success", "{body}");
    Ok(body["data"].take())
}
