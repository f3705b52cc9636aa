//! The balance on real nodes: it equals what callers saw, and names ordinary troubles on a cluster that has just started.

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use hapax_server::telemetry::report::{BalanceRow, ClusterState, Condition, Counts, Group};
use hapax_tests::http::{self, metric};
use hapax_tests::{Spec, TestCluster, program, until};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(60);

const POLICIES: &str = r#"[policies.default]
fingerprint = "optional"
lease_ms = 600000
[[policies.rules]]
tenant = "full"
max_records = 1
[[policies.rules]]
tenant = "trial"
mode = "observe"
[[policies.rules]]
tenant = "bare"
mode = "off""#;

/// The nonce of a key's nth caller.
fn nonce(n: u8) -> String {
    format!("7c9e6679-7425-40de-944b-e07fc1f90a{n:02x}")
}

/// A tenant's caller over HTTP, with its own count of the answers to its claims.
struct Shop<'a> {
    cluster: &'a TestCluster,
    tenant: &'a str,
    seen: Mutex<Counts>,
}

impl<'a> Shop<'a> {
    fn new(cluster: &'a TestCluster, tenant: &'a str) -> Self {
        Self { cluster, tenant, seen: Mutex::default() }
    }

    async fn call(&self, verb: &str, key: usize, mut body: Value) -> Result<Value> {
        body["tenant"] = json!(self.tenant);
        if body["operation"].is_null() {
            body["operation"] = json!("pay");
        }
        body["key"] = json!(format!("order-{key}"));
        if verb == "claim" && body["nonce"].is_null() {
            body["nonce"] = json!(nonce(0));
        }
        if body["mark"] == true {
            body["not_after_ms"] = json!((std::time::UNIX_EPOCH.elapsed()? + WITHIN).as_millis());
        }
        let node = self.cluster.api_addr(key % self.cluster.len());
        until("an answer of a leader", WITHIN, async || {
            match http::post(&node, &format!("/v1/{verb}"), &body.to_string(), WITHIN).await {
                Ok(answer) if answer.status < 500 => Ok(answer.body),
                other => Err(format!("{other:?}")),
            }
        })
        .await
    }

    async fn grant(&self, key: usize, claim: Value) -> Result<Value> {
        let granted = self.call("claim", key, claim).await?;
        ensure!(granted["reply"] == "granted", "{granted}");
        self.note(Group::Granted, "new");
        Ok(granted["token"].clone())
    }

    async fn run(&self, key: usize, outcome: &str) -> Result<Value> {
        let token = self.grant(key, json!({})).await?;
        self.call("complete", key, json!({"token": token, "outcome": outcome, "result": "1"})).await
    }

    async fn retry(&self, key: usize, mut claim: Value) -> Result<Value> {
        claim["nonce"] = json!(nonce(1));
        self.call("claim", key, claim).await
    }

    fn note(&self, group: Group, entry: &str) {
        self.seen.lock().add(group, entry, 1);
    }

