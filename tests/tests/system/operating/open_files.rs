//! Connections cannot take the files that a node needs for its data.

use super::{WITHIN, logs};
use crate::charges::{charge, claim_and_complete, keep, kept};
use anyhow::{Result, ensure};
use hapax_tests::{Spec, TestCluster, http, program};
use tokio::net::TcpSocket;
use tokio::task::JoinSet;

const FILES: usize = 256;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_writes_on_while_every_port_has_more_connections_than_it_may_open_files() -> Result<()> {
    let limited = vec!["prlimit".to_owned(), format!("--nofile={FILES}")];
    let spec = Spec { through: vec![limited], ..Spec::nodes(1).shards(1) };
    let cluster = TestCluster::start(program!(), spec).await?;
    logs(&cluster, 0, "the limit of open files is too low").await?;
    let client = cluster.client().await?;
    keep(&client, "before").await?;
    let mut silent = JoinSet::new();
    for port in [cluster.api_addr(0), cluster.client_addr(0), cluster.peer_addr(0), cluster.http_addr(0)] {
        for _ in 0..FILES {
            let socket = TcpSocket::new_v4()?;
            socket.set_zero_linger()?;
            // The finished task keeps its connection open.
            silent.spawn(socket.connect(port.parse()?));
        }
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
    let log = std::fs::read_to_string(cluster.log_file(0))?;
    ensure!(!log.contains("Too many open files") && !log.contains("ERROR"), "{log}");
    cluster.finish()
}
