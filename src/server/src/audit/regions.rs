//! Logs what happens to routes: operators' orders and looks at conflicts, and what the region becomes.

use super::Audit;
use super::line_format::{Entry, Event};
use crate::telemetry::report::RegionQuestion;
use crate::text::values::show_hex;
use hapax_core::Refusal;
use hapax_core::regions::Prefix;
use hapax_raft::base::call::Caller;

impl Audit {
    /// Runs an order, only after its line is on disk.
    pub(crate) async fn region_order<T>(
        &self,
        question: &RegionQuestion,
        caller: &Caller,
        order: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let (verb, tenant, key, detail) = match question {
            RegionQuestion::Status => ("status", "*", None, None),
            RegionQuestion::Change { route, change } => {
                (change.name(), route.as_str(), None, serde_json::to_string(change).ok())
            }
            RegionQuestion::Conflicts { under, .. } => ("conflicts", under.as_str(), None, None),
            RegionQuestion::Conflict { pair, key_hex, token } => {
                ("conflict", &*pair.tenant, Some((pair, key_hex, token)), None)
            }
            RegionQuestion::Ack { pair, key_hex, token, reason } => {
                ("ack", &*pair.tenant, Some((pair, key_hex, token)), Some(reason.clone()))
            }
        };
        let origin = caller.origin();
        let fields = [
            ("client", Some(caller.principal().as_str().to_owned()).filter(|name| !name.is_empty())),
            ("certificate", origin.certificate.as_ref().map(|digest| show_hex(digest))),
            ("from", origin.from.map(|from| from.to_string())),
            ("verb", Some(format!("region_{verb}"))),
            ("tenant", Some(tenant.to_owned())),
            ("operation", key.map(|(pair, ..)| pair.operation.clone())),
            ("key_hex", key.map(|(_, key_hex, _)| key_hex.clone())),
            ("token", key.map(|(.., token)| token.to_string())),
            (if key.is_some() { "reason" } else { "change" }, detail),
        ];
        let mut entry = Entry::new(Event::Asked);
        entry.digests = fields.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it?))).collect();
        self.first(vec![entry.clone()]).await?;
        let result = order.await;
        self.note(Entry::accepted(entry, result.as_ref().err()));
        result
    }

    /// Logs what this region has become for a route, by an order or by itself.
    pub(crate) fn route_changed(&self, route: &Prefix, generation: u64, now: &str) {
        let fields =
            [("tenant", route.to_string()), ("generation", generation.to_string()), ("now", now.to_owned())];
        let mut entry = Entry::new(Event::RouteChanged);
        entry.digests = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        self.note(entry);
    }
}
