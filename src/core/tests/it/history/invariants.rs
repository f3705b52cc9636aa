//! The safety properties, checked from nothing but commands, replies and whether a record changed.

use hapax_core::command::{Claim, Command, ForgetMode, Verb, Verdict};
use hapax_core::policy::{Mode, OnLapse};
use hapax_core::reply::{Granted, Replayed};
use hapax_core::{Address, Fingerprint, Outcome, Reply, Token};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Invariants {
    now: u64,
    watched: BTreeMap<Address, Watched>,
}

/// What an outside observer knows of one address.
#[derive(Default)]
struct Watched {
    highest: Token,
    /// The last grant.
    holder: Option<Holder>,
    kept: Option<Kept>,
    /// The outcome that a resolve put there.
    resolved_to: Option<Outcome>,
    /// Every attempt before the holder's was released in time, without a mark beside a checkpoint.
    vouched: bool,
}

struct Holder {
    token: Token,
    claim: Claim,
    deadline: u64,
    marked: bool,
    /// The highest number of its renewals.
    seq: u64,
    has_checkpoint: bool,
    /// It said that it does not know what happened.
    unknown: bool,
    /// Completed, released, resolved or forgotten.
    ended: bool,
    /// A verdict has released it, or it was erased in doubt: its outcome is still taken.
    may_complete: bool,
    /// When it released the claim, and whether it and all before it did so in time, without a mark beside a checkpoint.
    released: Option<(u64, bool)>,
}

/// What an outcome that was acknowledged binds the store to.
struct Kept {
    outcome: Option<Outcome>,
    expires: u64,
    remembered_until: u64,
}

impl Invariants {
    pub(super) fn check(&mut self, command: &Command, reply: &Reply, changed: bool, now: u64) {
        assert!(now >= self.now, "S13: log time went back");
        self.now = now;
        self.check_secrets(command, reply);
        let watched = self.watched.entry(command.address.clone()).or_default();
        match (&command.verb, reply) {
            (Verb::Claim(claim), Reply::Granted(granted)) if !granted.token.is_none() => {
                watched.granted(claim, granted, now);
            }
            (Verb::Claim(claim), reply) => {
                watched.refused(claim, reply, now);
                if changed {
                    assert!(matches!(reply, Reply::Spent(_)), "{reply:?} changed the record");
                    watched.reminded(now);
                }
            }
            (Verb::Renew(renew), Reply::Renewed(renewed)) => {
                let holder = watched.live(renew.token, now);
                assert!(renewed.deadline.0 >= holder.deadline, "a renewal moved the deadline back");
                assert!(renewed.marked >= holder.marked, "a renewal took the mark back");
                (holder.deadline, holder.marked) = (renewed.deadline.0, renewed.marked);
                if let Some(checkpoint) = renew.checkpoint.as_ref().filter(|_| renew.seq > holder.seq) {
                    holder.has_checkpoint = !checkpoint.is_empty();
                }
                holder.seq = holder.seq.max(renew.seq);
            }
            (Verb::Complete(complete), Reply::Completed(completed)) => {
                let was_ended = watched.reopen();
                let holder = watched.unended(complete.token);
                assert_eq!(completed.late, was_ended || holder.unknown || now >= holder.deadline);
                watched.keep(Some(&complete.outcome), now, completed.expires_at.0);
            }
            (Verb::Release(release), Reply::Released) => {
                if changed {
                    watched.released(release.token, now);
                }
            }
            (Verb::ReleaseUnknown(release), Reply::Released) => {
                if changed {
                    watched.unended(release.token).unknown = true;
                }
            }
            (Verb::Resolve(resolve), Reply::Resolved) => {
                if changed {
                    watched.resolved(resolve.token, &resolve.verdict, now);
                }
            }
            (Verb::Forget(forget), Reply::Forgotten) if changed => {
                watched.forgotten(forget.token, forget.mode, now);
            }
            _ => assert!(!changed, "S5: {reply:?} to {command:?} changed the record"),
        }
    }

    /// S6 and S7: whatever a claim is shown was kept for its own address and fingerprint; the
    /// verbs with a token are shown nothing at all.
    fn check_secrets(&self, command: &Command, reply: &Reply) {
        let bytes = bincode::encode_to_vec(reply, bincode::config::standard()).unwrap();
        let marker = b"secret:";
        for start in 0..bytes.len().saturating_sub(marker.len()) {
            if !bytes[start..].starts_with(marker) {
                continue;
            }
            let Verb::Claim(claim) = &command.verb else { panic!("a payload in {reply:?}") };
            let place = super::addresses().iter().position(|address| *address == command.address);
            let own = format!("secret:{}:{}", place.unwrap(), claim.fingerprint.digest[0]);
            assert!(bytes[start..].starts_with(own.as_bytes()), "S6, S7: {reply:?} to {command:?}");
        }
    }
}

