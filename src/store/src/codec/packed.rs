//! The short form of a completed or spent record, which loses nothing.
//!
//! `[end][flags][fingerprint's algorithm][token][fields that the flags name]`. *End* is when the result expires, or when the
//! memory of a spent record ends. A field is left out if it is empty, has its usual value, or follows from another one.
//! Numbers are LEB128, and a duration has its unit in the lowest two bits. The flags and the usual values are frozen.

use super::{CONFIG, encode_plain};
use bincode::{Decode, Encode};
use hapax_core::forms::Exact;
use hapax_core::record::{Completed, Spent};
use hapax_core::{
    Fingerprint, LogTime, Metadata, Mode, Nonce, OnLapse, Outcome, OutcomeClass, Payload, Record, State,
    Terms, Token,
};

// The most frequent come first: a byte holds seven.
const IS_SPENT: u32 = 1;
const HAS_FINGERPRINT: u32 = 1 << 1;
const HAS_NONCE: u32 = 1 << 2;
/// The exact form is the second half of the fingerprint.
const IS_PAIRED: u32 = 1 << 3;
const HAS_PRINCIPAL: u32 = 1 << 4;
const HAS_VALUE: u32 = 1 << 5;
const HAS_TERMS: u32 = 1 << 6;
const IS_JSON: u32 = 1 << 7;
const HAS_STATUS: u32 = 1 << 8;
const HAS_HEADERS: u32 = 1 << 9;
const HAS_EXACT: u32 = 1 << 10;
/// The time from completion to the end is not that of the terms.
const HAS_SPAN: u32 = 1 << 11;
/// It is no success.
const HAS_CLASS: u32 = 1 << 12;
const HAS_ANCESTRY: u32 = 1 << 13;
const HAS_IMPORTED: u32 = 1 << 14;
const HAS_FIELDS: u32 = 1 << 15;
const HAS_TRACE: u32 = 1 << 16;
const HAS_LABEL: u32 = 1 << 17;
const HAS_HISTORY: u32 = 1 << 18;
/// It is not the first attempt of its incarnation.
const HAS_ATTEMPT: u32 = 1 << 19;
const IS_PROTECTED: u32 = 1 << 20;
const HAS_CONTENT_TYPE: u32 = 1 << 21;
const IS_OMITTED: u32 = 1 << 22;
const HAS_RESOLUTION: u32 = 1 << 23;
const HAS_RELEASE_REASON: u32 = 1 << 24;
const MAY_GIVE_UP: u32 = 1 << 25;
/// The digest of a completed record is not that of its outcome.
const HAS_DIGEST: u32 = 1 << 26;
const HAS_TOO_OLD_AT: u32 = 1 << 27;
const ALL_FLAGS: u32 = (1 << 28) - 1;

const DAY_MS: u64 = 86_400_000;
/// The units of durations, ms.
const UNITS: [u64; 4] = [1, 1_000, 60_000, DAY_MS];

const USUAL_TERMS: Terms = Terms {
    on_lapse: OnLapse::TakeoverUnlessMarked,
    mode: Mode::Enforce,
    max_hold_ms: DAY_MS,
    abandoned_ms: DAY_MS,
    retention_success_ms: DAY_MS,
    memory_ms: 7 * DAY_MS,
};
/// The nonce of an imported record.
const USUAL_NONCE: [u8; 16] = [0xff; 16];
const JSON: &str = "application/json";

/// The flags of a record have at most this many bytes.
const FLAG_BYTES_MAX: usize = 4;

