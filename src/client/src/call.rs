//! One logical call: routed, redirected, and retried for as long as that is safe and time is left.
//!
//! Every verb is idempotent: it may be resent verbatim (same nonce, same token), late or twice. So transient errors are
//! retried until the call's deadline. Errors caused by the request itself are returned at once.
//!
//! **Definite or not**: an error is returned as definite only if no copy of the call was
//! left without a definite answer.

use crate::backoff::Backoff;
use crate::client::Inner;
use crate::env::{self, Instant};
use crate::error::Error;
use crate::fork;
use crate::link::{Call, Link, Purpose};
use crate::routes::Addr;
use hapax_core::request::{ClaimAsk, GetAsk};
use hapax_core::{Answer, Ask, ErrorCode, Refusal, Reply, limits};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Redirects followed without a pause; after these, the nodes disagree on the leader and need time.
const HOPS_MAX: usize = 4;

/// How one copy of a call ended.
enum Attempt {
    /// A reply of the protocol.
    Replied(Answer),
    /// A node named another one as the leader.
    Redirected(Error),
    /// A transient error.
    Again(Error),
    /// A transient error of this node: it is unreachable or does not respond. Another node may answer.
    Elsewhere(Addr, Error),
    /// A permanent error.
    Refused(Error),
    /// Not sent: the call's deadline has passed.
    Late,
}

/// The time limits of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Until {
    /// No copy is sent or waited for after this.
    pub(crate) deadline: Instant,
    /// For claim and get: until when the server may let the call wait.
    pub(crate) wait: Option<Instant>,
}

impl Inner {
    /// Sends `call` until it is answered. `in_doubt` is whether a copy was left without a definite answer, before
    /// and after this call.
    pub(crate) async fn call(&self, call: Call, until: Until, in_doubt: &mut bool) -> Result<Answer, Error> {
        self.counts.calls.fetch_add(1, Ordering::Relaxed);
        let _forgets = self.cache.watch(&call.request.ask, &self.env);
        if self.routes.shards() == 0 {
            self.learn_first(until.deadline).await.map_err(|error| error.weakened(*in_doubt))?;
        }
        let shard = self.routes.shard_of(&call.request.ask);
        let mut call = Arc::new(call);
        let mut pause = Backoff::new(self.config.retry_backoff);
        let (mut hops, mut tries, mut avoid) = (0, 0, None);
        // The error of an earlier copy is more useful than "no time left for another".
        let mut met: Option<Error> = None;
        loop {
            if !self.home.is_here() {
                return Err(fork::other_process());
            }
            set_wait(&mut call, until, self.env.now());
            let generation = self.routes.generation();
            let error = match self.attempt(&call, shard, (tries + hops, avoid.as_ref()), until).await {
                Attempt::Replied(answer) => return Ok(answer),
                Attempt::Refused(error) => return Err(error.weakened(*in_doubt)),
                Attempt::Late => {
                    let error = met.unwrap_or_else(|| Error::late(false));
                    return Err(error.given_up().weakened(*in_doubt));
                }
                Attempt::Redirected(error) => {
                    self.counts.redirects.fetch_add(1, Ordering::Relaxed);
                    hops += 1;
                    avoid = None;
                    *in_doubt |= !error.is_definite();
                    if hops % (HOPS_MAX + 1) != 0 && self.env.now() < until.deadline {
                        met = Some(error);
                        continue;
                    }
                    error
                }
                Attempt::Again(error) => error,
                Attempt::Elsewhere(addr, error) => {
                    avoid = Some(addr);
                    error
                }
            };
            *in_doubt |= !error.is_definite();
            let error = error.after(met.take());
            tries += 1;
            let moment = pause.next(&self.env);
            if self.env.now() + moment >= until.deadline {
                return Err(error.given_up().weakened(*in_doubt));
            }
            self.counts.retries.fetch_add(1, Ordering::Relaxed);
            env::sleep(moment).await;
            // A full queue does not mean that the leader has changed.
            if self.routes.generation() == generation && error.code() != ErrorCode::Overloaded {
                self.refresh_soon(until.deadline).await;
            }
            met = Some(error);
        }
    }

