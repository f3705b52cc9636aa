//! Divides the open files of a process among its store and its ports.
//!
//! Contract: the node's own files are reserved first. The sockets of all ports together, handshakes included, fit into
//! the rest. Each port has a share of its own, so that a flood on one takes nothing from the others.

use hapax_host::files::raise_limit;
use hapax_host::listener::arrivals::{ARRIVALS_MAX, PortLimits};
use hapax_raft::base::config::NodeLimits;
use hapax_store::records::RecordConfig;

/// The files reserved for a node itself, or half of a lower limit: the engine's tables, and [`OTHER_FILES`].
const NODE_FILES: usize = 1280;
/// Of these, the ones for log segments, journals, merges, and connections that the node opens; or half of a lower reserve.
const OTHER_FILES: usize = 380;
/// The minimum number of open files that fjall needs.
const ENGINE_FILES_MIN: usize = 10;
/// The files reserved for a gateway itself, or half of a lower limit: its metrics port, and its connections to nodes.
const GATEWAY_FILES: usize = 256;
/// The maximum number of connections of the HTTP API.
const API_CONNECTIONS_MAX: usize = 1024;
/// The handshakes of one port that have priority over further connections.
const RESERVED_HANDSHAKES: usize = 256;

/// The limits of the ports that have no field in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sockets {
    /// The maximum number of sockets of the client port that have not completed their handshake.
    pub client_arrivals: usize,
    /// The limits of the HTTP API's port.
    pub api: PortLimits,
}

impl Default for Sockets {
    fn default() -> Self {
        Self { client_arrivals: ARRIVALS_MAX, api: PortLimits::of(API_CONNECTIONS_MAX) }
    }
}

/// The files of a node, by use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Budget {
    /// Tables that the engine keeps open.
    pub(crate) engine: usize,
    /// Connections of the client port.
    pub(crate) clients: usize,
    /// Connections of the HTTP API.
    pub(crate) api: usize,
    /// Connections from peers.
    pub(crate) peers: usize,
    /// Connections from other regions; 0 on a node without that port.
    pub(crate) regions: usize,
    /// Connections for metrics and health, with their handshakes.
    pub(crate) monitors: usize,
    /// Sockets that have not completed their handshake, on each of the [`Self::handshake_ports`].
    pub(crate) arrivals: usize,
}

impl Budget {
    /// What a node with these configured connections uses if files are plentiful.
    pub(crate) fn wanted(clients: usize, monitors: usize) -> Self {
        Self {
            engine: RecordConfig::default().engine.open_files,
            clients,
            api: API_CONNECTIONS_MAX,
            peers: NodeLimits::default().peer_port.connections,
            regions: 0,
            monitors,
            arrivals: ARRIVALS_MAX,
        }
    }

    /// The same, for a node with a port for other regions.
    pub(crate) fn with_region_port(self) -> Self {
        Self { regions: NodeLimits::default().region_port.connections, ..self }
    }

    /// The number of ports with handshakes of their own: for clients, the API, peers, and perhaps other regions.
    fn handshake_ports(self) -> usize {
        3 + usize::from(self.regions > 0)
    }

    /// The connections of each port.
    fn connections(self) -> [usize; 5] {
        [self.clients, self.api, self.peers, self.regions, self.monitors]
    }

    /// A limit of open files under which no port has fewer connections.
    pub(crate) fn needed(self) -> usize {
        let sockets = self.connections().iter().sum::<usize>() + self.handshake_ports() * RESERVED_HANDSHAKES;
        NODE_FILES + sockets.max(16 * self.monitors)
    }

