//! `hapax dev --regions 2`: the walkthrough that it prints, run by a shell, and what the commands and the page say meanwhile.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::ports::Ports;
use hapax_tests::process::NodeProcess;
use hapax_tests::{Hapax, http, program, until};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const WITHIN: Duration = Duration::from_secs(150);
/// Begins the line with the exit status of a step.
const ENDED: &str = "@ended ";

struct Dev {
    process: NodeProcess,
    said: String,
}

impl Dev {
    async fn start(ports: &Ports, dir: &Path, log: &str) -> Result<Self> {
        let (mut command, log) = (Command::new(program!()), dir.join(log));
        command.args(["dev", "--regions", "2", "--horizon", "5s", "--base-port", &ports.base().to_string()]);
        command.arg("--dir").arg(dir.join("a cluster"));
        let process = NodeProcess::start(command, &log)?;
        let said =
            until("the welcome", WITHIN, async || match std::fs::read_to_string(&log).unwrap_or_default() {
                said if said.contains("Ctrl-C ends it") => Ok(said),
                said => Err(said),
            });
        Ok(Self { process, said: said.await? })
    }

    async fn end(mut self) -> Result<()> {
        self.process.signal(Signal::INT)?;
        let status = self.process.wait(WITHIN).await?;
        ensure!(status.success(), "{status}");
        Ok(())
    }
}

/// A line of the walkthrough that has run.
#[derive(Debug)]
struct Step {
    line: String,
    output: String,
    status: i32,
}

/// Runs the indented lines in one shell.
async fn paste(said: &str, dir: &Path) -> Result<Vec<Step>> {
    let lines: Vec<&str> = said.lines().filter_map(|line| line.strip_prefix("  ")).collect();
    let mut script = "exec </dev/null\nhapax() { \"$PROGRAM\" \"$@\"; }\n".to_owned();
    for line in &lines {
        // A busy machine can make the standby lag by the second at which a handover is refused.
        let line =
            if line.contains(" handover ") { &format!("until {line}; do sleep 1; done") } else { *line };
        script += &format!("{line}\necho \"{ENDED}$?\"\n");
    }
    let (mut shell, log) = (Command::new("sh"), dir.join("shell.log"));
    shell.args(["-c", &script]).env_clear().env("PATH", std::env::var("PATH")?).env("PROGRAM", program!());
    let ended = NodeProcess::start(shell, &log)?.wait(WITHIN).await;
    let text = std::fs::read_to_string(&log)?;
    ended.with_context(|| text.clone())?;
    let (mut steps, mut rest) = (Vec::new(), text.as_str());
    for line in lines {
        let (output, after) =
            rest.split_once(ENDED).with_context(|| format!("{line} did not run: {text}"))?;
        let (status, after) = after.split_once('\n').context("no status")?;
        steps.push(Step { line: line.to_owned(), output: output.to_owned(), status: status.parse()? });
        rest = after;
    }
    Ok(steps)
}

/// Checks what each step has printed.
fn check(steps: &[Step]) -> Result<()> {
    let all = |words: &str| steps.iter().filter(|step| step.line.contains(words)).collect::<Vec<_>>();
    let paid = |step: &Step| {
        step.output.lines().find(|line| line.starts_with("paid ")).map(str::to_owned).context("no charge")
    };
    let prints = |words: &str, parts: &[&str]| -> Result<()> {
        let step = *all(words).first().with_context(|| format!("no step has {words}"))?;
        ensure!(parts.iter().all(|part| step.output.contains(part)), "{parts:?} are not in {step:?}");
        Ok(())
    };
    let (a, b, c) =
        (all("run payments.charge a-"), all("run payments.charge b-"), all("run payments.charge c-"));
    ensure!((a.len(), b.len(), c.len()) == (2, 3, 3), "other steps");
    let failed: Vec<_> = steps.iter().filter(|it| it.status != 0).map(|it| (&it.line, it.status)).collect();
    ensure!(failed == [(&b[1].line, 12), (&c[1].line, 125)], "only the retries in the gap fail: {failed:?}");
    ensure!(c[1].output.contains("closed the gap"), "without a date it waits");
    ensure!(paid(a[0])? == paid(a[1])?, "the standby replays");
    prints("handover", &["us is home; no gap"])?;
    prints("failover", &["eu is home; gap open, to "])?;
    ensure!(paid(c[0])? != paid(c[2])?, "once the loss is accepted it runs again");
    prints("region status", &["us (silent)", "open, to ", "the gap is open until us has sent its records"])?;
    ensure!(paid(b[0])? == paid(b[2])?, "the result of the gap is replayed");
    prints(
        "region conflicts",
        &["default payments.charge c-", "kept        eu, success", "other       us, success"],
    )?;
    ensure!(all("region conflicts")[0].output.matches("kept ").count() == 1, "one conflict");
    prints("region result", &[&paid(c[0])?])?;
    prints("region ack", &["acknowledged"])
}

