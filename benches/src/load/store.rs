//! What a store must offer to be loaded.

use bytes::Bytes;
use std::future::Future;

/// What a claim found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claimed<T> {
    /// This caller is to run, and completes with this token.
    Granted(T),
    /// The same, and the claim has set the mark.
    Marked(T),
    /// The store itself ran the work for this call, and kept this result.
    Ran(Bytes),
    /// Somebody else runs.
    Running,
    /// It ran; this is what it gave.
    Done(Bytes),
    /// What the work never leads to.
    Other(String),
}

/// Why an operation was not answered, or was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The error's stable name.
    pub code: String,
    /// All of it, for the first few.
    pub text: String,
}

impl Failure {
    /// With a code and a text.
    pub fn new(code: &str, text: impl ToString) -> Self {
        Self { code: code.to_owned(), text: text.to_string() }
    }
}

/// A store under load; clones share connections.
pub trait Store: Clone + Send + Sync + 'static {
    /// What a grant is completed with.
    type Token: Send + Sync;

    /// Asks to run under a key. `caller` names the logical call.
    fn claim(
        &self,
        key: &str,
        caller: [u8; 16],
    ) -> impl Future<Output = Result<Claimed<Self::Token>, Failure>> + Send;

    /// Claims, and asks for the mark within the claim. A store that cannot do that grants without it.
    fn claim_marking(
        &self,
        key: &str,
        caller: [u8; 16],
    ) -> impl Future<Output = Result<Claimed<Self::Token>, Failure>> + Send {
        self.claim(key, caller)
    }

    /// Records that the holder's effect may happen from now on; true when the mark is set.
    fn mark(&self, _key: &str, _token: &Self::Token) -> impl Future<Output = Result<bool, Failure>> + Send {
        std::future::ready(Err(Failure::new("unsupported", "this store has no mark")))
    }

    /// Asks what is kept under a key that was completed. For a store whose claim tells just that, it is a claim; for
    /// others it is what a caller reads once a claim was refused.
    fn replay(
        &self,
        key: &str,
        caller: [u8; 16],
    ) -> impl Future<Output = Result<Claimed<Self::Token>, Failure>> + Send {
        self.claim(key, caller)
    }

    /// Keeps a result; true when it was kept by this call.
    fn complete(
        &self,
        key: &str,
        token: Self::Token,
        result: Bytes,
    ) -> impl Future<Output = Result<bool, Failure>> + Send;
}
