//! Any node reports the whole cluster, names what it lacks, and shows each asker only what its roles allow.

use crate::charges::{charge, claim, granted, keep, kept};
use anyhow::{Context as _, Result, ensure};
use hapax_client::request::ReleaseAsk;
use hapax_client::{Ask, Client, ClientConfig, ErrorCode, Inspector, Request, address};
use hapax_server::telemetry::report::{ClusterState, Condition, NodeState, Top, Watched};
use hapax_tests::certificates::tls;
use hapax_tests::{Spec, TestCluster, http, program, until};
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(30);

/// Waits until a node's state is as expected.
async fn state(
    cluster: &TestCluster,
    i: usize,
    what: &str,
    is: impl Fn(&ClusterState) -> bool,
) -> Result<ClusterState> {
    until(what, WITHIN, async || {
        let (_, json) = http::get(&cluster.http_addr(i), "/state.json").await.map_err(|it| it.to_string())?;
        serde_json::from_str(&json).ok().filter(&is).ok_or(json)
    })
    .await
}

const GRANTS: &str = "[clients.watcher]\nmonitor = true\n[clients.anna]\noperator = [\"acme\"]\nmonitor = true\n\
[clients.shop]\ncaller = [\"*\"]\n";

async fn inspector(cluster: &TestCluster, name: &str) -> Result<Inspector> {
    let security = Some(cluster.certificates()?.of(name));
    let client =
        Client::connect(ClientConfig { security, ..ClientConfig::from_list(&cluster.seeds()) }).await?;
    Ok(client.inspect().await?)
}

async fn ask(inspector: &mut Inspector, question: &Value) -> Result<Value, hapax_client::Error> {
    let report = inspector.ask(question.to_string().as_bytes()).await?;
    Ok(serde_json::from_slice(&report).unwrap_or_default())
}

/// The tenants of the busiest keys, each with the key as far as it is shown.
async fn hot_keys(inspector: &mut Inspector) -> Result<Vec<(String, Option<String>)>> {
    until("both hot keys", WITHIN, async || {
        let top = ask(inspector, &json!({"ask": "top"})).await.map_err(|it| it.to_string())?;
        let top: Top = serde_json::from_value(top).map_err(|it| it.to_string())?;
        let mut keys: Vec<_> = top.keys.into_iter().map(|it| (it.pair.tenant, it.key.text)).collect();
        keys.sort();
        if keys.len() == 2 { Ok(keys) } else { Err(format!("{keys:?}")) }
    })
    .await
}

