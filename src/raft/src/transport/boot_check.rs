//! Compares the boot records of two nodes, which comes first on each connection.

use crate::base::security::Stream;
use crate::boot_record::{BootRecords, Standing};
use crate::transport::connection::{next_frame, write_out};
use bytes::BytesMut;
use hapax_core::{ErrorCode, Refusal};
use hapax_store::log::LogError;
use hapax_wire::Decoder;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{
    BootReport as Report, BootReportAsk, BootReportReply, PeerBody, PeerFrame, PeerHello, Refused,
};
use std::io;

/// The refusal of a peer that has to wait. Peers compare this text, so it must not change.
const TAKEN: &str = "another process of this node is still connected: its data directory may be a copy";

/// The reason why nothing may pass between two nodes yet.
#[derive(Debug, thiserror::Error)]
pub enum GreetError {
    /// The socket failed.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    /// This node's boot record could not be made durable.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The peer refused, or sent something unexpected.
    #[error("{0}")]
    Refused(String),
    /// The peer's data directory lacks something.
    #[error("its data directory is older than what it has acknowledged")]
    Lacks,
    /// Another process of the peer is connected.
    #[error("{TAKEN}")]
    Taken,
    /// Another process of this node is connected to the peer.
    #[error("another process of this node is connected to the peer")]
    Displaced,
}

/// Compares boot records with the peer at the other end of a new connection. Returns the id of the peer's boot record.
///
/// # Errors
/// [`GreetError`]: nothing else may be sent.
pub async fn greet(
    boot_records: &BootRecords,
    peer: NodeId,
    stream: &mut Stream,
    decoder: &mut Decoder,
) -> Result<u64, GreetError> {
    let body = BootReportAsk { boot_records: boot_records.report().await? };
    let mut out = BytesMut::new();
    let confused = |fault: &dyn std::fmt::Display| GreetError::Refused(fault.to_string());
    (PeerFrame { rpc: 0, body: body.into() }).put(&mut out).map_err(|fault| confused(&fault))?;
    write_out(stream, &out).await?;
    let frame =
        next_frame(stream, decoder).await?.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
    match PeerFrame::take(&frame).map_err(|fault| confused(&fault))?.body {
        PeerBody::BootReportReply(reply) => match boot_records.receive(peer, &reply.boot_records).await {
            Standing::Newest(record_id) => Ok(record_id),
            Standing::Taken => Err(GreetError::Taken),
            Standing::Lacks => Err(GreetError::Lacks),
        },
        PeerBody::Refused(refused) if refused.refusal.text == TAKEN => Err(GreetError::Displaced),
        PeerBody::Refused(refused) => Err(GreetError::Refused(refused.refusal.text)),
        _ => Err(GreetError::Refused("the reply does not match the request".to_owned())),
    }
}

/// A node that has opened a connection to this one.
#[derive(Debug)]
pub struct Guest {
    /// Its id.
    pub node: NodeId,
    name: String,
    /// The id of its boot record, once it has reported one with the number of its start.
    record_id: Option<u64>,
    lacks: bool,
}

impl Guest {
    /// A node that has reported nothing yet.
    #[must_use]
    pub fn new(hello: PeerHello) -> Self {
        Self { node: NodeId::from_u64(hello.node), name: hello.name, record_id: None, lacks: false }
    }

    /// Whether it has introduced itself, and proved itself where that is required, as this node.
    #[must_use]
    pub fn is(&self, node: u64, name: &str) -> bool {
        self.node.as_u64() == node && self.name == name
    }

    /// Handles its report of boot records, and returns the answer.
    pub async fn receive(&mut self, boot_records: &BootRecords, report: &Report) -> PeerBody {
        let standing = boot_records.receive(self.node, report).await;
        self.lacks = standing == Standing::Lacks;
        // A node whose record was damaged has yet to learn the number of its start.
        self.record_id = report.own.first().filter(|own| own.start > 0).map(|own| own.id);
        let refused = |code, text: String| Refused { refusal: Refusal::definite(code, text) }.into();
        match (standing, boot_records.report().await) {
            (Standing::Taken, _) => refused(ErrorCode::Unavailable, TAKEN.to_owned()),
            // Also if it lacks something: it finds its own newest boot record in the reply.
            (_, Ok(boot_records)) => BootReportReply { boot_records }.into(),
            (_, Err(error)) => refused(ErrorCode::Unavailable, error.to_string()),
        }
    }

    /// Whether it may send this request. Requests that are not part of the consensus are always allowed.
    #[must_use]
    pub fn may_ask(&self, boot_records: &BootRecords, body: &PeerBody) -> bool {
        let is_harmless = matches!(
            body,
            PeerBody::Forward(_)
                | PeerBody::ForwardCancel(_)
                | PeerBody::Clock(_)
                | PeerBody::DigestsAsk(_)
                | PeerBody::HealthAsk(_)
                | PeerBody::HttpAsk(_)
                | PeerBody::LoadAsk(_)
                | PeerBody::MapAsk(_)
                | PeerBody::JoinAsk(_)
                | PeerBody::PeerStatusAsk(_)
        );
        is_harmless || self.is_admitted(boot_records)
    }

    fn is_admitted(&self, boot_records: &BootRecords) -> bool {
        !self.lacks
            && !boot_records.is_refused()
            && self.record_id.is_none_or(|record_id| boot_records.is_newest(self.node, record_id))
    }
}
