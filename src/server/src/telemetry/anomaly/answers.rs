//! Counts each answer in the tables that it belongs to.
//!
//! Contract: an ordinary first claim or complete costs a few hashes and table lookups, and allocates nothing. A shadow
//! grant counts as what `enforce` would have answered. Errors do not count, except that a claim over its quota is a refused
//! one. An answer for a key that has counted within the hour is left out of a share altogether, also of its base.
//! Imports and exports do not count. A revision that is refused for its order counts only towards a loop on that revision.

use super::book::Symptom;
use super::compare::{Count, Rule};
use super::content::Contents;
use super::evidence::{Evidence, FileKey};
use super::grants::{Fate, Followed, Grants};
use super::hot_keys::HeavyHitters;
use super::once::OnceAnHour;
use super::pairs::{Learned, Measure, Pairs, Row, SAMPLES_MAX};
use super::shards::Shards;
use crate::config::AnomalySection;
use crate::telemetry::balance::Entry;
use crate::telemetry::meaning::{live_address, other_revision, revision_of};
use crate::telemetry::moment::Moment;
use crate::telemetry::report::{AlarmKind, Pair};
use crate::telemetry::traffic::LabelList;
use hapax_core::facts::How;
use hapax_core::reply::Granted;
use hapax_core::{Address, ErrorCode, Fingerprint, Operation, Reply, Tenant};
use hapax_raft::base::served::Served;
use siphasher::sip::SipHasher24;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const OF_CLAIMS: [Measure; 3] = [Measure::Mismatch, Measure::Duplicates, Measure::LateRetry];

/// An answer about one record.
struct Call<'a> {
    served: &'a Served<'a>,
    address: &'a Address,
    pair_hash: u64,
    now: Moment,
}

impl Call<'_> {
    fn file(&self, kind: AlarmKind, evidence: &mut Evidence) {
        let sighting = evidence.sighting(self.served, self.address, self.now);
        evidence.file((self.pair_hash, kind), sighting);
    }

    /// Adds it to the base of a share and, if `is_key`, to its keys.
    fn count(&self, row: &mut Row, measure: Measure, is_key: bool, evidence: &mut Evidence) {
        let share = row.share(measure);
        share.add(Count { keys: is_key.into(), base: 1 });
        if is_key && share.is_rising() {
            self.file(measure.kind(), evidence);
        }
    }
}

/// The plain limit for which an answer is evidence. Rejections and releases are too common to be filed.
fn plain_kind(served: &Served<'_>) -> Option<AlarmKind> {
    match &served.answer.reply {
        Reply::Error(_) => Entry::of_answer(served).map(|_| AlarmKind::Refused),
        Reply::Granted(granted) if granted.token.is_none() => Some(AlarmKind::Unprotected),
        _ => served.facts.end.filter(|end| end.how == How::Error).map(|_| AlarmKind::Failed),
    }
}

/// All that is counted.
pub(super) struct Tables {
    seed: u64,
    pairs: Pairs,
    once: OnceAnHour,
    contents: Contents,
    grants: Grants,
    shards: Shards,
    pub(super) heavy: HeavyHitters,
    pub(super) evidence: Evidence,
}

impl Tables {
    pub(super) fn new(section: &AnomalySection, secret: [u8; 16], now: Moment) -> Self {
        let seed = SipHasher24::new_with_key(&secret).hash(b"tables");
        Self {
            seed,
            pairs: Pairs::new(),
            once: OnceAnHour::new(seed),
            contents: Contents::new(),
            grants: Grants::new(),
            shards: Shards::default(),
            heavy: HeavyHitters::new(section, now),
            evidence: Evidence::new(secret),
        }
    }

