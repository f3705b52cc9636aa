//! The client: a handle on a cluster.

use crate::backoff::Backoff;
use crate::cache::Cache;
use crate::call::Until;
use crate::config::ClientConfig;
use crate::env::{self, Env, Instant};
use crate::error::Error;
use crate::execute::{Marking, Slots};
use crate::fork::Home;
use crate::link::{Call, Link, Origin, ask_init};
use crate::pool::Pool;
use crate::routes::{Addr, Routes};
use crate::trace::TraceSource;
use futures_util::stream::{FuturesUnordered, StreamExt};
use hapax_core::{Address, Answer, ErrorCode, LogTime, Request};
use hapax_wire::ClusterId;
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::client::init::{InitReply, InitRequest};
use hapax_wire::client::{ShardTable, Welcome};
use hapax_wire::map::{Change, Map, ShardsUpdate};
use hapax_wire::status::NodeStatus;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The number of nodes asked for the table concurrently.
const ASKED_AT_ONCE: usize = 3;

/// A handle on a cluster. Cheap to clone: all clones share connections, shard table and cache. The connections close
/// with the last clone.
///
/// ```no_run
/// use hapax_client::{Client, ClientConfig};
/// # async fn example() -> Result<(), hapax_client::Error> {
/// let client = Client::connect(ClientConfig::from_list("127.0.0.1:7401,127.0.0.1:7402")).await?;
/// println!("{} shards", client.table().shards.len());
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Client {
    /// The state as created; see [`Client::inner`].
    pub(crate) made: Arc<Inner>,
    timeout: Duration,
    not_after: Option<LogTime>,
    pub(crate) trace: TraceSource,
}

pub(crate) struct Inner {
    /// The process that may use this state.
    pub(crate) home: Home,
    pub(crate) heir: OnceLock<Arc<Inner>>,
    /// The first shard table and its cluster, for `heir`.
    pub(crate) first_known: OnceLock<(Option<Arc<ShardTable>>, Origin)>,
    pub(crate) env: Env,
    pub(crate) config: Arc<ClientConfig>,
    pub(crate) routes: Arc<Routes>,
    pub(crate) pool: Pool,
    pub(crate) cache: Cache,
    pub(crate) counts: Counts,
    pub(crate) executions: Arc<Slots>,
    pub(crate) marking: Marking,
    /// Held while one caller requests the table; the others wait for its result.
    refreshing: tokio::sync::Mutex<()>,
}

/// A client's internal counters.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) calls: AtomicU64,
    pub(crate) retries: AtomicU64,
    pub(crate) redirects: AtomicU64,
    pub(crate) cached: AtomicU64,
}

/// A client's counters, returned by [`Client::counters`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counters {
    /// Logical calls started.
    pub calls: u64,
    /// Retries after a pause.
    pub retries: u64,
    /// Redirects followed.
    pub redirects: u64,
    /// Connections opened.
    pub connects: u64,
    /// Claims answered by the local cache.
    pub cached: u64,
}

/// A node's status, or why it is not known.
#[derive(Clone, Debug)]
pub struct NodeReport {
    /// The address that was queried.
    pub client_addr: String,
    /// Its name in the shard table.
    pub name: String,
    /// The node's answer.
    pub status: Result<NodeStatus, Error>,
}

impl Client {
    /// Connects to any of the seeds and loads the shard table from it; retries until the configuration's `timeout`.
    ///
    /// # Errors
    /// Always definite: `invalid` names the field of the configuration; `unavailable` if no seed answered;
    /// `wrong_cluster`, `version` or `unauthenticated` if the nodes rejected this client.
    pub async fn connect(config: impl Into<ClientConfig>) -> Result<Self, Error> {
        Self::connect_in(config, Env::real()).await
    }

    /// Like [`Client::connect`], with a custom environment.
    ///
    /// # Errors
    /// As for [`Client::connect`].
    pub async fn connect_in(config: impl Into<ClientConfig>, env: Env) -> Result<Self, Error> {
        let config = Arc::new(config.into());
        config.check()?;
        let client = Self::unconnected(config, env, false)?;
        let made = &client.made;
        made.learn_first(env::after(made.env.now(), client.timeout)).await?;
        Ok(client)
    }

    /// Creates a client that connects at its first call, for a service that must start while the cluster is down. Until
    /// then its [table](Client::table) and its [listings](Client::list) are empty.
    ///
    /// # Errors
    /// `invalid`, definite, names the field of the configuration.
    pub fn connect_later(config: impl Into<ClientConfig>) -> Result<Self, Error> {
        let config = Arc::new(config.into());
        config.check()?;
        Self::unconnected(config, Env::real(), false)
    }

