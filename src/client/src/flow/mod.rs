//! Flows: work with several effects, which is finished after a crash and repeats none of them.
//!
//! ```no_run
//! use hapax_client::flow::{Failure, Run};
//! use std::time::Duration;
//! # type Error = Box<dyn std::error::Error + Send + Sync>;
//! # async fn charge(cents: u64, key: String) -> Result<String, Error> { Ok(String::new()) }
//! # async fn send_mail(receipt: &str) -> Result<(), Error> { Ok(()) }
//!
//! async fn pay(mut run: Run, cents: u64) -> Result<String, Failure> {
//!     let psp = run.step("psp", |key| async move { Ok(charge(cents, key.to_string()).await?) });
//!     let receipt = psp.repeat_within(Duration::from_hours(23)).await?;
//!     run.step("mail", |_| async { Ok(send_mail(&receipt).await?) }).await?;
//!     Ok(receipt)
//! }
//!
//! # async fn example(client: hapax_client::Client) -> Result<(), Error> {
//! let pay = client.flow("acme", "payments.charge", pay)?;
//! tokio::spawn(pay.worker()); // finishes what a dead process began
//! let receipt = pay.execute("order-991", &1234).await?;
//! # Ok(())
//! # }
//! ```
//!
//! Each attempt calls the function from its top, and a step that has ended returns its stored result. So **the code between
//! steps runs again, and must have no effect.**
//!
//! | the function | the flow | its caller gets |
//! |---|---|---|
//! | returns a value | is completed | that value, like every retry |
//! | returns [`Failure::reject`], or passes on a step's refusal | is rejected | [`FlowError::Rejected`] |
//! | passes on a refusal after a [`Run::step`] has succeeded | is blocked | [`FlowError::InFlight`] |
//! | fails before its first step or transaction | frees the key | [`FlowError::Failed`] |
//! | fails later, or dies | is unfinished, and a retry or a worker goes on | [`FlowError::InFlight`] |
//! | fails or dies within a plain step | is in doubt at that step | [`FlowError::InDoubt`] |

mod arguments;
mod attempt;
mod call;
#[cfg(feature = "tower")]
pub(crate) mod called;
pub(crate) mod crash_points;
mod error;
mod failure;
mod journal;
#[cfg(feature = "tower")]
pub(crate) mod request;
mod run;
#[cfg(feature = "sqlx")]
mod sql;
mod worker;

pub use call::FlowCall;
pub use error::{FlowError, Unfinished};
pub use failure::{Failure, Rejection};
pub use hapax_core::flow::StepKey;
pub use run::{Run, Step};
#[cfg(feature = "sqlx")]
pub use sql::Driver;

use crate::client::Client;
use crate::execute::Execute;
use crate::fingerprint::Print;
use crash_points::CrashPoints;
use futures_util::future::BoxFuture;
use hapax_core::flow::FlowAsk;
use hapax_core::{Address, Invalid, Operation, Tenant};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

/// An error of the application.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

type Function<A, T> = dyn Fn(Run, A) -> BoxFuture<'static, Result<T, Failure>> + Send + Sync;

/// What a flow can take and return: a type whose JSON gives the same value back.
pub trait Storable: Serialize + DeserializeOwned + Send + 'static {}

impl<T: Serialize + DeserializeOwned + Send + 'static> Storable for T {}

/// A function of arguments `A` whose effects are steps; returned by [`Client::flow`]. Cheap to clone.
pub struct Flow<A, T> {
    function: Arc<Function<A, T>>,
    pub(crate) settings: Settings,
}

/// What the callers and the workers of a flow share.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) client: Client,
    tenant: Tenant,
    operation: Operation,
    lease: Option<Duration>,
    retention: Option<Duration>,
    concurrency: usize,
    pub(crate) crash_points: CrashPoints,
}

impl Client {
    /// Makes `function` the flow of `operation`, for `tenant` and those below it. Its arguments are its request, and are stored
    /// until it ends. Every attempt gets that stored form.
    ///
    /// # Errors
    /// [`Invalid`] names the tenant or the operation.
    pub fn flow<A: Storable, T: Storable, F>(
        &self,
        tenant: &str,
        operation: &str,
        function: impl Fn(Run, A) -> F + Send + Sync + 'static,
    ) -> Result<Flow<A, T>, Invalid>
    where
        F: Future<Output = Result<T, Failure>> + Send + 'static,
    {
        let settings = Settings {
            client: self.clone(),
            tenant: Tenant::new(tenant)?,
            operation: Operation::new(operation)?,
            lease: None,
            retention: None,
            concurrency: worker::DEFAULT_CONCURRENCY,
            crash_points: CrashPoints::default(),
        };
        Ok(Flow { function: Arc::new(move |run, arguments| Box::pin(function(run, arguments))), settings })
    }
}

impl<A, T> Flow<A, T> {
    /// As [`Execute::lease`]: how soon a worker replaces a dead process.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.settings.lease = Some(lease);
        self
    }

    /// As [`Execute::retention`].
    #[must_use]
    pub fn retention(mut self, retention: Duration) -> Self {
        self.settings.retention = Some(retention);
        self
    }

    /// How many flows its [worker](Self::worker) runs at once; 8 by default, and at least 1.
    #[must_use]
    pub fn concurrency(mut self, flows: usize) -> Self {
        self.settings.concurrency = flows.max(1);
        self
    }
}

impl Settings {
    /// The claim of an attempt. A worker's has no request.
    fn execute(&self, address: Address, ask: FlowAsk, request: Option<Print>) -> Execute {
        let mut execute = self.client.execute_any(address, request).with_flow(ask);
        if let Some(lease) = self.lease {
            execute = execute.lease(lease);
        }
        if let Some(retention) = self.retention {
            execute = execute.retention(retention);
        }
        execute
    }
}

impl<A, T> Clone for Flow<A, T> {
    fn clone(&self) -> Self {
        Self { function: Arc::clone(&self.function), settings: self.settings.clone() }
    }
}

impl<A, T> std::fmt::Debug for Flow<A, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Flow").field("operation", &self.settings.operation).finish_non_exhaustive()
    }
}