/// Appends the packed form and returns true, if the record is completed or spent.
pub(super) fn encode(record: &Record, out: &mut Vec<u8>) -> bool {
    let (end, completed_at, class) = match &record.state {
        State::Completed(it) => (it.expires_at, it.completed_at, Some(it.outcome.class)),
        State::Spent(it) => (it.forgotten_at, it.completed_at, it.class),
        State::Claimed(_) | State::Open(_) | State::InDoubt(_) => return false,
    };
    put_number(end.0.into(), out);

    let flags_at = out.len();
    let mut packer = Packer { out, flags: 0 };
    packer.request(record);
    packer.notes(record);
    let is_spent = packer.flag(IS_SPENT, matches!(record.state, State::Spent(_)));
    let span_ms = end.0.wrapping_sub(completed_at.0);
    if packer.flag(HAS_SPAN, span_ms != usual_span_ms(&record.terms, is_spent)) {
        packer.duration(span_ms);
    }
    packer.field(HAS_CLASS, Some(&class).filter(|class| **class != Some(OutcomeClass::Success)));
    match &record.state {
        State::Completed(completed) => packer.result(completed),
        State::Spent(spent) => packer.plain(&spent.digest),
        State::Claimed(_) | State::Open(_) | State::InDoubt(_) => {}
    }

    // The flags are known last, and are read first.
    let Packer { out, flags } = packer;
    let fields_end = out.len();
    put_number(flags.into(), out);
    let flag_bytes = out.len() - fields_end;
    debug_assert!(flag_bytes <= FLAG_BYTES_MAX);
    out[flags_at..].rotate_right(flag_bytes);
    true
}

/// Decodes the whole of a packed form.
pub(super) fn decode(bytes: &[u8]) -> Option<Record> {
    let mut reader = Unpacker { bytes, flags: 0 };
    let end = LogTime(reader.number()?);
    reader.flags = reader.number().filter(|flags| flags & !ALL_FLAGS == 0)?;

    let algorithm = reader.plain()?;
    let fingerprint = Fingerprint { algorithm, digest: reader.field(HAS_FINGERPRINT)?.unwrap_or([0; 32]) };
    let exact = reader.field(HAS_EXACT)?.or_else(|| reader.has(IS_PAIRED).then(|| second_half(&fingerprint)));
    let nonce = Nonce::try_from(reader.field(HAS_NONCE)?.unwrap_or(USUAL_NONCE)).ok()?;
    let token = Token::from(reader.number::<u64>()?);
    let (incarnation, attempt) = reader.field(HAS_ATTEMPT)?.unwrap_or((token, 1));
    let terms = if reader.has(HAS_TERMS) { reader.terms()? } else { USUAL_TERMS };

    let record = Record {
        fingerprint,
        exact,
        nonce,
        token,
        incarnation,
        attempt,
        terms,
        // In the order of the bytes.
        principal: reader.field(HAS_PRINCIPAL)?.unwrap_or_default(),
        fields: reader.field(HAS_FIELDS)?.unwrap_or_default(),
        first_trace: reader.field(HAS_TRACE)?,
        value: reader.field(HAS_VALUE)?,
        label: reader.field(HAS_LABEL)?,
        resolution: reader.field(HAS_RESOLUTION)?,
        release_reason: reader.field(HAS_RELEASE_REASON)?,
        history: reader.field(HAS_HISTORY)?,
        imported: reader.field(HAS_IMPORTED)?,
        routed: reader.field(HAS_ANCESTRY)?,
        too_old_at: reader.field(HAS_TOO_OLD_AT)?,
        flow: None,
        holder: None,
        is_protected: reader.has(IS_PROTECTED),
        may_give_up: reader.has(MAY_GIVE_UP),
        state: reader.state(end, &terms)?,
    };
    reader.bytes.is_empty().then_some(record)
}

/// The end of a packed form, without decoding the rest.
pub(super) fn peek_end(bytes: &[u8]) -> Option<LogTime> {
    Unpacker { bytes, flags: 0 }.number().map(LogTime)
}

fn usual_span_ms(terms: &Terms, is_spent: bool) -> u64 {
    terms.retention_success_ms.wrapping_add(if is_spent { terms.memory_ms } else { 0 })
}

