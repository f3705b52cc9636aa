//! One of each reply.

use super::*;

/// What version 1 does not know.
pub(crate) fn newer_replies() -> Vec<(&'static str, Reply)> {
    let Outcome { class, result, metadata } = omitted();
    let replayed = Reply::Replayed(Replayed { class, result, metadata, ..replayed() });
    let mut view = view();
    let detail = view.detail.take();
    view.detail = detail.map(|detail| ViewDetail { outcome: Some(omitted()), ..detail });
    vec![
        ("replayed_omitted", replayed.clone()),
        ("state_omitted", Reply::State(Box::new(view))),
        ("granted_omitted", Reply::Granted(Granted { shadow_of: Some(Box::new(replayed)), ..granted() })),
    ]
}

pub(crate) fn answer(reply: Reply) -> hapax_core::Answer {
    let witness = Witness {
        shard: 3,
        index: 900,
        position: 2,
        time: LogTime(1_795_000_000_000),
        basis: hapax_core::Basis::Applied,
    };
    hapax_core::Answer { reply, witness: Some(witness) }
}

pub(crate) fn granted() -> Granted {
    Granted {
        token: token(),
        attempt: 2,
        lease_ms: 30_000,
        lease_left_ms: 29_000,
        checkpoint: Some("step 2".into()),
        takeover: true,
        prior_mark: true,
        recovered: false,
        shadow_of: Some(Box::new(Reply::TooOld)),
        previous: None,
        marked: false,
        flow: None,
    }
}

fn replayed() -> Replayed {
    Replayed {
        class: OutcomeClass::Success,
        result: "receipt".into(),
        metadata: metadata(),
        completed_at: LogTime(1_795_000_000_000),
        expires_at: LogTime(1_795_086_400_000),
        attempt: 2,
        first_trace: Some(Trace::new("00-4bf9-00f0-01").unwrap()),
    }
}

pub(crate) fn view() -> View {
    View {
        state: StateKind::Completed,
        token: token(),
        attempt: 2,
        since: Some(LogTime(1_795_000_000_000)),
        until: Some(LogTime(1_795_086_400_000)),
        marked: false,
        class: Some(OutcomeClass::Success),
        detail: Some(ViewDetail {
            release_reason: None,
            outcome: Some(outcome()),
            checkpoint: Blob::default(),
            label: Some(Label::new("checkout").unwrap()),
            first_trace: None,
            value: Some(Money::new(1_234, *b"EUR").unwrap()),
            resolution: Some(Resolution {
                token: token(),
                verdict_digest: [0xd2; 16],
                at: LogTime(1_795_000_000_000),
                principal: Principal::new("alice").unwrap(),
                reason: reason(),
            }),
            flow: None,
            holder: None,
        }),
        imported: false,
        revisions: None,
    }
}

/// The smallest row of a listing.
pub(crate) fn bare_row() -> Row {
    let view = View {
        state: StateKind::Absent,
        token: Token::NONE,
        attempt: 0,
        since: None,
        until: None,
        marked: false,
        class: None,
        detail: None,
        imported: false,
        revisions: None,
    };
    let tenant = Tenant::new("a").unwrap();
    let operation = Operation::new("b").unwrap();
    Row { address: Address::new(&tenant, &operation, &Key::new("c").unwrap()), view }
}

pub(crate) fn replies() -> Vec<Reply> {
    let time = LogTime(1_795_000_000_000);
    vec![
        Reply::Granted(granted()),
        Reply::InFlight(InFlight {
            attempt: 1,
            lease_left_ms: 900,
            retry_after_ms: 300,
            revision: None,
            flow: None,
        }),
        Reply::Mismatch(Mismatch { algorithm: false, fields: vec!["amount".into()], revision: false }),
        Reply::Ended(Ended::Lapsed),
        Reply::InDoubt(InDoubtReply {
            token: token(),
            attempt: 1,
            since: time,
            checkpoint: "step 2".into(),
            revision: None,
            flow: None,
        }),
        Reply::Replayed(replayed()),
        Reply::Spent(SpentReply { class: Some(OutcomeClass::Error), completed_at: time }),
        Reply::TooOld,
        Reply::Renewed(Renewed { deadline: time, lease_left_ms: 30_000, marked: true }),
        Reply::Completed(CompletedReply { late: true, expires_at: time }),
        Reply::AlreadyCompleted,
        Reply::Conflict,
        Reply::Released,
        Reply::Resolved,
        Reply::NotInDoubt,
        Reply::Fenced,
        Reply::Ignored,
        Reply::Forgotten,
        Reply::Changed,
        Reply::State(Box::new(view())),
        Reply::Page(Page { rows: vec![bare_row()], next: Some(address()) }),
        Reply::Error(refusal()),
    ]
}
