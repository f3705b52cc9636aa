//! The requests of the load.

use super::keys::Key;
use super::payload::owned;
use super::rng::Rng;
use hapax_client::omitted;
use hapax_core::command::ForgetMode;
use hapax_core::request::{
    ClaimAsk, CompleteAsk, CorrectAsk, ForgetAsk, GetAsk, GiveUpAsk, ReleaseAsk, RenewAsk, ResolveAsk,
};
use hapax_core::{
    Ask, Blob, Fingerprint, Label, Metadata, Money, Nonce, Outcome, OutcomeClass, Reason, Request, Revision,
    Token, Trace,
};

pub(super) fn request(ask: Ask) -> Request {
    Request { not_after: None, ask }
}

pub(super) fn nonce(rng: &mut Rng) -> Nonce {
    loop {
        if let Ok(nonce) = Nonce::try_from(rng.bytes::<16>()) {
            return nonce;
        }
    }
}

/// A claim of a new logical call.
pub(super) fn claim(key: &Key, fingerprint: Fingerprint, rng: &mut Rng) -> ClaimAsk {
    let nonce = nonce(rng);
    let revision = key.revision(rng).and_then(|number| {
        let expect = rng.chance(200).then(|| number.checked_sub(rng.between(1, 3))).flatten();
        Revision::new(number, expect).ok()
    });
    let waiting = if revision.is_some() { 300 } else { 150 };
    ClaimAsk {
        address: key.address.clone(),
        fingerprint: Some(fingerprint),
        fields: if rng.chance(500) { key.fields(&fingerprint) } else { hapax_core::Fields::default() },
        nonce,
        lease_ms: rng.chance(300).then(|| rng.between(60, 3000)),
        wait_ms: if rng.chance(waiting) { rng.between(20, 600) } else { 0 },
        first_sent: None,
        label: rng.chance(300).then(|| Label::new(format!("for {nonce:?}")).unwrap_or_default()),
        trace: rng.chance(300).then(|| Trace::new(format!("00-{nonce:?}-01")).unwrap_or_default()),
        // The first duplicate of a key with a value makes its leader write a note, which must change no answer.
        value: Money::new(1234, *b"EUR").ok().filter(|_| rng.chance(500)),
        revision,
        mark: false,
        resumable: !(key.has_plain_claims && rng.chance(250)),
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    }
}

/// Bytes of a size that is mostly small, made for this token.
fn result(key: &Key, fingerprint: &Fingerprint, token: Token, largest: u64, rng: &mut Rng) -> Blob {
    let length = match rng.below(100) {
        0..8 => return Blob::default(),
        8..80 => rng.between(0, 48),
        80..99 => rng.between(48, 4096),
        _ => rng.between(4096, largest.max(4097)),
    };
    let seed = rng.bits().to_le_bytes();
    let length = usize::try_from(length.min(largest)).unwrap_or_default();
    let filler: Vec<u8> = seed.iter().copied().cycle().take(length).collect();
    Blob::from(owned(&key.address, fingerprint, token, &filler))
}

pub(super) fn outcome(
    key: &Key,
    fingerprint: &Fingerprint,
    token: Token,
    largest: u64,
    rng: &mut Rng,
) -> Outcome {
    let class = match rng.below(10) {
        0..7 => OutcomeClass::Success,
        7 => OutcomeClass::Rejected,
        _ => OutcomeClass::Error,
    };
    let metadata = Metadata {
        content_type: rng.chance(500).then(|| "text/plain".to_owned()),
        status: rng.chance(500).then(|| if class == OutcomeClass::Success { 200 } else { 402 }),
        headers: if rng.chance(200) { vec![("x-token".to_owned(), token.to_string())] } else { Vec::new() },
    };
    let result = result(key, fingerprint, token, largest, rng);
    let result = if rng.chance(60) { omitted(result.as_slice()) } else { result.into() };
    Outcome { class, result, metadata }
}

