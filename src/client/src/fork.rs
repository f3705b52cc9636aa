//! Clients in a forked process.
//!
//! After a fork, both processes have a copy of every connection, of every call in flight and of every held claim. If
//! both used them, one would get the other's answers, and two would run under one token. So each of these is used by
//! the process that created it alone:
//!
//! - **Connections**: the child connects again, at its first call ([`Inner::here`]). It never reads,
//!   writes or closes its copy of the old ones (`link/owned.rs`).
//! - **Calls in flight** end in the child with an error; they are the parent's.
//! - **Claims** are lost to the child: it neither renews nor releases them.
//! - **Nonces** differ even if the state of the random source was copied too.
//!
//! A tokio runtime does not survive a fork: both processes would wait on one set of sockets. A child that keeps using
//! its parent's runtime gets an error before it can harm either process.

use crate::client::{Client, Inner};
use crate::error::Error;
use hapax_core::{ErrorCode, Invalid};
use std::sync::{Arc, OnceLock};
use tokio::runtime::{self, Handle};

/// The id of this process, if it has promised not to fork.
static ONLY_PROCESS: OnceLock<u32> = OnceLock::new();

/// Promises that no fork of this process uses a client. That saves a system call at each check, and a request through the
/// layer has about thirty.
#[doc(hidden)]
pub fn promise_no_forks() {
    ONLY_PROCESS.get_or_init(std::process::id);
}

/// The id of this process.
pub(crate) fn process() -> u32 {
    ONLY_PROCESS.get().copied().unwrap_or_else(std::process::id)
}

/// The process and the runtimes that own a client's state.
#[derive(Clone, Debug)]
pub(crate) struct Home {
    process: u32,
    /// The runtime in which it was created.
    runtime: Option<runtime::Id>,
    /// The runtimes of the parent processes.
    lost: Vec<runtime::Id>,
}

impl Home {
    pub(crate) fn here() -> Self {
        Self { process: process(), runtime: current(), lost: Vec::new() }
    }

    fn of_child(&self) -> Self {
        let lost = self.lost.iter().copied().chain(self.runtime).collect();
        Self { process: process(), runtime: None, lost }
    }

    pub(crate) fn is_here(&self) -> bool {
        self.process == process()
    }

    /// Checks whether this process may open connections in the current runtime.
    ///
    /// # Errors
    /// `invalid`, definite, in a runtime inherited through a fork.
    pub(crate) fn check_runtime(&self) -> Result<(), Error> {
        if current().is_some_and(|runtime| self.lost.contains(&runtime)) {
            let why = "does not survive a fork: this process needs a new one";
            return Err(Invalid::new("runtime", why).into());
        }
        Ok(())
    }
}

fn current() -> Option<runtime::Id> {
    Handle::try_current().ok().map(|handle| handle.id())
}

/// The error of a call that was started before the fork.
pub(crate) fn other_process() -> Error {
    Error::indefinite(ErrorCode::Unavailable, "the call belongs to the process that this one was forked from")
}

impl Inner {
    /// This state, or in a forked process the one that replaces it there.
    pub(crate) fn here(self: &Arc<Self>) -> &Arc<Self> {
        let mut inner = self;
        while !inner.home.is_here() {
            inner = inner.heir.get_or_init(|| inner.reborn());
        }
        inner
    }

    /// Creates the replacement. Touches no lock that another thread may have held during the fork: that thread does not
    /// exist here, so the lock would never be released.
    fn reborn(self: &Arc<Self>) -> Arc<Self> {
        // The parent's connections are never closed here: see above.
        std::mem::forget(Arc::clone(self));
        let (table, cluster) = self.first_known.get().cloned().unwrap_or_default();
        let env = self.env.after_fork(process());
        let heir = Self::new(env, Arc::clone(&self.config), cluster, self.home.of_child());
        if let Some(table) = &table {
            heir.routes.learn(table);
        }
        let _just_made = heir.first_known.set((table, cluster));
        Arc::new(heir)
    }
}

impl Client {
    /// For a bound client: whether this process was forked after the client was created.
    pub(crate) fn is_of_other_process(&self) -> bool {
        !self.made.home.is_here()
    }
}
