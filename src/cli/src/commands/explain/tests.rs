use super::text::sheet;
use crate::render::sheet::checks::{hostile, plain, unwrapped};
use hapax_core::outcome::OutcomeClass;
use hapax_core::revision::Revisions;
use hapax_core::view::{View, ViewDetail};
use hapax_core::{Address, Label, LogTime, Money, StateKind, Token};
use hapax_server::telemetry::report::{AnswerLine, Explanation, Missing, Reach};

const NOW_MS: u64 = 1_795_500_428_009;
const HOUR_AGO_MS: u64 = NOW_MS - 3_600_000;

fn address() -> Address {
    hapax_client::address("acme", "payments.charge", "order-991").unwrap()
}

fn view(state: StateKind, attempt: u32, label: &str) -> View {
    let detail = ViewDetail {
        release_reason: None,
        outcome: None,
        checkpoint: Default::default(),
        label: Some(Label::new(label).unwrap()),
        first_trace: None,
        value: Some(Money::new(1234, *b"EUR").unwrap()),
        resolution: None,
        flow: None,
        holder: None,
    };
    View {
        state,
        token: Token::from(7),
        attempt,
        since: Some(LogTime(HOUR_AGO_MS)),
        until: None,
        marked: false,
        class: (state == StateKind::Completed).then_some(OutcomeClass::Success),
        detail: Some(detail),
        imported: false,
        revisions: None,
    }
}

fn line(at_ms: u64, count: u64, reply: &str, detail: &str) -> AnswerLine {
    AnswerLine {
        node: "node-1".to_owned(),
        at_ms,
        until_ms: at_ms.saturating_add(2000),
        count,
        index: Some(1),
        verb: "claim".to_owned(),
        reply: reply.to_owned(),
        detail: detail.to_owned(),
        client: "web-3".to_owned(),
        from: Some("10.0.3.9".to_owned()),
        trace: None,
        pair: None,
        key: None,
    }
}

fn of(lines: Vec<AnswerLine>) -> Explanation {
    Explanation { lines, ..Explanation::default() }
}

#[test]
fn the_record_adds_its_grant_and_its_end_and_invents_no_time() {
    let reach = |node: &str, since_ms| Reach { node: node.to_owned(), since_ms, gaps: Vec::new() };
    let explanation = Explanation {
        lines: vec![
            line(HOUR_AGO_MS - 3000, 14, "in_flight", ""),
            line(HOUR_AGO_MS + 5000, 1, "mismatch", "amount differs"),
        ],
        reach: vec![reach("node-1", Some(NOW_MS - 3 * 86_400_000)), reach("node-2", None)],
        missing: vec![Missing { node: "node-3".to_owned(), why: "is silent".to_owned() }],
    };
    assert_eq!(
        plain(&sheet(&address(), Ok(&view(StateKind::Completed, 1, "cart 5")), &explanation, NOW_MS)),
        "\
completed 1h ago: success, 12.34 EUR, attempt 1
  token       7
  label       cart 5

TIME (UTC)    VERB       REPLY      CLIENT          DETAIL
-             claim      granted    (record)        attempt 1
05:07:05.009  claim ×14  in flight  web-3 10.0.3.9  until 05:07:07
05:07:08.009  complete   success    (record)
05:07:13.009  claim      mismatch   web-3 10.0.3.9  amount differs

reaches back to 2026-11-21 06:07:08 UTC (3d)
node-2 keeps no lines
node-3 is silent: its lines are missing
"
    );
}

#[test]
fn a_running_claim_has_the_time_of_its_grant_and_a_takeover_is_shown_once() {
    let first = unwrapped(&sheet(&address(), Ok(&view(StateKind::Claimed, 1, "a")), &of(vec![]), NOW_MS));
    assert!(
        first.contains("DETAIL 05:07:08.009 claim granted (record) attempt 1 found no replay"),
        "{first}"
    );
    let lines = of(vec![line(HOUR_AGO_MS, 1, "granted", "takeover")]);
    let second = unwrapped(&sheet(&address(), Ok(&view(StateKind::Claimed, 2, "a")), &lines, NOW_MS));
    assert!(
        second.ends_with(
            "- claim granted (record) attempt 1 05:07:08.009 claim granted web-3 10.0.3.9 takeover"
        )
    );
}

#[test]
fn the_lines_are_shown_without_a_record() {
    let text =
        unwrapped(&sheet(&address(), Err("no quorum"), &of(vec![line(NOW_MS, 1, "replayed", "")]), NOW_MS));
    assert!(text.starts_with("the record could not be read: no quorum") && text.contains("claim replayed"));
    let text = plain(&sheet(&address(), Ok(&View::absent()), &of(vec![]), NOW_MS));
    assert!(text.starts_with("absent: no record of order-991 in operation payments.charge of tenant acme\n"));
}

#[test]
fn hostile_texts_and_extreme_figures_fit() {
    let line = AnswerLine {
        client: hostile(),
        trace: Some(hostile()),
        ..line(u64::MAX, u64::MAX, "error", &hostile())
    };
    let view = view(StateKind::InDoubt, u32::MAX, "\u{202e}gnp.exe");
    let text = plain(&sheet(&address(), Ok(&view), &of(vec![line]), NOW_MS));
    assert!(text.starts_with("in doubt for 1h: 12.34 EUR") && text.contains("\\u202egnp.exe"), "{text}");
}

#[test]
fn a_record_with_revisions_shows_its_numbers_and_each_grant_once() {
    let revisions = Some(Revisions { last: 9, current: Some(9), floor: Some(7) });
    let view = View { revisions, ..view(StateKind::Completed, 1, "a") };
    let mut lines = vec![line(HOUR_AGO_MS - 3000, 1, "granted", "revision 7: attempt 1")];
    let text = unwrapped(&sheet(&address(), Ok(&view), &of(lines.clone()), NOW_MS));
    assert!(text.contains("revision last 9, current 9, floor 7"), "{text}");
    assert!(text.contains("revision 7: attempt 1 - claim granted (record) revision 9: attempt 1"), "{text}");
    lines.push(line(HOUR_AGO_MS - 2000, 1, "granted", "revision 9, expecting 7: attempt 1 (follows 7)"));
    let text = unwrapped(&sheet(&address(), Ok(&view), &of(lines), NOW_MS));
    assert_eq!(text.matches("claim granted").count(), 2, "{text}");
}

#[test]
fn an_imported_record_has_no_grant_and_its_import_once() {
    let view = View { imported: true, ..view(StateKind::Completed, 1, "a") };
    let import = AnswerLine { verb: "import".to_owned(), ..line(NOW_MS, 1, "imported", "") };
    for lines in [vec![], vec![import]] {
        let text = unwrapped(&sheet(&address(), Ok(&view), &of(lines), NOW_MS));
        assert!(text.starts_with("completed 1h ago: success, 12.34 EUR, imported"), "{text}");
        assert!(text.contains("05:07:08.009 - success (record) ran before the import"), "{text}");
        assert_eq!((text.matches("import imported").count(), text.contains("granted")), (1, false), "{text}");
    }
}
