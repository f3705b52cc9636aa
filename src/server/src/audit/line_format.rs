//! One line of the audit log.

use crate::text::sha256;
use hapax_core::command::ForgetMode;
use hapax_core::flow::{FlowsAsk, Next};
use hapax_core::request::{ExportAsk, ImportAsk};
use hapax_core::{Ask, Outcome, Payload, Principal, Reason, Refusal, Reply, Token};
use hapax_raft::base::call::Origin;
use hapax_raft::base::security::Denied;
use hapax_tls::Port;
use hapax_wire::map::{Change, Map};
use serde::Serialize;
use std::collections::BTreeMap;

/// The event that a line records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Event {
    /// A call was requested; it runs after this line is on disk.
    Asked,
    /// A call was answered.
    Answered,
    /// A connection or a call was refused because of its client.
    Denied,
    /// Lines were omitted; `count` is their number.
    LeftOut,
    /// At startup, the log had bytes at its end that did not belong to it; `count` is their number. They were moved to
    /// a separate file.
    SetAside,
    /// The node started serving.
    Started,
    /// The node received a stop request.
    Stopping,
    /// Certificates or grants have changed.
    SecurityChanged,
    /// This node has added another one to the cluster.
    Joined,
    /// The region has become something else for a route.
    RouteChanged,
}

/// A line without its chain. Fields that do not apply are omitted.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Entry {
    /// Assigned when the line is written.
    pub(super) seq: u64,
    pub(super) at: String,
    pub(super) node: String,
    event: Event,
    #[serde(skip_serializing_if = "String::is_empty")]
    client: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    certificate: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// The port that refused the connection: `client`, `peer` or `http`.
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verb: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// For a key that is not text.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_hex: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// The requested decision or kind of forget: `complete`, `release`, `erase`, `reset`; or `dry_run`.
    #[serde(skip_serializing_if = "Option::is_none")]
    what: Option<&'static str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    result_sha256: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reply: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) count: Option<u64>,
    /// For a batch of imports: how many got each reply.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    replies: BTreeMap<&'static str, u64>,
    #[serde(flatten)]
    pub(super) digests: BTreeMap<String, String>,
}

impl Entry {
    pub(super) fn new(event: Event) -> Self {
        Self {
            seq: 0,
            at: String::new(),
            node: String::new(),
            event,
            client: String::new(),
            certificate: None,
            from: None,
            port: None,
            verb: None,
            tenant: None,
            operation: None,
            key: None,
            key_hex: None,
            token: None,
            revision: None,
            reason: None,
            what: None,
            force: false,
            result_sha256: None,
            reply: None,
            shard: None,
            index: None,
            why: None,
            count: None,
            replies: BTreeMap::new(),
            digests: BTreeMap::new(),
        }
    }

    /// A request of this caller, without its details.
    fn asked_by(principal: &Principal, origin: &Origin) -> Self {
        Self {
            client: principal.as_str().to_owned(),
            certificate: origin.certificate.as_ref().map(hex::encode),
            from: origin.from.map(|from| from.to_string()),
            ..Self::new(Event::Asked)
        }
    }

    /// A call that is about to run.
    pub(crate) fn asked(principal: &Principal, origin: &Origin, ask: &Ask) -> Self {
        Self::asked_by(principal, origin).about(ask)
    }

    /// A batch of `count` imports like this one, which are about to run.
    pub(super) fn imports(principal: &Principal, origin: &Origin, ask: &ImportAsk, count: u64) -> Self {
        Self {
            verb: Some("import"),
            tenant: Some(ask.address.tenant().to_owned()),
            operation: Some(ask.address.operation().to_owned()),
            what: ask.dry_run.then_some("dry_run"),
            count: Some(count),
            ..Self::asked_by(principal, origin)
        }
    }

    /// The replies to a batch of imports.
    pub(super) fn imported(asked: Self, replies: BTreeMap<&'static str, u64>) -> Self {
        Self { event: Event::Answered, replies, ..asked }
    }

    /// Changes of the cluster's map that are about to be made, with details of them.
    pub(crate) fn changes(
        principal: &Principal,
        origin: &Origin,
        changes: &[Change],
        details: Vec<String>,
    ) -> Self {
        let text: Vec<String> = changes.iter().map(Change::to_string).chain(details).collect();
        Self { verb: Some("map"), reason: Some(text.join("; ")), ..Self::asked_by(principal, origin) }
    }

    /// A node was added to the map at its own request.
    pub(super) fn joined(name: &str, change: &Change) -> Self {
        Self { client: name.to_owned(), reason: Some(change.to_string()), ..Self::new(Event::Joined) }
    }

    /// Whether the process ends after this line.
    pub(super) fn is_last(&self) -> bool {
        self.event == Event::Stopping
    }

    /// The result of requested changes of the map.
    pub(crate) fn changed(asked: &Self, changed: Result<&Map, &Refusal>) -> Self {
        let (reply, why, count) = match changed {
            Ok(map) => ("changed", None, Some(map.version)),
            Err(refusal) => (refusal.code.name(), Some(refusal.text.clone()), None),
        };
        Self { event: Event::Answered, reply: Some(reply), why, count, ..asked.clone() }
    }

