//! The bodies of calls, and their conversion to protocol requests.
//!
//! Contract: the members are the protocol's arguments, with the same names. Each body is defined once, for both its
//! parser and its schema in the OpenAPI document, so the two cannot differ.

use super::encoding::Encoding;
use super::flow_bodies::{StepBegin, StepComplete, StepEnded, StepRelease, flow_of, next};
use super::revision_number::RevisionNumber;
use super::shared_fields::{
    ClaimTerms, Class, MetadataBody, OmittedBody, Pointers, VerdictBody, WhatIsLeft, address,
    digest_without_nulls, fingerprint, nonce, outcome, queued_at, token, with_types,
};
use super::strict_json::{Given, Member, Members, invalid, word};
use crate::text::values;
use hapax_client::first_sent;
use hapax_core::flow::{FlowVerdict, StepAsk, StepCall};
use hapax_core::request::{
    CompleteAsk, CorrectAsk, ForgetAsk, GetAsk, GiveUpAsk, ReleaseAsk, RenewAsk, ResolveAsk,
};
use hapax_core::{
    Address, Ask, Fields, LogTime, Nonce, Reason, Refusal, Request, Revision, StepName, limits, seen_doubt,
};
use serde_json::value::RawValue;
#[cfg(test)]
use utoipa::ToSchema;

