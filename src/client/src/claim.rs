//! The builder of a claim, and the claim verb.

use crate::cache::CachedRequest;
use crate::client::Client;
use crate::env::{self, Instant};
use crate::error::Error;
use crate::fingerprint::Print;
use crate::first_sent;
use crate::reply::{ClaimReply, Replied};
use crate::verbs::typed;
use hapax_core::HolderName;
use hapax_core::flow::FlowAsk;
use hapax_core::request::ClaimAsk;
use hapax_core::{
    Address, Ask, Dated, Fields, Fingerprint, Forms, Label, LogTime, Money, Nonce, Reply, Revision, Trace,
    Witness,
};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The shortest and the longest pause before the next attempt while another caller runs.
const IN_FLIGHT_BACKOFF: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

/// A claim to be sent.
///
/// ```no_run
/// use hapax_client::{ClaimReply, ClaimRequest, Client, address, fingerprint};
/// use std::time::Duration;
/// # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
/// let address = address("acme", "payments.charge", "order-991")?;
/// let claim = ClaimRequest::new(address).fingerprint(fingerprint::bytes(b"12.34 EUR"));
/// match client.claim(claim.wait(Duration::from_secs(5))).await?.reply {
///     ClaimReply::Granted(granted) => println!("charge now, then complete with {}", granted.token),
///     ClaimReply::Replayed(replayed) => println!("charged before: {} bytes", replayed.result.size_bytes()),
///     other => println!("not now: {other:?}"),
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct ClaimRequest {
    pub(crate) address: Address,
    pub(crate) fingerprint: Option<Fingerprint>,
    pub(crate) fields: Fields,
    pub(crate) nonce: Option<Nonce>,
    pub(crate) lease: Option<Duration>,
    pub(crate) wait: Duration,
    pub(crate) first_sent: Option<LogTime>,
    /// Whether `first_sent` is set from the key when the claim is sent.
    pub(crate) is_dated_by_key: bool,
    pub(crate) label: Option<Label>,
    pub(crate) trace: Option<Trace>,
    pub(crate) value: Option<Money>,
    pub(crate) revision: Option<Revision>,
    /// Only with a nonce that this library drew, and a client with `not_after`.
    pub(crate) mark: bool,
    pub(crate) resumable: bool,
    pub(crate) dated: Option<Dated>,
    pub(crate) is_lasting: bool,
    pub(crate) holder: Option<HolderName>,
    pub(crate) flow: Option<FlowAsk>,
}

impl ClaimRequest {
    /// A claim on `address` without any optional field. If its lease lapses, the key is in doubt.
    #[must_use]
    pub fn new(address: Address) -> Self {
        Self {
            address,
            fingerprint: None,
            fields: Fields::default(),
            nonce: None,
            lease: None,
            wait: Duration::ZERO,
            first_sent: None,
            is_dated_by_key: false,
            label: None,
            trace: None,
            value: None,
            revision: None,
            mark: false,
            resumable: false,
            dated: None,
            is_lasting: false,
            holder: None,
            flow: None,
        }
    }

    /// The request's fingerprint, with or without digests of its fields.
    #[must_use]
    pub fn fingerprint(mut self, print: impl Into<Print>) -> Self {
        let Print { fingerprint, fields } = print.into().declared_exact();
        self.fingerprint = Some(fingerprint);
        self.fields = fields;
        self
    }

    /// The nonce that identifies the logical call, for a caller that keeps its own; random by default.
    #[must_use]
    pub fn nonce(mut self, nonce: Nonce) -> Self {
        self.nonce = Some(nonce);
        self
    }

    /// The requested lease; the policy's by default. The grant states the actual one.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.lease = Some(lease);
        self
    }

    /// How long to wait while another caller runs; zero by default. May exceed the 60 s that a node lets a call wait:
    /// the claim is resent until the time is over.
    #[must_use]
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// When this logical request was first sent, the same for every retry. It protects a retry whose record was forgotten
    /// or lost. The time is not checked: [`first_sent::checked`] does that.
    #[must_use]
    pub fn first_sent(mut self, time: LogTime) -> Self {
        (self.first_sent, self.is_dated_by_key) = (Some(time), false);
        self
    }

    /// Takes [that time](Self::first_sent) from the key instead. The claim is `invalid` unless the key is a UUID of
    /// version 7 or a ULID with a plausible time, and also if it has a revision.
    #[must_use]
    pub fn first_sent_from_key(mut self) -> Self {
        self.is_dated_by_key = true;
        self
    }

    /// The timestamp that a broker has for this request. If it is older than the cluster's memory and the key has no record,
    /// the key is in doubt.
    #[must_use]
    pub fn queued_at(mut self, time: LogTime) -> Self {
        self.dated = Some(Dated::Queued(time));
        self
    }

    /// Says that the holder sets the mark with [`Client::renew`] before any effect. If the lease lapses before that, the next
    /// caller takes over.
    #[must_use]
    pub fn manual_mark(mut self) -> Self {
        self.resumable = true;
        self
    }

    /// Free text for operators.
    #[must_use]
    pub fn label(mut self, label: Label) -> Self {
        self.label = Some(label);
        self
    }

    /// The caller's trace parent, which the record keeps. If it is a valid W3C `traceparent`, the claim is part of that
    /// trace.
    #[must_use]
    pub fn trace(mut self, trace: Trace) -> Self {
        self.trace = Some(trace);
        self
    }

    /// The value at stake.
    #[must_use]
    pub fn value(mut self, value: Money) -> Self {
        self.value = Some(value);
        self
    }

    /// The request under which the cache has its result. A revision has none: a later one ends its replays at any time.
    fn cached_forms(&self) -> Option<CachedRequest> {
        let types = self.fields.types().map(|field| field.digest);
        let fingerprint = self.fingerprint.filter(|_| self.revision.is_none())?;
        Some(CachedRequest { forms: Forms::of(fingerprint, &self.fields), types })
    }

    pub(crate) fn ask(&self, nonce: Nonce) -> ClaimAsk {
        let ms = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        ClaimAsk {
            address: self.address.clone(),
            fingerprint: self.fingerprint,
            fields: self.fields.clone(),
            nonce,
            lease_ms: self.lease.map(ms),
            wait_ms: ms(self.wait).min(hapax_core::limits::WAIT_MS),
            first_sent: self.first_sent,
            label: self.label.clone(),
            trace: self.trace.clone(),
            value: self.value,
            revision: self.revision,
            mark: self.mark,
            resumable: self.resumable,
            dated: self.dated,
            is_lasting: self.is_lasting,
            holder: self.holder.clone(),
            flow: self.flow,
        }
    }
}