    /// For the command line: like [`Client::connect`], but also to a cluster that has stopped for another one.
    ///
    /// # Errors
    /// As for [`Client::connect`].
    #[doc(hidden)]
    pub async fn connect_to_stopped(config: ClientConfig) -> Result<Self, Error> {
        config.check()?;
        let client = Self::unconnected(Arc::new(config), Env::real(), true)?;
        client.made.learn_first(env::after(client.made.env.now(), client.timeout)).await?;
        Ok(client)
    }

    /// For the command line: sends a request about its founding to the node with this client address, once, whichever cluster
    /// it has.
    ///
    /// # Errors
    /// The node's refusal, or `unavailable`.
    #[doc(hidden)]
    pub async fn ask_init(
        &self,
        client_addr: &str,
        request: InitRequest,
    ) -> Result<(Welcome, InitReply), Error> {
        let Inner { env, config, .. } = &**self.inner();
        crate::config::check_addr(client_addr)?;
        ask_init(env, config, client_addr, request, env::after(env.now(), self.timeout)).await
    }

    fn unconnected(config: Arc<ClientConfig>, env: Env, reads_stopped: bool) -> Result<Self, Error> {
        let env = env.protected(&config)?;
        let (timeout, origin) = (config.timeout, Origin::new(config.cluster, reads_stopped));
        let made = Arc::new(Inner::new(env, config, origin, Home::here()));
        Ok(Self { timeout, not_after: None, trace: TraceSource::Current, made })
    }

    /// The client's state in this process.
    pub(crate) fn inner(&self) -> &Arc<Inner> {
        self.made.here()
    }

    /// The same client, for use in this process only.
    pub(crate) fn bound(&self) -> Self {
        Self { made: Arc::clone(self.inner()), ..self.clone() }
    }

    /// The same client with another timeout per call; a `wait` is added to it.
    #[must_use]
    pub fn within(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// The same client, with mutating verbs that have no effect after a log time (`too_late`). An execution granted
    /// before it is still renewed and completed.
    #[must_use]
    pub fn not_after(&self, time: LogTime) -> Self {
        Self { not_after: Some(time), ..self.clone() }
    }

    /// Sends any request and returns the raw answer, bypassing the cache. Waits are not extended beyond the 60 s that a
    /// node lets a call wait; the typed verbs do that.
    ///
    /// # Errors
    /// The error returned by the node, or a timeout error.
    pub async fn call(&self, request: Request) -> Result<Answer, Error> {
        let wait = Duration::from_millis(match &request.ask {
            hapax_core::Ask::Claim(ask) => ask.wait_ms,
            hapax_core::Ask::Get(ask) => ask.wait_ms,
            _ => 0,
        });
        let until = self.until(self.inner().env.now(), wait.min(NODE_WAIT_MAX));
        self.inner().call(self.traced(request), until, &mut false).await
    }

    /// For Hapax's own programs: like [`Client::call`], but claims and gets wait as long as the typed verbs do.
    ///
    /// # Errors
    /// As for [`Client::call`].
    #[doc(hidden)]
    pub async fn send_waiting(&self, ask: hapax_core::Ask) -> Result<Answer, Error> {
        let replied = match ask {
            hapax_core::Ask::Claim(ask) => self.claim_reply(crate::ClaimRequest::from(ask)).await?,
            hapax_core::Ask::Get(ask) => self.get_reply(ask).await?,
            ask => return self.call(Request { not_after: self.not_after, ask }).await,
        };
        Ok(Answer { reply: replied.reply, witness: replied.witness })
    }

    /// The latest known table of the shards. While shards split, their numbers may have gaps.
    #[must_use]
    pub fn table(&self) -> Arc<ShardTable> {
        let none_yet = || Arc::new(ShardTable { version: 0, shards: Vec::new(), nodes: Vec::new() });
        self.inner().routes.whole_table().unwrap_or_else(none_yet)
    }

    /// The number of shards that the cluster was founded with. In a listing, each stands for all that it has split into.
    #[must_use]
    pub fn founded_shards(&self) -> u32 {
        self.inner().routes.shards()
    }

    /// Reloads the shard table.
    ///
    /// # Errors
    /// Definite: no node answered before the deadline.
    pub async fn refresh_table(&self) -> Result<Arc<ShardTable>, Error> {
        self.inner().refresh(env::after(self.inner().env.now(), self.timeout)).await?;
        Ok(self.table())
    }

    /// The addresses that the client was configured with.
    #[must_use]
    pub fn seeds(&self) -> &[String] {
        &self.made.config.seeds
    }

    /// The cluster's id.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.inner().pool.origin().cluster
    }