    /// One of ten fates.
    async fn order(&self, key: usize) -> Result<()> {
        let end = match key % 10 {
            fate @ 0..3 => {
                self.run(key, ["success", "rejected", "error"][fate]).await?;
                ensure!(self.retry(key, json!({})).await?["reply"] == "replayed");
                self.note(Group::Stopped, "replayed");
                ["succeeded", "rejected", "failed"][fate]
            }
            fate @ (3 | 4) => {
                let release = json!({"token": self.grant(key, json!({})).await?, "unknown": fate == 4});
                for _repeated in 0..2 {
                    ensure!(self.call("release", key, release.clone()).await?["reply"] == "released");
                }
                ["released", "in_doubt"][fate - 3]
            }
            // Nobody asks for these again.
            fate @ (5 | 6) => {
                self.grant(key, json!({"lease_ms": 1000, "mark": fate == 6})).await?;
                ["lapsed", "in_doubt"][fate - 5]
            }
            7 => {
                let token = self.grant(key, json!({"lease_ms": 1000, "mark": false})).await?;
                self.grant(key, json!({"wait_ms": 30_000, "nonce": nonce(2)})).await?;
                ensure!(
                    self.call("complete", key, json!({"token": token, "result": "1"})).await?["reply"]
                        == "fenced"
                );
                self.note(Group::HolderRefused, "fenced");
                "lapsed"
            }
            8 => {
                let token = self.grant(key, json!({"lease_ms": 1000, "mark": true})).await?;
                ensure!(self.retry(key, json!({"wait_ms": 30_000})).await?["reply"] == "in_doubt");
                self.note(Group::Stopped, "in_doubt");
                self.call("complete", key, json!({"token": token, "result": "1"})).await?;
                self.note(Group::Late, "succeeded");
                "in_doubt"
            }
            _ => {
                self.call("claim", key, json!({"value": "25,00 EUR"})).await?;
                self.note(Group::Refused, "invalid");
                self.run(key, "success").await?;
                ensure!(self.retry(key, json!({"request": 2})).await?["reply"] == "mismatch");
                self.note(Group::Refused, "mismatch");
                "succeeded"
            }
        };
        self.note(Group::Ended, end);
        Ok(())
    }
}

async fn state(cluster: &TestCluster, node: usize) -> Result<ClusterState> {
    Ok(serde_json::from_str(&http::get(&cluster.http_addr(node), "/state.json").await?.1)?)
}

/// Waits until the first balance is as expected.
async fn balance(
    cluster: &TestCluster,
    node: usize,
    what: &str,
    is: impl Fn(&BalanceRow) -> bool,
) -> Result<()> {
    until(what, WITHIN, async || {
        let balances =
            state(cluster, node).await.map_err(|error| error.to_string())?.balances.unwrap_or_default();
        if balances.rows.first().is_some_and(&is) { Ok(()) } else { Err(format!("{balances:?}")) }
    })
    .await
}

/// Without what an election adds: the shop sends those calls again, and counts the last answer.
fn without_repeats(counts: &Counts) -> Counts {
    let mut kept = Counts::default();
    for group in Group::OF_CLAIMS.into_iter().chain([Group::Ended, Group::Late, Group::HolderRefused]) {
        let entries = counts
            .entries(group)
            .filter(|(entry, _)| !["unavailable", "deadline", "repeated"].contains(entry));
        entries.for_each(|(entry, count)| kept.add(group, entry, count));
    }
    kept
}

