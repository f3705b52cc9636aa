//! What a node has heard of the lives of others, asked for as a peer would: see `hapax_raft::boot_record`.

use anyhow::{Context as _, Result, bail, ensure};
use bytes::BytesMut;
use hapax_raft::base::security::Security;
use hapax_raft::transport::connection::{Introduction, dial, next_frame};
use hapax_wire::ClusterId;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{BootRecord, BootReport, BootReportAsk, Channel, PeerBody, PeerFrame};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;

/// How long an answer may take.
const WITHIN: Duration = Duration::from_secs(5);

/// A node's answer.
#[derive(Clone, Debug)]
pub struct Told {
    /// The id of the node that answers.
    pub node: u64,
    boot_records: BootReport,
}

impl Told {
    /// The present life of the node that answers.
    ///
    /// # Errors
    /// When it tells none.
    pub fn own(&self) -> Result<BootRecord> {
        self.boot_records.own.first().copied().context("a node without a life")
    }

    /// The newest life of another node that it has heard of.
    #[must_use]
    pub fn of(&self, node: u64) -> Option<BootRecord> {
        self.boot_records.known.iter().find(|known| known.node == node).map(|known| known.boot_record)
    }
}

/// Asks the node whose peer port is at `addr`, as somebody who is no member: nothing of it is kept there.
///
/// # Errors
/// When it does not answer.
pub async fn ask(addr: &str, cluster: &str) -> Result<Told> {
    let me = Introduction {
        cluster: id(cluster)?,
        node: NodeId::default(),
        name: "a test".to_owned(),
        versions: hapax_wire::version::Versions::SPOKEN,
        security: Security::open(),
    };
    let (mut stream, mut decoder, welcome) = dial(addr, &me, Channel::Control, WITHIN).await?;
    let mut out = BytesMut::new();
    PeerFrame { rpc: 1, body: BootReportAsk::default().into() }.put(&mut out)?;
    stream.write_all(&out).await?;
    let frame =
        timeout(WITHIN, next_frame(&mut stream, &mut decoder)).await.context("no answer in time")??;
    match PeerFrame::take(&frame.context("closed instead of an answer")?)?.body {
        PeerBody::BootReportReply(reply) => Ok(Told { node: welcome.node, boot_records: reply.boot_records }),
        other => bail!("a message of kind {} instead of an answer", other.kind()),
    }
}

/// A cluster's id, from 32 hex digits.
fn id(text: &str) -> Result<ClusterId> {
    let number = u128::from_str_radix(text, 16)?;
    ensure!(text.len() == 32, "{text:?} is no id of a cluster");
    Ok(ClusterId(number.to_be_bytes()))
}
