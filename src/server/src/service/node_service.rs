//! The node as its ports see it: passes calls to the router, and logs privileged ones before they run.
//!
//! Contract: no privileged call runs without its line, whatever else is in its frame; if the log cannot be written,
//! only those calls are refused. Their answers are logged even if the caller has gone.

use crate::audit::Entry;
use crate::audit::{Audit, Care, ImportBatches};
use crate::config::policies::differences;
use crate::service::{MapChange, Service};
use hapax_cluster::backup::export::Export;
use hapax_cluster::backup::recovery;
use hapax_cluster::node::Node;
use hapax_core::request::ImportAsk;
use hapax_core::{Answer, Ask, ErrorCode, Principal, Refusal, TraceParent};
use hapax_raft::base::call::{Call, Caller, ReplySink};
use hapax_raft::map_edit::{EditError, MAP_CHANGE_TIMEOUT, check_at_leader};
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::client::{ChildTable, ShardTable};
use hapax_wire::founding::FoundingId;
use hapax_wire::map::{Change, Map, ShardsUpdate};
use hapax_wire::status::NodeStatus;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The most differences between policies that one line lists; the others follow in further lines.
const LINE_DIFFERENCES_MAX: usize = 200;

/// The node as seen by its ports.
#[derive(Clone)]
pub(crate) struct NodeService {
    node: Arc<Node>,
    audit: Option<Arc<Audit>>,
}

impl NodeService {
    /// The node, with its audit log if it has one.
    pub(crate) fn new(node: Arc<Node>, audit: Option<Arc<Audit>>) -> Self {
        Self { node, audit }
    }
}

fn report_refusal(node: &Node, asked: (&Ask, Option<TraceParent>), answer: &Answer, caller: &Caller) {
    let context = node.context();
    context.observer.refused(&[caller.served(asked.0.shard(context.shards), asked, answer)]);
}

/// The import that a call asks for, if it will run: it is logged with its batch.
fn batched(call: &Call, care: Care) -> Option<&ImportAsk> {
    match &call.request.ask {
        Ask::Import(ask) if care == Care::First => Some(ask),
        _ => None,
    }
}

