//! Anomalies on real nodes: a trouble is named by the command line, the page's data, the metrics and the log.

mod drill;

use crate::charges::{charge, claim, granted};
use anyhow::{Context as _, Result, ensure};
use hapax_client::request::{ReleaseAsk, ResolveAsk};
use hapax_client::{ClaimReply, Reason, fingerprint};
use hapax_server::telemetry::report::{Alarm, AlarmKind, Anomalies, ClusterState};
use hapax_tests::http::{get, metric};
use hapax_tests::{Spec, TestCluster, program, spec, until};
use std::time::Duration;

const FOUND_WITHIN: Duration = Duration::from_secs(60);

/// An alarm that is expected.
#[derive(Clone, Copy, Debug)]
struct Expected {
    kind: AlarmKind,
    /// The tenant, or for a kind that is about a node, the node.
    about: &'static str,
    /// The value of the label `tenant`.
    label: &'static str,
    /// A part of its advice.
    advice: &'static str,
}

impl Expected {
    fn among<'a>(&self, alarms: &'a [Alarm]) -> Option<&'a Alarm> {
        alarms.iter().find(|alarm| {
            let about = alarm.pair.as_ref().map(|pair| &pair.tenant).or(alarm.nodes.first());
            alarm.kind == self.kind && about.is_some_and(|about| about == self.about)
        })
    }

    /// Checks that the page's data has an alarm of the command line, and the metrics and the log of its node.
    async fn is_everywhere(&self, cluster: &TestCluster, alarm: &Alarm) -> Result<()> {
        ensure!(alarm.until_ms.is_none() && alarm.advice.contains(self.advice), "{alarm:?}");
        let node = (0..cluster.len()).find(|i| alarm.nodes.contains(&spec::name(*i))).context("no node")?;
        let (_, state) = get(&cluster.http_addr(0), "/state.json").await?;
        let state: ClusterState = serde_json::from_str(&state)?;
        ensure!(self.among(&state.alarms).is_some(), "/state.json lacks {self:?}");
        ensure!(self.gauge(cluster, node).await? >= 1.0, "hapax_anomaly is not 1 for {self:?}");
        ensure!(self.is_logged(cluster, node, "an anomaly has begun"), "the log lacks {self:?}");
        Ok(())
    }

    async fn gauge(&self, cluster: &TestCluster, node: usize) -> Result<f64> {
        let labels = [format!("kind=\"{}\"", self.kind.name()), format!("tenant=\"{}\"", self.label)];
        Ok(metric(&cluster.metrics(node).await?, "hapax_anomaly", &[&labels[0], &labels[1]]))
    }

    fn is_logged(&self, cluster: &TestCluster, node: usize, message: &str) -> bool {
        let kind = format!("\"{}\"", self.kind.name());
        let is_about = |line: &str| self.kind.is_about_node() || line.contains(self.about);
        cluster.log(node).lines().any(|line| line.contains(message) && line.contains(&kind) && is_about(line))
    }

    /// The alarm, once all outputs have it.
    async fn found(&self, cluster: &TestCluster) -> Result<Alarm> {
        let alarms = anomalies(cluster, &[]).await?.alarms;
        let alarm = self.among(&alarms).with_context(|| format!("{alarms:?}"))?;
        self.is_everywhere(cluster, alarm).await?;
        Ok(alarm.clone())
    }
}

async fn anomalies(cluster: &TestCluster, more: &[&str]) -> Result<Anomalies> {
    let ran = cluster.command().run(&[&["anomalies", "--json"], more].concat()).await?;
    serde_json::from_slice(&ran.stdout).with_context(|| format!("{ran:?}"))
}

async fn eventually<T>(what: &str, within: Duration, mut look: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    until(what, within, async || look().await.map_err(|error| format!("{error:#}"))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_constant_key_and_a_claim_in_doubt_are_named_and_end() -> Result<()> {
    let config =
        "[anomaly]\nminute_ms = 200\nhot_key_claims = 5\n[metrics]\nnamed = [\"acme:payments.charge\"]";
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).extra(config)).await?;
    let client = cluster.client().await?;
    let hot_key = Expected { kind: AlarmKind::HotKey, about: "acme", label: "acme", advice: "a constant" };
    let advice = "`hapax --tenant acme list payments.charge --state in_doubt`";
    let in_doubt = Expected { kind: AlarmKind::InDoubt, advice, ..hot_key };

    let (constant, unknown) = (charge("the-only-key")?, charge("order-991")?);
    crate::charges::keep(&client, "the-only-key").await?;
    let token = granted(&client, &unknown).await?;
    client.release_unknown(ReleaseAsk { address: unknown.clone(), token, reason: None }).await?;
    let misuse = async || -> Result<Alarm> {
        let mut pace = tokio::time::interval(Duration::from_millis(50));
        loop {
            pace.tick().await;
            let claims =
                (0..10).map(|n| client.claim(claim(&constant).fingerprint(fingerprint::bytes(&[n]))));
            for replied in futures_util::future::try_join_all(claims).await? {
                ensure!(matches!(replied.reply, ClaimReply::Mismatch(_)), "{replied:?}");
            }
        }
    };
    let alarm = tokio::select! {
        failed = misuse() => failed?,
        found = eventually("the hot key", FOUND_WITHIN, async || hot_key.found(&cluster).await) => found?,
    };
    ensure!(alarm.examples[0].key.text.as_deref() == Some("the-only-key"), "{alarm:?}");
    ensure!(alarm.clients[0].from.as_deref() == Some("127.0.0.1"), "{alarm:?}");
    let alarm =
        eventually("the claim in doubt", FOUND_WITHIN, async || in_doubt.found(&cluster).await).await?;
    ensure!(alarm.summary == "1 claim in doubt", "{alarm:?}");

    let reason = Reason::new("never reached the bank")?;
    client.resolve(ResolveAsk { address: unknown, token, outcome: None, retention_ms: None, reason }).await?;
    eventually("both to end", FOUND_WITHIN, async || {
        let (active, past) = (anomalies(&cluster, &[]).await?, anomalies(&cluster, &["--past", "1h"]).await?);
        ensure!(active.alarms.iter().all(|alarm| alarm.until_ms.is_some()), "{active:?}");
        for expected in [hot_key, in_doubt] {
            ensure!(expected.among(&past.alarms).is_some_and(|alarm| alarm.until_ms.is_some()), "{past:?}");
            ensure!(expected.gauge(&cluster, 0).await? < 1.0, "hapax_anomaly is still 1");
            ensure!(expected.is_logged(&cluster, 0, "an anomaly has ended"), "no end in the log");
        }
        Ok(())
    })
    .await?;
    ensure!(metric(&cluster.metrics(0).await?, "hapax_anomalies_total", &["kind=\"in_doubt\""]) >= 1.0);
    ensure!(!cluster.log(0).contains("the-only-key"), "the log has a key");
    cluster.finish()
}
