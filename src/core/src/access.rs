//! Access control: the clients of a cluster, their roles, and the scopes in which each role holds.
//!
//! Contract: [`Access::check`] is pure. It reads the client's name and the request, never a record, so a refusal
//! reveals nothing about stored data. Anything that no role grants is refused. The match over verbs has no wildcard, so
//! a new verb does not compile until it has a role. No role includes another.

mod scope;
mod table;

pub use scope::Scope;
pub use table::{AccessError, AccessTable, CLIENTS_MAX, ClientTable, TOKENS_MAX, is_client_name};

use crate::address::{Address, RESERVED_TENANT};
use crate::command::ForgetMode;
use crate::error::{ErrorCode, Refusal};
use crate::flow::FlowAsk;
use crate::record::ViewLevel;
use crate::reply::Reply;
use crate::request::{Ask, ListAsk};
use crate::tenants::Tenants;
use crate::text::Principal;
use crate::view::StateKind;
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use smol_str::SmolStr;
use std::collections::{BTreeMap, BTreeSet};

/// The roles that a client can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Claim, renew, complete, release; get, with the payload only for a request with the same fingerprint.
    Caller,
    /// List the records in doubt; resolve, but not correct.
    Resolver,
    /// Get with payload; list; export.
    Reader,
    /// Get without payload; list; resolve; erase; import.
    Operator,
    /// Forget with `reset` or `force`: the operation may run again.
    Admin,
    /// Status and metrics.
    Monitor,
}

impl Role {
    /// The name in `access.toml`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Resolver => "resolver",
            Self::Reader => "reader",
            Self::Operator => "operator",
            Self::Admin => "admin",
            Self::Monitor => "monitor",
        }
    }
}

/// How much of a record a get returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadRights {
    /// For any request of this client.
    pub always: ViewLevel,
    /// For a request with the record's fingerprint.
    pub with_fingerprint: ViewLevel,
}

impl ReadRights {
    /// The rights of the reader role.
    pub const READER: Self = Self { always: ViewLevel::Full, with_fingerprint: ViewLevel::Full };
    /// The rights of the caller role alone.
    pub const CALLER: Self = Self { always: ViewLevel::Outline, with_fingerprint: ViewLevel::Full };
    /// The rights of the operator role alone. A matching fingerprint adds nothing: the fingerprint of a short request
    /// can be guessed.
    pub const OPERATOR: Self = Self { always: ViewLevel::Summary, with_fingerprint: ViewLevel::Summary };

    /// The union of the rights of two roles.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            always: self.always.max(other.always),
            with_fingerprint: self.with_fingerprint.max(other.with_fingerprint),
        }
    }
}

/// The roles that may list.
const LISTERS: &[(Role, ReadRights)] =
    &[(Role::Reader, ReadRights::READER), (Role::Operator, ReadRights::OPERATOR)];
/// The roles that may list the records in doubt.
const DOUBT_LISTERS: &[(Role, ReadRights)] =
    &[(Role::Resolver, ReadRights::OPERATOR), LISTERS[0], LISTERS[1]];
/// The roles that may export.
const EXPORTERS: &[(Role, ReadRights)] = &[(Role::Reader, ReadRights::READER)];

/// The roles that may resolve.
const RESOLVERS: &[(Role, ReadRights)] =
    &[(Role::Resolver, ReadRights::CALLER), (Role::Operator, ReadRights::CALLER)];

/// The result of a successful access check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permit {
    /// The highest role that contributed; anything above [`Role::Caller`] is audited.
    pub role: Role,
    /// What a get may return; meaningless for other verbs.
    pub reads: ReadRights,
}

impl Permit {
    /// Full rights, for a cluster without security.
    pub const OPEN: Self = Self { role: Role::Caller, reads: ReadRights::READER };

    const fn role(role: Role) -> Self {
        Self { role, reads: ReadRights::CALLER }
    }
}

/// One client's roles, each with its scopes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Client {
    /// One allocation, because a check among thousands of clients mostly waits for memory.
    scopes: Box<[(Role, Scope)]>,
    monitor: bool,
    archiver: bool,
    rate: Option<u32>,
}

