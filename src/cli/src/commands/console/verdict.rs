//! Decides doubts and conflicts.
//!
//! Contract: all of an order is checked before its first call. Each item is read again, and left alone unless it is as the page
//! showed it. The cluster then takes a verdict only while the doubt or conflict is as it was read.

use super::item::{Item, Kind, Named};
use super::{Console, plain, roles};
use crate::commands::region::order;
use anyhow::{Context as _, bail, ensure};
use futures_util::{StreamExt as _, stream};
use hapax_client::Error;
use hapax_core::flow::FlowVerdict;
use hapax_core::record::Spent;
use hapax_core::regions::Prefix;
use hapax_core::request::{CorrectAsk, GetAsk, ResolveAsk};
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{Address, Ask, ErrorCode, Metadata, Outcome, OutcomeClass, Reason, Reply, View, limits};
use hapax_server::telemetry::report::{InboxRanges, Question, RegionQuestion};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const ITEMS_MAX: usize = 1000;
const ITEMS_AT_ONCE: usize = 64;

/// One verdict on some items.
#[derive(Debug, Deserialize)]
pub(super) struct Order {
    verdict: Verdict,
    reason: String,
    /// Whether the results are JSON, or else text.
    is_json: bool,
    /// The status that a middleware or gateway replays.
    status: Option<u16>,
    items: Vec<Shown>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    Happened,
    Refused,
    NothingHappened,
    /// Of a conflict: callers go on getting the kept run.
    Acknowledge,
    /// Of a conflict: they get the other run.
    KeepOther,
}

/// An item as the page showed it, with the result that the user gave it.
#[derive(Debug, Deserialize)]
struct Shown {
    #[serde(flatten)]
    named: Named,
    kind: Kind,
    token: String,
    version: String,
    #[serde(default)]
    result: String,
}

/// What became of one item.
#[derive(Debug, Serialize)]
#[serde(tag = "end", content = "text", rename_all = "snake_case")]
pub(super) enum End {
    Settled,
    /// It is not what the page showed, and was left alone.
    Changed(String),
    Refused(String),
    /// The verdict may or may not have been stored.
    Unknown(String),
}

impl From<Error> for End {
    fn from(error: Error) -> Self {
        let text = error.text().to_owned();
        if error.is_definite() { Self::Refused(text) } else { Self::Unknown(text) }
    }
}

enum Act {
    OnDoubt(Box<Ask>),
    OnConflict { token: u64, keeps: bool, reason: Reason },
}

impl Order {
    fn act(&self, shown: &Shown, address: Address, reason: Reason) -> anyhow::Result<Act> {
        let number: u64 = shown.token.parse().context("the token")?;
        let class = match (shown.kind, self.verdict) {
            (Kind::Doubt | Kind::Erased, Verdict::Happened) => Some(OutcomeClass::Success),
            (Kind::Doubt | Kind::Erased, Verdict::Refused) => Some(OutcomeClass::Rejected),
            (Kind::Doubt, Verdict::NothingHappened) => None,
            (Kind::Erased, Verdict::NothingHappened) => {
                bail!("it was erased, so only `hapax forget --reset` frees it")
            }
            (Kind::Conflict, Verdict::Acknowledge | Verdict::KeepOther) => {
                return Ok(Act::OnConflict {
                    token: number,
                    keeps: self.verdict == Verdict::KeepOther,
                    reason,
                });
            }
            _ => bail!("doubts and conflicts have different verdicts"),
        };

        let token = number.into();
        let outcome = class.map(|class| self.outcome(class, shown)).transpose()?;
        Ok(Act::OnDoubt(Box::new(match outcome {
            Some(outcome) if shown.kind == Kind::Erased => Ask::Correct(CorrectAsk {
                address,
                token,
                replaces: Spent::ERASED,
                outcome,
                retention_ms: None,
                reason,
            }),
            outcome => Ask::Resolve(ResolveAsk { address, token, outcome, retention_ms: None, reason }),
        })))
    }

    fn outcome(&self, class: OutcomeClass, shown: &Shown) -> anyhow::Result<Outcome> {
        ensure!(shown.result.len() <= limits::RESULT_BYTES, "its result is larger than 256 KiB");
        if self.is_json && shown.kind == Kind::Doubt {
            serde_json::from_str::<serde::de::IgnoredAny>(&shown.result).context("its result is not JSON")?;
        }
        let statuses = if class == OutcomeClass::Success { 200..=399 } else { 400..=599 };
        let fits = self.status.is_none_or(|status| statuses.contains(&status));
        ensure!(fits, "the HTTP status of this verdict is {} to {}", statuses.start(), statuses.end());

        let content_type = if self.is_json { "application/json" } else { "text/plain; charset=utf-8" };
        let metadata = Metadata {
            content_type: Some(content_type.to_owned()),
            status: self.status,
            headers: Vec::new(),
        };
        Ok(Outcome { class, result: shown.result.as_str().into(), metadata })
    }
}