    pub(super) fn take(&mut self, served: &Served<'_>, now: Moment) {
        if let Some(witness) = &served.answer.witness {
            self.shards.advance(witness);
        }
        let Some(address) = live_address(served) else {
            return;
        };
        let call =
            Call { served, address, pair_hash: xxh3_64_with_seed(address.pair_bytes(), self.seed), now };
        if let Some(kind) = plain_kind(served) {
            call.file(kind, &mut self.evidence);
        }
        match &served.answer.reply {
            Reply::Granted(Granted { shadow_of: Some(reply), .. }) => self.refused(&call, reply),
            Reply::Granted(granted) if granted.recovered || granted.token.is_none() => {}
            Reply::Granted(granted) => self.granted(&call, granted),
            Reply::Renewed(renewed) => {
                self.grants.renewed(served.address_hash, served.token, renewed.deadline)
            }
            reply => match served.facts.end {
                Some(end) => self.ended(&call, end.how),
                None => self.refused(&call, reply),
            },
        }
    }

    /// Ends a minute, and returns the symptoms of the traffic.
    pub(super) fn end_minute(&mut self, rule: &Rule, labels: &LabelList, now: Moment) -> Vec<Symptom> {
        self.grants.end_minute(&self.shards, |grant, fate| {
            let Some(row) = self.pairs.get(grant.pair_hash) else { return };
            row.followed = row.followed.saturating_sub(1);
            let (share, is_key) = (row.share(Measure::Abandoned), fate == Fate::Abandoned);
            share.add(Count { keys: is_key.into(), base: (fate != Fate::Unknown).into() });
            if is_key && share.is_rising() {
                self.evidence.file((grant.pair_hash, AlarmKind::Abandoned), grant.sighting);
            }
        });
        let mut symptoms = Vec::new();
        self.pairs.end_minute(rule, self.shards.end_minute(), &mut symptoms);
        self.heavy.end_minute(labels, now, &mut symptoms);
        self.once.end_minute();
        self.contents.end_minute();
        symptoms
    }

    pub(super) fn learned(&self) -> Learned {
        self.pairs.learned()
    }

    /// Continues from that, and returns for how many minutes it was learned.
    pub(super) fn restore(&mut self, learned: Learned) -> usize {
        self.pairs.restore(learned, |pair| xxh3_64_with_seed(pair, self.seed))
    }

    /// Where the evidence for a pair is filed; `None` if no address can have its names.
    pub(super) fn file_key(&self, kind: AlarmKind, pair: &Pair) -> Option<FileKey> {
        let (tenant, operation) = (Tenant::new(&pair.tenant).ok()?, Operation::new(&pair.operation).ok()?);
        Some((xxh3_64_with_seed(&Address::operation_prefix(&tenant, &operation), self.seed), kind))
    }

    fn granted(&mut self, call: &Call<'_>, granted: &Granted) {
        let Some(row) = self.pairs.enter(call.pair_hash, call.address) else { return };
        let (served, evidence) = (call.served, &mut self.evidence);
        let has_revision = revision_of(served).is_some();
        row.has_revisions |= has_revision;
        let took_over = served.facts.end.is_some_and(|end| end.how == How::TakenOver);
        // A later attempt is normal after a release. Its key has counted, so it only counts as a takeover.
        if granted.takeover {
            if took_over && self.once.counts(served.address_hash, AlarmKind::Takeover) {
                call.count(row, Measure::Takeover, true, evidence);
            }
            return;
        }
        row.grants = row.grants.saturating_add(1);
        for measure in OF_CLAIMS.into_iter().chain([Measure::Takeover]) {
            call.count(row, measure, false, evidence);
        }

        // The same change to many entities is no repeated request.
        let fingerprint = served.claim.filter(|_| !has_revision).map(|claim| &claim.fingerprint);
        if let Some(fingerprint) = fingerprint.filter(|it| it.algorithm != Fingerprint::ALGORITHM_NONE) {
            // Sampled by content, so that both keys of a repeated request are in the sample or neither is.
            let hash = xxh3_64_with_seed(&fingerprint.digest, call.pair_hash);
            if row.samples(hash)
                && row.contents_sampled < SAMPLES_MAX
                && let Some(is_repeat) = self.contents.is_repeat(hash, served.address_hash)
            {
                row.contents_sampled += 1;
                call.count(row, Measure::SameContent, is_repeat, evidence);
            }
        }

        if !row.samples(served.address_hash) {
            return;
        }
        if row.clock_keys.add(call.address.key(), call.now.wall_ms) {
            call.file(AlarmKind::ClockKeys, evidence);
        }
        if row.lacks_duplicates {
            call.file(AlarmKind::NoDuplicates, evidence);
        }
        if let Some(witness) = served.answer.witness.filter(|_| row.followed < SAMPLES_MAX) {
            let grant = || Followed {
                pair_hash: call.pair_hash,
                sighting: evidence.sighting(served, call.address, call.now),
                shard: witness.shard,
                stint: self.shards.progress(witness.shard).stint,
                token: granted.token,
                deadline: witness.time.after(granted.lease_left_ms),
            };
            row.followed += u32::from(self.grants.follow(served.address_hash, grant));
        }
    }

