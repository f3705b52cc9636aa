//! The pass that writes.
//!
//! Contract: the rows of one address are sent one after another, and rows are counted in the order of the file. After
//! an error that is not about its row nothing more is sent, so no row overtakes one whose fate is unknown.

use super::memory::{KnownPolicies, keep_from};
use super::pace::Pace;
use super::records::{Content, Entry, Records};
use super::repeats::{Relation, Repeat, Repeats};
use super::tally::{Counted, Tally, Trouble};
use crate::args::ms;
use crate::import::fault::quoted;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use hapax_client::{Client, Error};
use hapax_core::portable::PortableState;
use hapax_core::request::ImportAsk;
use hapax_core::{Address, Ask, ErrorCode, LogTime, Operation, Portable, Reply, Request, StateKind};
use indicatif::ProgressBar;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::{Mutex, oneshot};
use tokio::time::{Instant, sleep_until};

/// The size limit for the rows that are under way.
const BYTES_MAX: usize = 8 << 20;

/// How rows are sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sending {
    pub(crate) remember_ms: Option<u64>,
    /// Whether memories count from the rows' own times, so that old rows are left out.
    pub(crate) skip_old: bool,
    pub(crate) dry_run: bool,
    pub(crate) rows_per_second: Option<u32>,
}

/// What the rows under way share.
pub(super) struct Sender<'a> {
    client: &'a Client,
    sending: Sending,
    /// The operations whose keys are remembered for at least this long.
    memories: Vec<(Operation, Duration)>,
    policies: Mutex<KnownPolicies>,
    pace: RefCell<Pace>,
    is_stopped: Cell<bool>,
    /// For each address under way: its latest row, and a channel that closes when that is answered.
    latest: RefCell<HashMap<Address, (u64, oneshot::Receiver<()>)>>,
}

/// A row's place among those of its address.
struct Turn {
    after: Option<oneshot::Receiver<()>>,
    _closes_when_answered: oneshot::Sender<()>,
}

impl<'a> Sender<'a> {
    pub(super) fn new(client: &'a Client, sending: Sending, memories: Vec<(Operation, Duration)>) -> Self {
        let pace = RefCell::new(Pace::new(sending.rows_per_second, Instant::now()));
        Self {
            client,
            sending,
            memories,
            policies: Mutex::default(),
            pace,
            is_stopped: Cell::new(false),
            latest: RefCell::default(),
        }
    }

    /// Sends every record. If the file fails, the rows under way are still counted.
    pub(super) async fn send_all(
        &self,
        mut records: Records<'_>,
        mut repeats: Repeats,
        tally: &mut Tally,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        let (mut under_way, mut bytes) = (FuturesOrdered::new(), 0);
        let mut next = || {
            let Some(entry) = records.next()? else { return Ok(None) };
            Ok(Some((repeats.at(entry.line)?, entry)))
        };
        let mut ended: Option<anyhow::Result<()>> = None;
        loop {
            let (now, mut pause) = (Instant::now(), None);
            while ended.is_none() && under_way.len() < self.pace.borrow().window() && bytes < BYTES_MAX {
                pause = self.pace.borrow().pause(now).filter(|_| !self.is_stopped.get());
                if pause.is_some() {
                    break;
                }
                match next() {
                    Ok(Some((relation, entry))) => {
                        bytes += entry.text.len();
                        under_way.push_back(self.start(entry, relation, now));
                    }
                    end => ended = Some(end.map(|_| ())),
                }
            }
            let answered = match pause {
                None => under_way.next().await,
                Some(until) => tokio::select! {
                    Some(answered) = under_way.next() => Some(answered),
                    () = sleep_until(until) => continue,
                },
            };
            let Some((line, text, counted)) = answered else { return ended.unwrap_or(Ok(())) };
            bytes -= text.len();
            tally.count(line, &text, counted)?;
            bar.inc(1);
        }
    }

    /// Gives a row its turn at once; the future sends it.
    fn start(
        &self,
        Entry { line, text, content }: Entry,
        relation: Option<Relation>,
        now: Instant,
    ) -> impl Future<Output = (u64, Vec<u8>, Counted)> {
        let (done, answered) = oneshot::channel();
        let mut turn = Turn { after: None, _closes_when_answered: done };
        if let Content::Record(record) = &content
            && !matches!(relation, Some(Relation::IsBeatenBy(_)))
        {
            self.pace.borrow_mut().started(now);
            turn.after =
                self.latest.borrow_mut().insert(record.0.clone(), (line, answered)).map(|(_, it)| it);
        }
        async move {
            let counted = match (content, relation) {
                (Content::Record(record), Some(Relation::IsBeatenBy(other))) => unlike(&record.0, other),
                (Content::Record(mut record), Some(Relation::Beats(latest))) => {
                    // The key is remembered for as long as any of its rows would have been.
                    match &mut record.1.state {
                        PortableState::Completed(it) => it.at = it.at.max(latest),
                        PortableState::Spent(it) => it.at = it.at.max(latest),
                        PortableState::InDoubt(it) => it.since = it.since.max(latest),
                        PortableState::Open(_) | PortableState::Flow(_) => {}
                    }
                    self.send(line, *record, None, turn).await
                }
                (Content::Record(record), Some(Relation::Repeats(repeat))) => {
                    self.send(line, *record, Some(repeat), turn).await
                }
                (Content::Record(record), None) => self.send(line, *record, None, turn).await,
                (Content::Skipped, _) => Counted::Skipped,
                (Content::Bad(why), _) => Counted::Problem(Trouble::Bad, why),
            };
            (line, text, counted)
        }
    }