/// Waits until the state of the page on a port is as wanted.
async fn page_shows(port: u16, what: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<()> {
    until(what, WITHIN, async || {
        let (_, body) =
            http::get(&format!("127.0.0.1:{port}"), "/state.json").await.map_err(|it| it.to_string())?;
        if serde_json::from_str(&body).is_ok_and(|state| is_wanted(&state)) { Ok(()) } else { Err(body) }
    })
    .await
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_walkthrough_does_what_it_says_and_the_regions_start_again() -> Result<()> {
        let (dir, ports, began) = (tempfile::tempdir()?, Ports::take()?, Instant::now());
        let dev = Dev::start(&ports, dir.path(), "first.log").await?;
        let steps = paste(&dev.said, dir.path()).await?;
        let transcript: Vec<String> =
            steps.iter().map(|it| format!("$ {}\n{}", it.line, it.output)).collect();
        println!("{}the walkthrough ended after {:?}", transcript.concat(), began.elapsed());
        check(&steps)?;

        let eu = Hapax::new(program!().as_ref(), &format!("127.0.0.1:{}", ports.base() + 1));
        ensure!(
            eu.succeeds(&["region", "conflicts", "*", "--json"]).await?.json()? == json!({"conflicts": []})
        );
        eu.fails(
            &["region", "ack", "default", "payments.charge", "k", "--token", "1", "--reason", "x"],
            "no conflict",
        )
        .await?;
        eu.fails(&["region", "handover", "*", "--to", "ap"], "(nothing was done)").await?;
        let job = ["run", "jobs.hello", "kept", "--", "sh", "-c", "echo $$"];
        let first = eu.succeeds(&job).await?;
        let cluster = dir.path().join("a cluster");
        let cut = ["dev", "--dir", cluster.to_str().context("a path is no text")?, "--cut", "ap"];
        eu.succeeds(&cut).await?;
        page_shows(ports.base() + 21, "the silent witness", |state| {
            let route = &state["regions"]["routes"][0];
            (&route["home"], &route["conflicts"], &state["condition"])
                == (&json!("eu"), &json!(0), &json!("degraded"))
                && state["reasons"]
                    .as_array()
                    .is_some_and(|all| all.contains(&json!("route *: ap is silent")))
        })
        .await?;
        let config = cluster.join("regions/eu/node-1/config.toml");
        let doctor = eu
            .run(&["doctor", "--json", "--config", config.to_str().context("a path is no text")?])
            .await?
            .json()?;
        for name in ["region-voters", "region-undated"] {
            let is_it = |check: &Value| check["name"] == name && check["grade"] == "warning";
            ensure!(doctor["checks"].as_array().is_some_and(|all| all.iter().any(is_it)), "{name}: {doctor}");
        }
        dev.end().await?;
        eu.fails(&cut, "no `hapax dev --regions 2` runs").await?;

        // It is ready only with the witness, so the start has healed the cut.
        let dev = Dev::start(&ports, dir.path(), "second.log").await?;
        let replayed = eu.succeeds(&job).await?;
        ensure!(replayed.stdout == first.stdout, "{replayed:?}");
        dev.end().await
    }
}
