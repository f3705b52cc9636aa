//! Histories that the judge must reject, each beside one that it must accept.

use super::*;

fn span(from_ms: u64, to_ms: u64) -> Span {
    Span { from_ms, to_ms }
}

/// The facts of one key, 10 ms apart, and its record in both regions.
fn told(kind: Kind, facts: &[Fact], stored: &Stored) -> History {
    let key = (kind, 1);
    let event = |(at, fact): (u64, &Fact)| Event {
        key,
        revision: (kind == Kind::Entity).then_some(5),
        span: span(at * 10, at * 10 + 1),
        fact: fact.clone(),
    };
    let listed = stored.losers.iter().map(|_| key).collect();
    let ending = Ending { records: [(key, stored.clone())].into(), listed, ..Ending::default() };
    let events = (0..).zip(facts).map(event).collect();
    History { events, endings: [ending.clone(), ending], ..History::default() }
}

fn with_gap(history: History) -> History {
    History { gaps: vec![span(5, 100)], accepted_ms: Some(5), ..history }
}

fn kept(result: &str) -> Stored {
    Stored { result: Some(result.into()), ..Stored::default() }
}

fn broken(history: &History) -> String {
    judge(history).iter().map(|text| &text[..2]).collect()
}

#[test]
fn two_homes_at_once_break_r1() {
    let mut history = told(Kind::Dated, &[], &Stored::default());
    history.turns.insert(1, Turn { region: 0, floor: 0, open: span(0, 50), gap: None });
    history.turns.insert(2, Turn { region: 1, floor: 100, open: span(51, 90), gap: None });
    assert_eq!(broken(&history), "");
    history.turns.insert(2, Turn { region: 1, floor: 100, open: span(49, 90), gap: None });
    assert_eq!(broken(&history), "R1");
}

#[test]
fn a_token_that_falls_breaks_r2_and_below_a_floor_r1() {
    let grants = |a, b| told(Kind::Dated, &[Fact::Granted(a), Fact::Granted(b)], &Stored::default());
    assert_eq!(broken(&grants(7, 107)), "");
    assert_eq!(broken(&grants(7, 7)), "R2");
    let mut history = grants(107, 7);
    history.events[1].key.1 = 2;
    assert_eq!(broken(&history), "");
    history.turns.insert(2, Turn { region: 1, floor: 100, open: span(0, 90), gap: None });
    assert_eq!(broken(&history), "R1");
}

#[test]
fn a_second_run_needs_an_accepted_gap_no_first_sent_and_a_listed_conflict() {
    let (twice, conflict) = ([Fact::Ran, Fact::Ran], Stored { losers: vec![None], ..Stored::default() });
    let mut listed = with_gap(told(Kind::Undated, &twice, &conflict));
    assert_eq!(broken(&listed), "");
    for accepted_ms in [None, Some(50)] {
        assert_eq!(broken(&History { accepted_ms, ..listed.clone() }), "R4");
    }
    listed.endings[1].listed.clear();
    assert_eq!(broken(&listed), "R6");
    assert_eq!(broken(&told(Kind::Undated, &twice, &conflict)), "R3");
    assert_eq!(broken(&with_gap(told(Kind::Dated, &twice, &conflict))), "R4");
    assert_eq!(broken(&with_gap(told(Kind::Undated, &twice, &Stored::default()))), "R6");
    assert_eq!(broken(&with_gap(told(Kind::Undated, &[Fact::Ran, Fact::Ran, Fact::Ran], &conflict))), "R6");
    let reset = [Fact::Ran, Fact::Resetting, Fact::Ran, Fact::Ran];
    assert_eq!([3, 4].map(|facts| broken(&told(Kind::Private, &reset[..facts], &conflict))), ["", "R3"]);
    let acknowledged =
        |kind| History { settled: [((kind, 1), 7)].into(), ..told(kind, &twice, &Stored::default()) };
    assert_eq!(broken(&acknowledged(Kind::Watched)), "R3");
    assert_eq!([Kind::Watched, Kind::Entity].map(|kind| broken(&with_gap(acknowledged(kind)))), ["", "R4"]);
}

#[test]
fn an_outcome_is_refused_only_after_its_claim_has_ended() {
    let refused = |last| told(Kind::Dated, &[Fact::Granted(7), last, Fact::Refused(7)], &Stored::default());
    assert_eq!(
        [Fact::Granted(9), Fact::Deciding(7), Fact::Ran].map(|it| broken(&refused(it))),
        ["", "R6", "R6"]
    );
}

#[test]
fn a_doubt_from_before_an_open_gap_is_no_older_than_its_end() {
    let doubted = |token, since_ms| {
        let mut history =
            told(Kind::Dated, &[Fact::Ran, Fact::Doubted { token, since_ms }], &Stored::default());
        history
            .turns
            .insert(2, Turn { region: 1, floor: 100, open: span(5, 90), gap: Some((span(5, 90), 50)) });
        broken(&history)
    };
    assert_eq!([doubted(7, 49), doubted(7, 50), doubted(107, 49)], ["R4", "", ""]);
}

