//! Samples of the messages about foundings.

use hapax_wire::ClusterId;
use hapax_wire::client::init::{InitAnswer, InitAsk, InitReply, InitRequest, Report};
use hapax_wire::founding::{Founder, Founding, FoundingId, NodeState, Rank, Side, Stage, Winner};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{FoundingAsk, FoundingReply};

const NODE: NodeId = NodeId::from_u64(7 << 16);

fn founder() -> Founder {
    Founder { node: NODE, peer_addr: "a:7411".to_owned() }
}

fn state() -> NodeState {
    let rank =
        |id| Rank { kept_ms: 3, founding: Founding { time_ms: 1_800_000_000_000, id: FoundingId(id) } };
    let side = Side {
        node: NODE,
        rank: rank(9),
        members: vec![NODE],
        recoveries: vec![1 << 32],
        recovered_ms: 4,
        has_quorum: true,
        yielded_to: Some(Winner { rank: rank(8), recovery: 5, client_addr: "b:7401".to_owned() }),
    };
    NodeState {
        node: NODE,
        name: "a".to_owned(),
        peer_addr: "a:7411".to_owned(),
        client_addr: "a:7401".to_owned(),
        stage: Stage::Running,
        listed: vec!["a".to_owned()],
        joins: false,
        permit: vec![founder()],
        side: Some(side),
    }
}

pub(crate) fn ask() -> InitAsk {
    InitAsk { id: 13, request: InitRequest::Found(vec![founder()]) }
}

pub(crate) fn answer() -> InitAnswer {
    let report = Report {
        cluster: ClusterId([7; 16]),
        state: state(),
        protocol_version: 4,
        level: 3,
        not_ready: vec!["stopped".to_owned()],
        warnings: vec!["behind".to_owned()],
        peers: Vec::new(),
        silent: vec![("c:7411".to_owned(), "refused".to_owned())],
    };
    InitAnswer { id: 13, reply: InitReply::Report(Box::new(report)) }
}

pub(crate) fn peer_ask() -> FoundingAsk {
    FoundingAsk { state: Box::new(NodeState { stage: Stage::Empty, side: None, ..state() }) }
}

pub(crate) fn peer_reply() -> FoundingReply {
    FoundingReply { state: Box::new(state()) }
}
