//! Operations that a node forwards to the leader for clients that do not know it.

use super::body::{Body, body};
use crate::client::{Call, Malformed, put_call, take_call};
use crate::codec::{BodyReader, BodyWriter, fields};
use crate::kind;
use crate::limits::CALLS;
use bincode::error::{DecodeError, EncodeError};
use core::net::{IpAddr, Ipv6Addr};
use hapax_core::{Answer, Principal};

/// Operations for the leader; at most 1024.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forward {
    /// How often they have been forwarded before: 0. A node forwards only calls from clients; calls that were already
    /// forwarded are answered `not_leader` instead.
    pub hops: u32,
    /// The well-formed operations.
    pub calls: Vec<Forwarded>,
    /// The malformed ones; never sent.
    pub malformed: Vec<Malformed>,
}

/// One operation and the client that sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forwarded {
    /// The operation; its id is unique within the request.
    pub call: Call,
    /// The client, as authenticated by the forwarding node.
    pub principal: Principal,
    /// The client's address, as 16 bytes after the principal.
    pub from: Option<IpAddr>,
    /// The `tracestate` of its request, after `from` and only with it.
    pub trace_state: Option<String>,
}

impl Body for Forward {
    const KIND: u8 = kind::FORWARD;

    fn put_body(&self, body: &mut BodyWriter<'_>) -> Result<(), EncodeError> {
        if self.calls.len() > CALLS {
            return Err(EncodeError::Other("calls"));
        }
        body.u32(self.hops)?;
        self.calls.iter().try_for_each(|Forwarded { call, principal, from, trace_state }| {
            let from = from.map(|from| match from {
                IpAddr::V4(from) => from.to_ipv6_mapped().octets(),
                IpAddr::V6(from) => from.octets(),
            });
            body.section(|section| {
                section.value(principal)?;
                let Some(from) = from else { return Ok(()) };
                section.value(&from)?;
                trace_state.as_ref().map_or(Ok(()), |state| section.value(state))
            })?;
            put_call(body, call.id, call.deadline_ms, &call.request, call.trace)
        })
    }

    fn take_body(body: &mut BodyReader) -> Result<Self, DecodeError> {
        let mut taken = Self { hops: body.u32()?, ..Self::default() };
        while !body.is_empty() {
            if taken.calls.len() + taken.malformed.len() == CALLS {
                return Err(DecodeError::Other("calls"));
            }
            let mut client = body.section()?;
            let principal = client.value()?;
            let from: Option<[u8; 16]> = if client.is_empty() { None } else { Some(client.value()?) };
            let trace_state = if client.is_empty() { None } else { Some(client.whole()?) };
            let from = from.map(|from| Ipv6Addr::from(from).to_canonical());
            match take_call(body.section()?)? {
                Ok(call) => taken.calls.push(Forwarded { call, principal, from, trace_state }),
                Err(malformed) => taken.malformed.push(malformed),
            }
        }
        Ok(taken)
    }
}

/// Withdraws operations of the [`Forward`] with the same request id, because their callers no longer wait: a claim
/// delayed by `wait` must not be granted. They are still answered; an unknown request or id is ignored. It has no
/// reply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForwardCancel {
    /// Their ids; at most 1024.
    pub ids: Vec<u64>,
}
fields!(ForwardCancel { ids: CALLS });
body!(ForwardCancel, FORWARD_CANCEL);

/// Answers to a [`Forward`]: one or more frames until all its calls are answered, so that a waiting claim does not
/// delay the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForwardReplies {
    /// The answers, in any order; at most 1024.
    pub answers: Vec<ForwardedAnswer>,
}

/// The answer to one forwarded operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedAnswer {
    /// The call's id.
    pub id: u64,
    /// The reply and its witness.
    pub answer: Answer,
}

impl Body for ForwardReplies {
    const KIND: u8 = kind::FORWARD_REPLIES;

    fn put_body(&self, body: &mut BodyWriter<'_>) -> Result<(), EncodeError> {
        if self.answers.len() > CALLS {
            return Err(EncodeError::Other("answers"));
        }
        self.answers.iter().try_for_each(|ForwardedAnswer { id, answer }| {
            body.section(|section| {
                section.u64(*id)?;
                section.value(answer)
            })
        })
    }

    fn take_body(body: &mut BodyReader) -> Result<Self, DecodeError> {
        let mut answers = Vec::new();
        while !body.is_empty() {
            if answers.len() == CALLS {
                return Err(DecodeError::Other("answers"));
            }
            let mut section = body.section()?;
            answers.push(ForwardedAnswer { id: section.u64()?, answer: section.whole()? });
        }
        Ok(Self { answers })
    }
}
