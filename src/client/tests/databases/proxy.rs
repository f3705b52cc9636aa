//! Stands before a database, and loses the answer to a commit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

#[derive(Default)]
pub(crate) struct Proxy {
    /// The next commit reaches the database, and its answer breaks the connection.
    pub(crate) loses_commit: AtomicBool,
    /// After that, it is away.
    pub(crate) stays_away: AtomicBool,
    /// It breaks each connection that is made or used.
    pub(crate) is_away: AtomicBool,
}

impl Proxy {
    /// Returns it with its address.
    pub(crate) async fn start(server: String) -> (Arc<Self>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound").to_string();
        let proxy = Arc::<Self>::default();

        let shared = Arc::clone(&proxy);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&shared).relay(client, server.clone()));
            }
        });
        (proxy, address)
    }

    async fn relay(self: Arc<Self>, mut client: TcpStream, server: String) -> std::io::Result<()> {
        let mut server = TcpStream::connect(server).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;

        let mut loses_answer = false;
        let (mut up, mut down) = (vec![0; 64 << 10], vec![0; 64 << 10]);
        while !self.is_away.load(SeqCst) {
            tokio::select! {
                count = client.read(&mut up) => {
                    let bytes = &up[..count?];
                    if bytes.is_empty() {
                        break;
                    }
                    loses_answer |= bytes.windows(6).any(|it| it == b"COMMIT") && self.loses_commit.swap(false, SeqCst);
                    server.write_all(bytes).await?;
                }
                count = server.read(&mut down) => {
                    let bytes = &down[..count?];
                    if loses_answer {
                        self.is_away.store(self.stays_away.load(SeqCst), SeqCst);
                    }
                    if loses_answer || bytes.is_empty() {
                        break;
                    }
                    client.write_all(bytes).await?;
                }
            }
        }
        Ok(())
    }
}
