//! A caller's call of a flow, up to its grant.

use super::error::{Claimed, FlowError};
use super::{Flow, Storable, arguments};
use crate::error::Error;
use crate::execute::Execute;
use crate::fingerprint::{self, Print};
use futures_util::future::BoxFuture;
use hapax_core::flow::FlowAsk;
use hapax_core::{Address, Blob, Invalid, Key, Label, LogTime, Money, Revision, Tenant};
use std::time::Duration;

/// A prepared call, returned by [`Flow::execute`]. Await it.
///
/// Once the claim is granted, the flow runs in a task of its own, and goes on if this future is dropped. A panic of the function
/// counts as its failure, and reaches the caller.
#[must_use = "nothing happens before it is awaited"]
#[derive(Debug)]
pub struct FlowCall<A, T> {
    flow: Flow<A, T>,
    /// The claim, and the stored form of the arguments.
    prepared: Result<(Execute, Blob), Error>,
    /// The flows of the request in whose task it was made.
    #[cfg(feature = "tower")]
    request: Option<std::sync::Arc<super::request::RequestFlows>>,
}

impl<A: Storable, T: Storable> Flow<A, T> {
    /// Runs the flow for this key, goes on with it, or returns what it returned before. Other arguments under the same key are a
    /// mismatch.
    pub fn execute(&self, key: impl AsRef<[u8]>, arguments: &A) -> FlowCall<A, T> {
        let prepare = || {
            let address = self.address(&self.settings.tenant, key.as_ref())?;
            let stored = arguments::store(arguments, false)?;
            Ok((self.claim(address, fingerprint::of(arguments)?), stored))
        };
        self.call(prepare())
    }

    /// As [`Flow::execute`], with the tenant, the key and the fingerprint of the request that this task handles. Its layer needs
    /// [`only_flows`](crate::layer::IdempotencyLayer::only_flows). The flow keeps its first arguments, and a second call in one
    /// request is an error.
    #[cfg(feature = "tower")]
    pub fn execute_in_request(&self, arguments: &A) -> FlowCall<A, T> {
        let prepare = || {
            let stored = arguments::store(arguments, true)?;
            let request = super::request::take_key(&self.settings.operation)?;
            let address = self.address(&Tenant::new(request.address.tenant())?, request.address.key())?;
            let mut execute = self.claim(address, request.fingerprint.into());
            execute.claim.first_sent = request.first_sent;
            Ok((execute, stored))
        };
        self.call(prepare())
    }

    fn call(&self, prepared: Result<(Execute, Blob), Error>) -> FlowCall<A, T> {
        FlowCall {
            flow: self.clone(),
            prepared,
            #[cfg(feature = "tower")]
            request: super::request::RequestFlows::current(),
        }
    }

    fn claim(&self, address: Address, request: Print) -> Execute {
        self.settings.execute(address, FlowAsk::Steps, Some(request))
    }

    fn address(&self, tenant: &Tenant, key: &[u8]) -> Result<Address, Invalid> {
        if !self.settings.tenant.covers(tenant.as_str()) {
            return Err(Invalid::new(
                "tenant",
                "is not the flow's or below it, so no worker would finish it",
            ));
        }
        Ok(Address::new(tenant, &self.settings.operation, &Key::new(key)?))
    }
}

impl<A: Storable, T: Storable> FlowCall<A, T> {
    /// Takes the key within a tenant below the flow's, such as a merchant.
    pub fn tenant(mut self, tenant: &Tenant) -> Self {
        self.prepared = self.prepared.and_then(|(mut execute, stored)| {
            execute.claim.address = self.flow.address(tenant, execute.claim.address.key())?;
            Ok((execute, stored))
        });
        self
    }

    /// As [`Execute::wait`].
    pub fn wait(self, wait: Duration) -> Self {
        self.with(|execute| execute.wait(wait))
    }

    /// As [`Execute::label`].
    pub fn label(self, label: Label) -> Self {
        self.with(|execute| execute.label(label))
    }

    /// As [`Execute::value`].
    pub fn value(self, value: Money) -> Self {
        self.with(|execute| execute.value(value))
    }

    /// As [`Execute::first_sent`].
    pub fn first_sent(self, time: LogTime) -> Self {
        self.with(|execute| execute.first_sent(time))
    }

    /// As [`Execute::queued_at`].
    pub fn queued_at(self, time: LogTime) -> Self {
        self.with(|execute| execute.queued_at(time))
    }

    /// As [`Execute::revision`]. Other revisions wait while the flow is unfinished.
    pub fn revision(self, revision: Revision) -> Self {
        self.with(|mut execute| {
            execute.claim.revision = Some(revision);
            execute
        })
    }

    fn with(self, set: impl FnOnce(Execute) -> Execute) -> Self {
        Self { prepared: self.prepared.map(|(execute, stored)| (set(execute), stored)), ..self }
    }
}

impl<A: Storable, T: Storable> IntoFuture for FlowCall<A, T> {
    type Output = Result<T, FlowError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let (execute, stored) = match self.prepared {
            Ok(prepared) => prepared,
            Err(error) => return Box::pin(async { Err(FlowError::Claim(error)) }),
        };
        #[cfg(feature = "tower")]
        let watched = execute.claim.address.clone();
        let called = async move {
            let address = execute.claim.address.clone();
            match Claimed::of(&address, execute.acquire_revised().await)? {
                Claimed::Granted(claim) => self.flow.attempt_apart(*claim, stored).await,
                Claimed::Replayed(value) => Ok(value),
            }
        };

        #[cfg(feature = "tower")]
        let called = super::request::watch(self.request, watched, called);
        Box::pin(called)
    }
}
