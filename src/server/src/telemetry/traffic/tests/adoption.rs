//! Revisions, imports, and the keys of middleware.

use super::*;
use hapax_core::StateKind;
use hapax_core::reply::{Exists, RevisionConflict, Superseded};
use hapax_core::revision::Revision;

const PAIR: &str = "tenant=acme,operation=pay";

fn of_revision(number: u64, reply: Reply) -> Answered {
    let mut answered = Answered::claim("acme", "pay", reply).worth(money(1, "EUR"));
    answered.claim.as_mut().unwrap().revision = Revision::new(number, None).ok();
    answered
}

fn running(revision: u64) -> Reply {
    Reply::InFlight(InFlight {
        attempt: 1,
        lease_left_ms: 1,
        retry_after_ms: 1,
        revision: Some(revision),
        flow: None,
    })
}

/// The counts of a family's series for [`PAIR`], once those that begin at 0 have been shown.
fn counts<const N: usize>(node: &Node, (family, label): (&str, &str), values: [&str; N]) -> [f64; N] {
    node.scrape();
    let scrape = node.scrape();
    values.map(|value| scrape.get(&format!("{family}{{{PAIR},{label}={value}}}")).unwrap())
}

#[test]
fn claims_out_of_order_are_counted_and_are_no_hits() {
    let node = Node::new(1, &["acme:pay"]);
    node.scrape();
    let superseded = Reply::Superseded(Superseded { current: Some(9) });
    node.take(4, &of_revision(8, superseded.clone()));
    node.take(2, &of_revision(8, Reply::RevisionConflict(RevisionConflict { current: 6 })));
    node.take(3, &of_revision(8, running(7)));
    node.take(1, &of_revision(8, running(8)));
    node.take(5, &of_revision(8, grant(Some(superseded))));
    node.take(1, &of_revision(8, grant(Some(running(7)))));
    let replies = ["superseded", "revision_conflict", "other_revision", "in_flight"];
    assert_eq!(counts(&node, ("hapax_claims_total", "reply"), replies), [4.0, 2.0, 3.0, 1.0]);
    assert_eq!(counts(&node, ("hapax_shadow_claims_total", "reply"), replies), [5.0, 0.0, 1.0, 0.0]);
    let row = node.merged().pairs.remove(0);
    assert_eq!(
        [row.stopped, row.superseded, row.revision_conflict],
        [1.0, 4.0, 2.0].map(|it| Some(it / 16.0))
    );
}

#[test]
fn imports_and_exports_change_no_figure_but_their_own() {
    let node = Node::new(1, &["acme:pay"]);
    node.scrape();
    node.take(3, &Answered::claim("acme", "pay", in_flight()));
    let (before, figures) = (node.scrape(), node.merged());
    let exists = |same| Reply::Exists(Exists { state: StateKind::Completed, same });
    let replies =
        [Reply::Imported(StateKind::Completed), exists(true), exists(false), Reply::TooOld, unclear()];
    for (times, reply) in (1..).zip(replies.into_iter().chain([refused(ErrorCode::NotLeader)])) {
        let slow =
            |verb| Answered { verb, ..Answered::claim("acme", "pay", reply.clone()).queued_us(900_000) };
        node.take(times, &slow("import"));
        node.take(100, &Answered { is_dry_run: true, ..slow("import") });
        node.take(100, &slow("export"));
    }
    assert_eq!(counts(&node, ("hapax_imports_total", "result"), Import::NAMES), [1.0, 2.0, 3.0, 4.0, 5.0]);
    let others = |mut scrape: Scrape| {
        scrape.0.retain(|series, _| {
            !series.starts_with("hapax_imports_total") && !series.starts_with("process_")
        });
        scrape.0
    };
    assert_eq!((others(node.scrape()), node.merged()), (others(before), figures));
}

#[test]
fn a_pair_whose_requests_all_lack_a_key_gets_a_label_and_others_count_without_one() {
    let node = Node::new(1, &[]);
    let count = |tenant, key| node.traffic.count_key(address(tenant, "pay").pair_bytes(), key, node.now);
    count("acme", KeyPresence::Missing);
    assert!(node.relabel(false).has(&pair("acme", "pay")));
    let before = node.scrape();
    for key in [KeyPresence::Missing, KeyPresence::Missing, KeyPresence::Present] {
        count("acme", key);
        (0..50).for_each(|n| {
            node.traffic.count_key(address(&format!("t{n}"), "pay").pair_bytes(), key, node.now);
        });
    }
    let family = "hapax_middleware_keys_total";
    assert_eq!(counts(&node, (family, "key"), ["present", "missing", "invalid"]), [1.0, 2.0, 0.0]);
    let scrape = node.scrape();
    assert_eq!((scrape.sum(family) - before.sum(family), scrape.family(family).count()), (153.0, 9));
}