impl Service for NodeService {
    fn is_overloaded(&self) -> bool {
        self.node.context().health.is_overloaded()
    }

    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>) {
        let Some(audit) = &self.audit else { return self.node.submit(calls, caller) };
        let access = self.node.context().config.security.access();
        let grants = access.grants(caller.principal());
        let cares: Vec<Care> = calls.iter().map(|call| audit.care(grants, &call.request.ask)).collect();
        if cares.iter().all(|care| *care == Care::Nothing) {
            return self.node.submit_judged(calls, caller, access);
        }
        let (mut ids, mut asked) = (HashSet::new(), HashMap::new());
        let (mut taken, mut twice, mut first) = (Vec::new(), Vec::new(), Vec::new());
        for (call, care) in calls.into_iter().zip(cares) {
            // Answers and their log lines are matched by id.
            if !ids.insert(call.id) {
                let refusal =
                    Refusal::definite(ErrorCode::Invalid, "another call of this frame has the same id");
                twice.push((call.id, Answer::refused(refusal)));
                continue;
            }
            if care != Care::Nothing && batched(&call, care).is_none() {
                let entry = Entry::asked(caller.principal(), caller.origin(), &call.request.ask);
                asked.insert(call.id, entry.clone());
                match care {
                    Care::First => first.push(entry),
                    _ => audit.note(entry),
                }
            }
            taken.push((call, care));
        }
        if !twice.is_empty() {
            caller.deliver(twice);
        }
        let imports = taken.iter().filter_map(|(call, care)| Some((call.id, batched(call, *care)?)));
        let imports = ImportBatches::new(caller.principal(), caller.origin(), imports);
        first.extend(imports.asked());
        let (asked, imports) = (Mutex::new(asked), Mutex::new(imports));
        let answered = Answered { caller: Arc::clone(caller), audit: Arc::clone(audit), asked, imports };
        let noting = caller.with_sink(Box::new(answered));
        if first.is_empty() {
            let calls = taken.into_iter().map(|(call, _)| call).collect();
            return self.node.submit_judged(calls, &noting, access);
        }
        // The whole frame waits, because its calls on one address take effect in order.
        let (node, audit) = (Arc::clone(&self.node), Arc::clone(audit));
        hapax_host::task::spawn(async move {
            let began = Instant::now();
            let written = audit.first(first).await;
            let waited_ms = u32::try_from(began.elapsed().as_millis()).unwrap_or(u32::MAX);
            let (mut runs, mut stays) = (Vec::new(), Vec::new());
            for (call, care) in taken {
                match &written {
                    Err(refusal) if care == Care::First => {
                        let answer = Answer::refused(refusal.clone());
                        report_refusal(&node, (&call.request.ask, call.trace), &answer, &noting);
                        stays.push((call.id, answer));
                    }
                    _ => runs.push(Call { deadline_ms: call.deadline_ms.saturating_sub(waited_ms), ..call }),
                }
            }
            if !stays.is_empty() {
                noting.deliver(stays);
            }
            if !runs.is_empty() {
                // With grants newer than the log line, a call might do more than the line says.
                node.submit_judged(runs, &noting, access);
            }
        });
    }

    fn refused(&self, asked: (&Ask, Option<TraceParent>), answer: &Answer, caller: &Caller) {
        report_refusal(&self.node, asked, answer, caller);
    }

    fn cancel(&self, caller: &Arc<Caller>, id: u64) {
        // Before a waiting call is granted, it is checked whether its caller still wants it.
        caller.cancel(id);
    }

    fn table(&self) -> ShardTable {
        self.node.table()
    }

    fn child_table(&self) -> Option<ChildTable> {
        self.node.child_table()
    }

    fn table_changes(&self) -> watch::Receiver<u64> {
        self.node.table_changes()
    }

    fn status(&self) -> NodeStatus {
        self.node.status()
    }

    async fn admin(
        &self,
        request: AdminRequest,
        export: &mut Option<Export>,
        caller: &Caller,
    ) -> Result<AdminReply, Refusal> {
        // The parts of an export belong to the line that began it.
        let is_logged = !matches!(request, AdminRequest::NextPart);
        let Some(audit) = self.audit.as_ref().filter(|_| is_logged) else {
            return carry_out(&self.node, request, export).await;
        };
        let entry = Entry::admin(caller.principal(), caller.origin(), request);
        match request {
            // They change nothing and show no record. Refused for a full disk, the node would look lost to a recovery.
            AdminRequest::Inventory | AdminRequest::Halted => audit.note(entry.clone()),
            _ => audit.first(vec![entry.clone()]).await?,
        }
        let reply = carry_out(&self.node, request, export).await;
        audit.note(Entry::accepted(entry, reply.as_ref().err()));
        reply
    }

    async fn archive(
        &self,
        request: AdminRequest,
        is_audited: &AtomicBool,
        caller: &Caller,
    ) -> Result<AdminReply, Refusal> {
        if let Some(audit) = self.audit.as_ref().filter(|_| !is_audited.load(Ordering::Relaxed)) {
            audit.first(vec![Entry::admin(caller.principal(), caller.origin(), request)]).await?;
            is_audited.store(true, Ordering::Relaxed);
        }

        let reply = carry_out(&self.node, request, &mut None).await?;
        if let (Some(audit), AdminReply::Report(reply)) = (&self.audit, &reply)
            && reply.has_opened_gap
        {
            audit.note(Entry::accepted(Entry::set_back(caller.principal(), caller.origin()), None));
        }
        Ok(reply)
    }

    fn map(&self, changes: Vec<Change>, caller: &Arc<Caller>) -> MapChange {
        let (node, audit) = (Arc::clone(&self.node), self.audit.clone().filter(|_| !changes.is_empty()));
        let (principal, origin) = (caller.principal().clone(), *caller.origin());
        Box::pin(async move {
            let details = policy_details(&node, &changes).await;
            let line =
                |changes, details: &[String]| Entry::changes(&principal, &origin, changes, details.to_vec());
            let mut parts = details.chunks(LINE_DIFFERENCES_MAX);
            let entry = line(&changes, parts.next().unwrap_or_default());
            let lines = std::iter::once(entry.clone()).chain(parts.map(|part| line(&[], part))).collect();
            if let Some(audit) = &audit {
                audit.first(lines).await?;
            }
            if changes.is_empty() {
                let map = node.newest_map().await;
                // A removed node gets no further maps, so a caller that waits for one must ask another node.
                let removed =
                    || Refusal::definite(ErrorCode::Unavailable, "this node was removed from the cluster");
                return map.node(node.context().config.node).map(|_| Map::clone(&map)).ok_or_else(removed);
            }
            let changed = change_map(&node, &principal, |within| node.edit(&changes, within)).await;
            if let Some(audit) = &audit {
                audit.note(Entry::changed(&entry, changed.as_ref()));
            }
            changed
        })
    }

    fn set_shards(&self, update: ShardsUpdate, caller: &Arc<Caller>) -> MapChange {
        let Self { node, audit } = self.clone();
        let principal = caller.principal().clone();
        let entry = Entry::changes(&principal, caller.origin(), &[], vec![update.to_string()]);
        Box::pin(async move {
            if let Some(audit) = &audit {
                audit.first(vec![entry.clone()]).await?;
            }
            let changed = change_map(&node, &principal, |within| node.set_shards(update, within)).await;
            if let Some(audit) = &audit {
                audit.note(Entry::changed(&entry, changed.as_ref()));
            }
            changed
        })
    }
}

