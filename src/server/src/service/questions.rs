//! A connection's questions about the whole cluster.
//!
//! Contract: a question for single answers is asked of the nodes only after its line is in the audit log; a watch has one line
//! for each connection and filter. A client never names a watch, so it cannot read that of another.

use crate::audit::Audit;
use crate::telemetry::inspect::{self, Inspection, Target};
use crate::telemetry::report::{Pair, Question, WatchFilter};
use hapax_cluster::node::Node;
use hapax_core::{Blob, ErrorCode, Refusal};
use hapax_raft::base::call::Caller;

/// The filters that one connection may watch.
const WATCHES_MAX: usize = 8;

/// The watches of one connection, each with the id under which the nodes know it.
#[derive(Debug, Default)]
pub struct Watches(Vec<(WatchFilter, u64)>);

/// Answers a question that the caller may ask.
pub(crate) async fn answer(
    (node, inspection, audit): (&Node, &Inspection, Option<&Audit>),
    question: &Question,
    watches: &mut Watches,
    caller: &Caller,
) -> Result<Blob, Refusal> {
    if *question == Question::Inbox {
        return inspection.inbox(caller.principal()).await;
    }

    let access = node.context().config.security.access();
    let sees = |pair: Option<&Pair>| {
        let (tenant, operation) = pair.map(|it| (it.tenant.as_str(), it.operation.as_str())).unzip();
        access.check_operator(caller.principal(), tenant, operation).is_ok()
    };
    let filter = if let Question::Watch(filter) = question { Some(filter) } else { None };
    if let Some((_, id)) = watches.0.iter().find(|(known, _)| Some(known) == filter) {
        return inspection.answer(question, *id, &sees).await;
    }
    if filter.is_some() && watches.0.len() >= WATCHES_MAX {
        let why = format!("a connection watches at most {WATCHES_MAX} filters");
        return Err(Refusal::definite(ErrorCode::Overloaded, why));
    }
    let id = filter.map_or(0, |_| node.context().env.random_u64());
    let answering = inspection.answer(question, id, &sees);
    let report = match (audit, inspect::target(question)?) {
        (Some(audit), Some(Target { verb, tenant, operation, key })) => {
            audit.inspection(verb, (tenant, operation, key), caller, answering).await?
        }
        _ => answering.await?,
    };
    watches.0.extend(filter.map(|filter| (filter.clone(), id)));
    Ok(report)
}