    /// A step of a backup or a recovery.
    pub(crate) fn admin(principal: &Principal, origin: &Origin, request: impl std::fmt::Display) -> Self {
        Self { verb: Some("admin"), reason: Some(request.to_string()), ..Self::asked_by(principal, origin) }
    }

    /// A gap that the follower of an archive has opened.
    pub(crate) fn set_back(principal: &Principal, origin: &Origin) -> Self {
        let reason = Some("the archive shows that the cluster was set back".to_owned());
        Self { verb: Some("gap_declare"), reason, ..Self::asked_by(principal, origin) }
    }

    /// Whether that step was accepted.
    pub(crate) fn accepted(asked: Self, refusal: Option<&Refusal>) -> Self {
        let reply = Some(refusal.map_or("accepted", |refusal| refusal.code.name()));
        Self { event: Event::Answered, reply, why: refusal.map(|refusal| refusal.text.clone()), ..asked }
    }

    /// The answer to a call.
    pub(crate) fn answered(asked: &Self, answer: &hapax_core::Answer) -> Self {
        let (shard, index) = answer.witness.as_ref().map(|witness| (witness.shard, witness.index)).unzip();
        let why = match &answer.reply {
            Reply::Error(refusal) => Some(refusal.text.clone()),
            _ => None,
        };
        let reply = match &answer.reply {
            Reply::Error(refusal) => refusal.code.name(),
            reply => reply.name(),
        };
        Self { event: Event::Answered, reply: Some(reply), shard, index, why, ..asked.clone() }
    }

    /// A refusal.
    pub(super) fn denied(denied: &Denied<'_>) -> Self {
        let entry = Self {
            client: denied.client.to_owned(),
            certificate: denied.certificate.as_ref().map(hex::encode),
            from: denied.from.map(|from| from.to_string()),
            port: denied.port.map(Port::name),
            reply: Some(denied.refusal.code.name()),
            why: Some(denied.refusal.text.clone()),
            ..Self::new(Event::Denied)
        };
        denied.ask.map_or_else(|| entry.clone(), |ask| entry.clone().about(ask))
    }

    fn about(mut self, ask: &Ask) -> Self {
        self.verb = Some(ask.name());
        if let Some(address) = ask.address() {
            self.tenant = Some(address.tenant().to_owned());
            self.operation = Some(address.operation().to_owned());
            match std::str::from_utf8(address.key()) {
                Ok(key) => self.key = Some(key.to_owned()),
                Err(_) => self.key_hex = Some(hex::encode(address.key())),
            }
        }
        let text = |reason: &Reason| Some(reason.as_str().to_owned()).filter(|reason| !reason.is_empty());
        let number = |token: &Token| Some(token.to_string());
        match ask {
            Ask::Claim(ask) => self.revision = ask.revision.map(|revision| revision.number().to_string()),
            Ask::Get(_) | Ask::Import(_) | Ask::GiveUp(_) => {}
            Ask::Renew(ask) => self.token = number(&ask.token),
            Ask::Complete(ask) => {
                (self.token, self.result_sha256) = (number(&ask.token), Some(result(&ask.outcome)));
            }
            Ask::Release(ask) | Ask::ReleaseUnknown(ask) => {
                (self.token, self.reason) = (number(&ask.token), ask.reason.as_ref().and_then(text));
            }
            Ask::Resolve(ask) => {
                (self.token, self.reason) = (number(&ask.token), text(&ask.reason));
                self.what = Some(if ask.outcome.is_some() { "complete" } else { "release" });
                self.result_sha256 = ask.outcome.as_ref().map(result);
            }
            Ask::ResolveSeen(ask) => return self.about(&Ask::Resolve(ask.resolve.clone())),
            Ask::ResolveFlow(ask) => {
                self = self.about(&Ask::Resolve(ask.resolve.clone()));
                let subject = ask
                    .step
                    .as_ref()
                    .map_or_else(|| "the whole flow".to_owned(), |name| format!("step {name}"));
                self.reason = Some(format!("{subject}: {}", ask.resolve.reason));
            }
            Ask::Step(ask) => {
                self.token = number(&ask.call.token);
                if let Next::Complete(finish) = &ask.call.next {
                    self.result_sha256 = Some(result(&finish.outcome));
                }
            }
            Ask::Correct(ask) => {
                (self.token, self.reason) = (number(&ask.token), text(&ask.reason));
                (self.what, self.result_sha256) = (Some("correct"), Some(result(&ask.outcome)));
            }
            Ask::Forget(ask) => {
                (self.token, self.reason) = (number(&ask.token), text(&ask.reason));
                self.what = Some(if ask.mode == ForgetMode::Erase { "erase" } else { "reset" });
                self.force = ask.force;
            }
            Ask::List(ask)
            | Ask::Export(ExportAsk { list: ask, .. })
            | Ask::Flows(FlowsAsk { list: ask, .. }) => {
                self.tenant = Some(ask.tenants.top().map_or("*", |top| top.as_str()).to_owned());
                self.operation = ask.operation.as_ref().map(|operation| operation.as_str().to_owned());
            }
        }
        self
    }
}

/// The SHA-256 of a result.
fn result(outcome: &Outcome) -> String {
    match &outcome.result {
        Payload::Kept(bytes) => sha256(bytes.as_slice()),
        Payload::Omitted(omitted) => hex::encode(omitted.digest),
    }
}
