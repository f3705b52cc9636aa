//! Decides whether a new node may join under the name of a node in the map, whose replicas it will take over.
//!
//! Contract: it never may while that node answers. Silence alone does not show that a node has lost its disk, since it may
//! be restarting: the new node must answer at its address, or it must have been removed, or have been silent for long.

use hapax_raft::shard::context::Context;
use hapax_raft::transport::connection::dial;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, MapNode, Standing};
use hapax_wire::peer::Channel;
use std::time::Duration;

/// Timeout for finding out which node is at an address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node must have been silent, in multiples of the time after which its successor gets its replicas.
const SILENCE_FACTOR: u32 = 3;

/// The other nodes of the map that have this name.
pub(super) fn of<'a>(map: &'a Map, new: NodeId, name: &'a str) -> impl Iterator<Item = &'a MapNode> {
    map.nodes.iter().filter(move |node| node.name == name && node.id != new)
}

/// Checks that the node `new` may succeed `old`.
///
/// # Errors
/// Why it may not, for people.
pub(super) async fn check(context: &Context, old: &MapNode, new: NodeId) -> Result<(), String> {
    let name = &old.name;
    let in_use = || {
        format!(
            "the name {name:?} belongs to a node that is running: give this node another name, or stop that one \
             for good"
        )
    };
    if old.id == context.config.node {
        return Err(in_use());
    }
    // Without an address, it can never be reached from here.
    let Some(link) = context.links.get(old.id) else {
        return if old.standing == Standing::Leaves { Ok(()) } else { Err(unknown(name)) };
    };
    // The link may be about to connect, or may not have noticed yet that its connection is dead.
    let dialled = dial(&link.addr(), context.links.me(), Channel::Control, PROBE_TIMEOUT).await;
    let found = dialled.ok().map(|(_, _, welcome)| NodeId::from_u64(welcome.node));
    if found == Some(old.id) {
        link.whereabouts().note_seen();
    }
    if found == Some(old.id) || link.is_up() {
        return Err(in_use());
    }
    let needed = SILENCE_FACTOR * Duration::from_millis(context.config.timing.replaced_ms);
    if found == Some(new) || old.standing == Standing::Leaves || link.whereabouts().unseen_for() >= needed {
        return Ok(());
    }
    Err(format!(
        "the name {name:?} belongs to a node at another address that may only be restarting: this node takes its \
         place once it has been silent for {} s, or after `hapax node remove`",
        needed.as_secs()
    ))
}

fn unknown(name: &str) -> String {
    format!(
        "the name {name:?} belongs to a node whose address is not known here: if it is gone for good, use `hapax node remove`"
    )
}