fn second_half(fingerprint: &Fingerprint) -> Exact {
    std::array::from_fn(|at| fingerprint.digest[size_of::<Exact>() + at])
}

fn put_number(mut number: u128, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

/// Writes fields, and collects their flags.
struct Packer<'a> {
    out: &'a mut Vec<u8>,
    flags: u32,
}

impl Packer<'_> {
    /// Returns `is_set`.
    fn flag(&mut self, flag: u32, is_set: bool) -> bool {
        self.flags |= if is_set { flag } else { 0 };
        is_set
    }

    fn plain(&mut self, value: &impl Encode) {
        encode_plain(value, self.out);
    }

    fn field(&mut self, flag: u32, value: Option<&impl Encode>) {
        self.flag(flag, value.is_some());
        value.into_iter().for_each(|value| self.plain(value));
    }

    fn duration(&mut self, ms: u64) {
        let unit = UNITS.iter().rposition(|unit| ms.is_multiple_of(*unit)).unwrap_or(0);
        put_number(u128::from(ms / UNITS[unit]) << 2 | unit as u128, self.out);
    }

    /// What identifies the request and its grant.
    fn request(&mut self, record: &Record) {
        let Record { fingerprint, exact, nonce, token, incarnation, attempt, terms, .. } = record;
        self.plain(&fingerprint.algorithm);
        self.field(HAS_FINGERPRINT, Some(&fingerprint.digest).filter(|digest| **digest != [0; 32]));
        let is_paired = self.flag(IS_PAIRED, *exact == Some(second_half(fingerprint)));
        self.field(HAS_EXACT, exact.as_ref().filter(|_| !is_paired));
        self.field(HAS_NONCE, Some(nonce.as_bytes()).filter(|nonce| **nonce != USUAL_NONCE));

        put_number(token.as_u64().into(), self.out);
        self.field(HAS_ATTEMPT, Some(&(*incarnation, *attempt)).filter(|first| **first != (*token, 1)));

        if self.flag(HAS_TERMS, *terms != USUAL_TERMS) {
            let Terms { on_lapse, mode, max_hold_ms, abandoned_ms, retention_success_ms, memory_ms } = *terms;
            self.plain(&(on_lapse, mode));
            for ms in [max_hold_ms, abandoned_ms, retention_success_ms, memory_ms] {
                self.duration(ms);
            }
        }
    }

    /// The fields that most records lack.
    fn notes(&mut self, record: &Record) {
        let Record {
            fingerprint: _,
            exact: _,
            nonce: _,
            token: _,
            incarnation: _,
            attempt: _,
            terms: _,
            state: _,
            // A record that has ended has neither.
            flow: _,
            holder: _,
            principal,
            fields,
            first_trace,
            value,
            label,
            resolution,
            release_reason,
            history,
            imported,
            routed,
            too_old_at,
            is_protected,
            may_give_up,
        } = record;
        self.field(HAS_PRINCIPAL, Some(principal).filter(|principal| !principal.is_empty()));
        self.field(HAS_FIELDS, Some(fields).filter(|fields| !fields.entries().is_empty()));
        self.field(HAS_TRACE, first_trace.as_ref());
        self.field(HAS_VALUE, value.as_ref());
        self.field(HAS_LABEL, label.as_ref());
        self.field(HAS_RESOLUTION, resolution.as_ref());
        self.field(HAS_RELEASE_REASON, release_reason.as_ref());
        self.field(HAS_HISTORY, history.as_ref());
        self.field(HAS_IMPORTED, imported.as_ref());
        self.field(HAS_ANCESTRY, routed.as_ref());
        self.field(HAS_TOO_OLD_AT, too_old_at.as_ref());
        self.flag(IS_PROTECTED, *is_protected);
        self.flag(MAY_GIVE_UP, *may_give_up);
    }

    fn result(&mut self, completed: &Completed) {
        let Outcome { class: _, result, metadata } = &completed.outcome;
        match result {
            Payload::Kept(bytes) => self.plain(bytes),
            Payload::Omitted(omitted) => self.field(IS_OMITTED, Some(omitted)),
        }

        let Metadata { content_type, status, headers } = metadata;
        let is_json = self.flag(IS_JSON, content_type.as_deref() == Some(JSON));
        self.field(HAS_CONTENT_TYPE, content_type.as_ref().filter(|_| !is_json));
        self.field(HAS_STATUS, status.as_ref());
        self.field(HAS_HEADERS, Some(headers).filter(|headers| !headers.is_empty()));
        self.field(
            HAS_DIGEST,
            Some(&completed.digest).filter(|digest| **digest != completed.outcome.digest()),
        );
    }
}

