//! A shop whose callers retry their orders in either region, and do their effects in a ledger.
//!
//! Contract: an effect needs an acknowledged mark. A doubt is resolved by the ledger, which from then on refuses that token and
//! all before it, as a payment provider would after a cancellation.

use super::history::{Event, Fact, Key, Kind, Span};
use super::plan::{Plan, Policies};
use super::site::{Counts, hosts};
use crate::clock::ClientClock;
use crate::entropy::Seeded;
use crate::network::SimNetwork;
use crate::payments::Payments;
use crate::random::Random;
use crate::trace;
use hapax_checker::history::Header;
use hapax_client::env::{Clock as _, Env};
use hapax_client::{Client, ClientConfig};
use hapax_core::command::ForgetMode;
use hapax_core::policy::PolicyRule;
use hapax_core::reply::{Granted, InDoubtReply};
use hapax_core::request::{ClaimAsk, CompleteAsk, ForgetAsk, ReleaseAsk, RenewAsk, ResolveAsk};
use hapax_core::{
    Address, Ask, Basis, Fields, LogTime, Metadata, Mode, Outcome, OutcomeClass, Payload, Policy,
    PolicyTable, Reason, Reply, Request, Revision, Token,
};
use hapax_tests::workload::Recorder;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

const CALLERS: u64 = 8;
const ENTITIES: u64 = 6;
/// The kinds of new orders, as often as they are drawn.
const KINDS: [Kind; 9] = {
    use Kind::{Brief, Dated, Entity, Private, Undated, Watched};
    [Dated, Dated, Undated, Undated, Watched, Entity, Private, Private, Brief]
};

/// How long a claim with the mark is valid, ms.
const MARK_WITHIN_MS: u64 = 3_000;

/// The table of these policies.
#[must_use]
pub fn policies(which: Policies) -> PolicyTable {
    let mode = if which == Policies::Observing { Mode::Observe } else { Mode::Enforce };
    let default = Policy { lease_min_ms: 100, mode, ..Policy::default() };
    let memory_ms = if which == Policies::Short { 10_000 } else { 600_000 };
    let policy = Policy { retention_success_ms: 2_000, memory_ms, abandoned_ms: 12_000, ..default.clone() };
    PolicyTable { default, rules: vec![PolicyRule { tenant: "acme/brief".into(), operation: None, policy }] }
}

fn address((kind, number): Key) -> Address {
    let tenant = if kind == Kind::Brief { "acme/brief" } else { "acme" };
    hapax_client::address(tenant, "pay", format!("{kind:?}-{number}")).expect("its parts are valid")
}

/// The key that an address of the shop stands for.
#[must_use]
pub fn key_of(address: &Address) -> Option<Key> {
    let (kind, number) = str::from_utf8(address.key()).ok()?.split_once('-')?;
    Some((
        KINDS.into_iter().chain([Kind::Doomed]).find(|it| format!("{it:?}") == kind)?,
        number.parse().ok()?,
    ))
}

/// A result as text.
#[must_use]
pub fn text(result: &Payload) -> String {
    result.kept().map(|bytes| String::from_utf8_lossy(bytes.as_slice()).into_owned()).unwrap_or_default()
}

fn success(result: &str) -> Outcome {
    Outcome { class: OutcomeClass::Success, result: result.into(), metadata: Metadata::default() }
}

fn reason() -> Reason {
    Reason::new("the shop says so").expect("it is short")
}

fn now_ms() -> u64 {
    ClientClock.boot_ms()
}

/// One request, the same in each retry.
#[derive(Clone, Copy, Debug)]
struct Order {
    key: Key,
    revision: Option<u64>,
    first_sent: Option<LogTime>,
}

/// What the ledger has of one request.
#[derive(Debug, Default)]
struct Account {
    /// The result of its last run.
    result: Option<String>,
    /// No token up to this one may run it.
    fence: Token,
}

