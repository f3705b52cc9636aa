//! Waits until the nodes are ready, using their HTTP ports.

use super::Plan;
use crate::probe::{Transport, ask};
use hapax_tls::Tls;
use std::time::Duration;

/// The polling interval.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns when every node is ready; each request may take `within`. `waits` is called with the node that is not ready,
/// and the reason.
pub(super) async fn all(plan: &Plan, tls: Option<&Tls>, within: Duration, waits: &dyn Fn(String)) {
    let transport = tls.map_or(Transport::Plain, Transport::Certified);
    for number in plan.numbers() {
        let (name, address) = (Plan::name(number), plan.ports(number).http.to_string());
        loop {
            match tokio::time::timeout(within, ask(&address, "/readyz", transport)).await {
                Ok(Ok(())) => break,
                Ok(Err(why)) => waits(format!("{name}: {why}")),
                Err(_) => waits(format!("{name}: it does not answer")),
            }
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
    }
}
