//! What no verb may do to a record. Builds with debug assertions check each command, so the simulator and chaos do.
//!
//! Each holds for any record found, in every command format.

use crate::command::{Claim, ForgetMode, Verb};
use crate::flow::{Entry, EntryState, StepKind};
use crate::policy::Mode;
use crate::record::{Record, State};
use crate::reply::{Granted, Reply};
use crate::revision::Revision;
use crate::transition::{Change, Transition, VerbInput};

/// Panics if a verb's decision breaks an invariant.
pub(crate) fn check(verb: &Verb, input: &VerbInput<'_>, Transition { reply, change }: &Transition) {
    check_reply(verb, reply, input);
    match change {
        Change::Keep => {
            debug_assert!(!matches!(reply, Reply::Granted(it) if is_new_grant(it)), "a new grant is stored");
        }
        Change::Remove => {
            let is_reset = matches!(verb, Verb::Forget(it) if it.mode == ForgetMode::Reset);
            debug_assert!(is_reset, "only a reset allows a second run");
        }
        Change::Put(after) => {
            let stops_flow = after.flow.is_some() && matches!(reply, Reply::InFlight(_) | Reply::InDoubt(_));
            debug_assert!(!is_refusal(reply) || stops_flow, "{reply:?} has no effect");
            check_flow(verb, input.found, after);
            match input.found.filter(|before| before.token == after.token) {
                Some(before) => check_same_attempt(verb, before, after),
                None => check_new_token(verb, input, after),
            }
            if let (Verb::Claim(claim), Reply::Granted(granted)) = (verb, reply) {
                check_grant(claim, granted, input, after);
            }
        }
    }
}

fn is_new_grant(granted: &Granted) -> bool {
    !granted.token.is_none() && !granted.recovered
}

fn is_refusal(reply: &Reply) -> bool {
    matches!(
        reply,
        Reply::Error(_)
            | Reply::Fenced
            | Reply::Changed
            | Reply::Conflict
            | Reply::NotInDoubt
            | Reply::TooOld
            | Reply::Mismatch(_)
            | Reply::InFlight(_)
            | Reply::InDoubt(_)
            | Reply::Superseded(_)
            | Reply::RevisionConflict(_)
    )
}

/// What a reply says of the record found.
fn check_reply(verb: &Verb, reply: &Reply, input: &VerbInput<'_>) {
    let state = input.found.map(|record| &record.state);
    let is_running = matches!(state, Some(State::Claimed(_)));
    let token = input.found.map(|record| record.token);
    match (verb, reply) {
        (Verb::Claim(claim), Reply::Granted(it)) if it.token.is_none() => {
            debug_assert!(matches!(claim.terms.mode, Mode::Off | Mode::Observe), "enforce grants no shadow");
        }
        (Verb::Claim(claim), Reply::Granted(it)) if it.recovered => {
            let is_own =
                |record: &Record| record.nonce == claim.nonce && record.principal == *input.principal;
            debug_assert!(input.found.is_some_and(is_own), "only its own caller gets a grant again");
            debug_assert!(is_running && token == Some(it.token), "a lapsed grant is not given again");
        }
        (_, Reply::Replayed(it)) => {
            let is_stored = matches!(state, Some(State::Completed(kept)) if kept.outcome.result == it.result);
            debug_assert!(is_stored, "a replay is the stored result");
        }
        (_, Reply::InFlight(_)) => {
            let is_flow = input.found.is_some_and(|record| record.flow.is_some());
            debug_assert!(is_running || is_flow, "a key in flight has a holder, or is an unfinished flow");
        }
        (Verb::Step(step), Reply::Step(_)) => {
            debug_assert!(is_running && token == Some(step.call.token), "F1: only the holder reaches a step");
        }
        (Verb::Renew(renew), Reply::Renewed(_)) => {
            debug_assert!(is_running && token == Some(renew.token), "only the holder renews");
        }
        (Verb::Complete(complete), Reply::Completed(it)) => {
            debug_assert!(token == Some(complete.token), "an earlier token is fenced");
            debug_assert!(it.late != is_running, "an outcome is late once its lease has ended");
        }
        (Verb::Release(release) | Verb::ReleaseUnknown(release), Reply::Released) => {
            debug_assert!(token == Some(release.token), "only the last holder releases");
        }
        _ => {}
    }
}