    async fn attempt(
        &self,
        call: &Arc<Call>,
        shard: u32,
        (tries, avoid): (usize, Option<&Addr>),
        until: Until,
    ) -> Attempt {
        // Stale reads are spread over the replicas; a replica that cannot answer one redirects it to the leader.
        let turn = usize::try_from(self.counts.calls.load(Ordering::Relaxed)).unwrap_or(0);
        let picked = match &call.request.ask {
            Ask::Get(GetAsk { stale: true, .. }) if tries == 0 => self.routes.any_replica(shard, turn, avoid),
            _ => self.routes.pick(shard, tries, avoid),
        };
        let Some(addr) = picked else {
            return Attempt::Again(Error::definite(ErrorCode::Unavailable, "no node is known for the shard"));
        };
        let now = self.env.now();
        if now >= until.deadline {
            return Attempt::Late;
        }
        let (addr, link) = match self.pool.link(&addr, until.deadline).await {
            Ok(link) => (addr, link),
            Err(error) => match self.detour(shard, &addr, tries, until).await {
                Some(open) => open,
                None => return self.sort_own(shard, addr, error),
            },
        };
        let node_wait =
            until.wait.map_or(Duration::ZERO, |wait| wait.saturating_duration_since(now).min(NODE_WAIT_MAX));
        let deadline = until.deadline.min(now + self.config.attempt_timeout + node_wait);
        match link.call(call, deadline).await {
            Ok(Answer { reply: Reply::Error(refusal), .. }) => self.sort(shard, &addr, refusal),
            Ok(answer) => Attempt::Replied(answer),
            // A claim that leaves with little time may be granted after its caller has gone.
            Err(error) if error.field() == Some(crate::throttle::FIELD) => {
                let is_late = tries > 0 && until.deadline < now + node_wait + self.config.timeout / 2;
                if is_late { Attempt::Refused(error) } else { Attempt::Again(error) }
            }
            // The client's own limit: the caller has more calls in flight than a connection allows. A call with a copy
            // in flight keeps retrying, and so do verbs that end or extend a claim; a new call is rejected at once.
            Err(error)
                if error.code() == ErrorCode::Overloaded
                    && tries == 0
                    && Purpose::of(&call.request.ask) != Purpose::Holder =>
            {
                Attempt::Refused(error)
            }
            Err(error) if error.code() == ErrorCode::Overloaded => Attempt::Again(error),
            Err(error) => self.sort_own(shard, addr, error),
        }
    }

    /// An already connected node, after a second one was unreachable at the address in the shard table. From here
    /// (through a port forward, or without the cluster's DNS names) there may be no other way, and every node forwards
    /// calls.
    async fn detour(&self, shard: u32, addr: &Addr, tries: usize, until: Until) -> Option<(Addr, Arc<Link>)> {
        if tries == 0 {
            return None;
        }
        let open = self.pool.connected().into_iter().find(|open| open != addr)?;
        let link = self.pool.link(&open, until.deadline).await.ok()?;
        self.routes.not_there(shard, addr);
        Some((open, link))
    }

    /// Classifies an error of the client's own. A node that rejects the handshake for a permanent reason means a wrong
    /// configuration.
    fn sort_own(&self, shard: u32, addr: Addr, error: Error) -> Attempt {
        let passing =
            matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline | ErrorCode::Overloaded);
        if error.is_definite() && !passing {
            return Attempt::Refused(error);
        }
        self.routes.not_there(shard, &addr);
        Attempt::Elsewhere(addr, error)
    }

    /// Classifies a node's refusal.
    fn sort(&self, shard: u32, addr: &Addr, refusal: Refusal) -> Attempt {
        match refusal.code {
            ErrorCode::NotLeader => match &refusal.hint {
                Some(hint) if hint.client_addr != **addr => {
                    self.routes.hint(shard, hint);
                    Attempt::Redirected(refusal.into())
                }
                _ => {
                    self.routes.not_there(shard, addr);
                    Attempt::Again(refusal.into())
                }
            },
            // It lasts until a region returns or an operator acts, and a timeout would hide it.
            code if crate::error::is_held_back(code, refusal.field.as_deref()) => {
                Attempt::Refused(refusal.into())
            }
            ErrorCode::Unavailable | ErrorCode::Overloaded | ErrorCode::Deadline => {
                Attempt::Again(refusal.into())
            }
            _ if !refusal.definite => Attempt::Again(refusal.into()),
            _ => Attempt::Refused(refusal.into()),
        }
    }
}

/// The longest time that a node lets a call wait.
const NODE_WAIT_MAX: Duration = Duration::from_millis(limits::WAIT_MS);

/// Puts the remaining wait into the next copy; nothing else of a call ever changes.
fn set_wait(call: &mut Arc<Call>, until: Until, now: Instant) {
    let Some(wait) = until.wait else { return };
    let left = wait.saturating_duration_since(now).min(NODE_WAIT_MAX);
    let left_ms = u64::try_from(left.as_millis()).unwrap_or(limits::WAIT_MS);
    match &mut Arc::make_mut(call).request.ask {
        Ask::Claim(ClaimAsk { wait_ms, .. }) | Ask::Get(GetAsk { wait_ms, .. }) => *wait_ms = left_ms,
        _ => {}
    }
}
