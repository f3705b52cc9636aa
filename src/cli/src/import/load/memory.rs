//! Counts the memory of an imported key from the import, however old its row is.

use hapax_client::{Client, Inspector};
use hapax_core::policy::DURATION_MAX_MS;
use hapax_core::portable::PortableState;
use hapax_core::{Address, LogTime, OutcomeClass, Policy, Portable};
use hapax_server::telemetry::report::{Pair, Question};
use std::collections::BTreeMap;

/// How many policies are kept: each row may have a tenant of its own.
const KNOWN_MAX: usize = 10_000;

/// The policies of the rows so far.
#[derive(Default)]
pub(super) struct KnownPolicies {
    inspector: Option<Inspector>,
    by_pair: BTreeMap<Pair, Policy>,
}

impl KnownPolicies {
    /// The policy of an address; the cluster is asked once for each tenant and operation.
    pub(super) async fn of(&mut self, client: &Client, address: &Address) -> anyhow::Result<Policy> {
        let pair = Pair::of(address);
        if let Some(policy) = self.by_pair.get(&pair) {
            return Ok(policy.clone());
        }

        // The node of an earlier connection may have stopped since.
        let question = Question::Policy(pair.clone());
        let earlier = match &mut self.inspector {
            Some(inspector) => crate::session::ask(inspector, &question).await.ok(),
            None => None,
        };
        let policy: Policy = match earlier {
            Some(policy) => policy,
            None => crate::session::ask(self.inspector.insert(client.inspect().await?), &question).await?,
        };

        if self.by_pair.len() >= KNOWN_MAX {
            self.by_pair.clear();
        }
        self.by_pair.insert(pair, policy.clone());
        Ok(policy)
    }
}

/// Makes a record last for the policy's memory from `now` on, or for `remember_ms` if that is longer. Returns the memory to
/// import it with.
pub(super) fn keep_from(
    now: LogTime,
    record: &mut Portable,
    policy: &Policy,
    remember_ms: Option<u64>,
) -> Option<u64> {
    let memory_ms = policy.memory_ms.max(remember_ms.unwrap_or(0));
    let end = now.after(memory_ms);
    let (at, class, expires_at, forgotten_at) = match &mut record.state {
        PortableState::Completed(it) => (it.at, Some(it.outcome.class), it.expires_at, &mut it.forgotten_at),
        PortableState::Spent(it) => (it.at, it.class, None, &mut it.forgotten_at),
        PortableState::Open(it) if record.revisions.is_some() => {
            it.until = it.until.max(end);
            return remember_ms;
        }
        PortableState::Open(_) | PortableState::InDoubt(_) | PortableState::Flow(_) => return remember_ms,
    };
    if let Some(given) = forgotten_at {
        *given = end.max(*given);
        return remember_ms;
    }

    let retention_ms = match class {
        Some(OutcomeClass::Success) | None => policy.retention_success_ms,
        Some(OutcomeClass::Rejected) => policy.retention_rejected_ms,
        Some(OutcomeClass::Error) => policy.retention_error_ms,
    };
    let overdue_ms = now.left_at(expires_at.unwrap_or(at.after(retention_ms)));
    if overdue_ms == 0 {
        return remember_ms;
    }
    // A longer memory also reaches a record that an earlier import has made, but it has a limit.
    if memory_ms + overdue_ms > DURATION_MAX_MS {
        *forgotten_at = Some(end);
    }
    Some(DURATION_MAX_MS.min(memory_ms + overdue_ms))
}