    /// Queries the status of every node in the table.
    pub async fn status(&self) -> Vec<NodeReport> {
        let deadline = env::after(self.inner().env.now(), self.timeout);
        let table = self.table();
        let reports = table.nodes.iter().map(|node| async move {
            let addr: Addr = node.client_addr.as_str().into();
            let status = match self.inner().pool.link(&addr, deadline).await {
                Ok(link) => link.status(deadline).await,
                Err(error) => Err(error),
            };
            let replaced = || Error::definite(ErrorCode::Unavailable, "another node answers at its address");
            let status =
                status.and_then(|status| if status.node == node.id { Ok(status) } else { Err(replaced()) });
            NodeReport { client_addr: node.client_addr.clone(), name: node.name.clone(), status }
        });
        futures_util::future::join_all(reports).await
    }

    /// The map of the cluster: its nodes, and where the replicas of each shard should be. Applies `changes` first,
    /// all or none; repeating them has no effect.
    ///
    /// # Errors
    /// `forbidden` without the role monitor, or admin for changes; `invalid`, naming the rule, if a change breaks one.
    pub async fn map(&self, changes: Vec<Change>) -> Result<Map, Error> {
        let changes = &changes;
        self.ask_for_map(|link, deadline| async move { link.map(changes.clone(), deadline).await }).await
    }

    /// For the command line: changes what the cluster's splits aim at, and returns its map.
    ///
    /// # Errors
    /// As for [`Client::map`].
    #[doc(hidden)]
    pub async fn set_shards(&self, update: ShardsUpdate) -> Result<Map, Error> {
        self.ask_for_map(|link, deadline| async move { link.set_shards(update, deadline).await }).await
    }

    /// Asks one node after the other, until one answers or refuses.
    async fn ask_for_map<F>(&self, ask: impl Fn(Arc<Link>, Instant) -> F) -> Result<Map, Error>
    where
        F: Future<Output = Result<Map, Error>>,
    {
        let deadline = env::after(self.inner().env.now(), self.timeout);
        let mut last = Error::definite(ErrorCode::Unavailable, "no node is known");
        for addr in self.inner().sources() {
            let answer = match self.inner().pool.link(&addr, deadline).await {
                Ok(link) => ask(link, deadline).await,
                Err(error) => Err(error),
            };
            match answer {
                Err(error) if matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline) => {
                    // A node that is down must not hide that another one may have made the change.
                    if last.is_definite() {
                        last = error;
                    }
                }
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Sends a step of a backup or a recovery to the node with this client address, once.
    ///
    /// # Errors
    /// The node's refusal, or a timeout. An export needs the role reader for `*`, a recovery the role admin.
    pub async fn admin(&self, client_addr: &str, request: AdminRequest) -> Result<AdminReply, Error> {
        let deadline = env::after(self.inner().env.now(), self.timeout);
        self.inner().pool.link(&client_addr.into(), deadline).await?.admin(request, deadline).await
    }

    /// Drains the client before a service shuts down: rejects new executions (`unavailable`, definite) and waits until
    /// all running ones have ended and are recorded, including those whose caller has disconnected. Returns how many
    /// still run after `patience`; if 0, the end of the process interrupts none. All clones of the client drain
    /// together; its other verbs keep working.
    ///
    /// ```no_run
    /// # async fn example(client: hapax_client::Client) {
    /// // After the listener has stopped, and before `main` returns:
    /// let cut_off = client.drain(std::time::Duration::from_secs(25)).await;
    /// # }
    /// ```
    pub async fn drain(&self, patience: Duration) -> usize {
        self.inner().executions.drain(env::after(self.inner().env.now(), patience)).await
    }

    /// The addresses of all running executions, including those that wait for their claim. After [`Client::drain`]:
    /// what the end of the process interrupts.
    #[must_use]
    pub fn executions(&self) -> Vec<Address> {
        self.inner().executions.addresses()
    }

    /// This client's counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let counts = &self.inner().counts;
        Counters {
            calls: read(&counts.calls),
            retries: read(&counts.retries),
            redirects: read(&counts.redirects),
            connects: self.inner().pool.connects(),
            cached: read(&counts.cached),
        }
    }

    /// This client's environment.
    #[must_use]
    pub fn env(&self) -> &Env {
        &self.inner().env
    }

    /// The same client without [`Client::not_after`].
    pub(crate) fn at_any_time(&self) -> Self {
        Self { not_after: None, ..self.clone() }
    }

    /// The log time after which its verbs have no effect, if any.
    pub(crate) fn latest_time(&self) -> Option<LogTime> {
        self.not_after
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    pub(crate) fn until(&self, now: Instant, wait: Duration) -> Until {
        let wait = (!wait.is_zero()).then(|| env::after(now, wait));
        Until { deadline: env::after(wait.unwrap_or(now), self.timeout), wait }
    }

    pub(crate) fn request(&self, ask: hapax_core::Ask) -> Call {
        self.traced(Request { not_after: self.not_after, ask })
    }

    fn traced(&self, request: Request) -> Call {
        let text = if let hapax_core::Ask::Claim(claim) = &request.ask { claim.trace.as_ref() } else { None };
        Call { trace: self.trace.parent(text), request }
    }
}

/// The longest time that a node lets a call wait.
const NODE_WAIT_MAX: Duration = Duration::from_millis(hapax_core::limits::WAIT_MS);

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("seeds", &self.made.config.seeds).finish_non_exhaustive()
    }
}