impl Watched {
    fn granted(&mut self, claim: &Claim, granted: &Granted, now: u64) {
        if granted.recovered {
            let holder = self.live(granted.token, now);
            assert_eq!(granted.lease_left_ms, holder.deadline - now);
            assert_eq!(holder.claim.nonce, claim.nonce);
            assert_eq!(holder.claim.fingerprint, claim.fingerprint, "S6");
            return;
        }
        assert!(granted.token > self.highest, "S1: tokens increase for ever");
        if let Some(holder) = self.holder.as_ref().filter(|holder| !holder.ended) {
            assert!(!holder.unknown, "S2: granted while nobody knows what happened");
            assert!(now >= holder.deadline, "S1: two live tokens");
            assert!(!holder.in_doubt_after_lapse(), "S2: granted while in doubt");
            let terms = &holder.claim.terms;
            let remembered_until = holder.deadline + terms.retention_success_ms + terms.memory_ms;
            let same = holder.claim.fingerprint == claim.fingerprint;
            assert!(same || now >= remembered_until, "S6: another request after one that may have run");
        }
        if let Some((at, vouched)) = self.holder.as_ref().and_then(|holder| holder.released) {
            let holder = self.holder.as_ref().expect("it released");
            let same = holder.claim.fingerprint == claim.fingerprint;
            let abandoned = now >= at + holder.claim.terms.abandoned_ms;
            assert!(same || abandoned || vouched, "S6: another request after one that may have run");
        }
        if let Some(kept) = &self.kept {
            assert!(now >= kept.remembered_until, "S2: a second run");
        }
        if granted.attempt > 1 {
            let before = self.holder.as_ref().expect("a takeover has a predecessor");
            assert_eq!(before.claim.fingerprint, claim.fingerprint, "S6: another request took over");
        }
        assert!(granted.lease_left_ms <= claim.terms.max_hold_ms);
        let vouched = |holder: &Holder| holder.released.is_some_and(|(_, vouched)| vouched);
        self.vouched = granted.attempt == 1 || self.holder.as_ref().is_some_and(vouched);
        self.highest = granted.token;
        (self.kept, self.resolved_to) = (None, None);
        let deadline = now + granted.lease_left_ms;
        self.holder = Some(Holder {
            token: granted.token,
            claim: claim.clone(),
            deadline,
            marked: false,
            seq: 0,
            has_checkpoint: granted.checkpoint.is_some(),
            unknown: false,
            ended: false,
            may_complete: false,
            released: None,
        });
    }

    /// S3 and S4: while an outcome is kept, an enforced claim with the fingerprint gets just that.
    fn refused(&mut self, claim: &Claim, reply: &Reply, now: u64) {
        let Some((kept, holder)) = self.kept.as_ref().zip(self.holder.as_ref()) else {
            assert!(!matches!(reply, Reply::Replayed(_) | Reply::Spent(_)), "{reply:?} out of nothing");
            return;
        };
        if let Reply::Replayed(replayed) = reply {
            assert_eq!(claim.fingerprint, holder.claim.fingerprint, "S6");
            assert!(now < kept.expires);
            same_outcome(kept.outcome.as_ref().expect("S4: an outcome"), replayed);
        }
        let excused = matches!(reply, Reply::TooOld | Reply::Error(_)) || claim.terms.mode != Mode::Enforce;
        if kept.outcome.is_some() && now < kept.expires && !excused {
            let expected =
                if claim.fingerprint == holder.claim.fingerprint { "replayed" } else { "mismatch" };
            assert_eq!(reply.name(), expected, "S3: an acknowledged result was lost");
        }
        if now >= kept.expires && now < kept.remembered_until && !excused {
            let same = claim.fingerprint == holder.claim.fingerprint;
            assert_eq!(reply.name(), if same { "spent" } else { "mismatch" });
        }
    }

    fn released(&mut self, token: Token, now: u64) {
        let all_before = self.vouched;
        let holder = self.unended(token);
        let has_begun = holder.marked && holder.has_checkpoint;
        let vouched = all_before && !holder.unknown && !has_begun && now < holder.deadline;
        (holder.released, holder.ended) = (Some((now, vouched)), true);
    }

