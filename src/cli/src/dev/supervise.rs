//! Starts, restarts and stops the node processes.

use super::{Plan, demo};
use anyhow::{Context as _, bail};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::Instant;

/// The only variables of Hapax that reach the nodes.
const PASSED_ON: [&str; 2] = ["HAPAX_LOG_LEVEL", "HAPAX_TRACING_ENDPOINT"];
/// How often the processes and directories are checked.
const PROCESS_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The delay before a node is restarted: doubles from the first value up to the second.
const RESTART_BACKOFF: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));
/// After running this long, a node counts as stable, and the delay is reset.
const STABLE_UPTIME_MIN: Duration = Duration::from_secs(10);
/// The number of consecutive immediate failures after which a node is no longer restarted.
const FAILED_STARTS_MAX: u32 = 6;
/// How long a node may take to stop gracefully.
const NODE_STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// The running nodes of a plan.
pub(super) struct Cluster<'a> {
    plan: &'a Plan,
    program: PathBuf,
    nodes: Vec<Node>,
    say: &'a dyn Fn(&str),
}

impl<'a> Cluster<'a> {
    /// Starts every node that has a configuration.
    pub(super) fn start(plan: &'a Plan, program: PathBuf, say: &'a dyn Fn(&str)) -> anyhow::Result<Self> {
        let nodes = plan.present().into_iter().map(|number| Node::start(plan, number, &program));
        Ok(Self { plan, nodes: nodes.collect::<Result<_, _>>()?, program, say })
    }

    /// Keeps a process running for each configuration, and no other; returns only if one keeps failing.
    pub(super) async fn supervise(&mut self) -> anyhow::Result<()> {
        loop {
            tokio::time::sleep(PROCESS_POLL_INTERVAL).await;
            let present = self.plan.present();
            while let Some(at) = self.nodes.iter().position(|node| !present.contains(&node.number)) {
                let mut node = self.nodes.remove(at);
                if node.child.try_wait()?.is_none() {
                    node.child.kill().await?;
                }
                (self.say)(&format!("{} is gone", node.name));
            }
            for number in present {
                if let Some(node) = self.nodes.iter_mut().find(|node| node.number == number) {
                    node.keep_up(&self.program, self.say)?;
                } else {
                    (self.say)(&format!("starting {}", Plan::name(number)));
                    self.nodes.push(Node::start(self.plan, number, &self.program)?);
                }
            }
        }
    }

    /// Asks all nodes to stop at the same time, waits for them, and kills those that do not.
    pub(super) async fn stop(&mut self) {
        for node in &mut self.nodes {
            // Closing the pipe makes the node stop.
            node.pipe = None;
        }
        let deadline = Instant::now() + NODE_STOP_TIMEOUT;
        for node in &mut self.nodes {
            if tokio::time::timeout_at(deadline, node.child.wait()).await.is_err() {
                (self.say)(&format!(
                    "{} did not stop within {} s: killed",
                    node.name,
                    NODE_STOP_TIMEOUT.as_secs()
                ));
                if let Err(error) = node.child.kill().await {
                    (self.say)(&format!("{} cannot be killed: {error}", node.name));
                }
            }
        }
    }
}

/// One node's process.
struct Node {
    number: u16,
    name: String,
    dir: PathBuf,
    is_demo: bool,
    child: Child,
    pipe: Option<ChildStdin>,
    since: Instant,
    /// Its exits since it last ran steadily.
    failed: u32,
    /// When it is restarted, once it has exited.
    restart_at: Option<Instant>,
}

impl Node {
    fn start(plan: &Plan, number: u16, program: &Path) -> anyhow::Result<Self> {
        let (name, dir) = (Plan::name(number), plan.node_dir(number));
        let (child, pipe) =
            spawn(program, &dir, plan.demo).with_context(|| format!("cannot start {name}"))?;
        let (is_demo, since) = (plan.demo, Instant::now());
        Ok(Self { number, name, dir, is_demo, child, pipe, since, failed: 0, restart_at: None })
    }

    /// Notices that the process has exited, and restarts it once its delay is over.
    fn keep_up(&mut self, program: &Path, say: &dyn Fn(&str)) -> anyhow::Result<()> {
        let Some(ended) = self.child.try_wait()? else { return Ok(()) };
        let now = Instant::now();
        match self.restart_at {
            Some(at) if now < at => {}
            Some(_) => {
                (self.child, self.pipe) = spawn(program, &self.dir, self.is_demo)?;
                (self.since, self.restart_at) = (now, None);
            }
            None => {
                self.failed = if now - self.since >= STABLE_UPTIME_MIN { 1 } else { self.failed + 1 };
                if self.failed >= FAILED_STARTS_MAX {
                    let (name, log) = (&self.name, tail(&self.dir.join("log")));
                    bail!(
                        "{name} exited {FAILED_STARTS_MAX} times in a row ({ended}); the end of its log:\n{log}"
                    );
                }
                say(&format!("{} exited ({ended}); restarting it", self.name));
                self.restart_at =
                    Some(now + (RESTART_BACKOFF.0 * 2_u32.pow(self.failed - 1)).min(RESTART_BACKOFF.1));
            }
        }
        Ok(())
    }
}

/// Starts a node in its own process group, so that Ctrl-C only reaches this process, which then stops its nodes in
/// order.
fn spawn(program: &Path, dir: &Path, is_demo: bool) -> anyhow::Result<(Child, Option<ChildStdin>)> {
    let log = File::options().create(true).append(true).open(dir.join("log"))?;
    let mut command = Command::new(program);
    command.arg("server").arg("--config").arg(dir.join("config.toml")).args(["--end-with-stdin", "--of-dev"]);
    for (name, _) in std::env::vars_os() {
        // A variable would set the same value on all nodes.
        if name.to_str().is_some_and(|name| name.starts_with("HAPAX_") && !PASSED_ON.contains(&name)) {
            command.env_remove(name);
        }
    }
    if is_demo {
        // Not in the node's file, which outlasts the demo.
        command.env("HAPAX_ANOMALY_MINUTE_MS", demo::MINUTE_MS.to_string());
    }
    command.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log).process_group(0).kill_on_drop(true);
    let mut child = command.spawn()?;
    let pipe = child.stdin.take();
    Ok((child, pipe))
}

/// The last lines of a file, for the user.
fn tail(path: &Path) -> String {
    const TAIL_LINES: usize = 10;
    const TAIL_BYTES: u64 = 64 << 10;
    let mut bytes = Vec::new();
    let _unreadable = File::open(path).and_then(|mut file| {
        let start = file.metadata()?.len().saturating_sub(TAIL_BYTES);
        file.seek(SeekFrom::Start(start))?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}
