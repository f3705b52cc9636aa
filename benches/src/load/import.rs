//! Hapax as a store that is filled by imports: one write for each record instead of two.
//!
//! Contract: a claim is granted without a request, and its complete imports the record that both would have left. So this
//! is for [fills](super::fill) only, and [`Hapax`] replays the keys afterwards.

use super::hapax::{Hapax, failure, success};
use super::store::{Claimed, Failure, Store};
use anyhow::Result;
use bytes::Bytes;
use hapax_client::{Error, fingerprint};
use hapax_core::portable::{PortableCompleted, PortableRequest, PortableState};
use hapax_core::request::ImportAsk;
use hapax_core::{Ask, ErrorCode, Fields, Forms, LogTime, Portable, Reply, Request};
use std::time::SystemTime;

/// A cluster that takes imports.
#[derive(Clone)]
pub struct Importing(Hapax);

impl Importing {
    /// `None` if the cluster's version has no imports.
    ///
    /// # Errors
    /// When the cluster does not answer.
    pub async fn of(hapax: &Hapax) -> Result<Option<Self>> {
        let importing = Self(hapax.clone());
        let ask = importing.ask("probe", Bytes::new()).map_err(|failure| anyhow::anyhow!(failure.text))?;
        match importing.send(ImportAsk { dry_run: true, ..ask }).await {
            Ok(_) => Ok(Some(importing)),
            Err(error) if error.code() == ErrorCode::Version => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn ask(&self, key: &str, result: Bytes) -> Result<ImportAsk, Failure> {
        let completed =
            PortableCompleted { outcome: success(result), at: now(), expires_at: None, forgotten_at: None };
        let record = Portable {
            state: PortableState::Completed(completed),
            request: PortableRequest::Known(Forms::of(
                fingerprint::bytes(key.as_bytes()),
                &Fields::default(),
            )),
            revisions: None,
            label: None,
            value: None,
        };
        Ok(ImportAsk { address: self.0.address(key)?, record, remember_ms: None, dry_run: false })
    }

    async fn send(&self, ask: ImportAsk) -> Result<Reply, Error> {
        Ok(self.0.client.call(Request { not_after: None, ask: Ask::Import(ask) }).await?.reply)
    }
}

/// This machine's clock as a log time.
pub(super) fn now() -> LogTime {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    LogTime(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

impl Store for Importing {
    type Token = ();

    async fn claim(&self, _: &str, _: [u8; 16]) -> Result<Claimed<()>, Failure> {
        Ok(Claimed::Granted(()))
    }

    async fn complete(&self, key: &str, (): (), result: Bytes) -> Result<bool, Failure> {
        Ok(match self.send(self.ask(key, result)?).await.map_err(|error| failure(&error))? {
            Reply::Imported(_) => true,
            // A copy of a lost reply's request finds what the first one kept.
            Reply::Exists(exists) => exists.same,
            _ => false,
        })
    }
}
