//! Connections cannot take the files that a node needs for its data.

use super::WITHIN;
use crate::charges::{charge, claim_and_complete, keep, kept};
use anyhow::{Result, ensure};
use hapax_tests::regions::{EU, World};
use hapax_tests::{Spec, http, program};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

const FILES: usize = 256;

/// The connections that a process has accepted on a port, and not closed.
fn accepted(pid: u32, port: &str) -> Result<usize> {
    const ESTABLISHED: &str = "01";
    let files = fs::read_dir(format!("/proc/{pid}/fd"))?;
    let open: BTreeSet<_> = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok()).collect();

    let port = format!(":{:04X}", port.parse::<SocketAddr>()?.port());
    let table = fs::read_to_string("/proc/net/tcp")?;
    let rows = table.lines().map(|row| row.split_whitespace().collect::<Vec<_>>());
    let of_port = rows.filter(|row| row[1].ends_with(&port) && row[3] == ESTABLISHED);
    let sockets: BTreeSet<_> = of_port.map(|row| PathBuf::from(format!("socket:[{}]", row[9]))).collect();
    Ok(open.intersection(&sockets).count())
}

/// Opens connections that send nothing. Each finished task keeps its own open.
fn flood(silent: &mut JoinSet<io::Result<TcpStream>>, port: &str, count: usize) -> Result<()> {
    for _ in 0..count {
        let socket = TcpSocket::new_v4()?;
        socket.set_zero_linger()?;
        silent.spawn(socket.connect(port.parse()?));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_writes_on_while_every_port_has_more_connections_than_it_may_open_files() -> Result<()> {
    let limited = vec!["prlimit".to_owned(), format!("--nofile={FILES}")];
    let spec = Spec { through: vec![limited], ..Spec::nodes(1).shards(1) };
    let world = World::prepare(program!(), vec![spec, Spec::nodes(1)], Duration::ZERO).await?;
    // The other region never runs, so it shares none of these keys.
    world.share(EU, "other")?;
    let cluster = world.cluster(EU);
    cluster.launch(0)?;
    cluster.ready(0).await?;
    cluster.logs(0, "the limit of open files is too low").await?;
    let client = cluster.client().await?;
    keep(&client, "before").await?;

    // Each port, and a bound of its share.
    let ports = [
        (cluster.api_addr(0), FILES / 4),
        (cluster.client_addr(0), FILES / 16),
        (cluster.peer_addr(0), FILES / 16),
        (cluster.http_addr(0), FILES / 16),
        (cluster.region_addr(0), FILES / 16),
    ];
    let mut silent = JoinSet::new();
    for (port, _) in &ports {
        flood(&mut silent, port, FILES)?;
    }
    let pid = cluster.pid(0)?;
    for (port, share) in &ports {
        let count = hapax_tests::until("the flood to arrive", WITHIN, async || match accepted(pid, port) {
            Ok(count @ 2..) => Ok(count),
            // A port drops silent connections after a while, perhaps before its turn here.
            other => Err(format!("{port}: {other:?}; more: {:?}", flood(&mut silent, port, share + 1))),
        })
        .await?;
        ensure!(count <= *share, "{port} holds {count} sockets");
    }

    let result = "x".repeat(250_000);
    for n in 0..60 {
        claim_and_complete(&client, &charge(&format!("large-{n}"))?, &result).await?;
    }
    kept(&client, "before").await?;
    drop(silent);
    hapax_tests::until("the API to serve again", WITHIN, async || {
        match http::get(&cluster.api_addr(0), "/readyz").await {
            Ok((200, _)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    ensure!(cluster.stop(0).await?.success());
    let log = fs::read_to_string(cluster.log_file(0))?;
    ensure!(!log.contains("Too many open files") && !log.contains("ERROR"), "{log}");
    world.finish()
}
