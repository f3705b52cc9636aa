//! Fits a node's limits to the number of files that its process may open.

use super::Tuning;
use crate::config::Config;
use crate::process::file_budget::{Budget, Sockets, count, setting};
use hapax_host::files::raise_limit;
use hapax_host::listener::arrivals::PortLimits;

/// The limit of open files under which a node with this configuration has all its connections.
#[must_use]
pub fn open_files_needed(config: &Config) -> usize {
    wanted(config).needed()
}

fn wanted(config: &Config) -> Budget {
    let wanted = Budget::wanted(count(config.limits.connections), count(config.http.connections));
    if config.region.is_some() { wanted.with_region_port() } else { wanted }
}

/// Lowers the limits of a node's ports and engine until they fit below the limit of open files. If sockets could use up
/// the file descriptors, the node could not write its own files, and would stop.
pub(super) fn fit_node(config: &mut Config, tuning: &mut Tuning) {
    let allowed = raise_limit();
    let wanted = wanted(config);
    let budget = wanted.within(allowed);
    let Budget { engine, clients, api, peers, regions, monitors, arrivals } = budget;
    if budget.is_short_of(wanted) {
        tracing::warn!(
            allowed,
            needed = wanted.needed(),
            connections = clients,
            api,
            peers,
            regions,
            monitors,
            "the limit of open files is too low for limits.connections: accepting fewer clients"
        );
    }
    (config.limits.connections, config.http.connections) = (setting(clients), setting(monitors));
    tuning.records.engine.open_files = engine;
    tuning.limits.peer_port = PortLimits { connections: peers, arrivals };
    tuning.limits.region_port = PortLimits { connections: regions, arrivals };
    tuning.sockets = Sockets { client_arrivals: arrivals, api: PortLimits { connections: api, arrivals } };
}