/// Converts the protocol's own structure. Its wait may exceed the 60 s that a node lets a call wait.
impl From<ClaimAsk> for ClaimRequest {
    fn from(ask: ClaimAsk) -> Self {
        let ClaimAsk {
            address,
            fingerprint,
            fields,
            nonce,
            lease_ms,
            wait_ms,
            first_sent,
            label,
            trace,
            value,
            revision,
            mark,
            resumable,
            dated,
            is_lasting,
            holder,
            flow,
        } = ask;
        Self {
            address,
            fingerprint,
            fields,
            nonce: Some(nonce),
            lease: lease_ms.map(Duration::from_millis),
            wait: Duration::from_millis(wait_ms),
            first_sent,
            is_dated_by_key: false,
            label,
            trace,
            value,
            revision,
            mark,
            resumable,
            dated,
            is_lasting,
            holder,
            flow,
        }
    }
}

impl Client {
    /// Requests the right to run. A lost reply is recovered: every copy carries the same nonce.
    ///
    /// # Errors
    /// The error returned by the node, or a timeout error.
    pub async fn claim(&self, claim: ClaimRequest) -> Result<Replied<ClaimReply>, Error> {
        self.claim_reply(claim).await?.try_map(typed)
    }

    /// Claims until the wait is over, and returns the protocol's own reply.
    pub(crate) async fn claim_reply(&self, claim: ClaimRequest) -> Result<Replied<Reply>, Error> {
        self.claim_noting(claim, &mut false).await
    }

    /// The same; sets `in_doubt` if a copy was left without a definite answer.
    pub(crate) async fn claim_noting(
        &self,
        mut claim: ClaimRequest,
        in_doubt: &mut bool,
    ) -> Result<Replied<Reply>, Error> {
        #[cfg(feature = "tower")]
        crate::layer::note_claim();

        // All copies come from this process: a forked one must not be granted the same claim.
        let inner = self.inner();
        if claim.is_dated_by_key {
            let (key, has_revision) = (claim.address.key(), claim.revision.is_some());
            claim.first_sent = Some(first_sent::of_claimed_key(key, has_revision, inner.env.wall_ms())?);
        }
        let sent = inner.env.now();
        if let Some((replayed, witness)) = inner.cache.get(&claim.address, claim.cached_forms(), sent) {
            inner.counts.cached.fetch_add(1, Ordering::Relaxed);
            return Ok(Replied { reply: Reply::Replayed(replayed), witness, cached: true, sent });
        }
        let nonce = claim.nonce.map_or_else(|| inner.env.nonce(), Ok)?;
        let ask = Ask::Claim(claim.ask(nonce));
        let until = self.until(sent, claim.wait);
        loop {
            let asked = inner.env.now();
            let answer = inner.call(self.request(ask.clone()), until, in_doubt).await?;
            let reply = answer.reply;
            let left =
                until.wait.map_or(Duration::ZERO, |wait| wait.saturating_duration_since(inner.env.now()));
            if let Reply::InFlight(running) = &reply
                && !left.is_zero()
            {
                let pause = Duration::from_millis(running.retry_after_ms);
                env::sleep(pause.clamp(IN_FLIGHT_BACKOFF.0, IN_FLIGHT_BACKOFF.1).min(left)).await;
                continue;
            }
            self.keep(&claim, &reply, answer.witness, asked);
            return Ok(Replied { reply, witness: answer.witness, cached: false, sent });
        }
    }

    fn keep(&self, claim: &ClaimRequest, reply: &Reply, witness: Option<Witness>, asked: Instant) {
        if let Reply::Replayed(replayed) = reply {
            let wall_ms = self.inner().env.wall_ms();
            self.inner().cache.put(&claim.address, claim.cached_forms(), replayed, witness, asked, wall_ms);
        }
    }
}
