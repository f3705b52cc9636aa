//! What `hapax init` makes of the answers of nodes.

use super::*;
use hapax_wire::founding::{Founding, Rank, Side};

fn empty(number: u64, listed: &[u64]) -> NodeState {
    NodeState {
        node: NodeId::from_u64(number << 16),
        name: format!("n{number}"),
        peer_addr: format!("n{number}:2"),
        client_addr: format!("n{number}:1"),
        stage: Stage::Empty,
        listed: listed.iter().map(|number| format!("n{number}")).collect(),
        joins: false,
        permit: Vec::new(),
        side: None,
    }
}

/// A node that is a cluster by itself, whose founding id is the node's number.
fn alone(number: u64, stage: Stage) -> NodeState {
    let node = empty(number, &[number]);
    let side = Side {
        node: node.node,
        rank: Rank { kept_ms: 0, founding: Founding { time_ms: number, id: FoundingId(number) } },
        members: vec![node.node],
        recoveries: Vec::new(),
        recovered_ms: 0,
        has_quorum: stage == Stage::Running,
        yielded_to: None,
    };
    NodeState { stage, side: Some(side), ..node }
}

fn of(nodes: impl IntoIterator<Item = NodeState>) -> Survey {
    Survey { nodes: nodes.into_iter().collect(), ..Survey::default() }
}

/// The numbers of the nodes that are told to found the cluster.
fn founders(survey: &Survey) -> Vec<u64> {
    match decide(survey, None, 100) {
        Ok(Step::Found(founders)) => founders.iter().map(|it| it.node.as_u64() >> 16).collect(),
        other => panic!("{other:?}"),
    }
}

fn error(survey: &Survey, keep: Option<u64>) -> String {
    decide(survey, keep.map(FoundingId), 100).unwrap_err().to_string()
}

#[test]
fn one_group_of_nodes_founds_whatever_the_files_list() {
    assert_eq!(founders(&of([1, 2, 3].map(|n| empty(n, &[1, 2, 3])))), [1, 2, 3]);
    assert_eq!(founders(&of([1, 2, 3].map(|n| empty(n, &[n])))), [1], "each would found its own");
    assert_eq!(founders(&of([NodeState { joins: true, ..empty(1, &[1]) }, empty(2, &[2])])), [2]);
    assert_eq!(founders(&of([empty(1, &[1]), empty(2, &[1, 2, 3]), empty(3, &[1, 2, 3])])), [1]);
    let disagreeing = of([empty(1, &[1, 2, 3]), empty(2, &[1, 2, 3]), empty(3, &[2, 3])]);
    assert!(error(&disagreeing, None).contains("n3: n2, n3"));
    let twins = of([empty(1, &[1]), NodeState { name: "n1".to_owned(), ..empty(2, &[1]) }]);
    assert!(error(&twins, None).contains("two nodes are named n1"));
}

#[test]
fn silence_founds_nothing_and_lets_no_restored_node_serve() {
    for node in [empty(1, &[1]), alone(1, Stage::Restored)] {
        let silent = vec!["n2 does not answer".to_owned()];
        let named = Survey { silent_named: silent.clone(), ..of([node.clone()]) };
        let listed = Survey { silent_listed: silent, ..of([node]) };
        for survey in [named, listed] {
            assert!(matches!(decide(&survey, None, 100), Ok(Step::Wait(why)) if why.contains("n2")));
        }
    }
}

#[test]
fn one_map_is_enough_to_found_nothing() {
    let survey =
        Survey { silent_named: vec!["n3".to_owned()], ..of([empty(1, &[1]), alone(2, Stage::Starting)]) };
    let done = Step::Done { id: FoundingId(2), warnings: vec!["n3".to_owned()] };
    assert_eq!(decide(&survey, None, 100).unwrap(), done);
    let mut stopped = alone(2, Stage::Running);
    stopped.side.as_mut().unwrap().yielded_to = alone(1, Stage::Running).as_winner();
    assert!(error(&of([stopped, empty(3, &[3])]), None).contains("have stopped"));
}

#[test]
fn exactly_one_restore_serves() {
    assert_eq!(founders(&of([empty(1, &[1]), alone(2, Stage::Restored)])), [2]);
    let text = error(&of([alone(1, Stage::Restored), alone(2, Stage::Restored)]), None);
    assert!(text.contains("more than one node") && text.contains("0000000000000002"), "{text}");
}

#[test]
fn a_choice_overrules_an_earlier_one_made_by_a_faster_clock() {
    let (mut first, mut second) = (alone(1, Stage::Running), alone(2, Stage::Running));
    first.side.as_mut().unwrap().rank.kept_ms = 500;
    let survey = of([first.clone(), second.clone()]);
    assert!(
        error(&survey, None).contains("several clusters") && error(&survey, Some(3)).contains("no cluster")
    );
    let Ok(Step::Choose { winner, kept, others }) = decide(&survey, Some(FoundingId(2)), 100) else {
        panic!()
    };
    assert_eq!((winner.rank.kept_ms, kept, others), (501, vec![&second], vec![&first]));
    second.side.as_mut().unwrap().rank = winner.rank;
    first.side.as_mut().unwrap().yielded_to = Some(winner);
    assert_eq!(decide(&of([first, second]), Some(FoundingId(2)), 100).unwrap(), Step::Chosen);
}
