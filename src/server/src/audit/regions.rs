//! Logs what happens to routes and gaps: operators' orders and looks at conflicts, and what the region becomes.

use super::Audit;
use super::line_format::{Entry, Event};
use hapax_core::Refusal;
use hapax_core::regions::Prefix;
use hapax_raft::base::call::Caller;

impl Audit {
    /// Runs an order, only after its line, with these further fields, is on disk.
    pub(crate) async fn region_order<T>(
        &self,
        (verb, what): (String, Vec<(&'static str, String)>),
        caller: &Caller,
        order: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let origin = caller.origin();
        let fields = [
            ("client", Some(caller.principal().as_str().to_owned()).filter(|name| !name.is_empty())),
            ("certificate", origin.certificate.as_ref().map(hex::encode)),
            ("from", origin.from.map(|from| from.to_string())),
            ("verb", Some(verb)),
        ];
        let fields = fields.into_iter().chain(what.into_iter().map(|(name, value)| (name, Some(value))));
        let mut entry = Entry::new(Event::Asked);
        entry.digests = fields.filter_map(|(name, it)| Some((name.to_owned(), it?))).collect();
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