/// A client's grants.
#[derive(Clone, Copy, Debug)]
pub enum Grants<'a> {
    /// Everything: it is a node of the cluster.
    Node,
    /// Everything but writes to the reserved tenant: the cluster is without security.
    All,
    /// Nothing: the client is not in the table.
    Unlisted,
    /// The client's entry in the table.
    Of(&'a Client),
}

/// Looked up for every frame, possibly among thousands of clients. The hash key can be fixed: the names are the
/// company's own.
type Clients = IndexMap<SmolStr, Client, FixedState>;

/// A checked access table, indexed for lookup on every call.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// `None` in a cluster without security, where every client may do everything.
    clients: Option<Clients>,
    /// Clients by the SHA-256 of their bearer tokens.
    tokens: BTreeMap<[u8; 32], Principal>,
    revoked: BTreeSet<[u8; 32]>,
}

/// The part of the key space that a request addresses. Bytes, because validating them as text again would take much of
/// a check's time.
struct AccessTarget<'a> {
    tenant: &'a [u8],
    /// `None` for a listing of all operations.
    operation: Option<&'a [u8]>,
}

impl<'a> AccessTarget<'a> {
    const CLUSTER: Self = Self { tenant: RESERVED_TENANT.as_bytes(), operation: None };
    /// No tenant has this name, so only a scope for all tenants covers it.
    const EVERYTHING: Self = Self { tenant: b"*", operation: None };

    fn of(address: &'a Address) -> Self {
        let (tenant, operation) = address.tenant_and_operation();
        Self { tenant, operation: Some(operation) }
    }

    fn of_range(range: &'a ListAsk) -> Self {
        let operation = range.operation.as_ref().map(|operation| operation.as_str().as_bytes());
        // All tenants also with an operation: where a page ends reveals an address of any other.
        range
            .tenants
            .top()
            .map_or(Self::EVERYTHING, |top| Self { tenant: top.as_str().as_bytes(), operation })
    }
}

impl Access {
    /// A cluster without security: any client that can reach a port may do everything.
    #[must_use]
    pub fn open() -> Self {
        Self::default()
    }