    fn resolved(&mut self, token: Token, verdict: &Verdict, now: u64) {
        if let (Verdict::Correct(right), Some(wrong)) = (verdict, self.resolved_to.take()) {
            assert_eq!(token, self.highest, "S5: a dead token corrected");
            assert_eq!(wrong.digest(), right.replaces, "S4: replaced without being named");
            let before = self.kept.as_ref().expect("it was kept").expires;
            assert!(now < before, "what is gone was corrected");
            let expires = before.max(now + right.complete.retention_ms);
            self.keep(Some(&right.complete.outcome), now, expires);
            self.resolved_to = Some(right.complete.outcome.clone());
            return;
        }
        let holder = self.unended(token);
        let lapsed = now >= holder.deadline && holder.in_doubt_after_lapse();
        assert!(holder.unknown || lapsed, "resolved what was not in doubt");
        let (outcome, retention_ms) = match verdict {
            Verdict::Release => {
                holder.ended = true;
                holder.may_complete = true;
                return;
            }
            Verdict::Complete(complete) => (&complete.outcome, complete.retention_ms),
            Verdict::Correct(right) => (&right.complete.outcome, right.complete.retention_ms),
        };
        self.keep(Some(outcome), now, now + retention_ms);
        self.resolved_to = Some(outcome.clone());
    }

    /// A late retry may make it be remembered for longer, never for less.
    fn reminded(&mut self, now: u64) {
        let (Some(kept), Some(holder)) = (&mut self.kept, &self.holder) else {
            panic!("a memory out of nothing")
        };
        let until = now + holder.claim.terms.memory_ms;
        assert!(until > kept.remembered_until, "S2: a retry shortened the memory");
        kept.remembered_until = until;
    }

    fn forgotten(&mut self, token: Token, mode: ForgetMode, now: u64) {
        assert_eq!(token, self.highest, "S5: a dead token forgot");
        self.resolved_to = None;
        let is_doubtful =
            self.holder.as_ref().is_some_and(|it| !it.ended && (it.unknown || it.in_doubt_after_lapse()));
        match (mode, self.kept.as_mut()) {
            (ForgetMode::Reset, _) => self.kept = None,
            (ForgetMode::Erase, Some(kept)) => {
                kept.outcome = None;
                kept.expires = now;
            }
            (ForgetMode::Erase, None) => self.keep(None, now, now),
        }
        if let Some(holder) = &mut self.holder {
            holder.may_complete = is_doubtful && mode == ForgetMode::Erase;
            (holder.ended, holder.released) = (true, None);
        }
    }

    fn keep(&mut self, outcome: Option<&Outcome>, now: u64, expires: u64) {
        let holder = self.holder.as_mut().expect("something was granted");
        holder.ended = true;
        let terms = &holder.claim.terms;
        let remembered_until = match outcome {
            Some(_) => expires + terms.memory_ms,
            None => now + terms.retention_success_ms + terms.memory_ms,
        };
        self.kept = Some(Kept { outcome: outcome.cloned(), expires, remembered_until });
    }

    /// Lets a holder complete that may still do so, once; returns whether it may.
    fn reopen(&mut self) -> bool {
        let Some(holder) = self.holder.as_mut().filter(|holder| holder.may_complete) else { return false };
        holder.ended = false;
        holder.may_complete = false;
        true
    }

    /// The holder, which must be the one of this token, and must not have ended.
    fn unended(&mut self, token: Token) -> &mut Holder {
        let holder = self.holder.as_mut().expect("S5: something was granted");
        assert_eq!(holder.token, token, "S5: a superseded token had an effect");
        assert!(!holder.ended, "S5: a dead token had an effect");
        holder
    }

    /// As `unended`, and its lease must run.
    fn live(&mut self, token: Token, now: u64) -> &mut Holder {
        let holder = self.unended(token);
        assert!(!holder.unknown && now < holder.deadline, "S5: a lapsed token was renewed");
        holder
    }
}

impl Holder {
    fn in_doubt_after_lapse(&self) -> bool {
        match self.claim.terms.on_lapse {
            OnLapse::TakeoverUnlessMarked => self.marked,
            OnLapse::AlwaysInDoubt => true,
            OnLapse::AlwaysTakeover => false,
        }
    }
}

fn same_outcome(kept: &Outcome, replayed: &Replayed) {
    assert_eq!(kept.class, replayed.class, "S4");
    assert_eq!(kept.result, replayed.result, "S3: byte for byte");
    assert_eq!(kept.metadata, replayed.metadata, "S3: byte for byte");
}

/// The fingerprints of the plan differ; without that S6 would hold of nothing.
#[test]
fn the_plan_s_fingerprints_differ() {
    let [a, b]: [Fingerprint; 2] = [0, 1].map(crate::world::fingerprint);
    assert_ne!(a, b);
}
