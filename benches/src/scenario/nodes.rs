//! Which nodes of a cluster the callers connect to.

use anyhow::{Context as _, Result, anyhow, ensure};
use hapax_nodes::{http, until};
use serde::Deserialize;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Until a node must have the role. Leaders that a load has spread gather again after a minute.
const ROLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Until a node must accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// What a node is to the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Role {
    /// It leads every shard
    Leader,
    /// It leads no shard, and forwards every call
    Follower,
}

/// What `/v1/status` reports of leaders.
#[derive(Deserialize)]
struct Status {
    node: String,
    shards: Vec<Shard>,
}

#[derive(Deserialize)]
struct Shard {
    leader: Option<String>,
}

/// Parses `host:port,…` as the command line of Hapax does: a port alone uses the previous host, at first `127.0.0.1`.
///
/// # Errors
/// When a part has no valid port, or there is none.
pub fn parse(list: &str) -> Result<Vec<String>> {
    let (mut host, mut nodes) = ("127.0.0.1", Vec::new());
    for part in list.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let address = part.trim_start_matches("http://").trim_end_matches('/');
        let port;
        (host, port) = address.rsplit_once(':').unwrap_or((host, address));
        ensure!(
            !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port != 0),
            "{part} is not HOST:PORT"
        );
        nodes.push(format!("{host}:{port}"));
    }
    ensure!(!nodes.is_empty(), "--cluster names no node");
    Ok(nodes)
}

/// Of these addresses of the HTTP API, the first whose node has the role; without a role, all that are up.
///
/// # Errors
/// When none is up, or none gets the role in time.
pub(super) async fn choose(addresses: &[String], role: Option<Role>) -> Result<Vec<SocketAddr>> {
    let mut up = Vec::new();
    let mut last_error = anyhow!("no address");
    for address in addresses {
        match reach(address).await {
            Ok(address) => up.push(address),
            Err(error) => {
                last_error = error.context(format!("no HTTP API at {address}; use the port of api.listen"))
            }
        }
    }
    if up.is_empty() {
        return Err(last_error);
    }
    let Some(role) = role else { return Ok(up) };
    until("a node with the role of --node", ROLE_TIMEOUT, async || {
        let mut seen = Vec::new();
        for address in &up {
            match check(*address, role).await {
                Ok(()) => return Ok(vec![*address]),
                Err(error) => seen.push(format!("{error:#}")),
            }
        }
        Err(seen.join("; "))
    })
    .await
}

/// Whether the node at this address has the role now.
///
/// # Errors
/// Says what it leads instead.
pub(super) async fn check(address: SocketAddr, role: Role) -> Result<()> {
    let Status { node, shards } = status(address).await?;
    ensure!(shards.iter().all(|shard| shard.leader.is_some()), "{node} knows a shard without a leader");
    let led = shards.iter().filter(|shard| shard.leader.as_ref() == Some(&node)).count();
    let wanted = if role == Role::Leader { shards.len() } else { 0 };
    ensure!(led == wanted, "{node} leads {led} of {} shards", shards.len());
    Ok(())
}

/// The first address of a name at which a node's HTTP API answers.
async fn reach(name: &str) -> Result<SocketAddr> {
    let addresses: Vec<_> = lookup_host(name).await?.collect();
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses.as_slice())).await??;
    let address = stream.peer_addr()?;
    status(address).await.map(|_| address)
}

async fn status(address: SocketAddr) -> Result<Status> {
    let (code, body) = http::get_over(None, &address.to_string(), "/v1/status").await?;
    serde_json::from_str(&body).with_context(|| format!("/v1/status answered {code}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_alone_uses_the_previous_host() {
        assert_eq!(parse("7402").unwrap(), ["127.0.0.1:7402"]);
        assert_eq!(
            parse("a:1, 3,http://b:2/,[::1]:4,5").unwrap(),
            ["a:1", "a:3", "b:2", "[::1]:4", "[::1]:5"]
        );
        for bad in ["", ",", "a", "a:0", ":1", "a:1,x", "a:70000"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