#[test]
fn a_standby_that_invents_an_answer_or_a_change_breaks_r5() {
    let mut changed = told(Kind::Dated, &[], &kept("a"));
    changed.endings[1].changed_as_standby.insert((Kind::Dated, 1));
    assert_eq!(broken(&changed), "R5");
    let (sent, replay) = (Fact::Completing("a".into()), Fact::ReplayedStale("a".into()));
    assert_eq!(broken(&told(Kind::Dated, &[sent.clone(), replay.clone()], &kept("a"))), "");
    assert_eq!(broken(&told(Kind::Dated, &[replay, sent], &kept("a"))), "R5");
    assert_eq!(broken(&told(Kind::Dated, &[Fact::Stale("granted".into())], &kept("a"))), "R5");
}

#[test]
fn a_lost_result_a_fallen_revision_a_difference_and_a_placeholder_break_r6() {
    let acknowledged = [Fact::Granted(1), Fact::Granted(2), Fact::Acknowledged("a".into())];
    let mut history =
        told(Kind::Undated, &acknowledged, &Stored { losers: vec![Some("a".into())], ..kept("b") });
    assert_eq!(broken(&history), "");
    history.endings[1].records.clear();
    assert_eq!(broken(&history), "R6");
    assert_eq!(broken(&told(Kind::Undated, &acknowledged, &kept("b"))), "R6");
    let at = |current| told(Kind::Entity, &acknowledged, &Stored { current: Some(current), ..kept("b") });
    assert_eq!([broken(&at(6)), broken(&at(4))], ["", "R6"]);
    assert_eq!(broken(&told(Kind::Dated, &[], &Stored { is_placeholder: true, ..Stored::default() })), "R6");
}

#[test]
fn a_forgotten_result_that_comes_back_breaks_r7() {
    let facts = [Fact::Completing("a".into()), Fact::Forgetting("a".into()), Fact::Forgotten("a".into())];
    assert_eq!(broken(&told(Kind::Private, &facts, &Stored::default())), "");
    assert_eq!(broken(&with_gap(told(Kind::Private, &facts, &kept("a")))), "R7");
    let mut reset = with_gap(told(Kind::Private, &[&facts[..], &[Fact::Resetting]].concat(), &kept("a")));
    reset.endings[1].records.clear();
    assert_eq!(broken(&reset), "R6R7");
    let other = [&facts[..], &[Fact::Acknowledged("b".into())]].concat();
    assert_eq!(broken(&told(Kind::Private, &other, &Stored::default())), "R6");
    let facts = [&facts[..], &[Fact::ReplayedStale("a".into())]].concat();
    let replayed = told(Kind::Private, &facts, &Stored::default());
    assert_eq!(broken(&replayed), "R7");
    assert_eq!(broken(&History { stale_ms: 20, ..replayed.clone() }), "");
    assert_eq!(broken(&with_gap(replayed)), "");
}

#[test]
fn a_conflict_of_one_attempt_or_of_revisions_in_order_breaks_r6() {
    let conflict = Stored { losers: vec![None], ..Stored::default() };
    let listed = |second| broken(&told(Kind::Dated, &[Fact::Granted(7), second], &conflict));
    assert_eq!([Fact::Unanswered, Fact::Granted(9), Fact::Ran].map(listed), ["", "", "R6"]);

    let followed_by = |revision| {
        let facts = [Fact::Granted(7), Fact::Acknowledged("a by 7".into()), Fact::Granted(107)];
        let mut history = told(Kind::Entity, &facts, &Stored::default());
        (history.events[2].revision, history.events[2].span) = (Some(revision), span(3_000, 3_001));
        history.settled.insert(((Kind::Entity, 1), 7));
        history.turns.insert(1, Turn { region: 0, floor: 0, open: span(0, 2_000), gap: None });
        let gap = Some((span(2_500, 4_000), 2_500));
        history.turns.insert(2, Turn { region: 1, floor: 100, open: span(2_500, 9_000), gap });
        broken(&history)
    };
    assert_eq!([4, 6].map(followed_by), ["", "R6"]);
}

#[test]
fn a_verdict_goes_with_the_reset_of_its_token_only_if_its_run_stays_in_doubt() {
    let judged = |decided, state| {
        let facts = [
            Fact::Forgetting("a by 7".into()),
            Fact::Resetting,
            Fact::Deciding(decided),
            Fact::Resolving("a by 9".into()),
            Fact::Acknowledged("a by 9".into()),
        ];
        broken(&with_gap(told(Kind::Private, &facts, &Stored { token: 9, state, ..Stored::default() })))
    };
    assert_eq!([judged(7, "in_doubt"), judged(7, "open"), judged(9, "in_doubt")], ["", "R6", "R6"]);
}