impl Console {
    /// Carries out an order, and returns the end of each item. An error means that nothing was sent.
    pub(super) async fn decide(&self, order: &Order) -> anyhow::Result<Vec<End>> {
        ensure!(order.items.len() <= ITEMS_MAX, "at most {ITEMS_MAX} can be settled at once");
        ensure!(!order.reason.trim().is_empty(), "a verdict needs a reason");
        let reason = Reason::new(order.reason.trim())?;
        let mut acts = Vec::new();
        for shown in &order.items {
            let address = shown.named.address()?;
            let act = order.act(shown, address.clone(), reason.clone());
            acts.push((
                shown,
                act.with_context(|| String::from_utf8_lossy(address.key()).into_owned())?,
                address,
            ));
        }

        let ranges = &self.ranges().await?;
        let ends = stream::iter(acts).map(|(shown, act, address)| async move {
            let end = match act {
                Act::OnDoubt(ask) => Box::pin(self.decide_doubt(shown, &address, *ask, ranges)).await,
                Act::OnConflict { token, keeps, reason } => {
                    Box::pin(self.decide_conflict(shown, &address, token, keeps, &reason)).await
                }
            };
            end.unwrap_or_else(|unsent| End::Refused(plain(&unsent)))
        });
        Ok(ends.buffered(ITEMS_AT_ONCE).collect().await)
    }

    async fn decide_doubt(
        &self,
        shown: &Shown,
        address: &Address,
        ask: Ask,
        ranges: &InboxRanges,
    ) -> anyhow::Result<End> {
        let view = self.read_again(address, ranges).await?;
        let item = view.as_ref().and_then(|view| Item::of_doubt(address.clone(), view));
        let Some(Item { step, .. }) = item.filter(|item| item.version() == shown.version) else {
            return Ok(changed(view.as_ref()));
        };

        let ask = match (ask, view.as_ref().and_then(SeenDoubt::of)) {
            (Ask::Resolve(resolve), _) if step.is_some() => {
                Ask::ResolveFlow(Box::new(FlowVerdict { resolve, step }))
            }
            (Ask::Resolve(resolve), Some(seen)) => Ask::ResolveSeen(Box::new(IfUnchanged { resolve, seen })),
            (of_erased, _) => of_erased,
        };
        Ok(match Box::pin(self.session.call(ask)).await {
            Ok(answer) if answer.reply == Reply::Resolved => {
                self.inboxes.borrow().remove(&(address.clone(), None));
                End::Settled
            }
            // The client sends a call again if its reply is lost, so this verdict may be what let that attempt begin.
            Ok(answer) if answer.reply == Reply::Fenced => {
                End::Unknown("a new attempt has just begun".to_owned())
            }
            Ok(_) => changed(self.read_again(address, ranges).await.ok().flatten().as_ref()),
            Err(error) => error.into(),
        })
    }

    async fn decide_conflict(
        &self,
        shown: &Shown,
        address: &Address,
        token: u64,
        keeps: bool,
        reason: &Reason,
    ) -> anyhow::Result<End> {
        let mut listed = self.conflicts(&Prefix::new(address.tenant())?).await?;
        listed.retain(|item| item.address == *address && item.token == token.into());
        let runs = || listed.iter().filter_map(|item| item.runs.as_deref());
        let kept = runs().map(|[kept, _]| kept).take(1);
        let seen = kept.chain(runs().map(|[_, other]| other)).cloned().collect();

        let Named { pair, key_hex } = shown.named.clone();
        let reason = reason.as_str().to_owned();
        let order = Question::Region(if keeps {
            RegionQuestion::Keep { pair, key_hex, token, reason, seen }
        } else {
            RegionQuestion::Ack { pair, key_hex, token, reason, seen }
        });

        let is_settled = if listed.iter().any(|item| item.version() == shown.version) {
            Box::pin(order::send(self.session.client(), &order, Duration::ZERO)).await?
        } else {
            Ok(false)
        };
        Ok(match is_settled {
            Ok(true) => End::Settled,
            Ok(false) => End::Changed("its runs have changed, or it is settled already".to_owned()),
            Err(error) => error.into(),
        })
    }

    /// The record; `None` if it is not in doubt, and the user may only list doubts.
    async fn read_again(&self, address: &Address, ranges: &InboxRanges) -> anyhow::Result<Option<View>> {
        if !roles::may_get(ranges, address) {
            return Box::pin(self.listed(address)).await;
        }

        match self.session.call(get(address)).await.map(|answer| answer.reply) {
            Ok(Reply::State(view)) if view.detail.is_some() => Ok(Some(*view)),
            Err(error) if error.code() != ErrorCode::Forbidden => Err(error.into()),
            _ => Box::pin(self.listed(address)).await,
        }
    }
}

/// Reads a record from its leader.
pub(super) fn get(address: &Address) -> Ask {
    Ask::Get(GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false })
}

fn changed(view: Option<&View>) -> End {
    End::Changed(view.map_or("this attempt is not in doubt any more".to_owned(), |view| {
        let class = view.class.map_or(String::new(), |class| format!(" ({})", class.name()));
        format!("it is now {}{class}, in attempt {}", view.state.name().replace('_', " "), view.attempt)
    }))
}