/// Defines the bodies of calls on one record.
macro_rules! bodies {
    ($($(#[$doc:meta])* $name:ident {
        $($(#[$field_doc:meta])* $field:ident: $type:ty,)*
    })+) => {$(
        $(#[$doc])*
        #[cfg_attr(test, derive(ToSchema))]
        #[cfg_attr(test, serde(deny_unknown_fields))]
        pub(super) struct $name {
            /// The tenant: 1 to 4 segments of `a-z 0-9 . _ -`, joined by `/`; default: `default`.
            #[cfg_attr(test, schema(pattern = "^[a-z0-9._-]{1,64}(/[a-z0-9._-]{1,64}){0,3}$"))]
            tenant: Option<String>,
            /// The name of the operation: 1 to 128 of `a-z 0-9 . _ -`.
            #[cfg_attr(test, schema(pattern = "^[a-z0-9._-]{1,128}$"))]
            operation: String,
            /// The idempotency key, 1 to 255 bytes.
            #[cfg_attr(test, schema(value_type = String, min_length = 1))]
            key: Given,
            /// The encoding of `key`: `utf-8` (the default) or `base64`.
            key_encoding: Option<Encoding>,
            $($(#[$field_doc])* $field: $type,)*
        }

        impl $name {
            fn read(members: &mut Members<'_>) -> Result<Self, Refusal> {
                Ok(Self {
                    tenant: members.take("tenant")?,
                    operation: members.take("operation")?,
                    key: members.take("key")?,
                    key_encoding: members.take("key_encoding")?,
                    $($field: members.take(stringify!($field))?,)*
                })
            }

            fn address(&self) -> Result<Address, Refusal> {
                address(self.tenant.as_deref(), &self.operation, (&self.key.0, self.key_encoding))
            }
        }
    )+};
}

bodies! {
    /// Asks for the right to run.
    Claim {
        /// The request: any JSON value. The fingerprint is computed from its canonical form; the request itself is not
        /// stored.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        request: Option<Box<RawValue>>,
        /// The relevant parts of `request`, each with a name and a JSON pointer; at most 16. A mismatch names those
        /// that differ.
        fields: Option<Pointers>,
        /// Instead of `request`: 64 hex digits of SHA-256, alone or after `json:` or `opaque:`.
        #[cfg_attr(test, schema(pattern = "^((sha256|json|opaque):)?[0-9a-fA-F]{64}$"))]
        fingerprint: Option<String>,
        /// A language, a colon, and the SHA-256 in hex of the request's type names and hidden fields. It is compared only with one of
        /// the same language. Where both are equal, a member that is null equals an absent one, so it must also cover the places of all
        /// nulls that are no field of a type.
        #[cfg_attr(test, schema(pattern = "^[a-z]{1,16}:[0-9a-fA-F]{64}$"))]
        types: Option<String>,
        /// A UUID of version 4 or 7, random for each call but the same for all its retries. Without it, a grant whose
        /// answer is lost cannot be recovered.
        #[cfg_attr(test, schema(
            format = "uuid",
            pattern = "^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[47][0-9a-fA-F]{3}-[89abAB][0-9a-fA-F]{3}-[0-9a-fA-F]{12}$"
        ))]
        nonce: Option<String>,
        /// The requested lease, ms; default: from the policy.
        lease_ms: Option<u64>,
        /// How long to wait while another caller runs, ms; at most 60000.
        wait_ms: Option<u64>,
        /// When this request was first sent, the same for all its retries: the digits of ms since 1970, RFC 3339 or an
        /// HTTP date. A time before September 2001, or over a minute in the future, is refused.
        first_sent: Option<String>,
        /// `key` takes that time from the key, which must be a UUID of version 7 or a ULID.
        #[cfg_attr(test, schema(pattern = "^key$"))]
        first_sent_from: Option<String>,
        /// That time as a number that is not checked, ms since 1970.
        first_sent_ms: Option<u64>,
        /// The timestamp that a broker has for this request, ms since 1970. A request without a record that is older than the
        /// memory is in doubt.
        queued_at_ms: Option<u64>,
        /// Text for operators, at most 256 bytes.
        #[cfg_attr(test, schema(max_length = 256))]
        label: Option<String>,
        /// The trace parent of the caller, at most 128 bytes.
        #[cfg_attr(test, schema(max_length = 128))]
        trace: Option<String>,
        /// The value at stake, such as `12.34EUR`.
        #[cfg_attr(test, schema(pattern = "^[0-9]+([.][0-9]+)?[A-Z]{3}$"))]
        value: Option<String>,
        /// Takes the key for an entity, and asks to apply this revision of it: it runs only if it moves the entity forwards.
        /// Up to 2^63-1 as a string, or 2^53 as a number.
        #[cfg_attr(test, schema(inline))]
        revision: Option<RevisionNumber>,
        /// Needs `revision`, and is below it: runs only if this is the current revision, or none is known.
        #[cfg_attr(test, schema(inline))]
        expect: Option<RevisionNumber>,
        /// Sets the mark with the grant of a first attempt that needs no wait. Needs `nonce` and `not_after_ms`. A caller that may
        /// have lost the grant must release by `nonce`, or the key ends in doubt. `false` says that the holder sets the mark
        /// itself before any effect, so that another caller may take over until then. Without this member, a claim whose lease lapses
        /// is in doubt.
        mark: Option<bool>,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
        /// The caller's host and process, for operators; at most 128 bytes.
        #[cfg_attr(test, schema(max_length = 128))]
        holder: Option<String>,
        /// It is a flow: its holder sends `step` for each step, and to end the claim.
        flow: Option<bool>,
        /// It is a worker's: only for the unfinished flow whose last token is this one. It needs no request.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        resumes: Option<String>,
        /// The work is one transaction that inserts a row under `step_key`. After an unknown outcome it runs again.
        transaction: Option<bool>,
        /// The work is one call with `step_key`. After an unknown outcome it runs again for so long from its first grant, ms.
        repeat_within_ms: Option<u64>,
    }
    /// Ends a step of a flow, and begins the next one, completes the flow or stops. It may be repeated.
    Step {
        /// The token of the grant.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: String,
        /// How many steps this attempt has passed.
        position: u16,
        /// How the last of them has ended.
        ended: Option<StepEnded>,
        /// The step that comes next. Without this, `complete` and `release`, the reply has the flow's arguments.
        begin: Option<StepBegin>,
        /// Instead of `begin`: the outcome of the flow.
        complete: Option<StepComplete>,
        /// Instead of `begin`: this attempt has failed.
        release: Option<StepRelease>,
    }
    /// Extends a lease, sets the mark, moves the checkpoint.
    Renew {
        /// The token of the grant.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: String,
        /// Must increase with each renewal of a token, from 1.
        seq: u64,
        /// The requested lease from now on, ms; default: from the policy.
        lease_ms: Option<u64>,
        /// Where a next attempt can resume, at most 4 KiB. If absent, the last one is kept; an empty `utf-8` string
        /// clears it.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        checkpoint: Option<Given>,
        /// The encoding of `checkpoint`; default: `json`.
        checkpoint_encoding: Option<Encoding>,
        /// Sets the mark: from here on the effect may have happened.
        mark: Option<bool>,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
    }
    /// Ends a claim with its outcome.
    Complete {
        /// The token of the grant.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: String,
        /// Default: `success`.
        outcome: Option<Class>,
        /// The result, at most 256 KiB; default: empty.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        result: Option<Box<RawValue>>,
        /// The encoding of `result`; default: `json`.
        result_encoding: Option<Encoding>,
        /// Instead of a result that should not be stored.
        result_omitted: Option<OmittedBody>,
        /// Metadata of the result, at most 8 KiB.
        metadata: Option<MetadataBody>,
        /// How long the outcome is replayed, ms; default: from the policy.
        retention_ms: Option<u64>,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
    }
    /// Ends a claim without an outcome.
    Release {
        /// The token of the grant; required without `nonce`.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: Option<String>,
        /// Instead of `token`, `reason` and `unknown`: gives up the claim with `mark` and this nonce, whose grant was never
        /// seen. Repeat it until the witness's time is after the claim's `not_after_ms`.
        #[cfg_attr(test, schema(
            format = "uuid",
            pattern = "^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[47][0-9a-fA-F]{3}-[89abAB][0-9a-fA-F]{3}-[0-9a-fA-F]{12}$"
        ))]
        nonce: Option<String>,
        /// The reason, at most 512 bytes.
        #[cfg_attr(test, schema(max_length = 512))]
        reason: Option<String>,
        /// The effect may or may not have happened: the record becomes in doubt at once. Otherwise the caller vouches
        /// that nothing happened.
        unknown: Option<bool>,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
    }
    /// Decides a claim in doubt.
    Resolve {
        /// The token in doubt.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: String,
        /// `complete`: it happened, with this outcome. `release`: it did not happen.
        verdict: VerdictBody,
        /// With `complete`. Default: `success`.
        outcome: Option<Class>,
        /// With `complete`: the result, at most 256 KiB; default: empty.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        result: Option<Box<RawValue>>,
        /// The encoding of `result`; default: `json`.
        result_encoding: Option<Encoding>,
        /// With `complete`, instead of a result that should not be stored.
        result_omitted: Option<OmittedBody>,
        /// With `complete`: metadata of the result, at most 8 KiB.
        metadata: Option<MetadataBody>,
        /// With `complete`: how long the outcome is replayed, ms; default: from the policy.
        retention_ms: Option<u64>,
        /// With `complete`: the `digest` of a wrong outcome that an earlier resolve stored.
        #[cfg_attr(test, schema(pattern = "^[0-9a-fA-F]{32}$"))]
        replaces: Option<String>,
        /// With `release`: the `since_ms` of the doubt that was looked into. The reply is `changed` if it is dated later by now.
        since_ms: Option<u64>,
        /// For a flow: the step that the verdict is about. The flow then goes on.
        step: Option<String>,
        /// Instead of `step`: the verdict is about the whole flow. `complete` ends it, and `release` lets it go on.
        flow: Option<bool>,
        /// The reason, at most 512 bytes.
        #[cfg_attr(test, schema(max_length = 512))]
        reason: String,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
    }
    /// Deletes what is stored in a record.
    Forget {
        /// The last token of the record.
        #[cfg_attr(test, schema(pattern = "^[0-9]{1,19}$"))]
        token: String,
        /// Default: `erase`.
        mode: Option<WhatIsLeft>,
        /// Also deletes a running claim.
        force: Option<bool>,
        /// The reason, at most 512 bytes.
        #[cfg_attr(test, schema(max_length = 512))]
        reason: Option<String>,
        /// The call has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
    }
    /// Reads a record.
    Get {
        /// The request that the record was claimed for: any JSON value.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        request: Option<Box<RawValue>>,
        /// The relevant parts of `request`, as in the claim.
        fields: Option<Pointers>,
        /// Instead of `request`, as in the claim.
        #[cfg_attr(test, schema(pattern = "^((sha256|json|opaque):)?[0-9a-fA-F]{64}$"))]
        fingerprint: Option<String>,
        /// How long to wait while a caller runs, ms; at most 60000.
        wait_ms: Option<u64>,
        /// Accept a completed record from a node that may lag behind.
        stale: Option<bool>,
    }
}

