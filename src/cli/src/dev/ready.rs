//! Waits until the nodes are ready, using their HTTP ports.

use super::Plan;
use hapax_tls::{Port, Tls};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The polling interval.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum size of an answer.
const ANSWER_BYTES_MAX: u64 = 16 * 1024;

/// Returns when every node is ready; each request may take `within`. `waits` is called with the node that is not ready,
/// and the reason.
pub(super) async fn all(plan: &Plan, tls: Option<&Tls>, within: Duration, waits: &dyn Fn(String)) {
    for number in plan.numbers() {
        let address = plan.ports(number).http;
        loop {
            let answer = tokio::time::timeout(within, ask(address, tls)).await;
            match answer.unwrap_or_else(|_| Err("it does not answer".to_owned())) {
                Ok(()) => break,
                Err(why) => waits(format!("{}: {why}", Plan::name(number))),
            }
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
    }
}

/// Asks one node whether it is ready; the error is its own reason why not.
async fn ask(address: SocketAddr, tls: Option<&Tls>) -> Result<(), String> {
    let asked = async {
        let stream = TcpStream::connect(address).await?;
        let mut stream = match tls {
            Some(tls) => tls.dial(Port::Http, stream).await?,
            None => stream.into(),
        };
        stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await?;
        stream.flush().await?;
        let mut answer = Vec::new();
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
        Ok::<_, std::io::Error>(answer)
    };
    let answer = asked.await.map_err(|error| error.to_string())?;
    if answer.starts_with(b"HTTP/1.1 200") {
        return Ok(());
    }
    // The first line says that it is not ready; the others contain the reasons, those for the whole node first.
    let text = String::from_utf8_lossy(&answer);
    let reason = text.split_once("\r\n\r\n").and_then(|(_, body)| body.lines().nth(1));
    Err(reason.unwrap_or("it gives no reason").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// A node that gives this answer once.
    async fn answering(answer: &'static str) -> Result<(), String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let served = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut question = [0; 64];
            let read = stream.read(&mut question).await.unwrap();
            assert!(question[..read].starts_with(b"GET /readyz "));
            stream.write_all(answer.as_bytes()).await.unwrap();
        };
        let (answered, ()) = tokio::join!(ask(address, None), served);
        answered
    }

    #[tokio::test]
    async fn a_node_is_ready_only_when_it_says_so() {
        assert_eq!(answering("HTTP/1.1 200 OK\r\n\r\nready\n").await, Ok(()));
        let refused = answering(
            "HTTP/1.1 503 Service Unavailable\r\n\r\nnot ready\nshard 3: no leader\nshard 4: none\n",
        )
        .await;
        assert_eq!(refused, Err("shard 3: no leader".to_owned()));
        assert!(answering("").await.is_err());
    }
}
