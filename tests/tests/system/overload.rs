//! Waiters, bursts and large requests take no more than their share, and a stalled disk holds up no monitor.

use crate::charges::keep;
use anyhow::{Context as _, Result, ensure};
use hapax_tests::http::{self, metric, post};
use hapax_tests::{Spec, TestCluster, note, program, until};
use serde_json::json;
use std::fs;
use std::process::Command;
use std::time::Duration;
use tokio::net::TcpStream;

const WITHIN: Duration = Duration::from_secs(60);
/// The connections of the HTTP API.
const CONNECTIONS: usize = 1024;

#[tokio::test(flavor = "multi_thread")]
async fn duplicates_leave_room_for_the_holder_that_they_wait_for() -> Result<()> {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    rustix::process::setrlimit(
        rustix::process::Resource::Nofile,
        rustix::process::Rlimit { current: limit.maximum, ..limit },
    )?;
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let api = cluster.api_addr(0);
    let claim = |wait_ms: u64| {
        json!({ "operation": "pay", "key": "k", "request": 1, "lease_ms": 600_000, "wait_ms": wait_ms })
            .to_string()
    };
    let token = post(&api, "/v1/claim", &claim(0), WITHIN).await?.body["token"].clone();

    let mut open = Vec::new();
    for _ in 0..CONNECTIONS / 2 {
        open.push(http::begin_post(&api, "/v1/claim", &claim(60_000)).await?);
    }
    until("half of the connections to wait", WITHIN, async || {
        let waiters =
            metric(&cluster.metrics(0).await.map_err(|error| error.to_string())?, "hapax_waiters", &[]);
        (waiters >= 512.0).then_some(()).ok_or_else(|| waiters.to_string())
    })
    .await?;
    let surplus =
        post(&api, "/v1/claim", &claim(60_000), Duration::from_secs(20)).await.context("it waits")?;
    ensure!(surplus.body["reply"] == "in_flight", "{surplus:?}");

    // The pools of other callers take the rest.
    let refused = loop {
        for _ in 0..32 {
            let mut idle = TcpStream::connect(&api).await?;
            tokio::io::AsyncWriteExt::write_all(
                &mut idle,
                b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n",
            )
            .await?;
            open.push(idle);
        }
        let answer = post(&api, "/v1/claim", &claim(0), WITHIN).await?;
        if answer.status == 503 || open.len() > 2 * CONNECTIONS {
            break answer;
        }
    };
    ensure!(refused.text.contains("connection limit"), "{refused:?}");

    // The SDKs send a holder's calls in batches, beside claims.
    let renewal = json!({ "verb": "renew", "operation": "pay", "key": "k", "token": token, "seq": 1 });
    let batch =
        json!({ "calls": [renewal, { "verb": "claim", "operation": "pay", "key": "new", "request": 1 }] });
    let answers = post(&api, "/v1/batch", &batch.to_string(), WITHIN).await?.body["answers"].clone();
    ensure!(answers[0]["reply"] == "renewed" && answers[1]["reply"] == "overloaded", "{answers}");

    let outcome = json!({ "operation": "pay", "key": "k", "token": token, "result": 1 }).to_string();
    ensure!(post(&api, "/v1/complete", &outcome, WITHIN).await?.body["reply"] == "completed");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_gets_no_more_than_its_quota() -> Result<()> {
    let rules = "[[policies.rules]]\ntenant = 'acme'\nmax_inflight = 4\n[[policies.rules]]\ntenant = 'small'\nmax_records = 10";
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).extra(rules)).await?;
    for (tenant, quota) in [("acme", 4), ("small", 10)] {
        let call = |key: u32| json!({ "verb": "claim", "tenant": tenant, "operation": "pay", "key": key.to_string(), "request": 1 });
        let batch = json!({ "calls": Vec::from_iter((0..1024).map(call)) }).to_string();
        let answers = post(&cluster.api_addr(0), "/v1/batch", &batch, WITHIN).await?;
        let granted = answers.text.matches("\"granted\"").count();
        ensure!(granted == quota, "{tenant}: {granted} granted: {:.300}", answers.text);
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_outcome_does_not_wait_behind_large_claims() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let api = cluster.api_addr(0);
    let claim = json!({ "operation": "pay", "key": "held", "request": 1, "lease_ms": 600_000 }).to_string();
    let token = post(&api, "/v1/claim", &claim, WITHIN).await?.body["token"].clone();

    let mut claims = Vec::new();
    for key in 0..24 {
        let body = format!(r#"{{"operation":"pay","key":"{key}","request":[{}1]}}"#, "1,".repeat(490_000));
        claims.push(http::begin_post(&api, "/v1/claim", &body).await?);
    }

    // By its answer, the node has read the others.
    tokio::time::timeout(WITHIN, claims[0].readable()).await??;
    let outcome = json!({ "operation": "pay", "key": "held", "token": token, "result": "x".repeat(20_000) });
    ensure!(post(&api, "/v1/complete", &outcome.to_string(), WITHIN).await?.body["reply"] == "completed");

    let waiting = claims.iter().filter(|claim| claim.try_read(&mut [0]).is_err()).count();
    ensure!(waiting >= 8, "only {waiting} claims were left when the outcome was answered");
    cluster.finish()
}

/// The most memory that a process has had, bytes.
fn peak_bytes(pid: u32) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    Ok(kib.context("no VmHWM")? << 10)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_of_one_megabyte_takes_at_most_twenty() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let fields = serde_json::Map::from_iter((0..16).map(|number| (format!("f{number}"), json!("/all"))));
    let body = |key: &str, numbers: usize| {
        let request = format!(r#"{{"all":[{}0.10000000000000001]}}"#, "1,".repeat(numbers));
        format!(r#"{{"operation":"pay","key":"{key}","fields":{},"request":{request}}}"#, json!(fields))
    };

    let mut peaks = Vec::new();
    for (key, numbers) in [("small", 1), ("large", 490_000)] {
        let answer = post(&cluster.api_addr(0), "/v1/claim", &body(key, numbers), WITHIN).await?;
        ensure!(answer.body["reply"] == "granted", "{answer:?}");
        peaks.push(peak_bytes(cluster.pid(0)?)?);
    }
    note!("the claim took {} bytes", peaks[1] - peaks[0]);
    ensure!(peaks[1] - peaks[0] <= 20_000_000, "{peaks:?}");
    cluster.finish()
}

/// Makes `fsync` and `fdatasync` hang while the file `$HANG` exists, and then creates `$HANG.seen`.
const HANGING_SYNCS: &str = r#"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
static void hang(int fd) {
    char link[64], path[4096] = "", seen[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || !__builtin_strstr(path, ".jnl")) return;
    snprintf(seen, sizeof seen, "%s.seen", getenv("HANG"));
    for (; access(getenv("HANG"), F_OK) == 0; usleep(10000)) close(creat(seen, 0600));
}
int fsync(int fd) { hang(fd); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hang(fd); return syscall(SYS_fdatasync, fd); }
"#;

#[tokio::test(flavor = "multi_thread")]
async fn monitors_get_answers_while_the_engine_waits_for_its_disk() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let [source, library, hang, seen] =
        ["hang.c", "hang.so", "hang", "hang.seen"].map(|it| dir.path().join(it));
    fs::write(&source, HANGING_SYNCS)?;
    ensure!(
        Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source]).status()?.success()
    );
    let spec = Spec::nodes(1)
        .environment("LD_PRELOAD", &library.to_string_lossy())
        .environment("HANG", &hang.to_string_lossy());
    let cluster = TestCluster::start(program!(), spec).await?;
    let client = cluster.client().await?;

    fs::write(&hang, "")?;
    keep(&client, "before").await?;
    until("a sync that hangs", WITHIN, async || seen.exists().then_some(()).ok_or_else(String::new)).await?;
    for _ in 0..4 {
        ensure!(metric(&cluster.metrics(0).await.context("a scrape")?, "hapax_shard_term", &[]) > 0.0);
        ensure!(client.status().await.iter().all(|report| report.status.is_ok()), "no status");
    }
    keep(&client, "meanwhile").await?;

    fs::remove_file(&hang)?;
    cluster.finish()
}
