//! Which cluster a client belongs to: the cluster id and the founding of the first node that served it.
//!
//! Contract: a client uses no node of another founding, which would grant its keys again, and none that serves no calls. It
//! follows only to a founding of a higher rank, which a restore or an operator's choice has, and so never back.

use crate::error::Error;
use hapax_core::ErrorCode;
use hapax_wire::ClusterId;
use hapax_wire::client::init::Identity;
use hapax_wire::client::{ShardTable, Welcome};
use hapax_wire::founding::FoundingId;

/// The cluster of a client, as far as it is known.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Origin {
    pub(crate) cluster: Option<ClusterId>,
    founding: Option<FoundingId>,
    /// The highest rank that the founding has shown.
    kept_ms: u64,
    /// How often the client has followed to another founding.
    pub(crate) successions: u64,
    /// Whether a cluster that has stopped for another one is used, too.
    reads_stopped: bool,
}

impl Origin {
    pub(crate) fn new(cluster: Option<ClusterId>, reads_stopped: bool) -> Self {
        Self { cluster, reads_stopped, ..Self::default() }
    }

    /// Accepts a node, whose cluster is this client's from then on. `table` is the client's.
    ///
    /// # Errors
    /// Definite. `unavailable` for another founding: other nodes may still be of this client's.
    pub(crate) fn admit(
        &mut self,
        welcome: &Welcome,
        identity: &Identity,
        table: Option<&ShardTable>,
    ) -> Result<(), Error> {
        let name = welcome.node_name.escape_debug();
        let unavailable = |why: &str| Err(Error::definite(ErrorCode::Unavailable, format!("{name}: {why}")));
        if self.cluster.is_some_and(|cluster| cluster != welcome.cluster) {
            return Err(Error::definite(ErrorCode::WrongCluster, "the node belongs to another cluster"));
        }
        let found = match (identity.founding, &identity.unavailable) {
            (Some(found), None) => found,
            (Some(found), Some(_)) if self.reads_stopped => found,
            (_, why) => return unavailable(why.as_deref().unwrap_or("it has no cluster")),
        };
        if self.founding.is_some_and(|known| known != found) && identity.kept_ms > self.kept_ms {
            self.founding = Some(found);
            self.successions += 1;
        }

        let known = self.founding.unwrap_or(found);
        // A node that joined under an earlier version does not know the id of its cluster.
        let is_member = table.is_some_and(|table| table.nodes.iter().any(|node| node.id == welcome.node));
        if found != known && !(is_member && [known, found].contains(&FoundingId::FIRST)) {
            return unavailable(&format!(
                "its cluster was founded again (founding {found}, not {known}) and would grant keys a second time; if that \
                 is intended, restart this client"
            ));
        }
        (self.cluster, self.founding) = (Some(welcome.cluster), Some(known.max(found)));
        self.kept_ms = self.kept_ms.max(identity.kept_ms);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::client::{Limits, NodeEntry};

    /// Whether a client that knows node 1 accepts a node of this founding, whose hundreds are its rank.
    fn admits(origin: &mut Origin, node: u64, founding: u64, is_stopped: bool) -> bool {
        let welcome = Welcome {
            version: 4,
            cluster: ClusterId([1; 16]),
            node,
            node_name: String::new(),
            table_version: 1,
            limits: Limits::default(),
        };
        let identity = Identity {
            founding: Some(FoundingId(founding)),
            unavailable: is_stopped.then(String::new),
            kept_ms: founding / 100,
        };
        let nodes =
            vec![NodeEntry { id: 1, name: String::new(), client_addr: String::new(), zone: String::new() }];
        origin.admit(&welcome, &identity, Some(&ShardTable { version: 1, shards: Vec::new(), nodes })).is_ok()
    }

    #[test]
    fn another_founding_is_refused_also_by_a_client_of_a_cluster_from_before_ids() {
        for first in [0, 5] {
            let mut origin = Origin::default();
            assert!(admits(&mut origin, 1, first, false) && admits(&mut origin, 2, first, false));
            assert!(!admits(&mut origin, 3, 9, false));
        }
    }

    #[test]
    fn a_member_that_does_not_know_the_id_is_accepted_in_either_order() {
        let mut origin = Origin::default();
        assert!(admits(&mut origin, 2, 0, false) && admits(&mut origin, 1, 5, false));
        assert!(admits(&mut origin, 1, 0, false) && !admits(&mut origin, 3, 0, false));
        assert!(!admits(&mut origin, 1, 9, false));
    }

    #[test]
    fn a_client_follows_to_a_successor_that_serves_and_never_back() {
        let mut origin = Origin::default();
        assert!(admits(&mut origin, 1, 5, false) && !admits(&mut origin, 2, 209, true));
        assert!(admits(&mut origin, 1, 5, false) && admits(&mut origin, 2, 209, false));
        assert!([5, 105, 208].into_iter().all(|founding| !admits(&mut origin, 1, founding, false)));
        assert_eq!(origin.successions, 1);
    }

    #[test]
    fn a_stopped_cluster_does_not_become_that_of_a_new_client() {
        let mut origin = Origin::default();
        assert!(!admits(&mut origin, 3, 9, true) && admits(&mut origin, 1, 5, false));
        assert!(admits(&mut Origin::new(None, true), 3, 9, true));
    }
}
