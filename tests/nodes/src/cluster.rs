//! A cluster of real node processes on this machine.

use crate::certificates::{self, Certificates};
use crate::command::Hapax;
use crate::desk::{self, Counts, Desk, Orders};
use crate::files;
use crate::http;
use crate::ports::Ports;
use crate::process::{NodeProcess, tail};
use crate::spec::{Spec, name};
use crate::wait::until;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use hapax_client::{Client, ClientConfig};
use hapax_tls::Tls;
use parking_lot::Mutex;
use rustix::process::Signal;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

/// How long a started node may take until it is ready.
pub const READY_WITHIN: Duration = Duration::from_secs(60);
/// How long a node that was asked to stop may take.
pub const STOP_WITHIN: Duration = Duration::from_secs(40);
/// How long one `hapax init` may take while a test waits for a node; it is repeated.
const INIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Lines of each node's log that a failed test shows.
const TAIL_LINES: usize = 25;

/// A cluster; its processes and its directory go with it.
#[derive(Debug)]
pub struct TestCluster {
    program: PathBuf,
    spec: Spec,
    id: String,
    certificates: Option<Certificates>,
    // Before the directory, so that the processes are gone when it is removed.
    nodes: Vec<Mutex<Option<NodeProcess>>>,
    turns: Mutex<Vec<(usize, SystemTime)>>,
    ordering: Mutex<()>,
    dir: TempDir,
    ports: Ports,
    finished: bool,
}

impl TestCluster {
    /// Writes the configurations of a cluster, and starts nothing.
    ///
    /// # Errors
    /// When there is no directory or no block of ports to be had.
    pub fn prepare(program: impl AsRef<Path>, spec: Spec) -> Result<Self> {
        let dir =
            TempDir::with_prefix_in("hapax-", spec.dir.clone().unwrap_or_else(files::temporary_on_disk));
        let (dir, ports) = (dir.context("cannot make a directory for the nodes")?, Ports::take()?);
        let mut cluster = Self {
            program: program.as_ref().to_owned(),
            id: format!("{:016x}{:016x}", std::process::id(), ports.base()),
            certificates: None,
            nodes: (0..spec.nodes + spec.joining).map(|_| Mutex::default()).collect(),
            turns: Mutex::default(),
            ordering: Mutex::default(),
            spec,
            dir,
            ports,
            finished: false,
        };
        cluster.configure()?;
        Ok(cluster)
    }

    /// Gives an open cluster certificates while it is stopped; its nodes keep their data.
    ///
    /// # Errors
    /// When a node runs, or no certificates can be made.
    pub fn make_secure(&mut self) -> Result<()> {
        ensure!((0..self.len()).all(|i| !self.runs(i)), "it runs");
        self.spec.secure = true;
        self.configure()
    }

    fn configure(&mut self) -> Result<()> {
        for i in 0..self.len() {
            std::fs::create_dir_all(self.node_dir(i))?;
            let text = self.spec.config(i, &self.id, self.ports.base(), &self.data_dir(i));
            std::fs::write(self.config_file(i), text)?;
        }
        if self.spec.secure {
            let (config, pki) = (self.config_file(0), self.path("pki"));
            let certificates = Certificates::make(&self.program, &config, &pki)?;
            for i in self.spec.nodes..self.len() {
                certificates.add_node(&self.program, &self.config_file(i), &name(i))?;
            }
            self.certificates = Some(certificates);
        }
        Ok(())
    }

    /// Starts a cluster and waits until every node is ready.
    ///
    /// # Errors
    /// When a node does not become ready in time.
    pub async fn start(program: impl AsRef<Path>, spec: Spec) -> Result<Self> {
        let cluster = Self::prepare(program, spec)?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        Ok(cluster)
    }

    /// Runs `hapax init` with the nodes that were launched.
    ///
    /// # Errors
    /// When the command fails.
    pub async fn init(&self) -> Result<()> {
        self.init_within(READY_WITHIN).await
    }

    async fn init_within(&self, within: Duration) -> Result<()> {
        let launched: Vec<_> =
            (0..self.len()).filter(|i| self.runs(*i)).map(|i| self.client_addr(i)).collect();
        let launched = launched.join(",");
        let within = format!("{}s", within.as_secs());
        let mut arguments = vec!["init", "--cluster", &launched, "--timeout", &within];
        // The nodes may have network namespaces of their own.
        arguments.extend(self.certificates.is_none().then_some("--open"));
        self.command().succeeds(&arguments).await.map(drop)
    }

    /// Whether an operator would run `hapax init` for a node that says this. One that has lost its disk while another node has
    /// the cluster must join by itself.
    fn needs_init(&self, readiness: &str) -> bool {
        let has_cluster = |i| ["map", "layout"].iter().any(|name| self.data_dir(i).join(name).exists());
        readiness.contains("or for `hapax init`")
            && (readiness.contains("restored") || !(0..self.len()).any(has_cluster))
    }

