//! The contents of `access.toml`, and the rules for them.

use super::{Access, Client, Clients, Role, Scope};
use crate::error::Invalid;
use crate::text::Principal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of clients in a cluster.
pub const CLIENTS_MAX: usize = 100_000;
/// The maximum number of bearer tokens of one client: the current one and its successor, so that tokens can be rotated
/// without downtime.
pub const TOKENS_MAX: usize = 2;

/// The whole table. It contains no secrets: tokens and certificates are identified by their SHA-256, 64 hex digits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessTable {
    /// Certificates that are no longer accepted.
    pub revoked: Vec<String>,
    /// The clients, by the name in their certificates.
    pub clients: BTreeMap<String, ClientTable>,
}

/// One client: each role with its scopes, `TENANT[:OPERATION]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientTable {
    /// Scopes in which it may claim, renew, complete and release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caller: Vec<String>,
    /// Scopes in which it may list the records in doubt, and resolve them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resolver: Vec<String>,
    /// Scopes in which it may read results and list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reader: Vec<String>,
    /// Scopes in which it may resolve, erase and list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operator: Vec<String>,
    /// Scopes in which it may forget a record so that its operation runs again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub admin: Vec<String>,
    /// Whether it may read status and metrics.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub monitor: bool,
    /// Whether it may follow the cluster for an archive, which can open a gap. It needs the role reader for `*` too.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub archiver: bool,
    /// Its bearer tokens; at most two.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tokens: Vec<String>,
    /// Calls per second that it may send to one node; no limit if absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
}

/// The reason why an access table is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct AccessError {
    /// The path of the invalid entry: `clients.payments.caller[0]`.
    pub field: String,
    /// What is wrong with it.
    pub why: &'static str,
}

/// Whether this is a valid name for a client or a node: 1–64 of `a-z 0-9 . _ -`.
#[must_use]
pub fn is_client_name(name: &str) -> bool {
    (1..=64).contains(&name.len())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'))
}

impl Access {
    /// Checks and indexes a table.
    ///
    /// # Errors
    /// [`AccessError`] names the first entry that breaks its rules.
    pub fn new(table: &AccessTable) -> Result<Self, AccessError> {
        if table.clients.len() > CLIENTS_MAX {
            return Err(AccessError { field: "clients".to_owned(), why: "more than 100000" });
        }
        let mut access = Self::default();
        for (i, digest) in table.revoked.iter().enumerate() {
            access.revoked.insert(digest_of(digest, || format!("revoked[{i}]"))?);
        }
        let mut clients = Clients::with_capacity_and_hasher(table.clients.len(), Default::default());
        for (name, client) in &table.clients {
            let path = format!("clients.{}", name.escape_debug());
            let at = |field: String, why| AccessError { field: format!("{path}{field}"), why };
            if !is_client_name(name) {
                return Err(at(String::new(), "a name has 1 to 64 of a-z 0-9 . _ -"));
            }
            if client.tokens.len() > TOKENS_MAX {
                return Err(at(".tokens".to_owned(), "more than 2"));
            }
            if client.rate == Some(0) {
                return Err(at(".rate".to_owned(), "is 0; to lock a client out, remove its entry"));
            }
            let principal =
                Principal::new(name.as_str()).map_err(|invalid| at(String::new(), invalid.why))?;
            for (i, digest) in client.tokens.iter().enumerate() {
                let field = || format!("{path}.tokens[{i}]");
                if access.tokens.insert(digest_of(digest, field)?, principal.clone()).is_some() {
                    return Err(AccessError { field: field(), why: "is given twice" });
                }
            }
            clients.insert(name.into(), client.check(&path)?);
        }
        access.clients = Some(clients);
        Ok(access)
    }
}

impl ClientTable {
    fn check(&self, path: &str) -> Result<Client, AccessError> {
        let roles = [
            (Role::Caller, &self.caller),
            (Role::Resolver, &self.resolver),
            (Role::Reader, &self.reader),
            (Role::Operator, &self.operator),
            (Role::Admin, &self.admin),
        ];
        let mut scopes = Vec::with_capacity(roles.iter().map(|(_, texts)| texts.len()).sum());
        for (role, texts) in roles {
            for (i, text) in texts.iter().enumerate() {
                let at =
                    |Invalid { why, .. }| AccessError { field: format!("{path}.{}[{i}]", role.name()), why };
                scopes.push((role, Scope::new(text).map_err(at)?));
            }
        }
        Ok(Client { scopes: scopes.into(), monitor: self.monitor, archiver: self.archiver, rate: self.rate })
    }
}

fn digest_of(text: &str, field: impl Fn() -> String) -> Result<[u8; 32], AccessError> {
    let wrong = || AccessError { field: field(), why: "is not a SHA-256 of 64 hex digits" };
    hex::FromHex::from_hex(text).map_err(|_| wrong())
}