/// What any change keeps of a flow.
fn check_flow(verb: &Verb, before: Option<&Record>, after: &Record) {
    let has_ended = matches!(after.state, State::Completed(_) | State::Spent(_));
    debug_assert!(!has_ended || !after.needs_format_5(), "arguments, steps and holder go when a record ends");
    debug_assert!(after.flow.as_ref().is_none_or(|flow| flow.is_valid()), "only the last step is open");

    let Some(old) = before.filter(|it| it.has_steps() && !has_ended).and_then(Record::unfinished) else {
        return;
    };
    let steps = after.flow.as_ref().map_or(&[][..], |flow| &flow.steps);
    let is_replaced = old.is_blocked && matches!(verb, Verb::ResolveFlow(_));
    let is_kept = |(at, entry): (usize, &Entry)| {
        let is_last = at + 1 == old.steps.len();
        steps.get(at) == Some(entry)
            || (is_last && (is_replaced || !matches!(entry.state, EntryState::Ended(_))))
    };
    let is_dropped = steps.is_empty() && old.steps.iter().all(|it| it.kind == StepKind::Read || it.is_void());
    debug_assert!(
        old.steps.iter().enumerate().all(is_kept) || is_dropped || matches!(verb, Verb::Import(_)),
        "a step that has ended changes only by a verdict, as the last one of a blocked flow"
    );
}

/// A change within one attempt.
fn check_same_attempt(verb: &Verb, before: &Record, after: &Record) {
    debug_assert!(after.fingerprint == before.fingerprint, "a token stands for one request");
    debug_assert!(
        (after.incarnation, after.attempt, after.nonce) == (before.incarnation, before.attempt, before.nonce),
        "a token stands for one attempt"
    );
    debug_assert!(after.is_protected || !before.is_protected, "a value is counted as protected once");
    let floor = |record: &Record| record.revisions().and_then(|it| it.floor);
    debug_assert!(floor(after) >= floor(before), "the floor of revisions never falls");

    let is_running = |record: &Record| matches!(record.state, State::Claimed(_));
    debug_assert!(
        is_running(before) || !is_running(after),
        "an ended claim runs again only under a new token"
    );
    let has_run = |record: &Record| matches!(record.state, State::Completed(_) | State::Spent(_));
    debug_assert!(has_run(after) || !has_run(before), "a key that has run never opens again");

    match (&before.state, &after.state) {
        (State::Claimed(old), State::Claimed(new)) => {
            debug_assert!(new.deadline >= old.deadline, "a lease never shrinks");
            debug_assert!(new.marked || !old.marked, "a mark is never cleared");
            debug_assert!(new.renewal_seq >= old.renewal_seq, "a late renewal takes nothing back");
            debug_assert!(
                new.checkpoint == old.checkpoint || new.renewal_seq > old.renewal_seq,
                "only a newer renewal moves the checkpoint"
            );
        }
        (State::Completed(old), State::Completed(new)) => {
            debug_assert!(new.expires_at >= old.expires_at, "a correction brings no second run closer");
            debug_assert!(
                new.digest == old.digest || matches!(verb, Verb::Resolve(_) | Verb::ResolveSeen(_)),
                "only a correction replaces an outcome"
            );
        }
        (State::Spent(old), State::Spent(new)) if !before.is_erased_doubt() => {
            debug_assert!(new.forgotten_at >= old.forgotten_at, "the memory of a key never shrinks");
        }
        (State::Completed(old), State::Spent(new)) => {
            debug_assert!(new.forgotten_at >= old.expires_at, "an erased key is remembered as long");
        }
        _ => {}
    }
}

/// A change that begins an attempt or an incarnation.
fn check_new_token(verb: &Verb, input: &VerbInput<'_>, after: &Record) {
    debug_assert!(
        matches!(verb, Verb::Claim(_) | Verb::Import(_)),
        "only a claim or an import makes a token"
    );
    debug_assert!(input.at.token() == Some(after.token), "a token is its place in the log");

    let Some(before) = input.found else { return };
    debug_assert!(after.token > before.token, "the tokens of an address only rise");
    debug_assert!(!matches!(before.state, State::Claimed(_)), "a key has one holder at a time");
}

fn check_grant(claim: &Claim, granted: &Granted, input: &VerbInput<'_>, after: &Record) {
    debug_assert!(
        (granted.token, granted.attempt) == (after.token, after.attempt),
        "the grant is the stored one"
    );
    debug_assert!(granted.lease_ms <= claim.terms.max_hold_ms, "no lease is longer than the longest hold");
    debug_assert!(
        matches!(&after.state, State::Claimed(it) if it.deadline == input.now().after(granted.lease_ms)),
        "the holder has the lease that it is told"
    );
    debug_assert!(!(granted.marked && granted.takeover), "a takeover first looks at what was left");

    let Some(before) = input.found else { return };
    debug_assert!(!matches!(before.state, State::InDoubt(_)), "a key in doubt is never granted");
    if matches!(before.state, State::Completed(_) | State::Spent(_)) {
        let asked = claim.revision.map(Revision::number);
        debug_assert!(
            asked.zip(before.revisions()).is_some_and(|(asked, kept)| !kept.supersede(asked)),
            "a key that has run is granted only to a later revision"
        );
    }
}