    fn refused(&mut self, call: &Call<'_>, reply: &Reply) {
        let is_out_of_order = matches!(reply, Reply::Superseded(_) | Reply::RevisionConflict(_))
            || other_revision(call.served, reply).is_some();
        let measures: &[Measure] = match reply {
            _ if is_out_of_order => &[],
            Reply::InFlight(_) | Reply::Replayed(_) | Reply::InDoubt(_) => &[Measure::Duplicates],
            Reply::Spent(_) => &[Measure::Duplicates, Measure::LateRetry],
            Reply::TooOld => &[Measure::LateRetry],
            Reply::Mismatch(_) => &[Measure::Mismatch],
            Reply::Ended(_) => &[],
            Reply::Error(refusal) if refusal.code == ErrorCode::Quota && call.served.verb == "claim" => &[],
            _ => return,
        };
        let is_duplicate = measures.contains(&Measure::Duplicates);
        let revision = revision_of(call.served).unwrap_or_default();
        if self.heavy.add_to_key(call.address, revision, matches!(reply, Reply::Mismatch(_))) {
            call.file(AlarmKind::HotKey, &mut self.evidence);
        }
        if !is_out_of_order && self.heavy.add_to_pair(call.address, is_duplicate) {
            call.file(AlarmKind::Storm, &mut self.evidence);
        }
        if matches!(reply, Reply::InDoubt(_)) {
            call.file(AlarmKind::InDoubt, &mut self.evidence);
        }
        // Each revision's grant is in the base, so each revision's duplicate counts.
        let request_hash = call.served.address_hash.wrapping_add(revision);
        if let Some(last) = measures.last()
            && self.once.counts(request_hash, last.kind())
            && let Some(row) = self.pairs.enter(call.pair_hash, call.address)
        {
            for measure in OF_CLAIMS {
                call.count(row, measure, measures.contains(&measure), &mut self.evidence);
            }
        }
    }

    fn ended(&mut self, call: &Call<'_>, how: How) {
        let (served, is_fenced) = (call.served, how == How::Fenced);
        if let Some(witness) = served.answer.witness.filter(|_| !is_fenced) {
            self.grants.ended(served.address_hash, served.token, witness.time);
        }
        let counts = match how {
            How::Success | How::Rejected | How::Error | How::Late => true,
            How::Fenced => self.once.counts(served.address_hash, AlarmKind::Fenced),
            How::Released | How::Unknown | How::TakenOver | How::Conflict => false,
        };
        if how == How::Unknown {
            call.file(AlarmKind::InDoubt, &mut self.evidence);
        } else if counts && let Some(row) = self.pairs.get(call.pair_hash) {
            call.count(row, Measure::Fenced, is_fenced, &mut self.evidence);
        }
    }
}
