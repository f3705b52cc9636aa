//! The status page and `hapax dev --demo`, without a browser; `tests/page/check` uses one.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::ports::Ports;
use hapax_tests::process::{NodeProcess, tail};
use hapax_tests::{Hapax, http, program, until};
use rustix::process::Signal;
use serde_json::Value;
use std::process::Command;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const WITHIN: Duration = Duration::from_secs(90);

/// The head of the answer to `GET /`, and the page.
async fn page(address: &str) -> Result<(String, String)> {
    let mut stream = tokio::net::TcpStream::connect(address).await?;
    stream
        .write_all(format!("GET / HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").as_bytes())
        .await?;
    let mut answer = String::new();
    tokio::time::timeout(WITHIN, stream.read_to_string(&mut answer)).await??;
    let (head, body) = answer.split_once("\r\n\r\n").context("no HTTP answer")?;
    Ok((head.to_lowercase(), body.to_owned()))
}

/// The state, once it shows protected money and several tenants.
async fn filled(address: &str) -> Result<Value> {
    let (status, text) = http::get(address, "/state.json").await?;
    ensure!(status == 200, "{status}: {text}");
    let state: Value = serde_json::from_str(&text)?;
    let has = |list: &Value, least| list.as_array().is_some_and(|list| list.len() >= least);
    let is_filled =
        has(&state["day"]["protected"], 1) && has(&state["operations"], 3) && has(&state["pairs"], 3);
    ensure!(is_filled && state["day"]["duplicates_stopped"].as_u64() > Some(0), "{text}");
    Ok(state)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_fills_the_page_and_leaves_no_setting_behind() -> Result<()> {
    let (dir, ports) = (tempfile::tempdir()?, Ports::take()?);
    let (log, cluster) = (dir.path().join("dev.log"), dir.path().join("cluster"));
    let mut command = Command::new(program!());
    command.args(["dev", "--demo", "--nodes", "1", "--base-port", &ports.base().to_string()]);
    command.arg("--dir").arg(&cluster);
    let mut dev = NodeProcess::start(command, &log)?;
    let said = until("the demo's introduction", WITHIN, async || {
        let said = std::fs::read_to_string(&log).unwrap_or_default();
        if said.contains("explain payments.charge order-991\n") { Ok(said) } else { Err(said) }
    })
    .await?;
    let monitor = format!("127.0.0.1:{}", ports.base() + 21);
    ensure!(said.contains(&format!("page: http://{monitor}/")) && said.contains("made-up"), "{said}");

    let (head, body) = page(&monitor).await?;
    ensure!(head.starts_with("http/1.1 200") && head.contains("content-type: text/html"), "{head}");
    let policy =
        head.lines().find(|line| line.starts_with("content-security-policy:")).context("no policy")?;
    for part in ["default-src 'none'", "script-src 'sha256-", "style-src 'sha256-", "connect-src 'self'"] {
        ensure!(policy.contains(part) && !policy.contains("unsafe"), "{policy}");
    }
    ensure!(body.contains("fetch(\"state.json\""), "{body}");

    let look = async || filled(&monitor).await.map_err(|error| format!("{error:#}"));
    let state = until("the shop's traffic", WITHIN, look).await?;
    for pair in state["pairs"].as_array().context("no pairs")? {
        let tenant = pair["tenant"].as_str().context("no tenant")?;
        ensure!(tenant.starts_with("demo-shop/") || tenant == "OTHER", "{pair}");
    }

    let hapax = Hapax::new(program!().as_ref(), &format!("127.0.0.1:{}", ports.base() + 1));
    let suggested = said.lines().find(|line| line.contains(" explain ")).context("nothing to explain")?;
    let arguments: Vec<&str> = suggested.split_whitespace().skip(1).collect();
    until("the story of the suggested key", WITHIN, async || match hapax.run(&arguments).await {
        Ok(ran) if ran.text().contains("mismatch") => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;

    dev.signal(Signal::INT)?;
    let status = dev.wait(WITHIN).await?;
    ensure!(status.success(), "{status}: {}", tail(&log, 20));
    let config = std::fs::read_to_string(cluster.join("node-1/config.toml"))?;
    ensure!(config.contains("minute_ms = 60000"), "{config}");
    Ok(())
}