    /// Nodes, running or not.
    #[must_use]
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether it has no node: never.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The cluster's id, 32 hex digits.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Node `i`'s own directory.
    #[must_use]
    pub fn node_dir(&self, i: usize) -> PathBuf {
        self.dir.path().join(name(i))
    }

    /// Where node `i` keeps its data.
    #[must_use]
    pub fn data_dir(&self, i: usize) -> PathBuf {
        self.node_dir(i).join("data")
    }

    /// Node `i`'s configuration.
    #[must_use]
    pub fn config_file(&self, i: usize) -> PathBuf {
        self.node_dir(i).join("node.toml")
    }

    /// Node `i`'s log.
    #[must_use]
    pub fn log_file(&self, i: usize) -> PathBuf {
        self.node_dir(i).join("log")
    }

    /// A file or directory of the test's own, gone with the cluster.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The program under test.
    #[must_use]
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// Where clients reach node `i`.
    #[must_use]
    pub fn client_addr(&self, i: usize) -> String {
        self.addr(i, 1)
    }

    /// Where peers reach node `i`.
    #[must_use]
    pub fn peer_addr(&self, i: usize) -> String {
        self.addr(i, 11)
    }

    /// Where metrics and health of node `i` are.
    #[must_use]
    pub fn http_addr(&self, i: usize) -> String {
        self.addr(i, 21)
    }

    /// Where the HTTP API of node `i` is.
    #[must_use]
    pub fn api_addr(&self, i: usize) -> String {
        self.addr(i, 31)
    }

    /// Where other regions reach node `i`, if it is configured as part of one.
    #[must_use]
    pub fn region_addr(&self, i: usize) -> String {
        self.addr(i, 41)
    }

    fn addr(&self, i: usize, offset: usize) -> String {
        format!("{}:{}", self.spec.host(i), usize::from(self.ports.base()) + offset + i)
    }

    /// All nodes as `--cluster` takes them.
    #[must_use]
    pub fn seeds(&self) -> String {
        (0..self.len()).map(|i| self.client_addr(i)).collect::<Vec<_>>().join(",")
    }

    /// How a client of this cluster is configured.
    #[must_use]
    pub fn client_config(&self) -> ClientConfig {
        let config = certificates::client_config(&self.seeds());
        match &self.certificates {
            Some(own) => ClientConfig { security: Some(own.of(certificates::ALL)), open: false, ..config },
            None => config,
        }
    }

    /// The certificates of a secure cluster.
    ///
    /// # Errors
    /// When it is none.
    pub fn certificates(&self) -> Result<&Certificates> {
        self.certificates.as_ref().context("not a secure cluster")
    }

    /// The side that this process talks to the nodes with; none in an open cluster.
    #[must_use]
    pub fn tls(&self) -> Option<&Tls> {
        self.certificates.as_ref().map(Certificates::tls)
    }

    /// A client of this cluster.
    ///
    /// # Errors
    /// When no node answers.
    pub async fn client(&self) -> Result<Client> {
        Ok(Client::connect(self.client_config()).await?)
    }

    /// The command line, talking to this cluster.
    #[must_use]
    pub fn command(&self) -> Hapax {
        let hapax = Hapax::new(&self.program, &self.seeds());
        match &self.certificates {
            Some(certificates) => hapax.with_certificate(&certificates.of(certificates::ALL)),
            None => hapax,
        }
    }

    /// Changes where node `i` finds the others, and where it shows clients every node, before it is started.
    ///
    /// # Errors
    /// When its configuration cannot be read or written.
    pub fn reroute(
        &self,
        i: usize,
        peer_at: impl Fn(usize) -> String,
        client_at: impl Fn(usize) -> String,
    ) -> Result<()> {
        let mut text = std::fs::read_to_string(self.config_file(i))?;
        let mut change = |field: &str, from: String, to: String| {
            text = text.replace(&format!("\n{field} = \"{from}\""), &format!("\n{field} = \"{to}\""));
        };
        for j in 0..self.len() {
            if i != j {
                change("peer", self.peer_addr(j), peer_at(j));
            }
            change("client", self.client_addr(j), client_at(j));
        }
        Ok(std::fs::write(self.config_file(i), text)?)
    }