    /// Whether the cluster runs without security.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.clients.is_none()
    }

    /// Checks whether a client may send this request, and returns the role that allows it.
    ///
    /// # Errors
    /// Definite: `unauthenticated` if the client is not listed; otherwise `forbidden`, with the field that no grant
    /// covers: `verb`, `tenant` or `operation`.
    pub fn check(&self, principal: &Principal, ask: &Ask) -> Result<Permit, Refusal> {
        self.grants(principal).check(ask)
    }

    /// The client's grants, looked up once for all calls of a frame.
    #[must_use]
    pub fn grants(&self, principal: &Principal) -> Grants<'_> {
        match &self.clients {
            _ if principal.is_cluster() => Grants::Node,
            None => Grants::All,
            Some(clients) => clients.get(principal.as_str()).map_or(Grants::Unlisted, Grants::Of),
        }
    }

    /// Removes from another node's reply what this node's table does not allow the client to see. The tables can differ
    /// while they are being changed; the stricter one applies. This node cannot tell whether a fingerprint matched the
    /// record's, and assumes that it did.
    #[must_use]
    pub fn limit(&self, principal: &Principal, ask: &Ask, reply: Reply) -> Reply {
        match (ask, reply) {
            (Ask::Get(get), Reply::State(mut view)) => match self.check(principal, ask) {
                Ok(Permit { reads, .. }) => {
                    view.limit(if get.fingerprint.is_some() { reads.with_fingerprint } else { reads.always });
                    Reply::State(view)
                }
                Err(refusal) => Reply::Error(refusal),
            },
            (_, reply) => reply,
        }
    }

    /// Whether a client may read the status and metrics of nodes.
    ///
    /// # Errors
    /// As for [`Access::check`].
    pub fn check_monitor(&self, principal: &Principal) -> Result<(), Refusal> {
        let Some(clients) = &self.clients else { return Ok(()) };
        match clients.get(principal.as_str()) {
            Some(client) if client.monitor => Ok(()),
            Some(_) => Err(forbidden("verb", "this needs the role monitor")),
            None => Err(unlisted()),
        }
    }

    /// Whether a client may follow the cluster for an archive. An admin of the cluster may, since it can open a gap anyway.
    ///
    /// # Errors
    /// As for [`Access::check`].
    pub fn check_archiver(&self, principal: &Principal) -> Result<(), Refusal> {
        self.check_listed(principal)?;
        let client = self.clients.as_ref().and_then(|clients| clients.get(principal.as_str()));
        let is_archiver =
            client.is_some_and(|client| client.archiver) || self.check_cluster(principal).is_ok();
        if is_archiver && self.check_export(principal).is_ok() {
            return Ok(());
        }
        Err(forbidden("verb", "this needs the role archiver, and the role reader for `*`"))
    }

    /// Whether a client has the role operator for a tenant and an operation; `None` asks for all of them.
    ///
    /// # Errors
    /// As for [`Access::check`].
    pub fn check_operator(
        &self,
        principal: &Principal,
        tenant: Option<&str>,
        operation: Option<&str>,
    ) -> Result<(), Refusal> {
        let tenant = tenant.map_or(AccessTarget::EVERYTHING.tenant, str::as_bytes);
        let target = AccessTarget { tenant, operation: operation.map(str::as_bytes) };
        match self.grants(principal) {
            Grants::Node | Grants::All => Ok(()),
            Grants::Unlisted => Err(unlisted()),
            Grants::Of(client) => client.needs(Role::Operator, &target),
        }
    }

    /// Whether a client has a role for everything under a prefix.
    ///
    /// # Errors
    /// As for [`Access::check`].
    pub fn check_prefix(
        &self,
        principal: &Principal,
        role: Role,
        prefix: &crate::route::Prefix,
    ) -> Result<(), Refusal> {
        let Some(clients) = &self.clients else { return Ok(()) };
        let client = clients.get(principal.as_str()).ok_or_else(unlisted)?;
        client.needs(role, &AccessTarget { tenant: prefix.as_str().as_bytes(), operation: None })
    }

    /// Whether a client may change the map of the cluster: it needs the role admin for the reserved tenant, as for all.
    ///
    /// # Errors
    /// As [`Access::check`].
    pub fn check_cluster(&self, principal: &Principal) -> Result<(), Refusal> {
        let Some(clients) = &self.clients else { return Ok(()) };
        let client = clients.get(principal.as_str()).ok_or_else(unlisted)?;
        client.needs(Role::Admin, &AccessTarget::CLUSTER)
    }

    /// Whether a client may export whole shards: it needs the role reader for every tenant and operation.
    ///
    /// # Errors
    /// As [`Access::check`].
    pub fn check_export(&self, principal: &Principal) -> Result<(), Refusal> {
        let Some(clients) = &self.clients else { return Ok(()) };
        let client = clients.get(principal.as_str()).ok_or_else(unlisted)?;
        if client.scopes_of(Role::Reader).any(Scope::covers_everything) {
            return Ok(());
        }
        Err(forbidden("tenant", "a backup needs the role reader for `*`"))
    }

    /// Whether a client is listed at all. A listed client may connect and read the shard table.
    ///
    /// # Errors
    /// `unauthenticated`, definite.
    pub fn check_listed(&self, principal: &Principal) -> Result<(), Refusal> {
        match &self.clients {
            Some(clients) if !clients.contains_key(principal.as_str()) => Err(unlisted()),
            _ => Ok(()),
        }
    }

    /// The client's limit on calls per second to one node; `None` for no limit.
    #[must_use]
    pub fn rate(&self, principal: &Principal) -> Option<u32> {
        self.clients.as_ref()?.get(principal.as_str())?.rate
    }

    /// The client that owns the token with this SHA-256.
    ///
    /// The lookup time may depend on the digest, but not on the token, so timing reveals nothing about the token.
    #[must_use]
    pub fn client_of_token(&self, digest: &[u8; 32]) -> Option<&Principal> {
        self.tokens.get(digest)
    }

    /// Whether the certificate with this SHA-256 has been revoked.
    #[must_use]
    pub fn is_revoked(&self, digest: &[u8; 32]) -> bool {
        self.revoked.contains(digest)
    }

    /// Whether a client keeps all rights that it had under `before`. If not, its connections are closed, so that no
    /// call still waiting on them can be granted.
    #[must_use]
    pub fn keeps(&self, before: &Self, principal: &Principal) -> bool {
        let of = |access: &Self| match &access.clients {
            Some(clients) => clients.get(principal.as_str()).cloned(),
            None => None,
        };
        match (of(before), of(self)) {
            (Some(before), Some(now)) => now.has_all_of(&before),
            (None, _) => before.is_open() == self.is_open(),
            (Some(_), None) => self.is_open(),
        }
    }
}

