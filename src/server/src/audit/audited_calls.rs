//! Decides which calls the audit log records, and which of them wait for their line.

use super::Audit;
use hapax_core::flow::{FlowAsk, FlowsAsk};
use hapax_core::{Ask, Grants, Role};

/// Whether a call is logged, and whether it waits for that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Care {
    /// It is not logged.
    Nothing,
    /// It is logged, and runs without waiting for that.
    Noted,
    /// It runs only after its line is on disk.
    First,
}

impl Audit {
    /// How this call is logged.
    pub(crate) fn care(&self, grants: Grants<'_>, ask: &Ask) -> Care {
        // The most common calls need no check of roles.
        let takes_flow = matches!(ask, Ask::Claim(claim) if matches!(claim.flow, Some(FlowAsk::Resume(_))));
        let may_read_others = takes_flow && matches!(grants, Grants::Of(_));
        let is_everyday = !may_read_others
            && matches!(
                ask,
                Ask::Claim(_)
                    | Ask::Step(_)
                    | Ask::Flows(FlowsAsk { only_due: true, .. })
                    | Ask::Renew(_)
                    | Ask::Complete(_)
                    | Ask::Release(_)
                    | Ask::ReleaseUnknown(_)
                    | Ask::GiveUp(_)
            );
        // Without security there are no roles, and only a `get` is a verb that a caller would have.
        let needs_role =
            |role| role > Role::Caller || (matches!(grants, Grants::All) && !matches!(ask, Ask::Get(_)));
        let is_privileged = !is_everyday && grants.check(ask).is_ok_and(|permit| needs_role(permit.role));
        if is_privileged {
            return Care::First;
        }
        let is_of = |tenant: &str| self.tenants.iter().any(|own| own.covers(tenant));
        let is_noted =
            !self.tenants.is_empty() && ask.address().is_some_and(|address| is_of(address.tenant()));
        if is_noted { Care::Noted } else { Care::Nothing }
    }
}