pub(super) fn complete(
    key: &Key,
    fingerprint: &Fingerprint,
    token: Token,
    largest: u64,
    rng: &mut Rng,
) -> CompleteAsk {
    let outcome = outcome(key, fingerprint, token, largest, rng);
    let retention_ms = rng.chance(200).then(|| rng.between(50, 5000));
    CompleteAsk { address: key.address.clone(), token, outcome, retention_ms }
}

pub(super) fn renew(key: &Key, fingerprint: &Fingerprint, token: Token, seq: u64, rng: &mut Rng) -> RenewAsk {
    let checkpoint = match rng.below(10) {
        0..5 => None,
        5 => Some(Blob::default()),
        _ => Some(Blob::from(owned(&key.address, fingerprint, token, &rng.bits().to_le_bytes()))),
    };
    let lease_ms = rng.chance(400).then(|| rng.between(60, 3000));
    RenewAsk { address: key.address.clone(), token, seq, lease_ms, checkpoint, mark: rng.chance(250) }
}

pub(super) fn release(key: &Key, token: Token) -> Ask {
    Ask::Release(ReleaseAsk { address: key.address.clone(), token, reason: None })
}

pub(super) fn release_unknown(key: &Key, token: Token) -> Ask {
    Ask::ReleaseUnknown(ReleaseAsk { address: key.address.clone(), token, reason: None })
}

pub(super) fn give_up(key: &Key, nonce: Nonce) -> Ask {
    Ask::GiveUp(GiveUpAsk { address: key.address.clone(), nonce })
}

/// Another outcome in place of what a resolve decided.
pub(super) fn correct(
    key: &Key,
    fingerprint: &Fingerprint,
    wrong: &ResolveAsk,
    rng: &mut Rng,
) -> Option<Ask> {
    let replaces = wrong.outcome.as_ref()?.digest();
    let outcome = outcome(key, fingerprint, wrong.token, 2048, rng);
    let reason = Reason::new("looked at the books again").unwrap_or_default();
    let (address, token) = (key.address.clone(), wrong.token);
    Some(Ask::Correct(CorrectAsk { address, token, replaces, outcome, retention_ms: None, reason }))
}

pub(super) fn resolve(key: &Key, fingerprint: &Fingerprint, token: Token, rng: &mut Rng) -> ResolveAsk {
    let outcome = rng.chance(500).then(|| outcome(key, fingerprint, token, 2048, rng));
    let reason = Reason::new("looked at the books").unwrap_or_default();
    ResolveAsk { address: key.address.clone(), token, outcome, retention_ms: None, reason }
}

/// A resolve by somebody who does not know the request in doubt, and so cannot make bytes for it.
pub(super) fn resolve_unseen(key: &Key, token: Token, rng: &mut Rng) -> ResolveAsk {
    let ask = resolve(key, &key.fingerprint(), token, rng);
    let outcome = ask.outcome.map(|outcome| Outcome { result: Blob::default().into(), ..outcome });
    ResolveAsk { outcome, ..ask }
}

pub(super) fn forget(key: &Key, token: Token, rng: &mut Rng) -> Ask {
    let mode = if rng.chance(500) { ForgetMode::Erase } else { ForgetMode::Reset };
    let (address, force) = (key.address.clone(), rng.chance(200));
    Ask::Forget(ForgetAsk { address, token, mode, force, reason: Reason::default() })
}

pub(super) fn get(key: &Key, rng: &mut Rng) -> Ask {
    let fingerprint = match rng.below(10) {
        0..6 => Some(key.fingerprint()),
        6..8 => Some(key.other_fingerprint(1)),
        _ => None,
    };
    let wait_ms = if rng.chance(150) { rng.between(20, 500) } else { 0 };
    Ask::Get(GetAsk { address: key.address.clone(), fingerprint, wait_ms, stale: rng.chance(200) })
}
