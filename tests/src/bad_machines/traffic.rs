//! Callers that run new keys, and the judges of what they were told.

use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::request::CompleteAsk;
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, CompleteReply, Outcome, OutcomeClass, Token, address,
    fingerprint,
};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// How long a cluster may take to adapt to its machines.
pub const FIRST_SECONDS: Duration = Duration::from_secs(10);
/// The pause of a caller between two keys.
const PAUSE: Duration = Duration::from_millis(10);

fn charge(key: &str) -> Result<Address> {
    Ok(address(crate::regions::ROUTE, "payments.charge", key)?)
}

/// Claims a key for two minutes.
///
/// # Errors
/// The client's.
pub async fn claim(client: &Client, key: &str) -> Result<ClaimReply> {
    let request = ClaimRequest::new(charge(key)?).manual_mark().fingerprint(fingerprint::bytes(b"x"));
    Ok(client.claim(request.lease(Duration::from_secs(120))).await?.reply)
}

/// The token of a new key.
///
/// # Errors
/// If it is not granted.
pub async fn hold(client: &Client, key: &str) -> Result<Token> {
    match claim(client, key).await? {
        ClaimReply::Granted(granted) => Ok(granted.token),
        other => bail!("the new key {key}: {other:?}"),
    }
}

/// Stores the key as its own result.
///
/// # Errors
/// If its holder has lost it.
pub async fn complete(client: &Client, key: &str, token: Token) -> Result<()> {
    let outcome = Outcome { class: OutcomeClass::Success, result: key.into(), metadata: Default::default() };
    let reply = client
        .complete(CompleteAsk { address: charge(key)?, token, outcome, retention_ms: None })
        .await?
        .reply;
    ensure!(
        matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted),
        "{key}: {reply:?}"
    );
    Ok(())
}

/// Checks that these keys replay their results.
///
/// # Errors
/// Names the first that does not.
pub async fn check_results(client: &Client, keys: &[String]) -> Result<()> {
    for key in keys {
        let reply = claim(client, key).await?;
        let is_kept = matches!(&reply, ClaimReply::Replayed(it) if it.result == key.as_str().into());
        ensure!(is_kept, "the completed key {key} is answered with {reply:?}");
    }
    Ok(())
}

/// Checks that these claims still run, and completes them.
///
/// # Errors
/// Names the first that does not.
pub async fn check_claims(client: &Client, running: &[(String, Token)]) -> Result<()> {
    for (key, token) in running {
        let reply = claim(client, key).await?;
        ensure!(matches!(reply, ClaimReply::InFlight(_)), "the running key {key} is answered with {reply:?}");
        complete(client, key, *token).await?;
    }
    Ok(())
}

/// Running callers; they end with it.
#[derive(Debug)]
pub struct Traffic {
    began: Instant,
    done: Arc<Mutex<Vec<(Instant, String)>>>,
    callers: JoinSet<anyhow::Error>,
}

impl Traffic {
    /// Starts callers whose keys begin with `name`. An error of the client is an outage, and any other a breach.
    #[must_use]
    pub fn start(client: &Client, name: &str, callers: usize) -> Self {
        let mut traffic = Self { began: Instant::now(), done: Arc::default(), callers: JoinSet::new() };
        for caller in 0..callers {
            let (client, done, name) =
                (client.clone(), Arc::clone(&traffic.done), format!("{name}-{caller}"));
            traffic.callers.spawn(async move {
                let mut number = 0_u64;
                loop {
                    number += 1;
                    let key = format!("{name}-{number}");
                    match async { complete(&client, &key, hold(&client, &key).await?).await }.await {
                        Ok(()) => done.lock().push((Instant::now(), key)),
                        Err(error) if error.is::<hapax_client::Error>() => {}
                        Err(breach) => return breach,
                    }
                    sleep(PAUSE).await;
                }
            });
        }
        traffic
    }

    /// How many keys are completed.
    #[must_use]
    pub fn done(&self) -> usize {
        self.done.lock().len()
    }

    /// Ends it after `length` in all, and returns the completed keys.
    ///
    /// # Errors
    /// After a breach, or if no key was completed for longer than `silence_max` after the [`FIRST_SECONDS`].
    pub async fn finish(mut self, length: Duration, silence_max: Duration) -> Result<Vec<String>> {
        if let Ok(breach) = tokio::time::timeout_at(self.began + length, self.callers.join_next()).await {
            return Err(breach.context("there is no caller")??);
        }

        let (done, from) = (std::mem::take(&mut *self.done.lock()), self.began + FIRST_SECONDS);
        let mut times = Vec::from_iter(done.iter().map(|(at, _)| *at).filter(|at| *at > from));
        times.extend([from.min(Instant::now()), Instant::now()]);
        times.sort_unstable();
        let silence = times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default();
        ensure!(silence <= silence_max, "no progress for {silence:.1?}; {} keys in all", done.len());
        Ok(done.into_iter().map(|(_, key)| key).collect())
    }
}
