//! A node that answers as a test says: for what a real one does once in a thousand runs.

use anyhow::{Context as _, Result};
use bytes::BytesMut;
use hapax_core::{Answer, Ask, LogTime, Reply, Request, Witness};
use hapax_wire::client as wire;
use hapax_wire::client::init::{Identity, InitReply};
use hapax_wire::client::{NodeEntry, ReplicaRef, ShardEntry, ShardTable, ToClient, ToServer};
use hapax_wire::founding::FoundingId;
use hapax_wire::{ClusterId, Decoder, limits};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

type Script = Box<dyn FnMut(&Request) -> Option<Reply> + Send>;

/// The node. It serves until its test ends.
pub(crate) struct ScriptedNode {
    pub(crate) address: String,
    asked: Arc<Mutex<Vec<Request>>>,
}

impl ScriptedNode {
    /// Leads the only shard of its cluster; a call for which `script` has no reply is never answered.
    pub(crate) async fn start(
        script: impl FnMut(&Request) -> Option<Reply> + Send + 'static,
    ) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let script: Arc<Mutex<Script>> = Arc::new(Mutex::new(Box::new(script)));
        let (table, seen) = (table(&address), Arc::clone(&asked));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (table, script, seen) = (table.clone(), Arc::clone(&script), Arc::clone(&seen));
                tokio::spawn(async move { serve(stream, table, &script, &seen).await });
            }
        });
        Ok(Self { address, asked })
    }

    /// The names of the verbs that arrived.
    pub(crate) fn verbs(&self) -> Vec<&'static str> {
        let name = |request: &Request| match &request.ask {
            Ask::ReleaseUnknown(_) => "release_unknown",
            ask => ask.name(),
        };
        self.asked.lock().iter().map(name).collect()
    }
}

fn table(address: &str) -> ShardTable {
    let node =
        NodeEntry { id: 1, name: "n1".to_owned(), client_addr: address.to_owned(), zone: String::new() };
    let shard = ShardEntry { shard: 0, leader: Some(1), replicas: vec![ReplicaRef { node: 1, replica: 1 }] };
    ShardTable { version: 1, shards: vec![shard], nodes: vec![node] }
}

async fn serve(
    mut stream: TcpStream,
    table: ShardTable,
    script: &Mutex<Script>,
    asked: &Mutex<Vec<Request>>,
) -> Result<()> {
    let mut decoder = Decoder::new(limits::CLIENT_FRAME_BYTES);
    loop {
        let mut out = BytesMut::new();
        while let Some(frame) = decoder.poll()? {
            let answers = match ToServer::take(&frame).ok().context("not a message")? {
                ToServer::Hello(_) => vec![ToClient::Welcome(welcome())],
                ToServer::TableAsk(ask) => {
                    vec![ToClient::Table(wire::Table { id: ask.id, table: table.clone() })]
                }
                ToServer::InitAsk(ask) => vec![ToClient::InitAnswer(wire::InitAnswer {
                    id: ask.id,
                    reply: InitReply::Identity(Identity {
                        kept_ms: 0,
                        founding: Some(FoundingId::FIRST),
                        unavailable: None,
                    }),
                })],
                ToServer::Ping(ping) => vec![ToClient::Pong(wire::Pong { nonce: ping.nonce })],
                ToServer::Calls(calls) => {
                    let answers = calls.calls.into_iter().filter_map(|call| {
                        let reply = (script.lock())(&call.request);
                        asked.lock().push(call.request);
                        Some(ToClient::Answer(wire::Answer { id: call.id, answer: answer(reply?) }))
                    });
                    answers.collect()
                }
                _ => Vec::new(),
            };
            for answer in answers {
                answer.put(&mut out)?;
            }
        }
        stream.write_all(&out).await?;
        if stream.read_buf(decoder.buffer()).await? == 0 {
            return Ok(());
        }
    }
}

fn answer(reply: Reply) -> Answer {
    let (time, basis) = (LogTime(1_700_000_000_000), hapax_core::Basis::Applied);
    Answer { reply, witness: Some(Witness { shard: 0, index: 1, position: 0, time, basis }) }
}

fn welcome() -> wire::Welcome {
    wire::Welcome {
        version: hapax_wire::version::VERSION,
        cluster: ClusterId([7; 16]),
        node: 1,
        node_name: "n1".to_owned(),
        table_version: 1,
        limits: wire::Limits::default(),
    }
}
