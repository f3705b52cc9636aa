//! The section that makes a cluster a region. Its doc comments are the text of docs/reference/config.md.

use super::check::{Errors, NAME_RULE, is_host_port, is_name};
use crate::text::values::hex;
use hapax_core::regions::Prefix;
use hapax_raft::base::routes::{RegionConfig, RegionPeer};
use hapax_wire::ClusterId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// This cluster as a region; the same on all its nodes, but for `listen`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegionSection {
    /// The region has this name: 1 to 64 of `a-z 0-9 . _ -`. Never change it while the region has routes.
    pub name: String,
    /// The node listens for other regions on this address, `ip:port`.
    #[serde(default = "default_listen")]
    pub listen: String,
    /// These are the other regions, by name. With `security.dir`, that directory needs each one's authority as
    /// `regions/NAME.crt`.
    #[serde(default)]
    pub peers: BTreeMap<String, RegionPeerSection>,
}

fn default_listen() -> String {
    "127.0.0.1:7440".to_owned()
}

/// Another region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegionPeerSection {
    /// The region has this `cluster.id`.
    pub cluster: String,
    /// The node connects to the region at these addresses in turn, `host:port`: the region ports of its nodes, or a load
    /// balancer before them.
    pub addresses: Vec<String>,
    /// The region may share routes under these tenants, or under any with `*`.
    pub tenants: Vec<String>,
}

impl RegionSection {
    pub(super) fn check(&self, own_cluster: [u8; 16], errors: &mut Errors) {
        errors.that(is_name(&self.name), "region.name", NAME_RULE);
        let mut clusters = BTreeSet::from([own_cluster]);
        for (name, peer) in &self.peers {
            let field = format!("region.peers.{}", name.escape_debug());
            errors.that(is_name(name), &field, NAME_RULE);
            errors.that(*name != self.name, &field, "is this region itself");
            match hex::<16>(&peer.cluster) {
                Some(id) => errors.that(
                    clusters.insert(id),
                    format!("{field}.cluster"),
                    "is the id of this or another region",
                ),
                None => errors.add(format!("{field}.cluster"), "is not 32 hex digits"),
            }
            errors.that(!peer.addresses.is_empty(), format!("{field}.addresses"), "is empty");
            for (i, address) in peer.addresses.iter().enumerate() {
                errors.that(is_host_port(address), format!("{field}.addresses[{i}]"), "is not host:port");
            }
            errors.that(
                !peer.tenants.is_empty(),
                format!("{field}.tenants"),
                "is empty: name tenants, or \"*\"",
            );
            for (i, tenant) in peer.tenants.iter().enumerate() {
                errors.that(
                    Prefix::new(tenant).is_ok(),
                    format!("{field}.tenants[{i}]"),
                    "is neither a tenant nor \"*\"",
                );
            }
        }
    }

    /// The section for the consensus layer. It must be valid.
    pub(crate) fn to_config(&self) -> RegionConfig {
        let peer = |peer: &RegionPeerSection| RegionPeer {
            cluster: ClusterId(hex::<16>(&peer.cluster).unwrap_or_default()),
            addresses: peer.addresses.clone(),
            tenants: peer.tenants.iter().filter_map(|tenant| Prefix::new(tenant).ok()).collect(),
        };
        RegionConfig {
            name: self.name.clone(),
            peers: self.peers.iter().map(|(name, it)| (name.clone(), peer(it))).collect(),
        }
    }
}