/// Makes an edit for a client, which gets the time that is left.
async fn change_map<F>(
    node: &Node,
    client: &Principal,
    edit: impl FnOnce(Duration) -> F,
) -> Result<Map, Refusal>
where
    F: Future<Output = Result<Arc<Map>, EditError>>,
{
    let deadline = Instant::now() + MAP_CHANGE_TIMEOUT;
    if !node.context().config.security.access().is_open() {
        check_at_leader(node.router(), client, deadline).await?;
    }
    match edit(deadline.saturating_duration_since(Instant::now())).await {
        Ok(map) => Ok(Map::clone(&map)),
        Err(error) => Err(refusal_of(&error)),
    }
}

/// What new policies would change. The map keeps only the newest ones, so the audit log is their history.
async fn policy_details(node: &Node, changes: &[Change]) -> Vec<String> {
    let new = changes.iter().rev().find_map(|change| match change {
        Change::Policies { table, .. } => table.unpack().ok(),
        _ => None,
    });
    let Some(new) = new else { return Vec::new() };
    let map = node.newest_map().await;
    let old = map.policy_table().ok().flatten();
    let all = differences(old.as_ref().unwrap_or(&node.context().config.policies), &new);
    let head = format!("differences from version {}: {}", map.policies_version(), all.len());
    std::iter::once(head).chain(all).collect()
}

async fn carry_out(
    node: &Node,
    request: AdminRequest,
    export: &mut Option<Export>,
) -> Result<AdminReply, Refusal> {
    let inventory = || recovery::inventory(node.replicas()).map_err(|error| refusal_of(&error.into()));
    match (request, export) {
        (AdminRequest::Export(shard), export) => {
            export.insert(Export::begin(node.router(), shard).await?).next().await
        }
        (AdminRequest::NextPart, Some(export)) => export.next().await,
        (AdminRequest::NextPart, None) => {
            Err(Refusal::definite(ErrorCode::Unavailable, "this connection has no export"))
        }
        (AdminRequest::Inventory, _) => inventory().map(AdminReply::Inventory),
        (AdminRequest::Halted, _) => Ok(AdminReply::Halted(node.context().halts.shards())),
        (AdminRequest::RecoverMeta(version), _) => {
            recovery::recover_meta(node.router(), version).await.map_err(|error| refusal_of(&error))?;
            inventory().map(AdminReply::Inventory)
        }
        (AdminRequest::Changes(ask), _) => {
            check_founding(node, ask.founding)?;
            node.regions().archive_changes(ask).await.map(AdminReply::Changes)
        }
        (AdminRequest::Report(report), _) => {
            check_founding(node, report.founding)?;
            node.regions().take_archive_report(report).await.map(AdminReply::Report)
        }
    }
}

/// Positions and receipts of one founding prove nothing about another.
fn check_founding(node: &Node, asked: FoundingId) -> Result<(), Refusal> {
    let own = &node.context().founding;
    if own.id() != Some(asked) || own.is_stopped() {
        return Err(Refusal::definite(
            ErrorCode::WrongCluster,
            "the cluster has another founding, or has stopped",
        ));
    }
    Ok(())
}

fn refusal_of(error: &EditError) -> Refusal {
    match error {
        EditError::Rule(_) => Refusal::definite(ErrorCode::Invalid, error.to_string()),
        EditError::OldNode => Refusal::definite(ErrorCode::Version, error.to_string()),
        EditError::Unavailable(_) | EditError::Disk(_) => {
            Refusal::indefinite(ErrorCode::Unavailable, error.to_string())
        }
    }
}

/// Logs answers as they are delivered, including those whose caller has gone.
struct Answered {
    caller: Arc<Caller>,
    audit: Arc<Audit>,
    asked: Mutex<HashMap<u64, Entry>>,
    imports: Mutex<ImportBatches>,
}

impl ReplySink for Answered {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        {
            let (mut asked, mut imports) = (self.asked.lock(), self.imports.lock());
            for (id, answer) in &answers {
                if let Some(asked) = asked.remove(id) {
                    self.audit.note(Entry::answered(&asked, answer));
                } else if let Some(batch) = imports.answer(*id, &answer.reply) {
                    self.audit.note(batch);
                }
            }
        }
        self.caller.deliver(answers);
    }
}
