//! Logs an operator's look at single answers: `hapax explain` and `hapax watch`.

use super::Audit;
use super::line_format::{Entry, Event};
use hapax_core::{Key, Operation, Refusal, Tenant};
use hapax_raft::base::call::Caller;

impl Audit {
    /// Runs a look at these records, only after its line is on disk. Without a tenant it is at those of all tenants.
    pub(crate) async fn inspection<T>(
        &self,
        verb: &'static str,
        (tenant, operation, key): (Option<Tenant>, Option<Operation>, Option<Key>),
        caller: &Caller,
        look: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let (key, origin) = (key.as_ref().map(Key::as_bytes), caller.origin());
        let text = key.and_then(|key| str::from_utf8(key).ok());
        let fields = [
            ("client", Some(caller.principal().as_str().to_owned()).filter(|name| !name.is_empty())),
            ("certificate", origin.certificate.as_ref().map(hex::encode)),
            ("from", origin.from.map(|from| from.to_string())),
            ("verb", Some(verb.to_owned())),
            ("tenant", Some(tenant.as_ref().map_or("*", Tenant::as_str).to_owned())),
            ("operation", operation.map(|operation| operation.as_str().to_owned())),
            ("key", text.map(str::to_owned)),
            ("key_hex", key.filter(|_| text.is_none()).map(hex::encode)),
        ];
        let mut entry = Entry::new(Event::Asked);
        entry.digests = fields.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it?))).collect();
        self.first(vec![entry.clone()]).await?;
        let result = look.await;
        self.note(Entry::accepted(entry, result.as_ref().err()));
        result
    }
}
