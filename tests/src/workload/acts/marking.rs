//! Claims that carry the mark, and callers that give them up at every point, rightly or not.

use super::Worker;
use super::lifecycle::TRIES;
use crate::workload::asks;
use crate::workload::caller::{DEADLINE_MS, UNKNOWN_MOST};
use crate::workload::keys::{Key, remember};
use crate::workload::session::Heard;
use hapax_core::reply::Granted;
use hapax_core::request::ClaimAsk;
use hapax_core::{Ask, LogTime, Nonce, Reply, Request};
use std::time::Duration;
use tokio::time::sleep;

/// How long after the last log time seen a marking claim can be granted, ms: from and to.
const LIFE_MS: (u64, u64) = (60, 500);
/// How many marking claims of a thousand take a new key: only a first attempt is marked.
const NEW_KEYS: u64 = 600;
/// The lease of a grant that is left to lapse, ms.
const SHORT_LEASE_MS: u64 = 80;

/// When its caller gives a claim up.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Point {
    /// Only if it hears no answer.
    Never,
    /// The give-up overtakes the claim.
    BeforeSend,
    InFlight,
    AfterLoss,
    DuringResend,
    /// It saw the grant, and begins no work.
    Granted,
    Lapsed,
    /// After a renewal, so that it must be fenced.
    Renewed,
    /// With another nonce, so that it must be fenced.
    Stranger,
    /// The claim lacks `not_after`, and must be refused.
    Unlimited,
}

const POINTS: [(u64, Point); 10] = [
    (20, Point::Never),
    (8, Point::BeforeSend),
    (10, Point::InFlight),
    (8, Point::AfterLoss),
    (8, Point::DuringResend),
    (10, Point::Granted),
    (10, Point::Lapsed),
    (12, Point::Renewed),
    (12, Point::Stranger),
    (2, Point::Unlimited),
];

impl Worker {
    pub(super) async fn marking(&mut self, shared: &Key) {
        let rng = &mut self.caller.rng;
        let own = if rng.chance(NEW_KEYS) { self.keys.own(rng) } else { None };
        let key = own.as_deref().unwrap_or(shared);
        let Some(seen) = self.caller.routes.time(key.address.shard(self.caller.shards)) else { return };
        let Some(point) = rng.weighted(&POINTS) else { return };
        let not_after = seen.after(rng.between(LIFE_MS.0, LIFE_MS.1));
        let mut ask = ClaimAsk { mark: true, ..asks::claim(key, key.fingerprint(), rng) };
        if point == Point::Lapsed {
            ask.lease_ms = Some(SHORT_LEASE_MS);
        }
        let nonce = ask.nonce;
        let claim = Request { not_after: Some(not_after), ask: Ask::Claim(ask) };
        let give_up = asks::request(asks::give_up(key, nonce));
        match point {
            Point::Unlimited => return drop(self.caller.call(&asks::request(claim.ask)).await),
            Point::BeforeSend => {
                self.caller.call(&give_up).await;
                self.caller.call(&claim).await;
            }
            Point::InFlight => self.race(&claim, &give_up).await,
            Point::AfterLoss | Point::DuringResend => {
                self.send_and_cut(std::slice::from_ref(&claim)).await;
                if point == Point::DuringResend {
                    self.race(&claim, &give_up).await;
                }
            }
            Point::Never | Point::Granted | Point::Lapsed | Point::Renewed | Point::Stranger => {
                match self.caller.insist(&claim, TRIES).await {
                    Some(Reply::Granted(granted))
                        if !self.use_grant(key, point, &claim, nonce, &granted).await => {}
                    Some(_) => return,
                    None => {}
                }
            }
        }
        if self.caller.rng.chance(300) {
            // A delayed copy.
            self.caller.call(&claim).await;
        }
        self.give_up_to_the_end(key, &give_up, not_after).await;
        let rng = &mut self.caller.rng;
        let next = match rng.below(4) {
            0 => claim,
            1 => asks::request(Ask::Claim(asks::claim(key, key.other_fingerprint(1), rng))),
            _ => asks::request(asks::get(key, rng)),
        };
        self.caller.call(&next).await;
    }

    /// Goes on with a grant that was heard; returns whether its caller keeps it.
    async fn use_grant(
        &mut self,
        key: &Key,
        point: Point,
        claim: &Request,
        nonce: Nonce,
        granted: &Granted,
    ) -> bool {
        let (fingerprint, token) = (key.fingerprint(), granted.token);
        remember(&mut key.known.lock().tokens, (token, fingerprint));
        let rng = &mut self.caller.rng;
        let (situation, nonce) = match point {
            Point::Granted => ("granted", nonce),
            Point::Lapsed => {
                sleep(Duration::from_millis(granted.lease_left_ms.min(SHORT_LEASE_MS) + 10)).await;
                ("lapsed", nonce)
            }
            Point::Renewed => {
                let renew = asks::request(Ask::Renew(asks::renew(key, &fingerprint, token, 1, rng)));
                let renewed = self.caller.insist(&renew, TRIES).await;
                (if matches!(renewed, Some(Reply::Renewed(_))) { "renewed" } else { "lapsed" }, nonce)
            }
            Point::Stranger => ("stranger", asks::nonce(rng)),
            _ => {
                self.hold(key, &fingerprint, granted).await;
                return true;
            }
        };
        if self.caller.rng.chance(300) {
            // The grant is recovered, with its mark.
            self.caller.call(claim).await;
        }
        let reply = self.caller.insist(&asks::request(asks::give_up(key, nonce)), TRIES).await;
        if granted.marked && matches!(reply, Some(Reply::Released | Reply::Fenced)) {
            self.caller.recorder.gave_up(situation);
        }
        let is_kept = matches!(point, Point::Renewed | Point::Stranger);
        if is_kept || self.caller.rng.chance(200) {
            self.complete(key, &fingerprint, token).await;
        }
        is_kept
    }

    /// Sends both at once, half of the time through different nodes.
    async fn race(&mut self, claim: &Request, give_up: &Request) {
        let first = self.caller.node_for(claim);
        let second =
            if self.caller.rng.chance(500) { first } else { self.caller.rng.index(self.caller.lane.len()) };
        let (claimed, given_up) = tokio::join!(
            biased;
            self.caller.call_all(second, std::slice::from_ref(claim), DEADLINE_MS),
            self.caller.call_all(first, std::slice::from_ref(give_up), DEADLINE_MS),
        );
        for (node, request, heard) in [(second, claim, claimed), (first, give_up, given_up)] {
            for heard in heard {
                self.caller.learn(node, request, heard);
            }
        }
    }

    /// Repeats a give-up until it is answered at a log time past `not_after`, or its tries are over.
    async fn give_up_to_the_end(&mut self, key: &Key, give_up: &Request, not_after: LogTime) {
        for _ in 0..TRIES {
            if self.caller.recorder.unknown(&key.address) >= UNKNOWN_MOST {
                return;
            }
            let node = self.caller.node_for(give_up);
            let Some(heard) =
                self.caller.call_all(node, std::slice::from_ref(give_up), DEADLINE_MS).await.pop()
            else {
                return;
            };
            let witness = match &heard {
                Heard::Answer(answer) if !matches!(answer.reply, Reply::Error(_)) => answer.witness,
                _ => None,
            };
            self.caller.learn(node, give_up, heard);
            match witness {
                Some(witness) if witness.time > not_after => return,
                Some(witness) => {
                    sleep(Duration::from_millis(not_after.left_at(witness.time).min(LIFE_MS.1))).await
                }
                None => {}
            }
            self.caller.pause().await;
        }
    }
}
