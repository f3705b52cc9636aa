//! A connection's writer: sends queued items in as few writes as possible.

use super::handshake::error_frame;
use super::outbox::{End, Item, Next, Outbox};
use crate::service::Service;
use bytes::BytesMut;
use hapax_core::Reply;
use hapax_raft::transport::connection::write_out;
use hapax_wire::Message as _;
use hapax_wire::client::{AdminAnswer, Answer, InitAnswer, InspectAnswer, MapIs, Pong, Status, Table};
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};

/// The approximate amount encoded before a write, bytes.
const WRITE_BYTES: usize = 256 * 1024;
/// The time limit for one write: a client that reads nothing for this long is considered gone.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit for sending the reason for closing.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Writes until the connection ends.
pub(super) async fn run<S: Service>(mut out: impl AsyncWrite + Unpin, outbox: &Outbox, service: &S) {
    let mut buffer = BytesMut::new();
    let mut tables = service.table_changes();
    loop {
        let next = tokio::select! {
            next = outbox.next() => next,
            Ok(()) = tables.changed() => Next::Items(vec![Item::Table(0)]),
        };
        let items = match next {
            Next::Items(items) => items,
            Next::End(end) => return finish(&mut out, end).await,
        };
        for item in items {
            encode(item, service, &mut buffer);
            if buffer.len() >= WRITE_BYTES && !write(&mut out, &mut buffer).await {
                return outbox.end(End::Gone);
            }
        }
        if !write(&mut out, &mut buffer).await {
            return outbox.end(End::Gone);
        }
        outbox.wrote();
    }
}

async fn write(out: &mut (impl AsyncWrite + Unpin), buffer: &mut BytesMut) -> bool {
    if buffer.is_empty() {
        return true;
    }
    let written = tokio::time::timeout(WRITE_TIMEOUT, write_out(out, buffer)).await;
    buffer.clear();
    matches!(written, Ok(Ok(())))
}

async fn finish(out: &mut (impl AsyncWrite + Unpin), end: End) {
    let sending = async {
        if let End::Refused(refusal) = &end {
            write_out(out, &error_frame(refusal)).await?;
        }
        out.shutdown().await
    };
    // A peer that does not read cannot be notified.
    let _gone = tokio::time::timeout(CLOSE_TIMEOUT, sending).await;
}

/// Appends one frame. A reply that fits into no frame is replaced by an error.
fn encode<S: Service>(item: Item, service: &S, buffer: &mut BytesMut) {
    let put = match item {
        Item::Answer(id, answer) => {
            let witness = answer.witness;
            (Answer { id, answer }).put(buffer).or_else(|fault| {
                let reply = Reply::Error(fault.refusal());
                (Answer { id, answer: hapax_core::Answer { reply, witness } }).put(buffer)
            })
        }
        Item::Table(id) => {
            let children = service.child_table();
            children
                .map_or(Ok(()), |it| it.put(buffer))
                .and((Table { id, table: service.table() }).put(buffer))
        }
        Item::Status(id, status) => (Status { id, status: *status }).put(buffer),
        Item::Map(id, map) => (MapIs { id, map }).put(buffer),
        Item::Admin(id, reply) => (AdminAnswer { id, reply }).put(buffer),
        Item::Init(id, reply) => (InitAnswer { id, reply }).put(buffer),
        Item::Report(id, report) => (InspectAnswer { id, report }).put(buffer),
        Item::Pong(nonce) => (Pong { nonce }).put(buffer),
    };
    if let Err(fault) = put {
        tracing::error!(%fault, "a reply exceeds the frame limit");
    }
}
