//! Operations sent to a node.

use crate::codec::{BodyReader, BodyWriter};
use crate::fault::{EncodeFault, field_at_fault, invalid};
use crate::frame;
use crate::kind;
use crate::limits::{CALLS, CLIENT_FRAME_BYTES};
use crate::message::Message;
use bincode::error::{DecodeError, EncodeError};
use bytes::BytesMut;
use hapax_core::{Refusal, Request, TraceParent};

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Unique among the calls and requests in flight on its connection; not 0.
    pub id: u64,
    /// How long the caller still waits for the answer, ms, from when the call arrives.
    pub deadline_ms: u32,
    /// The request.
    pub request: Request,
    /// The caller's trace.
    pub trace: Option<TraceParent>,
}

/// A call whose request was malformed. It is answered with the refusal, and the connection stays open. Only ever
/// received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed {
    /// The call's id.
    pub id: u64,
    /// `invalid{field}`, definite.
    pub refusal: Refusal,
}

/// Up to 1024 operations in one frame, in the order in which they take effect.
///
/// Each call has a section of its own (`length: u32, id: u64, deadline_ms: u32, request`, and the 25 bytes of its trace
/// if it has one), so a malformed one affects neither its neighbours nor the connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Calls {
    /// The well-formed calls.
    pub calls: Vec<Call>,
    /// The malformed calls; never sent.
    pub malformed: Vec<Malformed>,
}

impl Message for Calls {
    const KIND: u8 = kind::CALLS;
    const LIMIT_BYTES: usize = CLIENT_FRAME_BYTES;

    fn put_body(&self, body: &mut BodyWriter<'_>) -> Result<(), EncodeError> {
        if self.calls.len() > CALLS {
            return Err(EncodeError::Other("calls"));
        }
        self.calls
            .iter()
            .try_for_each(|call| put_call(body, call.id, call.deadline_ms, &call.request, call.trace))
    }

    fn take_body(body: &mut BodyReader) -> Result<Self, DecodeError> {
        let mut taken = Self::default();
        while !body.is_empty() {
            if taken.calls.len() + taken.malformed.len() == CALLS {
                return Err(DecodeError::Other("calls"));
            }
            match take_call(body.section()?)? {
                Ok(call) => taken.calls.push(call),
                Err(malformed) => taken.malformed.push(malformed),
            }
        }
        Ok(taken)
    }
}

/// Writes one call's section.
pub(crate) fn put_call(
    body: &mut BodyWriter<'_>,
    id: u64,
    deadline_ms: u32,
    request: &Request,
    trace: Option<TraceParent>,
) -> Result<(), EncodeError> {
    body.section(|section| {
        section.u64(id)?;
        section.u32(deadline_ms)?;
        section.value(request)?;
        trace.map_or(Ok(()), |trace| section.value(&trace.to_bytes()))
    })
}

/// Reads one call from its section; the outer error means that the section's header is incomplete.
pub(crate) fn take_call(mut section: BodyReader) -> Result<Result<Call, Malformed>, DecodeError> {
    let id = section.u64()?;
    let deadline_ms = section.u32()?;
    Ok(match take_request(section) {
        Ok((request, trace)) => Ok(Call { id, deadline_ms, request, trace }),
        Err(error) => {
            let field = field_at_fault(&error, "request");
            Err(Malformed { id, refusal: invalid(field, format!("invalid {field}")) })
        }
    })
}

/// Reads the rest of a call's section. A trace with an id of zero counts as none.
fn take_request(mut section: BodyReader) -> Result<(Request, Option<TraceParent>), DecodeError> {
    let request = section.value()?;
    if section.is_empty() {
        return Ok((request, None));
    }
    let trace = section.whole().map_err(|_| DecodeError::Other("request"))?;
    Ok((request, TraceParent::from_bytes(&trace)))
}

/// The result of adding a call to a [`CallsFrame`].
#[derive(Debug)]
pub enum Push {
    /// The call was added.
    Taken,
    /// The frame is full: finish it, start another, and add the call there.
    Full,
    /// The call fits into no frame. The frame is unchanged.
    Refused(EncodeFault),
}

/// A frame of calls, encoded in place from borrowed requests while a connection's writer drains its queue. Dropping it
/// unfinished removes it from the buffer.
#[derive(Debug)]
pub struct CallsFrame<'a> {
    out: &'a mut BytesMut,
    at: usize,
    calls: usize,
}

impl<'a> CallsFrame<'a> {
    /// Starts a frame at the end of `out`.
    pub fn start(out: &'a mut BytesMut) -> Self {
        let at = frame::start(out);
        Self { out, at, calls: 0 }
    }

    /// The number of calls in the frame.
    #[must_use]
    pub fn len(&self) -> usize {
        self.calls
    }

    /// Whether the frame has no calls.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.calls == 0
    }

    /// Adds a call.
    pub fn push(&mut self, id: u64, deadline_ms: u32, request: &Request) -> Push {
        self.push_traced(id, deadline_ms, request, None)
    }

    /// Adds a call with its caller's trace.
    pub fn push_traced(
        &mut self,
        id: u64,
        deadline_ms: u32,
        request: &Request,
        trace: Option<TraceParent>,
    ) -> Push {
        if self.calls == CALLS {
            return Push::Full;
        }
        let before = self.out.len();
        let end = self.at + CLIENT_FRAME_BYTES;
        let Err(error) = put_call(&mut BodyWriter::new(self.out, end), id, deadline_ms, request, trace)
        else {
            self.calls += 1;
            return Push::Taken;
        };
        self.out.truncate(before);
        match EncodeFault::new(kind::CALLS, CLIENT_FRAME_BYTES, &error) {
            EncodeFault::TooLarge { .. } if self.calls > 0 => Push::Full,
            fault => Push::Refused(fault),
        }
    }

    /// Finishes the frame; an empty one leaves nothing in the buffer. Returns the number of calls.
    pub fn finish(mut self) -> usize {
        let calls = std::mem::take(&mut self.calls);
        if calls > 0 {
            frame::finish(self.out, self.at, kind::CALLS);
            self.at = self.out.len();
        }
        calls
    }
}

impl Drop for CallsFrame<'_> {
    fn drop(&mut self) {
        // After `finish`, `at` is the end of the buffer, and nothing is removed.
        self.out.truncate(self.at);
    }
}
