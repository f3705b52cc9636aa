//! The service that a gateway protects.
//!
//! Contract: it answers the first request with a key of its [`Work`] at once, with status 201 and that key's result. A
//! key that arrives again is noted, because the gateway must not let that happen.

use crate::load::connection::header;
use crate::load::work::Work;
use anyhow::Result;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// Connections that may wait to be accepted: a gateway opens one for each caller, all at once.
const BACKLOG: u32 = 4096;

/// A running one; it ends when this is dropped.
pub struct Upstream {
    address: SocketAddr,
    service: Arc<Service>,
    _serving: JoinSet<()>,
}

struct Service {
    work: Arc<Work>,
    ran: Mutex<BTreeSet<(usize, u64)>>,
    repeated: Mutex<Vec<String>>,
}

impl Upstream {
    /// Starts one on a free port.
    ///
    /// # Errors
    /// When there is none.
    pub fn start(work: Arc<Work>) -> Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        let listener = socket.listen(BACKLOG)?;
        let address = listener.local_addr()?;
        let service = Arc::new(Service { work, ran: Mutex::default(), repeated: Mutex::default() });
        let (shared, mut serving) = (Arc::clone(&service), JoinSet::new());
        serving.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                open.spawn(Arc::clone(&shared).serve(stream));
            }
        });
        Ok(Self { address, service, _serving: serving })
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The keys that arrived again, once for each repetition.
    #[must_use]
    pub fn repeated(&self) -> Vec<String> {
        self.service.repeated.lock().clone()
    }
}

impl Service {
    async fn serve(self: Arc<Self>, mut stream: TcpStream) -> std::io::Result<()> {
        stream.set_nodelay(true)?;
        let mut read = Vec::new();
        while stream.read_buf(&mut read).await? > 0 {
            let Some(head) = head_if_whole(&read) else { continue };
            let (status, body) = match header(head, "idempotency-key").and_then(|key| self.run(key)) {
                Some(result) => ("201 Created", result),
                None => ("400 Bad Request", Bytes::from_static(b"not a key of this load")),
            };
            let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n", body.len());
            stream.write_all(&[head.as_bytes(), &body].concat()).await?;
            read.clear();
        }
        Ok(())
    }

    fn run(&self, key: &str) -> Option<Bytes> {
        let (worker, n) = self.work.parse(key)?;
        if !self.ran.lock().insert((worker, n)) {
            self.repeated.lock().push(key.to_owned());
        }
        Some(self.work.value(worker, n))
    }
}

/// The head of a request whose body has arrived too.
fn head_if_whole(read: &[u8]) -> Option<&[u8]> {
    let (head, body) = read.split_at(read.windows(4).position(|four| four == b"\r\n\r\n")? + 4);
    let length = header(head, "content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
    (body.len() >= length).then_some(head)
}