#[tokio::test(flavor = "multi_thread")]
async fn five_troubles_are_named_with_tenant_cause_and_next_step() -> Result<()> {
    let spec = Spec::nodes(1)
        .shards(1)
        .extra(POLICIES)
        .extra("[anomaly]\nminute_ms = 500\ncalm_minutes = 1000\nlearn_minutes = 1000");
    let cluster = TestCluster::start(program!(), spec).await?;
    let shop = |tenant| Shop::new(&cluster, tenant);
    shop("full").run(12, "success").await?;
    for key in 0..12 {
        shop("typo").call("claim", key, json!({"value": "25,00 EUR"})).await?;
        shop("failing").run(key, "error").await?;
        shop("hanging").grant(key, json!({"mark": true})).await?;
        shop("full").call("claim", key, json!({})).await?;
        shop("bare").grant(key, json!({})).await?;
        shop("trial").run(key, "success").await?;
    }
    shop("trial").retry(0, json!({})).await?;

    for (tenant, cause, step) in [
        ("typo", "of calls are refused: invalid (value)", "watch pay --reply error"),
        ("failing", "100 % of runs fail", "watch pay --reply completed"),
        ("hanging", "a claim has run for", "list pay --state claimed"),
        ("full", "of calls are refused: quota", "max_records"),
        ("bare", "run unprotected: the mode is off", "hapax policy show"),
        ("trial", "run unprotected: the mode is observe", "hapax policy show"),
    ] {
        until(cause, WITHIN, async || {
            let state = state(&cluster, 0).await.map_err(|error| error.to_string())?;
            let mut own =
                state.alarms.iter().filter(|it| it.pair.as_ref().is_some_and(|pair| pair.tenant == tenant));
            let is_named = own.any(|alarm| alarm.summary.contains(cause) && alarm.advice.contains(step));
            if is_named && state.condition == Condition::Degraded {
                Ok(())
            } else {
                Err(format!("{:?}", state.alarms))
            }
        })
        .await?;
    }

    // Exit status and readiness are about the cluster alone.
    ensure!(cluster.command().succeeds(&["status"]).await?.text().starts_with("degraded"));
    cluster.all_ready().await?;
    let explained =
        cluster.command().succeeds(&["--tenant", "typo", "explain", "pay", "order-3"]).await?.text();
    ensure!(explained.contains("invalid") && explained.contains("value"), "{explained}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_few_invalid_calls_are_no_alarm_at_a_node_that_forwards_the_others() -> Result<()> {
    let spec =
        Spec::nodes(3).shards(1).extra(POLICIES).extra("[anomaly]\nminute_ms = 500\ncalm_minutes = 1000");
    let cluster = TestCluster::start(program!(), spec).await?;
    let (good, typo) = (Shop::new(&cluster, "good"), Shop::new(&cluster, "typo"));
    let invalid = json!({"value": "25,00 EUR"});
    for round in 0..8 {
        try_join_all((0..30).map(|key| good.run(30 * round + key, "success"))).await?;
        try_join_all((0..3).map(|node| good.call("claim", node, invalid.clone()))).await?;
    }

    // Once each node has judged these, it has judged the others too. Under the same operation, the two would be a trouble of `*`.
    let marker = json!({"operation": "refund", "value": "25,00 EUR"});
    try_join_all((0..36).map(|key| typo.call("claim", key, marker.clone()))).await?;
    let alarms = until("an alarm of each node", WITHIN, async || {
        let mut alarms = state(&cluster, 0).await.map_err(|error| error.to_string())?.alarms;
        alarms.retain(|it| it.summary.contains("invalid"));
        if alarms.iter().any(|it| it.nodes.len() == 3) { Ok(alarms) } else { Err(format!("{alarms:?}")) }
    })
    .await?;
    ensure!(alarms.iter().all(|it| it.pair.as_ref().is_some_and(|pair| pair.tenant == "typo")), "{alarms:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_that_claims_again_to_wait_is_one_request() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).extra(POLICIES)).await?;
    let shop = Shop::new(&cluster, "acme");
    let token = shop.grant(0, json!({})).await?;
    for _ in 0..3 {
        ensure!(shop.retry(0, json!({})).await?["reply"] == "in_flight");
    }
    shop.call("complete", 0, json!({"token": token, "result": "1"})).await?;
    ensure!(shop.retry(0, json!({})).await?["reply"] == "replayed");

    let is_counted =
        |row: &BalanceRow| row.counts.sum(&[Group::Ended]) == 1 && row.counts.sum(&Group::OF_CLAIMS) == 2;
    balance(&cluster, 0, "two requests", is_counted).await?;
    let _shows_new_series_at_0 = cluster.metrics(0).await?;
    let scrape = cluster.metrics(0).await?;
    let claims = |reply: &str| metric(&scrape, "hapax_claims_total", &[&format!("reply=\"{reply}\"")]);
    ensure!(["granted", "in_flight", "replayed"].map(claims) == [1.0, 1.0, 0.0], "{scrape}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn second_runs_are_counted_with_their_money_and_tenants_are_summed_by_parent() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).extra(POLICIES).extra("[anomaly]\nminute_ms = 2000");
    let cluster = TestCluster::start(program!(), spec).await?;
    let shop = |tenant| Shop::new(&cluster, tenant);

    shop("trial").grant(0, json!({"value": "0.01EUR"})).await?;
    shop("trial").retry(0, json!({"value": "0.01EUR"})).await?;

    let token =
        shop("shops/a").grant(0, json!({"value": "0.20EUR", "lease_ms": 1000, "mark": false})).await?;
    shop("shops/a").grant(0, json!({"value": "0.20EUR", "wait_ms": 30_000, "nonce": nonce(2)})).await?;
    for _sent_again in 0..3 {
        ensure!(
            shop("shops/a").call("complete", 0, json!({"token": token, "result": "1"})).await?["reply"]
                == "fenced"
        );
    }

    for key in [1, 2] {
        shop("shops/b").grant(key, json!({"value": "3.00EUR", "request": {"order": 7}})).await?;
    }

    until("three second runs", WITHIN, async || {
        let top = cluster.command().succeeds(&["top"]).await.map_err(|error| error.to_string())?.text();
        let words = Vec::from_iter(top.split_whitespace()).join(" ");
        let expected = [
            "possibly ran twice: about 3, worth 3.21 EUR",
            "shops/* pay 4 0 3",
            "shops/* pay: 3 refused after the grant as fenced, 1 lapsed",
        ];
        if expected.iter().all(|it| words.contains(it)) { Ok(()) } else { Err(top) }
    })
    .await?;
    let _shows_new_series_at_0 = cluster.metrics(0).await?;
    let scrape = cluster.metrics(0).await?;
    ensure!(metric(&scrape, "hapax_possibly_ran_twice_total", &[]) == 3.0, "{scrape}");
    ensure!(metric(&scrape, "hapax_possibly_ran_twice_value_minor_units_total", &[]) == 321.0, "{scrape}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_usual_survives_a_restart() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).extra(POLICIES).extra("[anomaly]\nminute_ms = 200");
    let cluster = TestCluster::start(program!(), spec).await?;
    Shop::new(&cluster, "acme").run(0, "success").await?;
    ensure!(cluster.stop(0).await?.success());
    cluster.launch(0)?;
    cluster.ready(0).await?;

    Shop::new(&cluster, "acme").grant(1, json!({})).await?;
    let first =
        async || state(&cluster, 0).await.ok().and_then(|mut it| it.alarms.pop()).ok_or_else(String::new);
    let alarm = until("an alarm", WITHIN, first).await?;
    ensure!(alarm.summary.contains("usually under"), "{alarm:?}");
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_balance_equals_what_callers_saw_and_a_new_leader_knows_what_runs() -> Result<()> {
        let spec = Spec { spread_leaders: true, ..Spec::nodes(3).shards(3).extra(POLICIES) };
        let cluster = TestCluster::start(program!(), spec).await?;
        hapax_nodes::leaders::spread(&cluster.client().await?, 3).await?;
        let shop = Shop::new(&cluster, "acme");
        try_join_all((0..100).map(|key| shop.order(key))).await?;

        let seen = shop.seen.lock().clone();
        let is_equal = |row: &BalanceRow| without_repeats(&row.counts) == seen && row.running == 10;
        balance(&cluster, 0, &format!("{seen:?}"), is_equal).await?;
        let top = cluster.command().succeeds(&["top"]).await?.text();
        // An election adds refusals, which take their place among these by their number.
        let words = Vec::from_iter(top.split_whitespace()).join(" ");
        ensure!(["acme pay: ", " 30 in_doubt,", " 20 lapsed,"].iter().all(|it| words.contains(it)), "{top}");

        let mut sums = [0.0; 3];
        for node in 0..3 {
            let _shows_new_series_at_0 = cluster.metrics(node).await?;
            let scrape = cluster.metrics(node).await?;
            sums[0] += metric(&scrape, "hapax_balance_total", &["entry=\"new\""]);
            sums[1] += metric(&scrape, "hapax_balance_total", &["group=\"ended\""]);
            sums[2] += metric(&scrape, "hapax_running_claims", &[]);
        }
        ensure!(sums == [110.0, 100.0, 10.0], "{sums:?}");

        cluster.command().succeeds(&["cluster", "set", "--shards", "6", "--wait"]).await?;
        balance(&cluster, 1, "the same after a split", is_equal).await?;
        cluster.kill(0).context("node-1")?;
        balance(&cluster, 2, "all claims at the other nodes", |row| row.running == 10).await?;
        cluster.finish()
    }
}
