//! The cluster as seen by this node.

use super::{Api, status_codes};
use crate::security::Identified;
use axum::extract::{Extension, State};
use axum::response::Response;
use hapax_wire::client::ShardTable;
use serde::Serialize;
use std::sync::Arc;
#[cfg(test)]
use utoipa::ToSchema;

/// The nodes, shards and leaders known to one node.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Status {
    /// Always `status`.
    reply: &'static str,
    /// The node that answered.
    node: String,
    /// Why it is not ready; empty if it is.
    not_ready: Vec<String>,
    /// Every node.
    nodes: Vec<Node>,
    /// Every shard.
    shards: Vec<Shard>,
}

/// A node.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Node {
    /// Its name.
    name: String,
    /// Its address for clients of the binary protocol.
    client_addr: String,
    /// Its failure domain; empty if it has none.
    zone: String,
}

/// A shard.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Shard {
    /// Its number, from 0.
    shard: u32,
    /// The node that leads it; null if unknown.
    leader: Option<String>,
    /// The nodes that have a replica.
    replicas: Vec<String>,
}

/// Serves `GET /v1/status`.
pub(super) async fn serve(State(api): State<Arc<Api>>, Extension(caller): Extension<Identified>) -> Response {
    if let Err(refusal) = caller.count_request(&api.security) {
        return api.refuse(&refusal);
    }
    if let Err(refusal) = api.security.access().check_monitor(&caller.principal) {
        return api.deny_caller(&caller, &refusal);
    }
    let service = match api.service() {
        Ok(service) => service,
        Err(refusal) => return api.refuse(&refusal),
    };
    let (node, not_ready) = (service.status().name, api.backend.not_ready());
    let mut table = service.table();
    table.shards.extend(service.child_table().into_iter().flat_map(|children| children.shards));
    let status = Status::of(table, node, not_ready);
    api.room.respond(status_codes::Rendered {
        status: 200,
        retry_after_s: None,
        text: status_codes::json(&status),
    })
}

impl Status {
    fn of(table: ShardTable, node: String, not_ready: Vec<String>) -> Self {
        let name = |id: u64| table.nodes.iter().find(|node| node.id == id).map(|node| node.name.clone());
        let shard = |entry: &hapax_wire::client::ShardEntry| Shard {
            shard: entry.shard,
            leader: entry.leader.and_then(name),
            replicas: entry.replicas.iter().filter_map(|replica| name(replica.node)).collect(),
        };
        let shards = table.shards.iter().map(shard).collect();
        let nodes = table.nodes.iter().map(|node| Node {
            name: node.name.clone(),
            client_addr: node.client_addr.clone(),
            zone: node.zone.clone(),
        });
        Self { reply: "status", node, not_ready, nodes: nodes.collect(), shards }
    }
}
