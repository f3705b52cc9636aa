//! Conflicts as operators see them.

use crate::telemetry::report::{ConflictPage, ConflictRow, RunRow};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hapax_cluster::node::Node;
use hapax_core::Token;
use hapax_core::regions::Run;
use hapax_wire::peer::routes::Conflict;

/// A page of conflicts, with the result of the last run that has the token `shown`.
pub(super) fn page(node: &Node, found: Vec<Conflict>, has_more: bool, shown: Option<Token>) -> ConflictPage {
    let table = node.context().routes.applied.table().unwrap_or_default();
    let next = found.last().filter(|_| has_more).map(|last| STANDARD.encode(last.address.canonical()));
    let row = |Conflict { address, kept, others }| {
        let mut shown = shown;
        let mut run = |run: &Run| {
            let outcome = shown.take_if(|token| *token == run.token).and(run.outcome.as_ref());
            RunRow {
                region: table.find(&address).map(|it| it.route.region(run.side).to_owned()),
                token: run.token.to_string(),
                state: run.state.name().to_owned(),
                outcome: run.ending.map(|(class, _)| class.name().to_owned()),
                is_verdict: run.is_verdict,
                since_ms: run.since.0,
                revision: run.revisions.map(|(last, _)| last.to_string()),
                current: run.revisions.and_then(|(_, current)| current).map(|current| current.to_string()),
                result_base64: outcome
                    .and_then(|it| it.result.kept())
                    .map(|result| STANDARD.encode(result.as_slice())),
            }
        };
        ConflictRow {
            tenant: address.tenant().to_owned(),
            operation: address.operation().to_owned(),
            key: str::from_utf8(address.key()).ok().map(str::to_owned),
            key_hex: hex::encode(address.key()),
            others: others.losers.iter().map(&mut run).collect(),
            kept: run(&kept),
            unlisted: others.unlisted,
        }
    };
    ConflictPage { conflicts: found.into_iter().map(row).collect(), next }
}

/// Whether the kept run and those with this token are the ones that were `seen`, and have ended as shown. True if none was.
pub(super) fn is_as_seen(conflict: &Conflict, token: Token, seen: &[RunRow]) -> bool {
    let others = conflict.others.losers.iter().filter(|run| run.token == token);
    let now = std::iter::once(&conflict.kept)
        .chain(others)
        .map(|run| (run.token.to_string(), run.ending.map(|(class, _)| (class.name(), run.is_verdict))));
    let shown = seen
        .iter()
        .map(|row| (row.token.clone(), row.outcome.as_deref().map(|class| (class, row.is_verdict))));
    seen.is_empty() || now.eq(shown)
}