/// Reads fields. Each method returns `None` if the bytes are invalid.
struct Unpacker<'a> {
    bytes: &'a [u8],
    flags: u32,
}

impl Unpacker<'_> {
    fn has(&self, flag: u32) -> bool {
        self.flags & flag != 0
    }

    fn plain<T: Decode<()>>(&mut self) -> Option<T> {
        let (value, used) = bincode::decode_from_slice(self.bytes, CONFIG).ok()?;
        self.bytes = self.bytes.get(used..)?;
        Some(value)
    }

    /// The inner value is `None` if the flag is not set.
    fn field<T: Decode<()>>(&mut self, flag: u32) -> Option<Option<T>> {
        if self.has(flag) { self.plain().map(Some) } else { Some(None) }
    }

    fn number<T: TryFrom<u128>>(&mut self) -> Option<T> {
        const BYTES_MAX: usize = 10;
        let last = self.bytes.iter().take(BYTES_MAX).position(|byte| byte & 0x80 == 0)?;
        let (bytes, rest) = self.bytes.split_at(last + 1);
        self.bytes = rest;
        T::try_from(bytes.iter().rfold(0, |number, byte| number << 7 | u128::from(byte & 0x7f))).ok()
    }

    fn duration(&mut self) -> Option<u64> {
        let number: u128 = self.number()?;
        u64::try_from(number >> 2).ok()?.checked_mul(UNITS[usize::from(number.to_le_bytes()[0] & 3)])
    }

    fn terms(&mut self) -> Option<Terms> {
        Some(Terms {
            on_lapse: self.plain()?,
            mode: self.plain()?,
            max_hold_ms: self.duration()?,
            abandoned_ms: self.duration()?,
            retention_success_ms: self.duration()?,
            memory_ms: self.duration()?,
        })
    }

    fn state(&mut self, end: LogTime, terms: &Terms) -> Option<State> {
        let is_spent = self.has(IS_SPENT);
        let span_ms = if self.has(HAS_SPAN) { self.duration()? } else { usual_span_ms(terms, is_spent) };
        let completed_at = LogTime(end.0.wrapping_sub(span_ms));
        let class = self.field(HAS_CLASS)?.unwrap_or(Some(OutcomeClass::Success));
        if is_spent {
            return Some(State::Spent(Spent {
                class,
                digest: self.plain()?,
                completed_at,
                forgotten_at: end,
            }));
        }

        let result = match self.field(IS_OMITTED)? {
            Some(omitted) => Payload::Omitted(omitted),
            None => Payload::Kept(self.plain()?),
        };
        let metadata = Metadata {
            content_type: self
                .field(HAS_CONTENT_TYPE)?
                .or_else(|| self.has(IS_JSON).then(|| JSON.to_owned())),
            status: self.field(HAS_STATUS)?,
            headers: self.field(HAS_HEADERS)?.unwrap_or_default(),
        };
        let outcome = Outcome { class: class?, result, metadata };
        let digest = self.field(HAS_DIGEST)?.unwrap_or_else(|| outcome.digest());
        Some(State::Completed(Completed { outcome, digest, completed_at, expires_at: end }))
    }
}
