//! The scope in which a role holds: `TENANT[:OPERATION]`.

use crate::address::{Operation, Tenant, tenant_covers};
use crate::error::Invalid;
use smol_str::SmolStr;

/// A tenant with all tenants below it, and one, some or all operations. Short names are stored inline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// `None` for every tenant.
    tenant: Option<SmolStr>,
    operations: Operations,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Operations {
    All,
    One(SmolStr),
    /// All operations whose names start with this prefix.
    From(SmolStr),
}

impl Scope {
    /// The scope `*`.
    pub(super) const EVERYTHING: Self = Self { tenant: None, operations: Operations::All };

    /// Parses `acme`, `acme:payments.charge`, `acme:payments.*` or `*`.
    ///
    /// # Errors
    /// [`Invalid`] names `tenant` or `operation`.
    pub fn new(text: &str) -> Result<Self, Invalid> {
        let (tenant, operation) = text.split_once(':').map_or((text, "*"), |(tenant, rest)| (tenant, rest));
        let tenant = if tenant == "*" { None } else { Some(Tenant::new(tenant)?.as_str().into()) };
        let operations = match operation.strip_suffix('*') {
            Some("") => Operations::All,
            Some(start) => Operations::From(Operation::new(start)?.as_str().into()),
            None => Operations::One(Operation::new(operation)?.as_str().into()),
        };
        Ok(Self { tenant, operations })
    }

    /// Its tenant; `None` for every tenant.
    #[must_use]
    pub fn tenant(&self) -> Option<&str> {
        self.tenant.as_deref()
    }

    /// Whether it includes every operation of its tenants.
    #[must_use]
    pub fn has_all_operations(&self) -> bool {
        self.operations == Operations::All
    }

    /// Whether the scope includes an operation of a tenant; `None` asks for all its operations.
    #[must_use]
    pub fn covers(&self, tenant: &[u8], operation: Option<&[u8]>) -> bool {
        let covers_operation = || match (&self.operations, operation) {
            (Operations::All, _) => true,
            (Operations::One(own), Some(operation)) => own.as_bytes() == operation,
            (Operations::From(start), Some(operation)) => operation.starts_with(start.as_bytes()),
            (Operations::One(_) | Operations::From(_), None) => false,
        };
        self.covers_tenant(tenant) && covers_operation()
    }

    /// Whether the scope is `*`.
    pub(super) fn covers_everything(&self) -> bool {
        self.tenant.is_none() && self.operations == Operations::All
    }

    /// Whether the scope includes all of another scope.
    #[must_use]
    pub(super) fn contains(&self, other: &Self) -> bool {
        let has_operations = match (&self.operations, &other.operations) {
            (Operations::All, _) => true,
            (Operations::One(own), Operations::One(other)) => own == other,
            (Operations::From(start), Operations::One(other)) => other.as_str().starts_with(start.as_str()),
            (Operations::From(start), Operations::From(other)) => other.starts_with(start.as_str()),
            (Operations::One(_) | Operations::From(_), _) => false,
        };
        let has_tenant = match (&self.tenant, &other.tenant) {
            (None, _) => true,
            (Some(own), Some(other)) => tenant_covers(own, other.as_bytes()),
            (Some(_), None) => false,
        };
        has_operations && has_tenant
    }

    /// Whether the scope includes a tenant, for at least some operations.
    #[must_use]
    pub(super) fn covers_tenant(&self, tenant: &[u8]) -> bool {
        self.tenant.as_ref().is_none_or(|own| tenant_covers(own, tenant))
    }
}

/// As [`Scope::new`] reads it.
impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.tenant().unwrap_or("*"))?;
        match &self.operations {
            Operations::All => Ok(()),
            Operations::One(name) => write!(f, ":{name}"),
            Operations::From(start) => write!(f, ":{start}*"),
        }
    }
}
