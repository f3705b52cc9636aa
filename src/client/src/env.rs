//! The client's only access to clocks, randomness, sockets, timers and tasks.
//!
//! Nothing else in this crate reads a clock, draws a random number, opens a socket, sets a timer or spawns a task, so a
//! test or a simulation can control all of them. Timers and the monotonic clock are tokio's (and stand still under its
//! paused time); the rest is behind the three traits here.

use crate::config::ClientConfig;
use crate::error::Error;
use crate::security::Protection;
use hapax_core::{ErrorCode, HolderName, Nonce};
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};

pub use tokio::time::Instant;

/// The sockets of the real network.
pub mod net {
    pub use tokio::net::TcpStream;
}

/// The machine's clocks, apart from the monotonic one that timers use.
pub trait Clock: Send + Sync + 'static {
    /// Milliseconds since 1970. May jump: used for estimates only, never for a lease.
    fn wall_ms(&self) -> u64;

    /// Milliseconds since a fixed moment, without jumps, **including** the time that the machine was suspended: a lease
    /// keeps running during a suspension.
    fn boot_ms(&self) -> u64;
}

/// Randomness, for nonces and for jitter.
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes`.
    ///
    /// # Errors
    /// If the source fails; nothing is sent then.
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()>;
}

/// A byte stream to a node.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The future of a connection being opened.
pub type Connecting<'a> = Pin<Box<dyn Future<Output = io::Result<Box<dyn Stream>>> + Send + 'a>>;

/// Opens connections to nodes.
pub trait Network: Send + Sync + 'static {
    /// Opens a stream to `addr`, `host:port`. The caller sets the deadline.
    fn connect<'a>(&'a self, addr: &'a str) -> Connecting<'a>;

    /// The same for a client without certificates: a real network refuses addresses on other machines.
    fn connect_here<'a>(&'a self, addr: &'a str) -> Connecting<'a> {
        self.connect(addr)
    }
}

/// A client's environment: clocks, randomness and network. Cheap to clone.
#[derive(Clone)]
pub struct Env {
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    network: Arc<dyn Network>,
    /// The monotonic clock and the one that includes suspensions, both read when this was created.
    origin: (Instant, u64),
    /// Makes the nonces of a forked process differ; see [`crate::fork`].
    salt: u32,
    protection: Protection,
    /// The host and the process, which a record shows to operators. Only a real one has them.
    holder: Option<HolderName>,
}

impl Env {
    /// The machine's own clock, randomness and TCP.
    #[must_use]
    pub fn real() -> Self {
        Self { holder: holder_name(), ..Self::new(SystemClock, SystemEntropy, Tcp) }
    }

    /// A custom environment.
    #[must_use]
    pub fn new(clock: impl Clock, entropy: impl Entropy, network: impl Network) -> Self {
        let origin = (Instant::now(), clock.boot_ms());
        Self {
            clock: Arc::new(clock),
            entropy: Arc::new(entropy),
            network: Arc::new(network),
            origin,
            salt: 0,
            protection: Protection::ThisMachine,
            holder: None,
        }
    }

    /// The same environment for a forked process.
    pub(crate) fn after_fork(&self, process: u32) -> Self {
        Self { salt: process, holder: self.holder.as_ref().and_then(|_| holder_name()), ..self.clone() }
    }

    pub(crate) fn holder(&self) -> Option<HolderName> {
        self.holder.clone()
    }

    /// The same environment, with connections protected as configured.
    ///
    /// # Errors
    /// `invalid`, definite, names the field.
    pub(crate) fn protected(self, config: &ClientConfig) -> Result<Self, Error> {
        Ok(Self { protection: Protection::of(config, &self.clock)?, ..self })
    }

    /// Now, on the monotonic clock.
    #[must_use]
    pub fn now(&self) -> Instant {
        Instant::now()
    }

    /// How long the machine has been suspended since this was created: the difference of the two clocks, accurate to
    /// some milliseconds.
    #[must_use]
    pub fn suspended(&self) -> Duration {
        let (then, boot_ms) = self.origin;
        let whole = Duration::from_millis(self.clock.boot_ms().saturating_sub(boot_ms));
        whole.saturating_sub(self.now().saturating_duration_since(then))
    }

    /// Now, on the lease clock: the monotonic clock plus all suspensions.
    pub(crate) fn lease_now(&self) -> Instant {
        self.now() + self.suspended()
    }

    /// The latest time at which a timer must fire for a moment of the lease clock; may have passed already after a
    /// suspension.
    pub(crate) fn timer(&self, at: Instant) -> Instant {
        at.checked_sub(self.suspended()).unwrap_or_else(|| self.now())
    }

    /// Milliseconds since 1970 by the wall clock.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        self.clock.wall_ms()
    }

    /// A new nonce for one logical call.
    ///
    /// # Errors
    /// `unavailable`, definite, if the machine's random source fails.
    pub fn nonce(&self) -> Result<Nonce, Error> {
        let mut bytes = [0; 16];
        let refused = || {
            Error::definite(
                ErrorCode::Unavailable,
                "the machine's random source failed; cannot create a nonce",
            )
        };
        self.entropy.fill(&mut bytes).map_err(|_| refused())?;
        bytes.iter_mut().zip(self.salt.to_le_bytes()).for_each(|(byte, salt)| *byte ^= salt);
        Nonce::try_from(bytes).map_err(|_| refused())
    }

    /// A random part of `span`, so that callers that failed together do not retry together. All of it if there is no
    /// randomness.
    #[must_use]
    pub fn part_of(&self, span: Duration) -> Duration {
        let mut byte = [0; 2];
        match self.entropy.fill(&mut byte) {
            Ok(()) => span.mul_f64(f64::from(u16::from_le_bytes(byte)) / f64::from(u16::MAX)),
            Err(_) => span,
        }
    }

    pub(crate) async fn connect(&self, addr: &str) -> io::Result<Box<dyn Stream>> {
        match &self.protection {
            Protection::Certificates(own) => own.dial(self.network.connect(addr).await?).await,
            Protection::ThisMachine => self.network.connect_here(addr).await,
            Protection::None => self.network.connect(addr).await,
        }
    }

    /// Spawns a detached task; does nothing if no runtime is left to run it.
    pub(crate) fn spawn_on(&self, task: impl Future<Output = ()> + Send + 'static) {
        if tokio::runtime::Handle::try_current().is_ok() {
            self.spawn(task).let_go();
        }
    }

    /// Spawns a task that runs to completion even if its handle is dropped.
    pub(crate) fn start(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> tokio::task::JoinHandle<()> {
        // Boxed, because the runtime's part of a task is compiled for each type of future.
        let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
        tokio::spawn(task)
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> Task {
        Task(Some(self.start(task)))
    }
}

fn holder_name() -> Option<HolderName> {
    let host = nix::unistd::gethostname().unwrap_or_default();
    HolderName::new(format!("{}, pid {}", host.display(), std::process::id())).ok()
}

impl std::fmt::Debug for Env {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Env")
    }
}

/// The limit for time spans: thirty years. Longer ones are cut to it.
const TIME_SPAN_MAX: Duration = Duration::from_secs(30 * 365 * 24 * 3600);

/// `now` plus `span`, cut to what a clock can represent.
pub(crate) fn after(now: Instant, span: Duration) -> Instant {
    now + span.min(TIME_SPAN_MAX)
}

pub(crate) async fn sleep(span: Duration) {
    tokio::time::sleep(span).await;
}

pub(crate) async fn sleep_until(at: Instant) {
    tokio::time::sleep_until(at).await;
}

/// The future's output, or `None` if `at` came first.
pub(crate) async fn by<F: Future>(at: Instant, future: F) -> Option<F::Output> {
    tokio::time::timeout_at(at, future).await.ok()
}

/// A spawned task that is aborted when its handle is dropped, unless it was detached.
#[derive(Debug)]
pub(crate) struct Task(Option<tokio::task::JoinHandle<()>>);

impl Task {
    /// Detaches the task: it runs to completion.
    pub(crate) fn let_go(mut self) {
        self.0 = None;
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        if let Some(handle) = &self.0 {
            handle.abort();
        }
    }
}

struct SystemClock;

impl Clock for SystemClock {
    fn wall_ms(&self) -> u64 {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    fn boot_ms(&self) -> u64 {
        let time = rustix::time::clock_gettime(WITH_SUSPENSION);
        let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
        let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
        seconds.saturating_mul(1000).saturating_add(nanos / 1_000_000)
    }
}

#[cfg(any(target_os = "linux", target_os = "android"))]
const WITH_SUSPENSION: rustix::time::ClockId = rustix::time::ClockId::Boottime;
/// Other systems have no better clock than the monotonic one; on some it includes suspensions.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
const WITH_SUSPENSION: rustix::time::ClockId = rustix::time::ClockId::Monotonic;

/// The operating system's randomness.
pub(crate) struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        getrandom::fill(bytes).map_err(|error| io::Error::other(error.to_string()))
    }
}

struct Tcp;

impl Network for Tcp {
    fn connect<'a>(&'a self, addr: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let stream = hapax_tls::connect(addr).await?;
            // The writer batches; a small frame must not wait for more data.
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }

    fn connect_here<'a>(&'a self, addr: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let stream = hapax_tls::connect(addr).await?;
            if !stream.peer_addr()?.ip().is_loopback() {
                return Err(io::Error::new(io::ErrorKind::PermissionDenied, ELSEWHERE));
            }
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

/// The error of a client without certificates that connects to another machine.
const ELSEWHERE: &str = "it is on another machine, and this client has no certificate: set a security directory \
                         (created by `hapax cert client`), or set open to connect unprotected";
