//! The servers that are part of the generator: the gateway's service, and the proxy between nodes.

use anyhow::Result;
use hapax_bench::load::gateway::Gateway;
use hapax_bench::load::store::{Claimed, Store as _};
use hapax_bench::load::work::Work;
use hapax_bench::servers::delay_proxy::DelayProxy;
use hapax_bench::servers::upstream::Upstream;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// Called directly, the service is like one behind a gateway that protects nothing.
#[tokio::test]
async fn the_service_notes_a_key_that_arrives_twice() -> Result<()> {
    let work = Arc::new(Work::new(7, 0..=100, 2));
    let upstream = Upstream::start(Arc::clone(&work))?;
    let caller = Gateway::new(upstream.address(), Duration::from_secs(60), Arc::default());
    for n in [0, 1, 0] {
        assert_eq!(caller.claim(&work.key(1, n), [1; 16]).await, Ok(Claimed::Ran(work.value(1, n))));
    }
    assert_eq!(upstream.repeated(), [work.key(1, 0)]);
    assert!(matches!(caller.claim("foreign", [1; 16]).await, Ok(Claimed::Other(_))));
    Ok(())
}

#[tokio::test]
async fn the_proxy_passes_all_bytes_in_order_and_then_the_end() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let proxy = DelayProxy::start(&[listener.local_addr()?.to_string()], Duration::from_millis(1))?;
    let (mut from, mut to) = TcpStream::connect(proxy.addresses()[0]).await?.into_split();
    let (sent, mut received) = (Work::new(1, 1 << 20..=1 << 20, 1).value(0, 0), Vec::new());
    let echo = async {
        let (mut from, mut to) = listener.accept().await?.0.into_split();
        tokio::io::copy(&mut from, &mut to).await
    };
    let send = async {
        to.write_all(&sent).await?;
        to.shutdown().await
    };
    tokio::try_join!(echo, send, from.read_to_end(&mut received))?;
    assert!(received == sent);
    Ok(())
}