/// The lines of the audit log with this event and verb.
fn audited(cluster: &TestCluster, event: &str, verb: Option<&str>) -> Result<Vec<Value>> {
    let mut lines = Vec::new();
    for file in std::fs::read_dir(cluster.data_dir(0).join("audit"))? {
        let text = std::fs::read_to_string(file?.path())?;
        lines.extend(text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));
    }
    lines.retain(|line| line["event"] == event && line["verb"].as_str() == verb);
    Ok(lines)
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_decide_who_may_ask_and_who_sees_keys() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
    for name in ["watcher", "anna", "shop"] {
        cluster.certificates()?.client(cluster.program(), name)?;
    }
    cluster.certificates()?.grant(GRANTS)?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    let client = cluster.client().await?;
    let (ours, theirs) = (charge("hot")?, address("other", "payments.charge", "theirs")?);
    for _ in 0..5 {
        client.claim(claim(&ours)).await?;
        client.claim(claim(&theirs)).await?;
    }
    let (mut watcher, mut anna) = (inspector(&cluster, "watcher").await?, inspector(&cluster, "anna").await?);
    let mut shop = inspector(&cluster, "shop").await?;
    let keys =
        |ours: Option<&str>| [("acme".to_owned(), ours.map(str::to_owned)), ("other".to_owned(), None)];
    ensure!(hot_keys(&mut watcher).await? == keys(None));
    ensure!(hot_keys(&mut anna).await? == keys(Some("hot")));

    let explain = |tenant| json!({"ask": "explain", "pair": {"tenant": tenant, "operation": "payments.charge"}, "key_hex": "686f74"});
    let watch = |tenant: Option<&str>| json!({"ask": "watch", "tenant": tenant});
    let refused = async |inspector: &mut Inspector, question: Value, code| {
        let error =
            ask(inspector, &question).await.err().with_context(|| format!("{question} was answered"))?;
        ensure!(error.code() == code, "{question}: {error}");
        Ok(())
    };
    refused(&mut shop, json!({"ask": "state"}), ErrorCode::Forbidden).await?;
    refused(&mut watcher, explain("acme"), ErrorCode::Forbidden).await?;
    refused(&mut anna, explain("other"), ErrorCode::Forbidden).await?;
    refused(&mut anna, watch(None), ErrorCode::Forbidden).await?;
    refused(&mut anna, explain("Not a tenant"), ErrorCode::Invalid).await?;
    refused(&mut anna, json!([]), ErrorCode::Invalid).await?;

    ensure!(ask(&mut anna, &explain("acme")).await?["lines"][0]["reply"] == "in_flight");
    ask(&mut anna, &watch(Some("acme"))).await?;
    client.claim(claim(&theirs)).await?;
    client.claim(claim(&ours)).await?;
    let watched: Watched = serde_json::from_value(ask(&mut anna, &watch(Some("acme"))).await?)?;
    let seen: Vec<_> = watched.lines.iter().map(|it| it.key.as_ref()?.text.as_deref()).collect();
    ensure!(seen == [Some("hot")], "{watched:?}");

    let addr = cluster.http_addr(0);
    for (name, path, status) in
        [("shop", "/", 200), ("shop", "/state.json", 403), ("watcher", "/state.json", 200)]
    {
        let answer = http::get_over(Some(&tls(&cluster.certificates()?.of(name))?), &addr, path).await?;
        ensure!(answer.0 == status, "{name} at {path}: {answer:?}");
    }

    ensure!(cluster.stop(0).await?.success());
    let explained = audited(&cluster, "asked", Some("explain"))?;
    ensure!(
        explained.len() == 1 && explained[0]["client"] == "anna" && explained[0]["key"] == "hot",
        "{explained:?}"
    );
    let watches = audited(&cluster, "asked", Some("watch"))?;
    ensure!(watches.len() == 1 && watches[0]["tenant"] == "acme", "{watches:?}");
    let denied = audited(&cluster, "denied", None)?;
    ensure!(denied.iter().filter(|line| line["reply"] == "forbidden").count() == 5, "{denied:?}");
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_state_covers_all_nodes_names_a_silent_one_and_outlives_a_restart() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(3))?;
        cluster.launch(0)?;
        until("a starting node to say what it waits for", WITHIN, async || {
            match http::get(&cluster.http_addr(0), "/state.json").await {
                Ok((503, why)) if why.contains("waiting for") => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await?;
        cluster.launch(1)?;
        cluster.launch(2)?;
        cluster.all_ready().await?;
        let client = cluster.client().await?;
        for key in (0..12).map(|n| format!("order-{n}")) {
            keep(&client, &key).await?;
            kept(&client, &key).await?;
        }
        let is_whole = |it: &ClusterState| it.missing.is_empty() && it.day.duplicates_stopped >= 12;
        let healthy =
            state(&cluster, 2, "health", |it| is_whole(it) && it.condition == Condition::Healthy).await?;
        ensure!(
            healthy.nodes.iter().all(|it| it.state == NodeState::Up && it.free_bytes.is_some()),
            "{healthy:?}"
        );
        ensure!(healthy.nodes.iter().filter_map(|it| it.leads).sum::<u64>() == 3, "{healthy:?}");
        ensure!(healthy.shards.iter().filter_map(|it| it.records).sum::<u64>() == 12, "{healthy:?}");

        for i in 0..3 {
            ensure!(cluster.stop(i).await?.success());
        }
        cluster.launch_all()?;
        cluster.all_ready().await?;
        let again = state(&cluster, 0, "the day's figures", is_whole).await?;
        ensure!(again.day.claims == healthy.day.claims, "{:?}, not {:?}", again.day, healthy.day);

        for key in ["lost-1", "lost-2"] {
            let address = charge(key)?;
            let token = granted(&client, &address).await?;
            let ask = Ask::ReleaseUnknown(ReleaseAsk { address, token, reason: None });
            client.call(Request { not_after: None, ask }).await?;
        }
        cluster.kill(2)?;
        let degraded = state(&cluster, 0, "a silent node and two doubts", |it| {
            let says = |reason: &str| it.reasons.iter().any(|it| it.starts_with(reason));
            it.condition == Condition::Degraded
                && says("node-3 is silent")
                && says("2 claims in doubt, the oldest")
        })
        .await?;
        ensure!(degraded.nodes[2].state == NodeState::Silent && degraded.nodes[2].records.is_none());
        ensure!(degraded.doubts[0].pair.tenant == "acme", "{degraded:?}");

        cluster.kill(1)?;
        state(&cluster, 0, "no quorum", |it| it.condition == Condition::Down && it.missing.len() == 2)
            .await?;

        // A damaged file costs figures, not the start.
        cluster.kill(0)?;
        std::fs::write(cluster.data_dir(0).join("telemetry"), b"HPXTELEM\x01 and the rest is lost")?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        ensure!(std::fs::read_to_string(cluster.log_file(0))?.contains("the saved figures cannot be read"));
        cluster.finish()
    }
}
