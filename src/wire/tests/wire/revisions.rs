//! The samples of revisions, imports, exports and marking claims.

use crate::samples::{address, claim_ask, granted, outcome, view};
use hapax_core::portable::{
    ExportPage, PortableCompleted, PortableDoubt, PortableOpen, PortableRequest, PortableSpent, PortableState,
};
use hapax_core::reply::{Exists, Granted, InDoubtReply, InFlight, Mismatch, RevisionConflict, Superseded};
use hapax_core::request::{ClaimAsk, ExportAsk, GiveUpAsk, ImportAsk, ListAsk};
use hapax_core::{
    Ask, Fingerprint, Forms, Label, LogTime, Money, OutcomeClass, Portable, Reply, Revision, Revisions,
    StateKind, Token, View,
};

const AT: LogTime = LogTime(1_800_000_000_000);
const REVISIONS: Revisions = Revisions { last: Revision::MAX, current: Some(7), floor: Some(300) };

pub(crate) fn asks() -> Vec<(&'static str, Ask)> {
    let import =
        ImportAsk { address: address(), record: records().remove(0), remember_ms: Some(9), dry_run: true };
    vec![
        ("claim_revision", Ask::Claim(ClaimAsk { revision: Revision::new(8, Some(0)).ok(), ..claim_ask() })),
        ("claim_mark", Ask::Claim(ClaimAsk { mark: true, ..claim_ask() })),
        (
            "claim_mark_revision",
            Ask::Claim(ClaimAsk { mark: true, revision: Revision::new(8, None).ok(), ..claim_ask() }),
        ),
        ("give_up", Ask::GiveUp(GiveUpAsk { address: address(), nonce: claim_ask().nonce })),
        ("import", Ask::Import(import)),
        ("export", Ask::Export(ExportAsk { list: ListAsk::of_all_tenants(3), since: Some(AT) })),
    ]
}

pub(crate) fn replies() -> Vec<(&'static str, Reply)> {
    let in_flight =
        InFlight { attempt: 1, lease_left_ms: 900, retry_after_ms: 100, revision: Some(0), flow: None };
    let doubt = InDoubtReply {
        token: Token::from(9),
        attempt: 1,
        since: AT,
        checkpoint: "".into(),
        revision: Some(8),
        flow: None,
    };
    let rows = records().into_iter().map(|record| (address(), record)).collect();
    vec![
        ("granted_previous", Reply::Granted(Granted { previous: Some(0), ..granted() })),
        ("granted_marked", Reply::Granted(Granted { marked: true, previous: Some(3), ..granted() })),
        ("in_flight_revision", Reply::InFlight(in_flight)),
        ("in_doubt_revision", Reply::InDoubt(doubt)),
        ("mismatch_revision", mismatch(true)),
        ("state_revisions", Reply::State(Box::new(revised()))),
        ("superseded", Reply::Superseded(Superseded { current: Some(7) })),
        ("revision_conflict", Reply::RevisionConflict(RevisionConflict { current: 7 })),
        ("imported", Reply::Imported(StateKind::Spent)),
        ("exists", Reply::Exists(Exists { state: StateKind::Completed, same: true })),
        ("exported", Reply::Exported(ExportPage { rows, next: Some(address()) })),
    ]
}

fn records() -> Vec<Portable> {
    let known = PortableRequest::Known(Forms { fingerprint: Fingerprint::EMPTY, exact: Some([5; 16]) });
    let (expires_at, forgotten_at) = (Some(AT.after(1)), Some(AT.after(2)));
    let class = Some(OutcomeClass::Rejected);
    let (label, value) = (Label::new("old").ok(), Money::new(1234, *b"EUR").ok());
    [
        (
            PortableState::Completed(PortableCompleted {
                outcome: outcome(),
                at: AT,
                expires_at,
                forgotten_at,
            }),
            known,
        ),
        (PortableState::Spent(PortableSpent { class, at: AT, forgotten_at }), PortableRequest::Unknown),
        (
            PortableState::InDoubt(PortableDoubt { since: AT, checkpoint: "half".into() }),
            PortableRequest::Any,
        ),
        (
            PortableState::Open(PortableOpen {
                since: AT,
                until: AT.after(3),
                is_void: true,
                is_marked: true,
                checkpoint: b"half".to_vec().into(),
            }),
            known,
        ),
    ]
    .map(|(state, request)| Portable {
        state,
        request,
        revisions: Some(REVISIONS),
        label: label.clone(),
        value,
    })
    .into()
}

fn mismatch(revision: bool) -> Reply {
    Reply::Mismatch(Mismatch { algorithm: false, fields: Vec::new(), revision })
}

fn revised() -> View {
    View { revisions: Some(REVISIONS), imported: true, ..view() }
}
