//! The shop's backend, as a process of its own: `PROGRAM shop LISTEN BANK [NODES]`. It charges the bank for each request that it
//! gets. Without nodes it knows nothing of idempotency; with them it has the client's layer in front of its only route.

use crate::process::NodeProcess;
use anyhow::{Context as _, Result, bail};
use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse as _;
use axum::routing::post;
use hapax_client::layer::{IdempotencyLayer, caller};
use hapax_client::{Client, ClientConfig};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// How long it may take to serve.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// Its process; killed when this is dropped.
#[derive(Debug)]
pub(super) struct Backend {
    program: PathBuf,
    log: PathBuf,
    listen: String,
    /// Bank and, for the layer, nodes.
    others: Vec<String>,
    process: NodeProcess,
}

impl Backend {
    /// Starts one, and waits until it listens.
    pub(super) async fn start(
        program: &Path,
        log: PathBuf,
        listen: String,
        bank: SocketAddr,
        nodes: Option<String>,
    ) -> Result<Self> {
        let others: Vec<String> = std::iter::once(bank.to_string()).chain(nodes).collect();
        let process = launch(program, &log, &listen, &others).await?;
        Ok(Self { program: program.into(), log, listen, others, process })
    }

    /// Where it listens.
    pub(super) fn at(&self) -> &str {
        &self.listen
    }

    /// Kills it and starts it again.
    pub(super) async fn restart(&mut self) -> Result<()> {
        self.process.kill()?;
        self.process = launch(&self.program, &self.log, &self.listen, &self.others).await?;
        Ok(())
    }

    /// The end of its log.
    pub(super) fn tail(&self) -> String {
        self.process.tail()
    }
}

async fn launch(program: &Path, log: &Path, listen: &str, others: &[String]) -> Result<NodeProcess> {
    let mut command = Command::new(program);
    command.arg("shop").arg(listen).args(others);
    let mut process = NodeProcess::start(command, log)?;
    let listens = async || Ok(TcpStream::connect(listen).await.map(drop)?);
    process.until("the backend to listen", READY_WITHIN, listens).await?;
    Ok(process)
}

/// Runs it until standard input ends.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    match run(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            crate::note!("shop: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &[String]) -> Result<()> {
    let (listen, bank, nodes) = match arguments {
        [_, _, listen, bank] => (listen, bank, None),
        [_, _, listen, bank, nodes] => (listen, bank, Some(nodes)),
        _ => bail!("not `shop LISTEN BANK [NODES]`"),
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let client = match nodes {
        Some(nodes) => Some(runtime.block_on(Client::connect(ClientConfig::from_list(nodes)))?),
        None => None,
    };
    let listener = runtime.block_on(TcpListener::bind(listen))?;
    match client {
        None => drop(runtime.spawn(accept(listener, bank.clone()))),
        Some(client) => {
            let routes = with_layer(client, bank.clone());
            runtime.spawn(async move { axum::serve(listener, routes).await });
        }
    }
    std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink())?;
    runtime.shutdown_background();
    Ok(())
}

/// The same service with idempotency of its own.
fn with_layer(client: Client, bank: String) -> Router {
    let once = IdempotencyLayer::new(client, "payments.charge")
        .caller(|request| caller::header(request, "shop", "x-merchant"));
    let pay = async move |order: String| match charge(&bank, &order).await {
        Ok(payment) => {
            let headers = [
                (header::CONTENT_TYPE, "application/json".to_owned()),
                (header::LOCATION, format!("/payments/{payment}")),
            ];
            (StatusCode::CREATED, headers, receipt(payment, &order)).into_response()
        }
        // The bank may have charged it.
        Err(error) => (StatusCode::BAD_GATEWAY, error.to_string()).into_response(),
    };
    Router::new().route("/charges", post(pay)).route_layer(once)
}

fn receipt(payment: u32, order: &str) -> String {
    format!("{{\"payment\":{payment},\"order\":{order}}}")
}

async fn accept(listener: TcpListener, bank: String) {
    while let Ok((stream, _)) = listener.accept().await {
        let bank = bank.clone();
        tokio::spawn(async move {
            // A client that hangs up ends its connection, and no other.
            let _gone = serve(stream, &bank).await;
        });
    }
}

async fn serve(stream: TcpStream, bank: &str) -> Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let (mut length, mut line) = (0, String::new());
        while stream.read_line(&mut line).await? > 2 {
            let header = line.to_ascii_lowercase();
            if let Some(value) = header.strip_prefix("content-length:") {
                length = value.trim().parse()?;
            }
            line.clear();
        }
        if line.is_empty() {
            return Ok(());
        }
        let mut order = vec![0; length];
        stream.read_exact(&mut order).await?;
        let order = String::from_utf8(order)?;
        let payment = charge(bank, &order).await?;
        let receipt = receipt(payment, &order);
        let answer = format!(
            "HTTP/1.1 201 Created\r\ncontent-type: application/json\r\nlocation: /payments/{payment}\r\n\
             content-length: {}\r\n\r\n{receipt}",
            receipt.len()
        );
        stream.write_all(answer.as_bytes()).await?;
    }
}

async fn charge(bank: &str, order: &str) -> Result<u32> {
    let mut stream = BufReader::new(TcpStream::connect(bank).await?);
    stream.write_all(format!("{order}\n").as_bytes()).await?;
    let mut payment = String::new();
    stream.read_line(&mut payment).await?;
    payment.trim().parse().context("the bank hung up")
}
