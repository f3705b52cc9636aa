//! Who gets a label.

use super::*;

fn tenants(list: &LabelList) -> Vec<&str> {
    list.pairs.iter().map(|pair| pair.tenant.as_str()).collect()
}

#[test]
fn named_pairs_come_first_and_a_label_passes_only_to_twice_the_traffic() {
    let node = Node::new(3, &["idle:pay"]);
    assert_eq!(tenants(&node.traffic.labels()), ["idle"]);
    for (tenant, claims) in [("a", 30), ("b", 20), ("c", 10)] {
        node.take(claims, &Answered::granted(tenant, "pay"));
    }
    let first = node.relabel(false);
    assert_eq!(tenants(&first), ["a", "b", "idle"]);
    node.take(29, &Answered::granted("c", "pay"));
    assert_eq!(node.relabel(true), first, "39 is less than twice 20");
    node.take(1, &Answered::granted("c", "pay"));
    node.take(1000, &Answered::granted("d", "pay"));
    assert_eq!(node.relabel(false), first, "only a round replaces");
    let second = node.relabel(true);
    assert_eq!(tenants(&second), ["a", "d", "idle"], "one in a round");
    assert!(second.version() > first.version());
    node.traffic.set_labels(first);
    assert_eq!(node.traffic.labels(), second);
}

#[test]
fn the_traffic_of_all_nodes_decides_and_two_leaders_make_two_versions() {
    let nodes = [Node::new(1, &[]), Node::new(1, &[])];
    for (node, own) in nodes.iter().zip(["a", "b"]) {
        node.take(10, &Answered::granted(own, "pay"));
        node.take(6, &Answered::granted("everywhere", "pay"));
    }
    let candidates = nodes.each_ref().map(|node| node.traffic.candidates(node.now));
    let list = next_labels(&LabelList::default(), &candidates, &nodes[0].section, false);
    assert_eq!(tenants(&list), ["everywhere"]);
    let lists = nodes.each_ref().map(|node| node.relabel(false));
    assert_ne!(lists[0], lists[1]);
    nodes[0].traffic.set_labels(lists[1].clone());
    nodes[1].traffic.set_labels(lists[0].clone());
    assert_eq!(nodes[0].traffic.labels(), nodes[1].traffic.labels());
}

#[test]
fn the_list_follows_a_changed_configuration() {
    let node = Node::new(3, &[]);
    for (tenant, claims) in [("a", 10), ("b", 30), ("c", 20)] {
        node.take(claims, &Answered::granted(tenant, "pay"));
    }
    let (list, candidates) = (node.relabel(false), [node.traffic.candidates(node.now)]);
    let next = |node: Node| next_labels(&list, &candidates, &node.section, false);
    assert_eq!(tenants(&next(Node::new(2, &["z:pay"]))), ["b", "z"]);
    assert!(next(Node::new(0, &[])).pairs.is_empty());
}

#[test]
fn junk_keeps_no_operation_label_for_good_and_forbidden_calls_get_none() {
    let node = Node::new(100, &[]);
    node.take(1000, &Answered::claim("intruder", "forbidden", refused(ErrorCode::Forbidden)));
    assert_eq!(node.relabel(true), LabelList::default());
    for n in 0..300 {
        node.take(1, &Answered::granted("acme", &format!("junk-{n}")));
    }
    assert_eq!(node.relabel(false).operations.len(), 64);
    node.take(200, &Answered::granted("acme", "pay"));
    assert!(!node.relabel(false).operations.contains("pay"));
    let list = node.relabel(true);
    assert!(list.operations.contains("pay") && list.operations.len() == 64, "{list:?}");
}

#[test]
fn a_list_with_names_that_no_caller_has_is_not_taken() {
    let node = Node::new(1, &[]);
    let json = r#"{"version":9,"pairs":[{"tenant":"OTHER","operation":"pay"}],"operations":[]}"#;
    node.traffic.set_labels(serde_json::from_str(json).unwrap());
    assert_eq!(node.traffic.labels().version(), 0);
}

#[test]
fn traffic_is_halved_in_a_day_and_survives_a_restart() {
    let mut node = Node::new(1, &[]);
    node.take(100, &Answered::granted("nightly", "pay"));
    let list = node.relabel(false);
    node.pass(24 * HOUR_MS);
    let again = Node::at(node.section.clone(), node.now);
    assert!(again.traffic.restore(&node.traffic.save(node.now), again.now));
    again.take(99, &Answered::granted("daily", "pay"));
    assert_eq!(again.relabel(true), list);
    again.take(1, &Answered::granted("daily", "pay"));
    assert_eq!(tenants(&again.relabel(true)), ["daily"]);
}

/// The `n`th tenant has an `n`th of the first one's traffic.
#[test]
fn labels_of_5000_tenants_settle_on_the_busiest() {
    let answers: Vec<_> = (1..=5000).map(|n| Answered::granted(&format!("t{n}"), "pay")).collect();
    let mut ends = Vec::new();
    for n in 1..=5000 {
        ends.push(ends.last().unwrap_or(&0) + 1_000_000 / n);
    }
    let (mut node, mut draws, mut list) = (Node::new(100, &[]), Draws(0), LabelList::default());
    let mut new_labels = [0; 3];
    for new in &mut new_labels {
        for _round in 0..144 {
            let mut draw = || {
                let drawn = draws.below(ends[4999]);
                answers[ends.partition_point(|end| *end <= drawn)].served()
            };
            node.traffic.take(&(0..500).map(|_| draw()).collect::<Vec<_>>(), node.now);
            node.pass(10 * MINUTE_MS);
            let next = node.relabel(true);
            *new += next.pairs.difference(&list.pairs).count();
            list = next;
        }
    }
    println!("new labels on each day: {new_labels:?}");
    assert!(new_labels[1] + new_labels[2] <= 10, "{new_labels:?}");
    assert_eq!(list.pairs.len(), 100);
    for n in 1..=50 {
        assert!(list.has(&pair(&format!("t{n}"), "pay")), "t{n} has no label");
    }
}