    /// From now on nodes are started with this program.
    pub fn set_program(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// Starts node `i`; does not wait for it.
    ///
    /// # Errors
    /// When it runs already, or cannot be started.
    pub fn launch(&self, i: usize) -> Result<()> {
        let mut node = self.nodes[i].lock();
        ensure!(node.is_none(), "{} runs already", name(i));
        let mut command = self.node_command(i, &self.config_file(i));
        if self.spec.is_older {
            command.env("HAPAX_API_LISTEN", self.api_addr(i));
        }
        if self.spec.faulty {
            let desk = self.desk(i);
            std::fs::create_dir_all(desk.dir())?;
            command.env(desk::VARIABLE, desk.dir());
        }
        self.turns.lock().push((i, SystemTime::now()));
        *node = Some(NodeProcess::start(command, &self.log_file(i))?);
        Ok(())
    }

    /// Starts every node that does not run, but for those that join later.
    ///
    /// # Errors
    /// When one cannot be started.
    pub fn launch_all(&self) -> Result<()> {
        (0..self.spec.nodes).filter(|i| !self.runs(*i)).try_for_each(|i| self.launch(i))
    }

    /// A node with this configuration, started as node `i` is.
    #[must_use]
    pub fn node_command(&self, i: usize, config: &Path) -> Command {
        let mut command = match self.spec.through.get(i).map_or(&[][..], Vec::as_slice) {
            [] => Command::new(&self.program),
            [first, rest @ ..] => {
                let mut command = Command::new(first);
                command.args(rest).arg(&self.program);
                command
            }
        };
        command.arg("server").arg("--config").arg(config).arg("--end-with-stdin");
        command.envs(self.spec.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    fn desk(&self, i: usize) -> Desk {
        Desk::new(&self.node_dir(i).join("faults"))
    }

    /// Changes what fails in node `i`, which must be [`Spec::faulty`]; it reads that within moments. Returns the order's number.
    ///
    /// # Errors
    /// When the order cannot be written.
    pub fn order(&self, i: usize, change: impl FnOnce(&mut Orders)) -> Result<u64> {
        let _one_at_a_time = self.ordering.lock();
        let desk = self.desk(i);
        let mut orders = desk.orders();
        change(&mut orders);
        orders.number += 1;
        desk.order(&orders)?;
        Ok(orders.number)
    }

    /// The same; returns once the node has taken the order.
    ///
    /// # Errors
    /// When it does not.
    pub async fn order_now(&self, i: usize, change: impl FnOnce(&mut Orders)) -> Result<()> {
        let number = self.order(i, change)?;
        until("a node to take an order", STOP_WITHIN, async || match self.counts(i).number {
            taken if taken == number => Ok(()),
            taken => Err(format!("order {taken} of {number}")),
        })
        .await
    }

    /// What failed on order in node `i` so far.
    #[must_use]
    pub fn counts(&self, i: usize) -> Counts {
        self.desk(i).counts()
    }

    /// The status and the text with which node `i` says whether it is ready.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn readiness(&self, i: usize) -> Result<(u16, String)> {
        http::get_over(self.tls(), &self.http_addr(i), "/readyz").await
    }

    /// Waits until node `i` says that it is ready. Runs `hapax init` for a cluster that is new or restored.
    ///
    /// # Errors
    /// When it ends, or is not ready in time.
    pub async fn ready(&self, i: usize) -> Result<()> {
        self.ready_but_for(i, None).await
    }

    /// Waits until node `i` says that it is ready, or that it is not for reasons which all name `excused`.
    ///
    /// # Errors
    /// When it ends, or is not ready in time.
    pub async fn ready_but_for(&self, i: usize, excused: Option<&str>) -> Result<()> {
        let is_excused =
            |text: &str| excused.is_some_and(|excused| text.lines().skip(1).all(|why| why.contains(excused)));
        let what = format!("{} to be ready", name(i));
        let ready = until(&what, READY_WITHIN, async || {
            if let Some(status) = self.ended(i) {
                return Ok(Err(anyhow!("{} ended by itself ({status})", name(i))));
            }
            match self.readiness(i).await {
                Ok((200, _)) => Ok(Ok(())),
                Ok((503, body)) if is_excused(&body) => Ok(Ok(())),
                Ok((503, body)) if self.needs_init(&body) => {
                    let tried = Box::pin(self.init_within(INIT_TIMEOUT)).await;
                    Err(format!("{}; hapax init: {tried:?}", body.trim()))
                }
                Ok((status, body)) => Err(format!("{status}: {}", body.trim())),
                Err(error) => Err(error.to_string()),
            }
        });
        let ready = ready.await.and_then(|ready| ready);
        ready.map_err(|error| anyhow!("{error:#}\n{}", tail(&self.log_file(i), TAIL_LINES)))
    }

    /// Waits until every running node is ready.
    ///
    /// # Errors
    /// When one is not in time.
    pub async fn all_ready(&self) -> Result<()> {
        for i in (0..self.len()).filter(|i| self.runs(*i)) {
            self.ready(i).await?;
        }
        Ok(())
    }

    /// SIGKILL to node `i`; returns when the process is gone, and says how it ended.
    ///
    /// # Errors
    /// When it does not run, or had ended by itself.
    pub fn kill(&self, i: usize) -> Result<String> {
        let mut place = self.nodes[i].lock();
        let mut node = place.take().with_context(|| format!("{} does not run", name(i)))?;
        let (pid, status) = (node.id(), node.kill()?);
        self.turns.lock().push((i, SystemTime::now()));
        let is_killed = status.signal() == Some(Signal::KILL.as_raw());
        ensure!(is_killed, "{} had ended by itself ({status}):\n{}", name(i), node.tail());
        ensure!(!Path::new(&format!("/proc/{pid}")).exists(), "process {pid} is still there");
        Ok(format!("{} (pid {pid}) ended by {status}", name(i)))
    }

    /// SIGTERM to node `i`; returns how the process ended.
    ///
    /// # Errors
    /// When it does not run, or does not end in time.
    pub async fn stop(&self, i: usize) -> Result<ExitStatus> {
        self.signal(i, Signal::TERM)?;
        self.stopped(i).await
    }

    /// Waits until node `i`, which was told to stop, has ended; returns how.
    ///
    /// # Errors
    /// When it does not end in time.
    pub async fn stopped(&self, i: usize) -> Result<ExitStatus> {
        let what = format!("the end of {}, which was asked to stop", name(i));
        until(&what, STOP_WITHIN, async || self.ended(i).ok_or_else(|| "it runs".to_owned())).await
    }

    /// Sends a signal to node `i`.
    ///
    /// # Errors
    /// When it does not run.
    pub fn signal(&self, i: usize, signal: Signal) -> Result<()> {
        self.nodes[i].lock().as_ref().context("it does not run")?.signal(signal)
    }

    /// The process of node `i`.
    ///
    /// # Errors
    /// When it does not run.
    pub fn pid(&self, i: usize) -> Result<u32> {
        Ok(self.nodes[i].lock().as_ref().context("it does not run")?.id())
    }

    /// How node `i` ended, if it did by itself; it does not run any more then.
    #[must_use]
    pub fn ended(&self, i: usize) -> Option<ExitStatus> {
        let mut node = self.nodes[i].lock();
        let status = node.as_mut()?.ended().ok().flatten()?;
        *node = None;
        self.turns.lock().push((i, SystemTime::now()));
        Some(status)
    }

    /// Whether node `i` was started, and not seen to end since.
    #[must_use]
    pub fn runs(&self, i: usize) -> bool {
        self.nodes[i].lock().is_some()
    }

    /// When each node's process was started, and when it was seen to have ended: nothing of a node ran on over such a
    /// moment.
    #[must_use]
    pub fn turns(&self) -> Vec<(usize, SystemTime)> {
        self.turns.lock().clone()
    }

    /// The metrics of node `i`.
    ///
    /// # Errors
    /// When it does not answer with them.
    pub async fn metrics(&self, i: usize) -> Result<String> {
        match http::get_over(self.tls(), &self.http_addr(i), "/metrics").await? {
            (200, text) => Ok(text),
            (status, _) => bail!("/metrics of {} answered {status}", name(i)),
        }
    }

    /// What node `i` has logged, in all its lives. The last lines of a running node may be missing: see [`Self::logs`].
    #[must_use]
    pub fn log(&self, i: usize) -> String {
        String::from_utf8_lossy(&std::fs::read(self.log_file(i)).unwrap_or_default()).into_owned()
    }

    /// Waits until the log of node `i` has this text. A thread of its own writes it, so a line may come after its effect.
    ///
    /// # Errors
    /// When that does not happen in time.
    pub async fn logs(&self, i: usize, text: &str) -> Result<()> {
        until(&format!("{} to log `{text}`", name(i)), READY_WITHIN, async || {
            if self.log(i).contains(text) { Ok(()) } else { Err(tail(&self.log_file(i), TAIL_LINES)) }
        })
        .await
    }

    /// The end of a test that went well: every node that should run does, and none has panicked.
    ///
    /// # Errors
    /// When one has ended by itself or has panicked.
    pub fn finish(mut self) -> Result<()> {
        for i in 0..self.len() {
            if let Some(status) = self.ended(i) {
                bail!("{} had ended by itself ({status})", name(i));
            }
            ensure!(!self.log(i).contains("panicked at"), "{} has panicked", name(i));
        }
        self.finished = true;
        Ok(())
    }

    /// The end of a test that went well although nodes may have ended by themselves, or panicked.
    pub fn end(mut self) {
        self.finished = true;
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        if !self.finished && !self.spec.quiet {
            for i in 0..self.len() {
                eprintln!("--- the end of the log of {}:\n{}", name(i), tail(&self.log_file(i), TAIL_LINES));
            }
        }
    }
}