/// The calls that have a path of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Claim,
    Renew,
    Step,
    Complete,
    Release,
    Resolve,
    Forget,
    Get,
}

/// A parsed call.
#[derive(Debug)]
pub(super) struct Asked {
    /// The protocol request.
    pub(super) request: Request,
    /// How long it may wait, ms.
    pub(super) wait_ms: u64,
}

impl Member for Verb {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let name = word(raw);
        Self::ALL.into_iter().find(|verb| verb.name() == name).ok_or("is not a verb")
    }
}

impl Verb {
    /// Every verb.
    pub(super) const ALL: [Self; 8] = [
        Self::Claim,
        Self::Renew,
        Self::Step,
        Self::Complete,
        Self::Release,
        Self::Resolve,
        Self::Forget,
        Self::Get,
    ];

    /// The stable name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Claim => "claim",
            Self::Renew => "renew",
            Self::Step => "step",
            Self::Complete => "complete",
            Self::Release => "release",
            Self::Resolve => "resolve",
            Self::Forget => "forget",
            Self::Get => "get",
        }
    }

    /// Parses a complete body. `draw` generates a nonce for a claim without one, and `now_ms` is the wall clock.
    ///
    /// # Errors
    /// `invalid` or `too_large`, definite; names the invalid member.
    pub(super) fn read(
        self,
        mut members: Members<'_>,
        draw: &dyn Fn() -> Nonce,
        now_ms: u64,
    ) -> Result<Asked, Refusal> {
        let from = &mut members;
        let asked = match self {
            Self::Claim => Claim::read(from)?.ask(draw, now_ms),
            Self::Renew => Renew::read(from)?.ask(),
            Self::Step => Step::read(from)?.ask(),
            Self::Complete => Complete::read(from)?.ask(),
            Self::Release => Release::read(from)?.ask(),
            Self::Resolve => Resolve::read(from)?.ask(),
            Self::Forget => Forget::read(from)?.ask(),
            Self::Get => Get::read(from)?.ask(),
        };
        // Check this first: a misspelt member is the most likely cause of other errors.
        members.end()?;
        asked
    }
}

