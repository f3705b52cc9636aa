//! Subscriptions to a node's answers as they are given, for `hapax watch`.
//!
//! Contract: while nobody watches, an answer costs one atomic load. The number of subscriptions, the answers that each
//! takes in a second, and the memory that they hold until the next poll are all bounded; a matching answer that is left
//! out is counted. Listings, the cluster's own records and `not_leader` refusals are never shown. Imports would displace live
//! calls, so only a filter with a key or a reply matches them. The caller has checked that the watcher may see the keys that its filter matches.

#[cfg(test)]
mod tests;

use super::journal::{Line, is_shown};
use super::meaning::is_transfer;
use super::moment::Moment;
use super::report::{AnswerLine, Missing, Pair, ShownKey, WatchFilter, Watched};
use crate::text::values;
use hapax_core::{Address, ErrorCode, Invalid, Key, Operation, Refusal, Reply, Tenant};
use hapax_raft::base::served::Served;
use parking_lot::Mutex;
use siphasher::sip::SipHasher24;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};

const SUBSCRIPTIONS_MAX: usize = 8;
const ANSWERS_PER_SECOND_MAX: u32 = 1000;
/// A subscription takes no more answers once those that wait for its next poll have about this size as JSON.
const WAITING_BYTES_MAX: usize = 384 * 1024;
/// A subscription ends this long after its last poll, ms.
const IDLE_MS: u64 = 10_000;
/// The number of ended subscriptions that are remembered, so that a watcher that returns is told of its gap.
const ENDED_MAX: usize = 64;

/// The stable names of the replies that can be watched.
pub fn replies() -> impl Iterator<Item = &'static str> {
    let of_one_key = Reply::NAMES.into_iter().filter(|(_, verbs)| !matches!(verbs, ["list" | "export"]));
    of_one_key.map(|(name, _)| name).chain(["error"])
}

/// The subscriptions of one node.
pub struct Watchers {
    node: String,
    secret: [u8; 16],
    is_watched: AtomicBool,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    live: Vec<Subscription>,
    /// The ids of ended subscriptions, the oldest first.
    ended: VecDeque<u64>,
}

struct Subscription {
    id: u64,
    filter: Filter,
    polled_ms: u64,
    /// The current second of the steady clock, and the answers taken in it.
    second: (u64, u32),
    waiting: Watched,
    waiting_bytes: usize,
}

/// A checked [`WatchFilter`].
#[derive(PartialEq, Eq)]
struct Filter {
    tenant: Option<Tenant>,
    operation: Option<Operation>,
    key: Option<Key>,
    reply: Option<&'static str>,
}

impl Watchers {
    /// No subscriptions yet. Keys are hashed under `secret`.
    #[must_use]
    pub fn new(node: &str, secret: [u8; 16]) -> Self {
        Self { node: node.to_owned(), secret, is_watched: AtomicBool::new(false), table: Mutex::default() }
    }