impl Inner {
    pub(crate) fn new(env: Env, config: Arc<ClientConfig>, origin: Origin, home: Home) -> Self {
        let routes = Arc::new(Routes::default());
        Self {
            pool: Pool::new(env.clone(), Arc::clone(&config), Arc::clone(&routes), (origin, home.clone())),
            cache: Cache::new(config.cache),
            counts: Counts::default(),
            executions: Slots::new(config.max_executions),
            marking: Marking::default(),
            refreshing: tokio::sync::Mutex::new(()),
            heir: OnceLock::new(),
            first_known: OnceLock::new(),
            home,
            env,
            config,
            routes,
        }
    }

    /// Loads the first shard table from any node that has one.
    ///
    /// # Errors
    /// Always definite.
    pub(crate) async fn learn_first(&self, deadline: Instant) -> Result<(), Error> {
        let mut pause = Backoff::new(self.config.retry_backoff);
        loop {
            let error = match self.refresh(deadline).await {
                Ok(()) => {
                    let _known_already = self.first_known.set((self.routes.table(), self.pool.origin()));
                    return Ok(());
                }
                Err(error) => error,
            };
            let moment = pause.next(&self.env);
            let passing = matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline);
            if !passing || self.env.now() + moment >= deadline {
                return Err(error);
            }
            env::sleep(moment).await;
        }
    }

    /// Reloads the table unless another caller just did. An error is only logged: the next call reports it.
    pub(crate) async fn refresh_soon(&self, deadline: Instant) {
        if let Err(error) = self.refresh(deadline).await {
            tracing::debug!(%error, "the shard table could not be refreshed");
        }
    }

    /// Requests the table from several nodes concurrently and takes the first answer.
    async fn refresh(&self, deadline: Instant) -> Result<(), Error> {
        let late =
            || Error::definite(ErrorCode::Deadline, "no node sent the shard table before the deadline");
        let generation = self.routes.generation();
        let Some(_one_at_a_time) = env::by(deadline, self.refreshing.lock()).await else {
            return Err(late());
        };
        if self.routes.generation() != generation {
            return Ok(());
        }
        let deadline = deadline.min(self.env.now() + self.config.connect_timeout * 2);
        let sources = self.sources();
        let mut waiting = sources.into_iter();
        let mut asked: FuturesUnordered<_> =
            waiting.by_ref().take(ASKED_AT_ONCE).map(|addr| self.ask_table(addr, deadline)).collect();
        let mut refusal = late();
        while let Some(answer) = asked.next().await {
            match answer {
                Ok(table) => {
                    let before = self.routes.generation();
                    self.routes.learn(&table);
                    if self.routes.generation() != before || self.routes.shards() > 0 {
                        return Ok(());
                    }
                    refusal = Error::definite(ErrorCode::Unavailable, "the cluster has no shard table yet");
                }
                Err(error) => refusal = error,
            }
            if let Some(addr) = waiting.next() {
                asked.push(self.ask_table(addr, deadline));
            }
        }
        Err(refusal.made_definite())
    }

    async fn ask_table(&self, addr: Addr, deadline: Instant) -> Result<ShardTable, Error> {
        self.pool.link(&addr, deadline).await?.table(deadline).await
    }

    /// The nodes to request the table from: connected nodes first, then the table's, then the seeds.
    fn sources(&self) -> Vec<Addr> {
        let mut sources = self.pool.connected();
        let seeds = self.config.seeds.iter().map(|seed| Addr::from(seed.as_str()));
        for addr in self.routes.nodes().into_iter().chain(seeds) {
            if !sources.contains(&addr) {
                sources.push(addr);
            }
        }
        sources
    }
}