impl Grants<'_> {
    /// The scopes in which the client has a role.
    #[must_use]
    pub fn scopes(self, role: Role) -> Vec<Scope> {
        match self {
            Self::Node | Self::All => vec![Scope::EVERYTHING],
            Self::Unlisted => Vec::new(),
            Self::Of(client) => client.scopes_of(role).cloned().collect(),
        }
    }

    /// As [`Access::check`], with the grants already looked up.
    ///
    /// # Errors
    /// As for [`Access::check`].
    pub fn check(self, ask: &Ask) -> Result<Permit, Refusal> {
        let is_reserved = match ask.range() {
            Some(range) => range.tenants.top().is_some_and(|top| top.is_reserved()),
            None => ask.address().is_some_and(Address::is_reserved),
        };
        let client = match self {
            Self::Node => return Ok(Permit::OPEN),
            Self::Unlisted => return Err(unlisted()),
            _ if is_reserved && !matches!(ask, Ask::Get(_) | Ask::List(_)) => {
                return Err(forbidden("tenant", "only the cluster itself writes to the tenant .cluster"));
            }
            Self::All => return Ok(Permit::OPEN),
            // Its records are the maps, with the policies. They have no fingerprint, so any other role would show them.
            Self::Of(client) if is_reserved => {
                client.needs(Role::Admin, &AccessTarget::CLUSTER)?;
                return Ok(Permit { role: Role::Admin, reads: ReadRights::READER });
            }
            Self::Of(client) => client,
        };
        let needs =
            |role, address| client.needs(role, &AccessTarget::of(address)).map(|()| Permit::role(role));
        let listers = |state| if state == Some(StateKind::InDoubt) { DOUBT_LISTERS } else { LISTERS };
        match ask {
            Ask::Claim(ask) if matches!(ask.flow, Some(FlowAsk::Resume(_))) => {
                client.of_worker(&AccessTarget::of(&ask.address))
            }
            // A row has no arguments and no result, so a worker's listing is not audited.
            Ask::Flows(ask) if ask.only_due => {
                let permit = client.of_worker(&AccessTarget::of_range(&ask.list))?;
                Ok(Permit { role: Role::Caller, ..permit })
            }
            Ask::Flows(ask) => client.any_of(&AccessTarget::of_range(&ask.list), LISTERS),
            Ask::Step(ask) => needs(Role::Caller, &ask.address),
            Ask::ResolveFlow(ask) if ask.step.is_none() => needs(Role::Operator, &ask.resolve.address),
            Ask::ResolveFlow(ask) => client.any_of(&AccessTarget::of(&ask.resolve.address), RESOLVERS),
            Ask::Claim(ask) => needs(Role::Caller, &ask.address),
            Ask::Renew(ask) => needs(Role::Caller, &ask.address),
            Ask::Complete(ask) => needs(Role::Caller, &ask.address),
            Ask::Release(ask) | Ask::ReleaseUnknown(ask) => needs(Role::Caller, &ask.address),
            Ask::GiveUp(ask) => needs(Role::Caller, &ask.address),
            Ask::Resolve(ask) => client.any_of(&AccessTarget::of(&ask.address), RESOLVERS),
            Ask::ResolveSeen(ask) => client.any_of(&AccessTarget::of(&ask.resolve.address), RESOLVERS),
            Ask::Correct(ask) => needs(Role::Operator, &ask.address),
            Ask::Forget(ask) if ask.mode == ForgetMode::Erase && !ask.force => {
                needs(Role::Operator, &ask.address)
            }
            Ask::Forget(ask) => needs(Role::Admin, &ask.address),
            Ask::Get(ask) => client.any_of(
                &AccessTarget::of(&ask.address),
                &[
                    (Role::Caller, ReadRights::CALLER),
                    (Role::Reader, ReadRights::READER),
                    (Role::Operator, ReadRights::OPERATOR),
                ],
            ),
            Ask::List(ask) if ask.tenants == Tenants::All => {
                let why = "a listing of all tenants needs the role reader or operator for `*`";
                client
                    .any_of(&AccessTarget::EVERYTHING, listers(ask.state))
                    .map_err(|_| forbidden("tenant", why))
            }
            Ask::List(ask) => client.any_of(&AccessTarget::of_range(ask), listers(ask.state)),
            Ask::Import(ask) => needs(Role::Operator, &ask.address),
            Ask::Export(ask) if ask.list.tenants == Tenants::All => client
                .any_of(&AccessTarget::EVERYTHING, EXPORTERS)
                .map_err(|_| forbidden("tenant", "an export of all tenants needs the role reader for `*`")),
            Ask::Export(ask) => client.any_of(&AccessTarget::of_range(&ask.list), EXPORTERS),
        }
    }
}