/// What the callers and the run share.
#[derive(Debug, Default)]
pub struct Shop {
    /// The callers use so many regions: one until there is a route, and none when they rest.
    pub regions: Cell<usize>,
    /// While this is set, all orders are [`Kind::Doomed`].
    pub is_doomed: Cell<bool>,
    /// By region, whether it has got other disks. A client refuses a cluster that has changed, so callers make new ones.
    pub replaced: Cell<[bool; 2]>,
    /// Callers in the middle of an order.
    pub busy: Cell<usize>,
    /// By region, when the last claim was sent that was granted through it, ms.
    pub granted_ms: Cell<[u64; 2]>,
    /// What they have heard and done.
    pub events: RefCell<Vec<Event>>,
    /// Their replies by kind.
    pub counts: Counts,
    /// The flows, if the run has them.
    pub payments: Option<Rc<Payments>>,
    orders: RefCell<Vec<Order>>,
    ledger: RefCell<BTreeMap<(Key, Option<u64>), Account>>,
    /// Completions that are yet to be forgotten.
    private: RefCell<Vec<(Order, Token, String)>>,
}

impl Shop {
    /// Only the ledger judges its flows: the checker knows no regions, so their history is dropped.
    #[must_use]
    pub fn new(plan: &Plan, has_flows: bool) -> Rc<Self> {
        let recorder = || Recorder::in_memory(Header::new("regions", plan.seed), Arc::new(|| 0));
        let clusters = [0, 1].map(|region| addresses(plan, region).collect()).into();
        let payments = has_flows.then(|| Payments::new(plan.seed, false, recorder(), clusters));
        Rc::new(Self { payments, ..Self::default() })
    }
}

fn addresses(plan: &Plan, region: usize) -> impl Iterator<Item = String> {
    hosts(plan, region).map(|host| format!("{host}:7401"))
}

/// Runs the callers for ever.
pub async fn run(plan: Rc<Plan>, shop: Rc<Shop>) -> turmoil::Result {
    if let Some(payments) = shop.payments.clone() {
        tokio::task::spawn_local(payments.run());
    }
    for number in 0..CALLERS {
        let name = format!("caller-{number}");
        let mut random = Random::of(plan.seed, &name);
        let env = Env::new(ClientClock, Seeded::new(random.next_u64()), SimNetwork);
        let clients = [connect(&plan, 0, &env).await, connect(&plan, 1, &env).await];
        let caller =
            Caller { shop: Rc::clone(&shop), clients, random, skew_ms: plan.skew_ms(&name), region: 0 };
        tokio::task::spawn_local(Box::pin(caller.run(Rc::clone(&plan))));
    }
    std::future::pending().await
}

