//! The one interface that the ports call.

pub(crate) mod node_service;
pub(crate) mod questions;

pub(crate) use node_service::NodeService;
pub use questions::Watches;

use crate::telemetry::report::Question;
use hapax_cluster::backup::export::Export;
use hapax_core::flow::StepReply;
use hapax_core::{Answer, Ask, Blob, ErrorCode, Refusal, Reply, TraceParent};
use hapax_raft::base::call::{Call, Caller};
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::client::init::{Identity, InitReply, InitRequest};
use hapax_wire::client::{ChildTable, ShardTable};
use hapax_wire::founding::FoundingId;
use hapax_wire::map::{Change, Map, ShardsUpdate};
use hapax_wire::status::NodeStatus;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::sync::watch;

/// A change of the map under way.
pub type MapChange = Pin<Box<dyn Future<Output = Result<Map, Refusal>> + Send>>;

/// A node as used by its ports.
pub trait Service: Send + Sync + 'static {
    /// Submits calls. Never blocks; each call is answered exactly once through its caller.
    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>);
    /// Reports a call that the port has refused itself, for metrics and explanations.
    fn refused(&self, _: (&Ask, Option<TraceParent>), _: &Answer, _: &Caller) {}
    /// Whether the node has more work than processor time.
    fn is_overloaded(&self) -> bool {
        false
    }
    /// Cancels a call whose caller no longer waits.
    fn cancel(&self, caller: &Arc<Caller>, id: u64);
    /// The locations of the shards.
    fn table(&self) -> ShardTable;
    /// The same for the shards that splits have added, if there are any.
    fn child_table(&self) -> Option<ChildTable> {
        None
    }
    /// Notifies of changes to the table.
    fn table_changes(&self) -> watch::Receiver<u64>;
    /// The node's status.
    fn status(&self) -> NodeStatus;
    /// Applies `changes` to the cluster's map, if there are any, and returns the map. The caller is already authorised.
    fn map(&self, changes: Vec<Change>, caller: &Arc<Caller>) -> MapChange;
    /// Changes what the cluster's splits aim at, and returns the map. The caller is already authorised.
    fn set_shards(&self, _: ShardsUpdate, _: &Arc<Caller>) -> MapChange {
        Box::pin(std::future::ready(Err(Refusal::definite(ErrorCode::Invalid, "this service has no shards"))))
    }
    /// Which cluster the node serves.
    fn identity(&self) -> Identity {
        Identity { founding: Some(FoundingId::FIRST), ..Identity::default() }
    }
    /// Carries out a request about the founding. The caller is already authorised.
    fn init(&self, _: InitRequest, _: &Caller) -> impl Future<Output = Result<InitReply, Refusal>> + Send
    where
        Self: Sized,
    {
        std::future::ready(Err(Refusal::definite(ErrorCode::Invalid, "this service has no founding")))
    }
    /// Answers a question about the whole cluster, as JSON. The caller is already authorised; the watches are those of its
    /// connection.
    fn inspect(
        &self,
        _: &Question,
        _: &mut Watches,
        _: &Caller,
    ) -> impl Future<Output = Result<Blob, Refusal>> + Send
    where
        Self: Sized,
    {
        std::future::ready(Err(Refusal::definite(ErrorCode::Invalid, "this service has no reports")))
    }
    /// Answers the follower of an archive, which is already authorised. The flag is that of its connection, of which only the first
    /// request is audited.
    fn archive(
        &self,
        _: AdminRequest,
        _: &AtomicBool,
        _: &Caller,
    ) -> impl Future<Output = Result<AdminReply, Refusal>> + Send
    where
        Self: Sized,
    {
        std::future::ready(Err(Refusal::definite(ErrorCode::Invalid, "this service has no archive")))
    }
    /// Carries out a step of a backup or a recovery. The caller is already authorised; `export` is that of its connection.
    fn admin(
        &self,
        request: AdminRequest,
        export: &mut Option<Export>,
        caller: &Caller,
    ) -> impl Future<Output = Result<AdminReply, Refusal>> + Send
    where
        Self: Sized;
}

/// The assumed size of a reply without its payload.
pub(crate) const REPLY_BYTES: usize = 256;

/// The size of an answer's large parts.
pub(crate) fn payload_bytes(answer: &Answer) -> usize {
    match &answer.reply {
        Reply::Replayed(it) => it.result.size_bytes() + it.metadata.size_bytes(),
        Reply::State(it) => it.detail.as_ref().map_or(0, |detail| {
            detail.checkpoint.len() + detail.outcome.as_ref().map_or(0, hapax_core::Outcome::size_bytes)
        }),
        Reply::Page(it) => it.rows.iter().map(|row| REPLY_BYTES + row.address.canonical().len()).sum(),
        Reply::Exported(it) => {
            let row_bytes = |(address, record): &(hapax_core::Address, hapax_core::Portable)| {
                REPLY_BYTES + address.canonical().len() + record.payload_bytes()
            };
            it.rows.iter().map(row_bytes).sum()
        }
        Reply::Granted(it) => it.checkpoint.as_ref().map_or(0, hapax_core::Blob::len),
        Reply::Step(it) => match &**it {
            StepReply::Replay(outcome) => outcome.size_bytes(),
            StepReply::Arguments(arguments) => arguments.len(),
            StepReply::Run(_) | StepReply::LookUp(_) | StepReply::Fail(_) => 0,
        },
        Reply::InDoubt(it) => it.checkpoint.len(),
        _ => 0,
    }
}