fn at_once(ask: Ask, not_after_ms: Option<u64>) -> Asked {
    Asked { request: Request { not_after: not_after_ms.map(LogTime), ask }, wait_ms: 0 }
}

impl Claim {
    /// The time from whichever of the three members has it.
    fn first_sent_ms(&self, key: &[u8], now_ms: u64) -> Result<Option<u64>, Refusal> {
        let time = match (self.first_sent.as_deref(), self.first_sent_from.as_deref(), self.first_sent_ms) {
            (None, None, unchecked) => return Ok(unchecked),
            (Some(text), None, None) => first_sent::parse(text, now_ms),
            (None, Some("key"), None) => first_sent::of_claimed_key(key, self.revision.is_some(), now_ms),
            (None, Some(_), None) => return Err(invalid("first_sent_from", "is not key")),
            _ => {
                return Err(invalid(
                    "first_sent",
                    "is given twice: choose it, first_sent_from or first_sent_ms",
                ));
            }
        };
        time.map(|time| Some(time.0)).map_err(|it| invalid(it.field, it.why))
    }

    fn ask(self, draw: &dyn Fn() -> Nonce, now_ms: u64) -> Result<Asked, Refusal> {
        let address = self.address()?;
        let first_sent_ms = self.first_sent_ms(address.key(), now_ms)?;
        let typed = self.request.as_deref().filter(|_| self.types.is_some());
        let without_nulls = typed.and_then(|request| digest_without_nulls(request, self.fields.as_ref()));
        let print = fingerprint(self.request.as_deref(), self.fields, self.fingerprint)?;
        let mark = self.mark.unwrap_or_default();
        for (name, is_given) in
            [("nonce", self.nonce.is_some()), ("not_after_ms", self.not_after_ms.is_some())]
        {
            if mark && !is_given {
                return Err(invalid(name, "is missing: a claim with mark needs it"));
            }
        }
        let flow = flow_of(self.flow, self.resumes.as_deref(), self.transaction, self.repeat_within_ms)?;
        let Self { nonce, lease_ms, wait_ms, label, trace, value, holder, .. } = self;
        let revision = Revision::optional(self.revision.map(|it| it.0), self.expect.map(|it| it.0))?;
        let mut ask =
            ClaimTerms { nonce, lease_ms, wait_ms, first_sent_ms, label, trace, value, holder, flow }
                .ask(address, print, draw)?;
        (ask.revision, ask.mark) = (revision, mark);
        ask.resumable = self.mark.is_some();
        ask.dated = self.queued_at_ms.map(queued_at).transpose()?;
        if let Some(text) = &self.types {
            ask.fields =
                without_nulls.into_iter().fold(with_types(ask.fields, text)?, Fields::with_nulls_left_out);
        }
        Ok(Asked { wait_ms: ask.wait_ms, ..at_once(Ask::Claim(ask), self.not_after_ms) })
    }
}