impl Client {
    fn scopes_of(&self, role: Role) -> impl Iterator<Item = &Scope> {
        self.scopes.iter().filter(move |(own, _)| *own == role).map(|(_, scope)| scope)
    }

    fn has(&self, role: Role, target: &AccessTarget<'_>) -> bool {
        self.scopes_of(role).any(|scope| scope.covers(target.tenant, target.operation))
    }

    fn needs(&self, role: Role, target: &AccessTarget<'_>) -> Result<(), Refusal> {
        if self.has(role, target) { Ok(()) } else { Err(uncovered(role, self.scopes_of(role), target)) }
    }

    /// A worker is a caller. As a reader too, it gets the flows of other clients.
    fn of_worker(&self, target: &AccessTarget<'_>) -> Result<Permit, Refusal> {
        self.needs(Role::Caller, target)?;
        self.any_of(target, &[(Role::Caller, ReadRights::CALLER), (Role::Reader, ReadRights::READER)])
    }

    /// The combined rights of those `roles` that cover the target. A refusal names the first of them that the client has
    /// elsewhere, or else the first.
    fn any_of(&self, target: &AccessTarget<'_>, roles: &[(Role, ReadRights)]) -> Result<Permit, Refusal> {
        let mut found: Option<Permit> = None;
        for (role, reads) in roles.iter().filter(|(role, _)| self.has(*role, target)) {
            let reads = found.map_or(*reads, |found| found.reads.and(*reads));
            found = Some(Permit { role: *role, reads });
        }
        found.ok_or_else(|| {
            let held = roles.iter().find(|(role, _)| self.scopes_of(*role).next().is_some());
            let role = held.or(roles.first()).map_or(Role::Reader, |(role, _)| *role);
            uncovered(role, roles.iter().flat_map(|(role, _)| self.scopes_of(*role)), target)
        })
    }

    fn has_all_of(&self, before: &Self) -> bool {
        before.scopes.iter().all(|(role, scope)| self.scopes_of(*role).any(|own| own.contains(scope)))
            && (self.monitor || !before.monitor)
            && (self.archiver || !before.archiver)
    }
}

/// The refusal for a target that no scope covers, naming the field at fault.
fn uncovered<'a>(role: Role, scopes: impl Iterator<Item = &'a Scope>, target: &AccessTarget<'_>) -> Refusal {
    let (role, mut scopes) = (role.name(), scopes.peekable());
    if scopes.peek().is_none() {
        forbidden("verb", &format!("this needs the role {role}"))
    } else if !scopes.any(|scope| scope.covers_tenant(target.tenant)) {
        let tenant = String::from_utf8_lossy(target.tenant);
        forbidden("tenant", &format!("the role {role} is not granted for the tenant {tenant}"))
    } else if target.operation.is_none() {
        forbidden("operation", &format!("the role {role} is not granted for all operations: name one"))
    } else {
        forbidden("operation", &format!("the role {role} is not granted for this operation"))
    }
}

fn forbidden(field: &str, why: &str) -> Refusal {
    Refusal { field: Some(field.to_owned()), ..Refusal::definite(ErrorCode::Forbidden, why) }
}

fn unlisted() -> Refusal {
    Refusal::definite(ErrorCode::Unauthenticated, "this client is not listed in access.toml")
}
