//! From an import as it was sent to what histories hold.

use super::translate::{class, outcome, revisions};
use crate::workload::payload::{address_name, fingerprint_of, some_payload};
use hapax_checker::history::{self as to, Name};
use hapax_core::portable::{PortableRequest, PortableState};
use hapax_core::request::ImportAsk;

pub(super) fn import(ask: &ImportAsk) -> to::Import {
    let record = &ask.record;
    to::Import {
        address: address_name(&ask.address),
        state: state(&record.state),
        at_ms: record.state.since().0,
        request: match record.request {
            PortableRequest::Known(forms) => to::Request::Known(fingerprint_of(&forms.fingerprint)),
            PortableRequest::Unknown => to::Request::Unknown,
            PortableRequest::Any => to::Request::Any,
        },
        revisions: record.revisions.map(revisions),
        label: record.label.as_ref().map(|label| Name::from(label.as_str())),
        remember_ms: ask.remember_ms,
        dry_run: ask.dry_run,
    }
}

fn state(state: &PortableState) -> to::Imported {
    match state {
        PortableState::Completed(it) => to::Imported::Completed {
            outcome: outcome(&it.outcome),
            expires_at_ms: it.expires_at.map(|time| time.0),
            forgotten_at_ms: it.forgotten_at.map(|time| time.0),
        },
        PortableState::Spent(it) => to::Imported::Spent {
            class: it.class.map(class),
            forgotten_at_ms: it.forgotten_at.map(|time| time.0),
        },
        PortableState::InDoubt(it) => {
            to::Imported::InDoubt { checkpoint: some_payload(it.checkpoint.as_slice()) }
        }
        PortableState::Flow(_) => unreachable!("the load imports no flow"),
        PortableState::Open(it) => to::Imported::Open { is_void: it.is_void, until_ms: it.until.0 },
    }
}