impl Renew {
    fn ask(self) -> Result<Asked, Refusal> {
        let encoding = self.checkpoint_encoding.unwrap_or(Encoding::Json);
        let checkpoint = self.checkpoint.as_ref().map(|raw| encoding.decode("checkpoint", &raw.0));
        let ask = Ask::Renew(RenewAsk {
            address: self.address()?,
            token: token(&self.token)?,
            seq: self.seq,
            lease_ms: self.lease_ms,
            checkpoint: checkpoint.transpose()?.map(Into::into),
            mark: self.mark.unwrap_or_default(),
        });
        Ok(at_once(ask, self.not_after_ms))
    }
}

impl Step {
    fn ask(self) -> Result<Asked, Refusal> {
        let address = self.address()?;
        let call = StepCall {
            token: token(&self.token)?,
            position: self.position.into(),
            end: self.ended.map(StepEnded::end).transpose()?,
            next: next(self.begin, self.complete, self.release)?,
        };
        Ok(at_once(Ask::Step(Box::new(StepAsk { address, call })), None))
    }
}

impl Complete {
    fn ask(self) -> Result<Asked, Refusal> {
        let ask = Ask::Complete(CompleteAsk {
            address: self.address()?,
            token: token(&self.token)?,
            outcome: outcome(
                self.outcome,
                (self.result.as_deref(), self.result_encoding),
                self.result_omitted,
                self.metadata,
            )?,
            retention_ms: self.retention_ms,
        });
        Ok(at_once(ask, self.not_after_ms))
    }
}

