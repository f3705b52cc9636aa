//! Ten thousand connections that say nothing, or a byte a second: those who are connected are served on.

use anyhow::{Result, ensure};
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, note, program, until};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};

const CONNECTIONS: usize = 10_000;
/// They come from so many addresses of this machine.
const ADDRESSES: usize = 20;
const LOAD: Load = Load { keys: 500, copies: 2, workers: 8, within: Duration::from_secs(120) };

async fn connect(n: usize, port: SocketAddr) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    let host = u8::try_from(n % ADDRESSES)? + 1;
    socket.bind(SocketAddr::from(([127, 0, 1, host], 0)))?;
    // Closed ones would take the machine's ports from other tests for a minute.
    socket.set_zero_linger()?;
    Ok(socket.connect(port).await?)
}

/// Connects, every few seconds again where it was closed; every other one says a byte a second, as if a greeting came.
async fn bother(n: usize, port: SocketAddr, made: Arc<AtomicUsize>) {
    let mut again = interval(Duration::from_secs(5));
    // Otherwise the flood grows when the machine is busy.
    again.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        again.tick().await;
        let Ok(Ok(mut stream)) = timeout(Duration::from_secs(60), connect(n, port)).await else { continue };
        made.fetch_add(1, Ordering::Relaxed);
        let mut second = interval(Duration::from_secs(1));
        if n.is_multiple_of(2) {
            while stream.write_all(b"\x16").await.is_ok() {
                second.tick().await;
            }
        } else {
            // Until the node closes it.
            let _closed = stream.readable().await;
        }
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn ten_thousand_silent_connections_take_nothing_from_who_is_connected() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3).secure()).await?;
        let callers = Caller::patient(&cluster).await?;
        let (made, mut silent) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
        let ports: Vec<SocketAddr> = [cluster.client_addr(0), cluster.peer_addr(0), cluster.api_addr(0)]
            .iter()
            .map(|at| at.parse())
            .collect::<Result<_, _>>()?;
        for (n, port) in (0..CONNECTIONS).zip(ports.iter().cycle()) {
            silent.spawn(bother(n / 3, *port, Arc::clone(&made)));
        }
        until("the silent ones to connect", Duration::from_secs(120), async || {
            match made.load(Ordering::Relaxed) {
                all if all >= CONNECTIONS => Ok(()),
                some => Err(format!("{some} have")),
            }
        })
        .await?;
        let load = LOAD.begin(callers);
        let progress = load.progress.clone();
        load.finish().await?;
        note!(
            "{} silent connections were made; {} calls failed",
            made.load(Ordering::Relaxed),
            progress.errors()
        );
        ensure!(progress.errors() == 0, "{} calls failed", progress.errors());

        // Who says something at once gets in all the same.
        until("a new client", Duration::from_secs(30), async || match cluster.client().await {
            Ok(_) => Ok(()),
            Err(error) => Err(error.to_string()),
        })
        .await?;
        until("a request to the HTTP API", Duration::from_secs(30), async || {
            match hapax_tests::http::get_over(cluster.tls(), &cluster.api_addr(0), "/healthz").await {
                Ok((200, _)) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await?;
        drop(silent);
        cluster.finish()
    }
}