    /// Passes answers to the subscriptions that they match.
    pub fn take(&self, served: &[Served<'_>], now: Moment) {
        if !self.is_watched.load(Ordering::Relaxed) {
            return;
        }
        let mut table = self.table.lock();
        table.end_idle(now);
        self.is_watched.store(!table.live.is_empty(), Ordering::Relaxed);
        for served in served.iter().filter(|served| is_shown(served)) {
            let Some(address) = served.address else { continue };
            for subscription in table.live.iter_mut().filter(|it| it.filter.matches(served, address)) {
                subscription.offer(now, || AnswerLine {
                    pair: Some(Pair::of(address)),
                    key: Some(self.shown_key(address)),
                    ..Line::of(served, now).shown(&self.node)
                });
            }
        }
    }

    /// The answers since the last poll of `id`. Its first poll subscribes, as does one with another filter.
    ///
    /// # Errors
    /// Definite: `invalid`, naming the field of the filter; `overloaded` if the node has too many subscriptions.
    pub fn poll(&self, id: u64, filter: &WatchFilter, now: Moment) -> Result<Watched, Refusal> {
        let filter = Filter::new(filter)?;
        let mut table = self.table.lock();
        table.end_idle(now);
        table.live.retain(|it| it.id != id || it.filter == filter);
        if let Some(subscription) = table.live.iter_mut().find(|it| it.id == id) {
            (subscription.polled_ms, subscription.waiting_bytes) = (now.steady_ms, 0);
            return Ok(std::mem::take(&mut subscription.waiting));
        }
        if table.live.len() >= SUBSCRIPTIONS_MAX {
            let text = format!("{SUBSCRIPTIONS_MAX} watches are running already; end one, and retry in 10 s");
            return Err(Refusal::definite(ErrorCode::Overloaded, text));
        }
        let (polled_ms, waiting) = (now.steady_ms, Watched::default());
        table.live.push(Subscription { id, filter, polled_ms, second: (0, 0), waiting, waiting_bytes: 0 });
        self.is_watched.store(true, Ordering::Relaxed);
        let gap = table.ended.iter().position(|ended| *ended == id).and_then(|at| table.ended.remove(at));
        let why = || "was not asked for 10 s, and kept no answers meanwhile".to_owned();
        let missing = gap.map(|_| Missing { node: self.node.clone(), why: why() });
        Ok(Watched { missing: missing.into_iter().collect(), ..Watched::default() })
    }

    fn shown_key(&self, address: &Address) -> ShownKey {
        ShownKey::new(address.key(), SipHasher24::new_with_key(&self.secret).hash(address.canonical()))
    }
}

impl Table {
    fn end_idle(&mut self, now: Moment) {
        let idle = self.live.extract_if(.., |it| now.steady_ms.saturating_sub(it.polled_ms) > IDLE_MS);
        self.ended.extend(idle.map(|it| it.id));
        self.ended.drain(..self.ended.len().saturating_sub(ENDED_MAX));
    }
}

impl Subscription {
    /// Takes a matching answer, or counts it as dropped.
    fn offer(&mut self, now: Moment, line: impl FnOnce() -> AnswerLine) {
        // Shards read the clock before they take the lock, so their moments may be out of order.
        if now.steady_ms / 1000 > self.second.0 {
            self.second = (now.steady_ms / 1000, 0);
        }
        if self.second.1 >= ANSWERS_PER_SECOND_MAX || self.waiting_bytes >= WAITING_BYTES_MAX {
            self.waiting.dropped += 1;
            return;
        }
        let line = line();
        self.second.1 += 1;
        // Measured, because escapes can make a key six times as long.
        self.waiting_bytes += serde_json::to_vec(&line).map_or(0, |json| json.len());
        self.waiting.lines.push(line);
    }
}

impl Filter {
    fn new(filter: &WatchFilter) -> Result<Self, Invalid> {
        let key = |hex| values::key_hex(hex).map_err(|_| Invalid::new("key", "not 1 to 255 bytes in hex"));
        let reply = |name| {
            replies().find(|reply| *reply == name).ok_or(Invalid::new("reply", "not the name of a reply"))
        };
        Ok(Self {
            tenant: filter.tenant.as_deref().map(Tenant::new).transpose()?,
            operation: filter.operation.as_deref().map(Operation::new).transpose()?,
            key: filter.key_hex.as_deref().map(key).transpose()?,
            reply: filter.reply.as_deref().map(reply).transpose()?,
        })
    }

    fn matches(&self, served: &Served<'_>, address: &Address) -> bool {
        !served.is_dry_run
            && (!is_transfer(served.verb) || self.key.is_some() || self.reply.is_some())
            && self.reply.is_none_or(|reply| reply == served.answer.reply.name())
            && self.key.as_ref().is_none_or(|key| key.as_bytes() == address.key())
            && self.operation.as_ref().is_none_or(|operation| operation.as_str() == address.operation())
            && self.tenant.as_ref().is_none_or(|tenant| tenant.covers(address.tenant()))
    }
}