    async fn send(
        &self,
        line: u64,
        (address, record): (Address, Portable),
        repeat: Option<Repeat>,
        mut turn: Turn,
    ) -> Counted {
        if let Some(earlier) = turn.after.take() {
            let _closed = earlier.await;
        }
        // Boxed, since this future is large, and the row's is moved several times.
        let counted = Box::pin(self.import(&address, record, repeat)).await;
        let mut latest = self.latest.borrow_mut();
        if latest.get(&address).is_some_and(|(it, _)| *it == line) {
            latest.remove(&address);
        }
        counted
    }

    async fn import(&self, address: &Address, mut record: Portable, repeat: Option<Repeat>) -> Counted {
        let Sending { remember_ms, skip_old, dry_run, .. } = self.sending;
        let memory = self.memories.iter().find(|(it, _)| it.as_str() == address.operation());
        let mut remember_ms = remember_ms.max(memory.map(|(_, it)| ms(*it)));
        let mut policies = self.policies.lock().await;
        if self.is_stopped.get() {
            return Counted::NotSent;
        }
        if !skip_old {
            let now = LogTime(self.client.env().wall_ms());
            match policies.of(self.client, address).await {
                Ok(policy) => remember_ms = keep_from(now, &mut record, &policy, remember_ms),
                Err(error) => return self.without_policy(&error),
            }
        }
        drop(policies);

        let may_end = skip_old || matches!(record.state, PortableState::Open(_));
        let ask = Ask::Import(ImportAsk { address: address.clone(), record, remember_ms, dry_run });
        let begun = Instant::now();
        let answer = self.client.call(Request { not_after: None, ask }).await;
        let (witness, now) = (answer.as_ref().ok().and_then(|it| it.witness), Instant::now());
        self.pace.borrow_mut().answered(now - begun, witness, now);
        match answer.map(|answer| answer.reply) {
            Ok(Reply::TooOld) if may_end => Counted::Skipped,
            Ok(Reply::TooOld) => {
                let why = "the policy's memory is too short to keep it: give --remember, or --skip-old";
                Counted::Problem(Trouble::Refused, why.to_owned())
            }
            Ok(reply) => self.of_reply(&reply, address, repeat),
            Err(error) => self.of_error(&error),
        }
    }

    fn without_policy(&self, error: &anyhow::Error) -> Counted {
        self.is_stopped.set(true);
        let why = match error.downcast_ref::<Error>() {
            Some(error) if error.code() != ErrorCode::Invalid => return self.of_error(error),
            _ => format!("the node does not report its policy; upgrade the nodes first: {error:#}"),
        };
        Counted::Problem(Trouble::Refused, why)
    }

    fn of_reply(&self, reply: &Reply, address: &Address, repeat: Option<Repeat>) -> Counted {
        match (reply, repeat) {
            (Reply::Imported(_), Some(it)) if self.sending.dry_run => match it.is_equal {
                true => Counted::Repeated,
                false => unlike(address, it.of),
            },
            (Reply::Imported(state), _) => Counted::Imported(*state),
            (Reply::Exists(found), Some(_)) if found.same => Counted::Repeated,
            (Reply::Exists(found), None) if found.same => Counted::AlreadyThere,
            (Reply::Exists(_), Some(it)) if !it.is_equal => unlike(address, it.of),
            (Reply::Exists(found), _) if found.state == StateKind::Claimed => {
                let why = format!("the key {} is running; import the row again after that", named(address));
                Counted::Problem(Trouble::Differs, why)
            }
            (Reply::Exists(found), _) => {
                let why = format!(
                    "the key {} stays {} in the cluster, with another request, outcome or result",
                    named(address),
                    found.state.name()
                );
                Counted::Problem(Trouble::Differs, why)
            }
            (other, _) => {
                self.is_stopped.set(true);
                Counted::Problem(Trouble::Unknown, format!("the cluster answered with {}", other.name()))
            }
        }
    }

    fn of_error(&self, error: &Error) -> Counted {
        let is_of_row =
            error.is_definite() && matches!(error.code(), ErrorCode::Invalid | ErrorCode::TooLarge);
        self.is_stopped.set(self.is_stopped.get() || !is_of_row);
        let why = format!("{}: {}", error.code().name(), error.text());
        Counted::Problem(if error.is_definite() { Trouble::Refused } else { Trouble::Unknown }, why)
    }
}

fn named(address: &Address) -> String {
    format!("{} of {}", quoted(&String::from_utf8_lossy(address.key())), address.tenant())
}

/// The problem of a row that differs from the one in the line `kept`.
fn unlike(address: &Address, kept: u64) -> Counted {
    let why =
        format!("the key {} has another request or outcome in line {kept}, which is kept", named(address));
    Counted::Problem(Trouble::RepeatedDiffers, why)
}