    /// The part of this budget that fits below a limit of open files.
    pub(crate) fn within(self, files: usize) -> Self {
        let own = NODE_FILES.min(files / 2);
        let sockets = files - own;

        let peers = self.peers.min(sockets / 8);
        let regions = self.regions.min((sockets / 8).max(1));
        let monitors = self.monitors.min(sockets / 16);
        let handshakes = RESERVED_HANDSHAKES.min(sockets / 16);
        let left = sockets.saturating_sub(peers + regions + monitors + self.handshake_ports() * handshakes);

        // Each of the two gets half, and what the other does not need.
        let api = self.api.min(left - self.clients.min(left / 2));
        let clients = self.clients.min(left - api);
        let arrivals = self.arrivals.min(handshakes + (left - api - clients) / self.handshake_ports());

        let engine = self.engine.min(own - OTHER_FILES.min(own / 2)).max(ENGINE_FILES_MIN);
        let [clients, api, peers, monitors, arrivals] =
            [clients, api, peers, monitors, arrivals].map(|count| count.max(1));
        Self { engine, clients, api, peers, regions, monitors, arrivals }
    }

    /// Whether a port has fewer connections than `wanted`.
    pub(crate) fn is_short_of(self, wanted: Self) -> bool {
        self.connections() != wanted.connections()
    }
}

/// The connections of a gateway that fit below a limit of open files, at most `wanted`, and the limit that all of those need.
pub(super) fn of_gateway(files: usize, wanted: usize, files_each: usize) -> (usize, usize) {
    let sockets = files - GATEWAY_FILES.min(files / 2);
    (wanted.min(sockets / files_each).max(1), GATEWAY_FILES + wanted * files_each)
}

/// The number of a gateway's connections that fit below the limit of open files, at most `connections`. Each takes `files`
/// descriptors.
pub(crate) fn affordable(connections: u32, files: u32) -> u32 {
    let allowed = raise_limit();
    let (affordable, needed) = of_gateway(allowed, count(connections), count(files));
    if affordable < count(connections) {
        tracing::warn!(
            allowed,
            needed,
            connections = affordable,
            "the limit of open files is too low for limits.connections: accepting fewer clients"
        );
    }
    setting(affordable)
}

/// A limit of the configuration, as a number of files.
pub(crate) fn count(setting: u32) -> usize {
    usize::try_from(setting).unwrap_or(usize::MAX)
}

/// A number of files, as a limit of the configuration.
pub(crate) fn setting(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_ports_and_the_engine_leave_files_for_the_log() {
        for (clients, monitors) in [(1, 1), (100, 64), (10_000, 64), (1_000_000, 65_536)] {
            for files in (64..70_000).step_by(61).chain([1024, 1 << 20]) {
                let plain = Budget::wanted(clients, monitors);
                for (wanted, ports) in [(plain, 3), (plain.with_region_port(), 4)] {
                    let it = wanted.within(files);
                    let used = it.engine + it.connections().iter().sum::<usize>() + ports * it.arrivals;
                    assert!(used + OTHER_FILES.min(files / 4) <= files, "{files}: {it:?}");
                }
            }
        }
    }

    #[test]
    fn the_limit_that_is_asked_for_is_enough() {
        for (clients, monitors) in [(1, 1), (10_000, 64), (10, 65_536)] {
            let plain = Budget::wanted(clients, monitors);
            for wanted in [plain, plain.with_region_port()] {
                assert!(!wanted.within(wanted.needed()).is_short_of(wanted), "{wanted:?}");
                assert_eq!(wanted.within(1 << 30), wanted);
            }
        }
    }

    #[test]
    fn a_low_limit_leaves_every_port_a_share() {
        let expected =
            Budget { engine: 256, clients: 160, api: 160, peers: 64, regions: 0, monitors: 32, arrivals: 32 };
        assert_eq!(Budget::wanted(10_000, 64).within(1024), expected);
        assert_eq!(Budget::wanted(10_000, 64).needed(), 13_392);

        let wanted = Budget::wanted(10_000, 64).with_region_port();
        assert_eq!(wanted.within(1024), Budget { clients: 112, api: 112, regions: 64, ..expected });
        assert_eq!(wanted.needed(), 13_904);
    }

    #[test]
    fn a_gateway_keeps_files_for_the_cluster() {
        assert_eq!(of_gateway(1024, 10_000, 3), (256, 30_256));
        assert_eq!(of_gateway(30_256, 10_000, 3).0, 10_000);
        assert_eq!(of_gateway(1, 10_000, 3).0, 1);
    }
}