impl Release {
    fn ask(self) -> Result<Asked, Refusal> {
        let address = self.address()?;
        if let Some(text) = &self.nonce {
            let with_token = [
                ("token", self.token.is_some()),
                ("reason", self.reason.is_some()),
                ("unknown", self.unknown.is_some()),
            ];
            if let Some((name, _)) = with_token.into_iter().find(|(_, is_given)| *is_given) {
                return Err(invalid(name, "cannot be given with nonce"));
            }
            return Ok(at_once(Ask::GiveUp(GiveUpAsk { address, nonce: nonce(text)? }), self.not_after_ms));
        }
        let token = token(self.token.as_deref().ok_or_else(|| invalid("token", "is missing"))?)?;
        let ask = ReleaseAsk { address, token, reason: self.reason.map(Reason::new).transpose()? };
        let ask = if self.unknown == Some(true) { Ask::ReleaseUnknown(ask) } else { Ask::Release(ask) };
        Ok(at_once(ask, self.not_after_ms))
    }
}

impl Resolve {
    fn ask(self) -> Result<Asked, Refusal> {
        let (address, token) = (self.address()?, token(&self.token)?);
        let (reason, retention_ms) = (Reason::new(self.reason)?, self.retention_ms);
        let ask = if self.verdict == VerdictBody::Complete {
            if self.since_ms.is_some() {
                return Err(invalid("since_ms", "is only for the verdict release"));
            }
            let result = (self.result.as_deref(), self.result_encoding);
            let outcome = outcome(self.outcome, result, self.result_omitted, self.metadata)?;
            match self.replaces.as_deref().map(values::digest).transpose() {
                Ok(None) => {
                    Ask::Resolve(ResolveAsk { address, token, outcome: Some(outcome), retention_ms, reason })
                }
                Ok(Some(replaces)) => {
                    Ask::Correct(CorrectAsk { address, token, replaces, outcome, retention_ms, reason })
                }
                Err(_) => return Err(invalid("replaces", "is not 32 hex digits")),
            }
        } else {
            let with_complete = [
                ("outcome", self.outcome.is_some()),
                ("result", self.result.is_some()),
                ("result_omitted", self.result_omitted.is_some()),
                ("metadata", self.metadata.is_some()),
                ("retention_ms", retention_ms.is_some()),
                ("replaces", self.replaces.is_some()),
            ];
            if let Some((name, _)) = with_complete.into_iter().find(|(_, is_given)| *is_given) {
                return Err(invalid(name, "is only for the verdict complete"));
            }
            let release = ResolveAsk { address, token, outcome: None, retention_ms: None, reason };
            seen_doubt::unless_later(release, self.since_ms.map(LogTime))
        };

        let ask = match (ask, self.step, self.flow.unwrap_or_default()) {
            (ask, None, false) => ask,
            (_, Some(_), true) => return Err(invalid("flow", "must not be combined with step")),
            (Ask::Resolve(resolve), step, _) => Ask::ResolveFlow(Box::new(FlowVerdict {
                resolve,
                step: step.map(StepName::new).transpose()?,
            })),
            _ => return Err(invalid("step", "and flow must not be combined with replaces or since_ms")),
        };
        Ok(at_once(ask, self.not_after_ms))
    }
}

impl Forget {
    fn ask(self) -> Result<Asked, Refusal> {
        let ask = Ask::Forget(ForgetAsk {
            address: self.address()?,
            token: token(&self.token)?,
            mode: self.mode.unwrap_or_default().into(),
            force: self.force.unwrap_or_default(),
            reason: Reason::new(self.reason.unwrap_or_default())?,
        });
        Ok(at_once(ask, self.not_after_ms))
    }
}

impl Get {
    fn ask(self) -> Result<Asked, Refusal> {
        let address = self.address()?;
        let print = fingerprint(self.request.as_deref(), self.fields, self.fingerprint)?;
        let fingerprint = print.map(|print| print.to_get());
        let wait_ms = self.wait_ms.unwrap_or_default().min(limits::WAIT_MS);
        let stale = self.stale.unwrap_or_default();
        let ask = Ask::Get(GetAsk { address, fingerprint, wait_ms, stale });
        Ok(Asked { wait_ms, ..at_once(ask, None) })
    }
}
