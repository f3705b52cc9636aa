//! Revisions and imports in the journal.

use super::*;
use crate::telemetry::journal::priority::{IMPORT_LINES_MAX, LINES_PER_IMPORT};
use crate::telemetry::journal::recent::LINES_PER_SECOND_MAX;
use hapax_core::reply::{Exists, InFlight, RevisionConflict, Superseded};
use hapax_core::revision::Revision;
use hapax_core::{Fields, Fingerprint, Nonce, Policy, StateKind};

fn of_revision(key: &str, (number, expect): (u64, Option<u64>), reply: Reply) -> Given {
    let claim = Claim {
        fingerprint: Fingerprint::EMPTY,
        fields: Fields::default(),
        nonce: Nonce::try_from([1; 16]).unwrap(),
        lease_ms: 1,
        first_sent: None,
        label: None,
        trace: None,
        value: None,
        name_fields: false,
        terms: Policy::default().terms(),
        revision: Some(Revision::new(number, expect).unwrap()),
        mark: false,
        on_gap: None,
        forgotten_at: None,
        dated: None,
        lacks_id: false,
        gaps: None,
        flow: None,
        holder: None,
    };
    Given { claim: Some(claim), ..Given::new(key, reply) }
}

fn imported(key: &str) -> Given {
    Given { verb: "import", ..Given::new(key, Reply::Imported(StateKind::InDoubt)) }
}

fn exists(key: &str, same: bool) -> Given {
    Given { verb: "import", ..Given::new(key, Reply::Exists(Exists { state: StateKind::Completed, same })) }
}

#[test]
fn each_claim_shows_its_revision() {
    let running = |revision| InFlight {
        attempt: 1,
        lease_left_ms: 1,
        retry_after_ms: 1,
        revision: Some(revision),
        flow: None,
    };
    let superseded = Reply::Superseded(Superseded { current: Some(7) });
    let cases = [
        ((7, None), Reply::Granted(granted()), "revision 7: attempt 1"),
        ((7, None), Reply::InFlight(running(7)), "revision 7: attempt 1 is running"),
        ((8, None), Reply::InFlight(running(7)), "revision 8: revision 7 is running"),
        ((6, None), superseded.clone(), "revision 6: the current one is 7"),
        ((8, None), superseded, "revision 8: a later one may have happened"),
        (
            (9, Some(8)),
            Reply::RevisionConflict(RevisionConflict { current: 7 }),
            "revision 9, expecting 8: the current one is 7",
        ),
        (
            (9, None),
            Reply::Granted(Granted { previous: Some(7), ..granted() }),
            "revision 9: attempt 1 (follows 7)",
        ),
    ];
    let mut node = Node::new(MIB);
    for (revision, reply, _) in &cases {
        node.give(&of_revision("k", *revision, reply.clone()));
        node.pass(1);
    }
    node.restart(MIB);
    let lines = node.lines("k").lines;
    let found: Vec<_> = lines.iter().map(|line| (line.revision(), line.detail.as_str())).collect();
    assert_eq!(found, cases.map(|((number, _), _, detail)| (Some(number), detail)));
}

#[test]
fn a_flood_of_revisions_leaves_room_for_refusals() {
    let node = Node::new(16 * MIB);
    for n in 0..LINES_PER_SECOND_MAX {
        node.give(&of_revision("busy", (n.into(), None), Reply::Granted(granted())));
    }
    node.refuse("other");
    assert_eq!(node.counts("other"), [1]);
    assert!(node.gaps().contains("up to 2500 of its answers"), "{}", node.gaps());
}

#[test]
fn an_import_has_a_line_if_it_changed_the_record_or_differs_from_it() {
    let node = Node::new(MIB);
    let dry_run = Given { is_dry_run: true, ..imported("d") };
    let too_old = Given { verb: "import", ..Given::new("e", Reply::TooOld) };
    [imported("a"), exists("b", false), exists("c", true), dry_run, too_old]
        .iter()
        .for_each(|it| node.give(it));
    assert_eq!(node.found(&["a", "b", "c", "d", "e"]), "ab");
    let line = node.lines("a").lines.remove(0);
    assert_eq!([line.verb, line.reply, line.detail], ["import", "imported", "the record is now in doubt"]);
}

#[test]
fn a_million_imports_displace_no_live_call() {
    let node = Node::new(MIB);
    node.write_each(&["before"]);
    let rows: Vec<Given> = (0..10_000).map(|n| imported(&n.to_string())).collect();
    let served: Vec<Served<'_>> = rows.iter().map(Given::served).collect();
    for round in 0..100 {
        // After a minute, an answer is no longer counted in the line of an equal one.
        node.pass(60_000);
        node.journal.take(&served, node.now());
        node.refuse("meanwhile");
        node.give(&exists(&format!("differs-{round}"), false));
        node.tick();
    }
    assert_eq!((node.counts("before"), node.counts("meanwhile").len()), (vec![1], 100));
    assert_eq!((node.counts("differs-99"), node.gaps()), (vec![1], String::new()));
}

#[test]
fn live_calls_earn_imports_new_lines() {
    let node = Node::new(MIB);
    (0..IMPORT_LINES_MAX).for_each(|n| node.give(&imported(&n.to_string())));
    (0..LINES_PER_IMPORT).for_each(|n| node.refuse(&format!("live-{n}")));
    [imported("a"), imported("b")].iter().for_each(|it| node.give(it));
    assert_eq!(node.found(&["499", "500", "a", "b"]), "499a");
}
