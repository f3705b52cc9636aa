//! release by nonce: the caller of a marking claim never saw its grant, and has given up.
//!
//! Only a first attempt is marked by its claim, so the caller vouches for the whole incarnation. A grant that was renewed has
//! been seen, and cannot be given up.

use crate::bytes::Blob;
use crate::nonce::Nonce;
use crate::record::{Open, OpenCause, State};
use crate::reply::Reply;
use crate::transition::{Transition, VerbInput};

pub(crate) fn apply(nonce: Nonce, input: &VerbInput<'_>) -> Transition {
    match input.found {
        Some(record)
            if record.may_give_up && record.nonce == nonce && record.principal == *input.principal =>
        {
            let (since, checkpoint) = (input.now(), Blob::default());
            let open = Open { cause: OpenCause::Vouched, since, checkpoint, marked: false };
            Transition::put(Reply::Released, record.with_state(State::Open(open)))
        }
        _ => Transition::keep(Reply::Fenced),
    }
}