async fn connect(plan: &Plan, region: usize, env: &Env) -> Client {
    loop {
        match try_connect(plan, region, env).await {
            Some(client) => return client,
            None => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

async fn try_connect(plan: &Plan, region: usize, env: &Env) -> Option<Client> {
    let mut config = ClientConfig::new(addresses(plan, region));
    config.timeout = Duration::from_millis(700);
    config.retry_backoff = (Duration::from_millis(100), Duration::from_millis(400));
    Client::connect_in(config, env.clone()).await.ok()
}

struct Caller {
    shop: Rc<Shop>,
    clients: [Client; 2],
    random: Random,
    /// How far its wall clock is off.
    skew_ms: i64,
    /// The region that it calls next.
    region: usize,
}

impl Caller {
    async fn run(mut self, plan: Rc<Plan>) {
        let mut replaced = [false; 2];
        loop {
            self.think(200).await;
            for (region, now) in self.shop.replaced.get().into_iter().enumerate() {
                if replaced[region] != now
                    && let Some(client) =
                        Box::pin(try_connect(&plan, region, self.clients[region].env())).await
                {
                    (self.clients[region], replaced[region]) = (client, now);
                }
            }

            if self.shop.regions.get() == 0 {
                continue;
            }
            self.shop.busy.set(self.shop.busy.get() + 1);
            if self.random.permille(150) {
                self.region = self.random.index(self.shop.regions.get());
            }
            if self.random.permille(100) && !self.shop.is_doomed.get() {
                self.forget().await;
            } else {
                let order = self.choose();
                self.claim(order).await;
            }
            self.shop.busy.set(self.shop.busy.get() - 1);
        }
    }

    async fn think(&mut self, up_to_ms: u64) {
        tokio::time::sleep(Duration::from_millis(self.random.between(1, up_to_ms))).await;
    }

    /// A recent order, an older one, or a new one.
    fn choose(&mut self) -> Order {
        let mut orders = self.shop.orders.borrow_mut();
        let within = [10, 10, 120, 120, 400][self.random.index(5)];
        let is_doomed = self.shop.is_doomed.get();
        let is_due = |it: &&Order| !is_doomed || it.key.0 == Kind::Doomed;
        if let Some(order) = orders.iter().nth_back(self.random.index(within)).filter(is_due)
            && self.random.permille(650)
        {
            return *order;
        }
        let kind = if is_doomed { Kind::Doomed } else { KINDS[self.random.index(KINDS.len())] };
        let number = orders.len() as u64;
        // Its first sendings may have been lost, long ago.
        let age_ms =
            if kind == Kind::Dated && self.random.permille(400) { self.random.below(120_000) } else { 0 };
        let first_sent = LogTime(ClientClock.wall_ms().saturating_add_signed(self.skew_ms) - age_ms);
        let order = Order {
            key: (kind, if kind == Kind::Entity { self.random.below(ENTITIES) } else { number }),
            revision: (kind == Kind::Entity).then_some(number),
            first_sent: kind.is_dated().then_some(first_sent),
        };
        orders.push(order);
        order
    }

    fn note(&self, order: Order, span: Span, fact: Fact) {
        let event = Event { key: order.key, revision: order.revision, span, fact };
        trace::note(&format!("{event:?}"));
        tracing::debug!(target: "shop", region = self.region, ?event);
        self.shop.events.borrow_mut().push(event);
    }

    fn announce(&self, order: Order, fact: Fact) {
        self.note(order, Span { from_ms: now_ms(), to_ms: now_ms() }, fact);
    }

    /// Sends a call, after an error again in the other region. Returns the reply, its span, and whether it is stale.
    async fn call(&mut self, order: Order, ask: Ask) -> Option<(Reply, Span, bool)> {
        let (from_ms, marks) = (now_ms(), matches!(ask, Ask::Claim(ClaimAsk { mark: true, .. })));
        let not_after = marks.then(|| LogTime(ClientClock.wall_ms() + MARK_WITHIN_MS));
        for _ in 0..2 {
            let request = Request { not_after, ask: ask.clone() };
            let answer = Box::pin(self.clients[self.region].call(request)).await;
            tracing::debug!(target: "shop", region = self.region, ?order, verb = ask.name(), ?answer);
            let answer = match answer {
                Ok(answer) => answer,
                Err(error) => {
                    self.shop.counts.add(&format!("errors: {}", error.code().name()), 1);
                    if matches!(ask, Ask::Claim(_)) && !error.is_definite() {
                        self.note(order, Span { from_ms, to_ms: now_ms() }, Fact::Unanswered);
                    }
                    self.region = (self.region + 1) % self.shop.regions.get().max(1);
                    continue;
                }
            };
            let span = Span { from_ms, to_ms: now_ms() };
            let is_stale = answer.witness.is_some_and(|witness| witness.basis == Basis::Stale);
            let label = if is_stale { ", stale" } else { "" };
            self.shop.counts.add(&format!("replies: {}{label}", answer.reply.name()), 1);
            // A doubt that begins with the claim itself is a placeholder.
            if let (Reply::InDoubt(doubt), Some(witness)) = (&answer.reply, answer.witness) {
                let is_new = witness.basis == Basis::Applied && doubt.since == witness.time;
                self.shop.counts.add("placeholders", u64::from(is_new));
            }
            if is_stale && !matches!(answer.reply, Reply::Replayed(_)) {
                self.note(order, span, Fact::Stale(answer.reply.name().to_owned()));
            }
            return Some((answer.reply, span, is_stale));
        }
        None
    }

    async fn claim(&mut self, order: Order) {
        let ask = ClaimAsk {
            address: address(order.key),
            fingerprint: Some(hapax_client::fingerprint::bytes(b"the request")),
            fields: Fields::default(),
            nonce: self.clients[0].env().nonce().expect("seeded randomness does not fail"),
            lease_ms: Some(self.random.between(500, 3_000)),
            wait_ms: 0,
            first_sent: order.first_sent,
            label: None,
            trace: None,
            value: None,
            revision: order.revision.and_then(|number| Revision::new(number, None).ok()),
            mark: self.random.permille(400),
            resumable: true,
            dated: None,
            is_lasting: false,
            flow: None,
            holder: None,
        };
        match self.call(order, Ask::Claim(ask)).await {
            Some((Reply::Granted(granted), span, _)) => self.hold(order, &granted, span).await,
            Some((Reply::Replayed(replayed), span, is_stale)) => {
                let fact = if is_stale { Fact::ReplayedStale } else { Fact::Replayed };
                self.note(order, span, fact(text(&replayed.result)));
            }
            Some((Reply::InDoubt(doubt), span, _)) => {
                self.note(
                    order,
                    span,
                    Fact::Doubted { token: doubt.token.as_u64(), since_ms: doubt.since.0 },
                );
                // Other doubts are left to the end of their gap.
                if self.random.permille(400) {
                    self.resolve(order, &doubt).await;
                }
            }
            _ => {}
        }
    }

    /// Marks, runs and completes; or releases, or dies on the way.
    async fn hold(&mut self, order: Order, granted: &Granted, claimed: Span) {
        let (address, token) = (address(order.key), granted.token);
        self.note(order, claimed, Fact::Granted(token.as_u64()));
        let mut granted_ms = self.shop.granted_ms.get();
        granted_ms[self.region] = claimed.from_ms;
        self.shop.granted_ms.set(granted_ms);
        match self.random.below(20) {
            0 | 1 => return,
            2 | 3 => {
                self.call(order, Ask::Release(ReleaseAsk { address, token, reason: None })).await;
                return;
            }
            4 => self.think(2_000).await,
            _ => {}
        }
        let mark = RenewAsk {
            address: address.clone(),
            token,
            seq: 1,
            lease_ms: None,
            checkpoint: None,
            mark: true,
        };
        if !granted.marked
            && !matches!(self.call(order, Ask::Renew(mark)).await, Some((Reply::Renewed(_), ..)))
        {
            return;
        }
        let result = format!("{:?} by {token}", order.key);
        match self.shop.ledger.borrow_mut().entry((order.key, order.revision)).or_default() {
            account if token > account.fence => account.result = Some(result.clone()),
            _ => return,
        }
        self.note(order, claimed, Fact::Ran);
        match self.random.below(20) {
            0 => return,
            1 => self.think(3_000).await,
            _ => {}
        }
        self.announce(order, Fact::Completing(result.clone()));
        let complete = CompleteAsk { address, token, outcome: success(&result), retention_ms: None };
        match self.call(order, Ask::Complete(complete)).await {
            Some((Reply::Completed(_) | Reply::AlreadyCompleted, span, _)) => {
                self.note(order, span, Fact::Acknowledged(result.clone()));
                let private = (order.key.0 == Kind::Private).then_some((order, token, result));
                self.shop.private.borrow_mut().extend(private);
            }
            Some((Reply::Fenced, span, _)) => self.note(order, span, Fact::Refused(token.as_u64())),
            _ => {}
        }
    }

    async fn resolve(&mut self, order: Order, doubt: &InDoubtReply) {
        let order = Order { revision: doubt.revision, ..order };
        let result = {
            let mut ledger = self.shop.ledger.borrow_mut();
            let account = ledger.entry((order.key, order.revision)).or_default();
            account.fence = account.fence.max(doubt.token);
            account.result.clone()
        };
        self.announce(order, Fact::Deciding(doubt.token.as_u64()));
        result.iter().for_each(|result| self.announce(order, Fact::Resolving(result.clone())));
        let (address, outcome) = (address(order.key), result.as_deref().map(success));
        let ask = ResolveAsk { address, token: doubt.token, outcome, retention_ms: None, reason: reason() };
        if let (Some((Reply::Resolved, span, _)), Some(result)) =
            (self.call(order, Ask::Resolve(ask)).await, result)
        {
            self.note(order, span, Fact::Acknowledged(result));
        }
    }

    /// Erases or resets one of the last private results.
    async fn forget(&mut self) {
        let count = self.shop.private.borrow().len();
        let Some(chosen) = count.checked_sub(1 + self.random.index(6)) else { return };
        let (order, token, result) = self.shop.private.borrow_mut().remove(chosen);
        let mode = [ForgetMode::Erase, ForgetMode::Reset][self.random.index(2)];
        self.announce(order, Fact::Forgetting(result.clone()));
        if mode == ForgetMode::Reset {
            self.announce(order, Fact::Resetting);
        }
        let ask = ForgetAsk { address: address(order.key), token, mode, force: false, reason: reason() };
        if let Some((Reply::Forgotten, span, _)) = self.call(order, Ask::Forget(ask)).await {
            self.note(order, span, Fact::Forgotten(result));
        }
    }
}
