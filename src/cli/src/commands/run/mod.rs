//! `hapax run`: run a command once per key, across the whole cluster.
//!
//! Contract: the claim is marked before the command starts, so a crash of this process, the machine or the network
//! leaves the key *in doubt*: the command never silently runs again. It runs only while the lease is held; if the lease
//! is lost, the command is stopped. Its output and exit status are the result, and every later run repeats them.
//!
//! Only a command that exited by itself has a result. A command that was ended by a signal, or that failed after it was
//! asked to stop, was **interrupted** (Ctrl-C, a deploy, the kernel's out-of-memory killer): its progress is unknown,
//! so the key is in doubt at once, and the commands that resolve it are printed (see [`doubt`]).
//!
//! Exit status 0 is a success, and one of `--rejected` a rejection; both are final. Any other failure leaves the key in
//! doubt: no exit status says by itself that nothing happened. If the command cannot be started, the claim is released.
//! With `--retry-on-failure` no mark is set, and the claim is released where it would be in doubt.

mod capture;
mod doubt;
mod job;
mod lease;
mod ready;
mod result;
mod signals;
mod stdin;
mod terminal;
#[cfg(test)]
mod tests;

use crate::args::{FirstSentArgs, Globals, RevisionArgs, Target, ms};
use crate::exit::Exit;
use crate::render::{Screen, Shown, clamped, span, utc};
use crate::session::Session;
use crate::watcher::Watcher;
use capture::Streams;
use clap::Args;
use hapax_client::CompleteReply;
use hapax_core::reply::{Granted, Replayed};
use hapax_core::request::{ClaimAsk, CompleteAsk, ReleaseAsk};
use hapax_core::{Ask, ErrorCode, Fields, Money, Outcome, OutcomeClass, Reason, Reply, Token};
use hapax_server::text::values;
use job::{Attended, Job, Watch};
use lease::{Lease, Lost, Terms};
use result::{Ran, with_cut_output};
use signals::Signals;
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::time::Duration;
use stdin::Input;
use tokio::time::Instant;

/// An unlimited wait, as long as a clock can represent.
const TOTAL_WAIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);
/// How long to retry storing a result while the cluster is unavailable: a run may have taken hours.
const STORE_RESULT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The maximum wait of one call.
const CALL_WAIT_MAX: Duration = Duration::from_secs(60);
/// How long a wait is not reported.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(10);
const OTHER_RUN: &str =
    "another run of this key is in progress; waiting for it to finish (--wait limits this)";
const RECORD_NOTICE: &str = "the command has ended, but the cluster does not answer; retrying for up to 15 minutes to store the result. \
                             If stopped now, the key is in doubt";

/// Run a command once per key, across the whole cluster
///
/// The first run claims the key and runs the command; concurrent runs wait for it; every later run repeats its output
/// and exit status.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax run jobs.nightly \"$(date -u +%F)\" -- /usr/local/bin/nightly-backup
      from cron on every machine: one of them runs it (a crontab needs \\%F in place of %F);
      -u gives the same key in every time zone
  hapax run migrations 0042 --lease 5m -- psql -f 0042.sql
  hapax run reports.send 2026-11 --retry-on-failure -- send-reports 2026-11
      retried by later runs until one succeeds
  hapax run payouts.pay p-17 --rejected 3 -- pay p-17
      exit status 3 is a refusal, which later runs repeat
  hapax run schema.migrate shop --revision 42 --expect 41 -- psql -f 0042.sql
      only forwards, and only from 41

  while read -r id sum; do hapax run --no-stdin payouts.pay \"$id\" -- pay \"$id\" \"$sum\"; done < payouts
      one key for each payment: if restarted, it makes only the missing ones
  sort-orders | hapax run orders.import 2026-11-24 --stdin -- import-orders
      the input is part of the request

Processes that the command leaves running must not use its output: hapax reads it for only one more second.

The fingerprint covers the arguments of the command and its input (--stdin): another command or
another input under the same key is a mismatch.
Exit status 0 of the command is stored as a success, even after a signal, and the key is remembered
for ten years unless a policy says otherwise. Each output stream is stored up to 127 KiB, with a marker if it was truncated.
The command has a process group of its own: SIGTERM, SIGHUP, SIGINT, SIGQUIT, SIGUSR1 and SIGUSR2
reach all of it. A failed or interrupted run leaves the key in doubt at once, a crashed one when its
lease ends: it does not run again until it is resolved. The commands for that are printed. If
`hapax run` itself is killed, so is the command.

Exit status: that of the command, 128+N if signal N ended it; or one of hapax itself
  124 the lease was lost, or the run reached the policy's max_hold_ms: the command was stopped
  125 hapax failed, and the key is not in doubt: no cluster, or output that cannot be written
  126 the command cannot be executed       127 the command was not found
  11 another run is in progress (--wait)   13 mismatch
  12 in doubt: an earlier run, or this one, whose result could not be stored
  14 it ran, and its result has expired    16 a different outcome is stored
  18 --first-sent is longer ago than keys are remembered
  19 a later --revision has happened       20 the current revision is not --expect
A command may exit with one of these itself; --json distinguishes them.")]
pub(super) struct RunArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) revision: RevisionArgs,
    /// Let the claim last this long after a crash of this run, such as 30s; it is renewed while the command runs;
    /// default: from the policy
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    lease: Option<Duration>,
    #[command(flatten)]
    pub(super) first_sent: FirstSentArgs,
    /// Wait up to this long, such as 5m, for another run to finish; default: no limit
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    wait: Option<Duration>,
    /// State the value at stake, such as 12.34EUR, for the estimate of prevented losses
    #[arg(long, value_name = "AMOUNT", value_parser = values::money)]
    value: Option<Money>,
    /// Store these exit statuses as final refusals, which later runs repeat; any other failure leaves the key in doubt
    #[arg(long, value_name = "STATUS,…", value_delimiter = ',', value_parser = rejection)]
    rejected: Vec<u8>,
    /// Let a later run try again after a failure, interruption or crash. Use it for commands that are safe to repeat
    #[arg(long)]
    retry_on_failure: bool,
    /// Wait this long between SIGTERM and SIGKILL if the lease is lost
    #[arg(long, value_name = "SPAN", default_value = "10s", value_parser = values::duration)]
    kill_after: Duration,
    /// Pass standard input to the command; it is read completely before the key is claimed, and is part of the request
    #[arg(long)]
    stdin: bool,
    /// Do not pass standard input to the command, and do not read it
    #[arg(long, conflicts_with = "stdin")]
    no_stdin: bool,
    /// Run this command with these arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

/// One invocation, connected.
struct Run<'a> {
    args: &'a RunArgs,
    globals: &'a Globals,
    screen: Screen,
    session: Session,
}

/// The wait for another run, one call at a time. It continues only while another run is known, so that a cluster
/// without a leader is reported within `--timeout`.
struct Turn {
    ends: Instant,
    /// The wait of the next call.
    wait: Duration,
    calls: u32,
}

impl Turn {
    fn new(wait: Option<Duration>) -> Self {
        Self {
            ends: Instant::now() + wait.unwrap_or(TOTAL_WAIT_MAX).min(TOTAL_WAIT_MAX),
            wait: Duration::ZERO,
            calls: 0,
        }
    }

    /// Whether to retry after another run was found; `say` is called once, if that run takes long.
    fn should_retry(&mut self, say: impl FnOnce()) -> bool {
        let left = self.ends.saturating_duration_since(Instant::now());
        self.calls += 1;
        if self.calls == 2 && !left.is_zero() {
            say();
        }
        // The first wait is short, so that the user gets a notice before the command seems to hang.
        self.wait = left.min(if self.calls == 1 { NOTICE_TIMEOUT } else { CALL_WAIT_MAX });
        !left.is_zero()
    }
}

/// The result of a grant.
enum Ended {
    /// The claim was lost before the command started: claim again.
    Lost,
    /// The command ran, or could not be started.
    With(Exit),
}

impl RunArgs {
    /// Claims, runs and completes; or replays.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let (revision, first_sent) = (self.revision.checked()?, self.first_sent.of(self.target.key())?);
        screen.warn(self.first_sent.warning().as_slice())?;
        let input = match (self.stdin, self.no_stdin) {
            (true, _) => Input::own(|| self.say_waiting(screen)).await?,
            (_, true) => Input::none(),
            _ => Input::unasked().await?,
        };
        let fingerprint = hapax_client::fingerprint::bytes(&self.request(input.digest));
        let run = Run { args: self, globals, screen, session: Session::open(globals, screen).await? };
        let (mut signals, mut turn) = (None, Turn::new(self.wait));
        loop {
            let claim = ClaimAsk {
                address: self.target.address(globals),
                fingerprint: Some(fingerprint),
                fields: Fields::default(),
                nonce: run.session.nonce()?,
                lease_ms: self.lease.map(ms),
                wait_ms: ms(turn.wait),
                first_sent,
                label: None,
                trace: None,
                value: self.value,
                revision,
                mark: false,
                resumable: true,
                dated: None,
                is_lasting: true,
                flow: None,
                holder: None,
            };
            let answer = tokio::select! {
                answer = run.session.call(Ask::Claim(claim)) => answer?,
                signal = signals::end(&mut signals) => return Ok(Exit::Command(status_of(signal.as_raw()))),
            };
            match &answer.reply {
                Reply::Granted(granted) => {
                    if let Ended::With(exit) = run.granted(granted, &input, &mut signals).await? {
                        return Ok(exit);
                    }
                }
                Reply::Replayed(replayed) => return run.replayed(replayed),
                Reply::InFlight(_) if turn.should_retry(|| run.say(OTHER_RUN)) => {}
                _ => {
                    screen.answer(&answer, run.next(&answer.reply).as_deref())?;
                    return Ok(Exit::of(&answer));
                }
            }
        }
    }

    fn say_waiting(&self, screen: Screen) {
        let text = "hapax: reading standard input until it ends\n";
        // If this cannot be shown, the help text still explains it.
        let _closed = screen.err(text);
    }

    /// The request for the fingerprint: the arguments, which cannot contain zero bytes, and the standard input. Without
    /// input it is only the arguments, compatible with earlier versions.
    fn request(&self, input: Option<[u8; 32]>) -> Vec<u8> {
        let mut request: Vec<u8> =
            self.command.iter().flat_map(|word| [word.as_bytes(), b"\0"].concat()).collect();
        if let Some(digest) = input {
            request.extend_from_slice(b"\0stdin:");
            request.extend(hex::encode(digest).bytes());
        }
        request
    }
}

impl Run<'_> {
    async fn granted(
        &self,
        granted: &Granted,
        input: &Input,
        signals: &mut Option<Signals>,
    ) -> anyhow::Result<Ended> {
        let token = granted.token;
        if let Some(text) = clamped::lease(self.args.lease, granted.lease_ms)
            && !token.is_none()
        {
            self.say(&text);
        }
        // From here on a signal is meant for the command, or prevents it from starting.
        let signals = match signals {
            Some(heard) => heard,
            none => match Signals::listen() {
                Ok(heard) => none.insert(heard),
                Err(error) => {
                    self.release(token, "signals could not be received").await;
                    return Err(error.into());
                }
            },
        };
        let watcher = match Watcher::start() {
            Ok(watcher) => watcher,
            Err(error) => {
                self.release(token, "the command could not be watched").await;
                return Err(anyhow::Error::new(error).context("cannot start the watcher of the command"));
            }
        };
        let terms = Terms {
            address: self.args.target.address(self.globals),
            token,
            lease_ms: granted.lease_ms,
            marks: !self.args.retry_on_failure,
            location: location(),
        };
        let lease = match Lease::begin(self.session.client(), terms).await {
            Ok(lease) => lease,
            Err(lost) => {
                // The mark may have been set, but nothing has happened.
                self.release(token, "the command was not started").await;
                return match lost {
                    Lost::Fenced => Ok(Ended::Lost),
                    Lost::Error(error) => Err(error.into()),
                };
            }
        };
        let asked = tokio::select! {
            biased;
            signal = signals.end() => Some(signal),
            () = std::future::ready(()) => None,
        };
        if let Some(signal) = asked {
            lease.clear_checkpoint().await;
            self.release(token, "interrupted before the command started").await;
            return Ok(Ended::With(Exit::Command(status_of(signal.as_raw()))));
        }
        let job = match input.stdin().and_then(|stdin| Job::start(&self.args.command, stdin, Some(watcher))) {
            Ok(job) => job,
            Err(error) => {
                lease.clear_checkpoint().await;
                self.release(token, "the command could not be started").await;
                return self.not_started(&error).map(Ended::With);
            }
        };
        self.attend(granted, job, &lease, signals).await.map(Ended::With)
    }

    /// Runs the command until it ends for any reason.
    async fn attend(
        &self,
        granted: &Granted,
        job: Job,
        lease: &Lease,
        signals: &mut Signals,
    ) -> anyhow::Result<Exit> {
        let watch = Watch {
            streams: if self.screen.json { Streams::Kept } else { Streams::Shown },
            signals: &mut *signals,
            lost: lease.hold(|text| self.say(text)),
            pausing: async || {
                let left = lease.outlast_a_stop().await;
                self.say(&format!(
                    "stopped; the lease will be lost unless the command is continued within {}",
                    span(ms(left))
                ));
            },
            patience: self.args.kill_after,
            rejected: &self.args.rejected,
        };
        match Box::pin(job.attend(watch)).await {
            Ok(attended) if attended.is_output_cut => {
                self.ended(granted, attended, lease, signals).await.map(with_cut_output)
            }
            Ok(attended) => self.ended(granted, attended, lease, signals).await,
            Err(error) => {
                let what = "the command could no longer be monitored, and was stopped";
                self.leave_in_doubt(&format!("{what} ({error})"), granted, lease, signals).await;
                Ok(self.not_kept())
            }
        }
    }

    /// Determines what the command's end means for the key. The cluster is notified before anything is printed.
    async fn ended(
        &self,
        granted: &Granted,
        attended: Attended,
        lease: &Lease,
        signals: &mut Signals,
    ) -> anyhow::Result<Exit> {
        let is_lost = attended.is_lost;
        let (ran, interrupted) = Ran::of(attended);
        // If the command reports success, it is believed, whatever signals it got.
        if is_lost && ran.status != 0 {
            let what = format!("{}, and the command was stopped", lease.why_lost());
            self.leave_in_doubt(&what, granted, lease, signals).await;
            ran.ended(self.screen, "lease_lost", granted.attempt)?;
            return Ok(Exit::LeaseLost);
        }
        let is_result =
            ran.status == 0 || (interrupted.is_none() && self.args.rejected.contains(&ran.status));
        if self.args.retry_on_failure && !is_result {
            let why =
                interrupted.map_or_else(|| format!("exit status {}", ran.status), |by| interrupted_by(&by));
            self.release(granted.token, &why).await;
            self.say(&format!("{why}; no result is stored, and the next run will run the command again"));
            return ran.ended(self.screen, "released", granted.attempt);
        }
        if let Some(by) = interrupted {
            self.leave_in_doubt(&interrupted_by(&by), granted, lease, signals).await;
            return ran.ended(self.screen, "interrupted", granted.attempt);
        }
        if !is_result {
            let what = format!("the command failed (exit status {}), and may have had an effect", ran.status);
            self.leave_in_doubt(&what, granted, lease, signals).await;
            return ran.ended(self.screen, "in_doubt", granted.attempt);
        }
        tokio::select! {
            exit = self.complete(granted, &ran, lease, signals) => exit,
            // The claim is held for as long as necessary; even a late result may be accepted.
            never = async { lease.hold(|_| {}).await; std::future::pending().await } => never,
        }
    }

    /// Stores the result, however long the cluster is unavailable, unless the user ends the wait.
    async fn complete(
        &self,
        granted: &Granted,
        ran: &Ran,
        lease: &Lease,
        signals: &mut Signals,
    ) -> anyhow::Result<Exit> {
        let what = |why: &str| {
            format!("the command ran (exit status {}), but its result was not stored: {why}", ran.status)
        };
        let exit = tokio::select! {
            replied = self.patiently(RECORD_NOTICE, self.record(granted, ran)) => match replied {
                Ok(CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted | CompleteReply::Ignored) => {
                    return ran.ended(self.screen, "granted", granted.attempt);
                }
                Ok(CompleteReply::Fenced) => {
                    self.say(&what(&lease.why_lost()));
                    Exit::LeaseLost
                }
                Ok(CompleteReply::Conflict) => {
                    self.say(&what("a different outcome is stored"));
                    Exit::Conflict
                }
                Err(error) => {
                    self.leave_in_doubt(&what(error.text()), granted, lease, signals).await;
                    self.not_kept()
                }
            },
            signal = signals.end() => {
                self.leave_in_doubt(&what(&signals::name(signal.as_raw())), granted, lease, signals).await;
                self.not_kept()
            }
        };
        ran.ended(self.screen, "unrecorded", granted.attempt)?;
        Ok(exit)
    }

    /// The exit status if the command ran without a stored result: the key is in doubt, unless it may run again.
    fn not_kept(&self) -> Exit {
        if self.args.retry_on_failure { Exit::RunFailed } else { Exit::InDoubt }
    }

    /// Sends the result; if it exceeds the policy's limit, only the exit status.
    async fn record(&self, granted: &Granted, ran: &Ran) -> Result<CompleteReply, hapax_client::Error> {
        let client = self.session.client().within(STORE_RESULT_TIMEOUT);
        let complete = |outcome: Outcome| CompleteAsk {
            address: self.args.target.address(self.globals),
            token: granted.token,
            outcome,
            retention_ms: None,
        };
        let replied = client.complete(complete(ran.outcome())).await;
        let replied = match replied {
            Err(error) if error.code() == ErrorCode::TooLarge && error.is_definite() => {
                client.complete(complete(ran.without_output().outcome())).await
            }
            replied => replied,
        };
        Ok(replied?.reply)
    }

    /// Repeats the output and exit status of the earlier run. A failure is also explained.
    fn replayed(&self, replayed: &Replayed) -> anyhow::Result<Exit> {
        let ran = Ran::from_replayed(replayed);
        let exit = ran.show(self.screen, "replayed", replayed.attempt)?;
        if ran.status != 0 {
            let (at, until) = (utc(replayed.completed_at.0), utc(replayed.expires_at.0));
            self.say(&format!(
                "this is the result of an earlier run, which failed at {at}; it is stored until {until}\n{}",
                self.to_run_again()
            ));
        }
        Ok(exit)
    }

    fn not_started(&self, error: &io::Error) -> anyhow::Result<Exit> {
        let name = self.args.command.first().map(|name| name.to_string_lossy().into_owned());
        let text = format!("cannot start {}: {error}", name.unwrap_or_default());
        if self.screen.json {
            self.screen.error(&Shown {
                code: ErrorCode::Invalid,
                definite: true,
                text: &text,
                field: None,
            })?;
        } else {
            self.say(&text);
        }
        let was_found = error.kind() != io::ErrorKind::NotFound;
        Ok(if was_found { Exit::NotExecutable } else { Exit::NotFound })
    }

    async fn release(&self, token: Token, why: &str) {
        let address = self.args.target.address(self.globals);
        let release = ReleaseAsk { address, token, reason: Reason::new(why).ok() };
        if let Err(error) = self.session.client().release(release).await {
            tracing::warn!(%error, "the claim could not be released; it ends with its lease");
        }
    }

    fn next(&self, reply: &Reply) -> Option<String> {
        match reply {
            Reply::InDoubt(it) if it.revision != self.args.revision.number() => {
                let text =
                    "this revision has not run, and waits until the one in doubt is resolved. For that one";
                Some(format!("{text}\n{}", self.to_resolve(it.token, Some(it.since))))
            }
            Reply::Mismatch(it) if it.revision => None,
            // A reset would forget the revisions as well.
            Reply::Spent(_) if self.args.revision.number().is_some() => None,
            Reply::InDoubt(it) => {
                let text = "an earlier run failed, was interrupted, crashed or lost its lease. After a restore or a failover its \
                            record may instead have been lost, and the doubt ends when that returns or is imported. Otherwise find \
                            out what it did, then";
                Some(format!("{text}\n{}", self.to_resolve(it.token, Some(it.since))))
            }
            Reply::Mismatch(_) => {
                let text = "this key was used for another command or, with --stdin, for another input; use another key only for \
                            another job";
                Some(text.to_owned())
            }
            Reply::Spent(it) if it.class == Some(OutcomeClass::Success) => Some(format!(
                "it succeeded, and there is nothing to do. To run it once more:\n{}",
                self.to_run_again()
            )),
            Reply::Spent(_) => Some(self.to_run_again()),
            _ => None,
        }
    }

    fn to_run_again(&self) -> String {
        let command = self.args.target.command(self.globals, "forget", "--reset --reason 'may run again'");
        format!("  to run it again: {command}")
    }

    /// Waits for the cluster, and reports that if it takes long: a silent wait looks like a hang.
    async fn patiently<T>(&self, notice: &str, answer: impl Future<Output = T>) -> T {
        tokio::pin!(answer);
        match tokio::time::timeout(NOTICE_TIMEOUT, &mut answer).await {
            Ok(answer) => answer,
            Err(_) => {
                self.say(notice);
                answer.await
            }
        }
    }

    /// Prints a message to the user, separate from the command's output. It does not matter if this fails.
    fn say(&self, text: &str) {
        let _unread = self.screen.err(&format!("hapax: {text}\n"));
    }
}

/// An exit status that can be a refusal.
fn rejection(text: &str) -> Result<u8, &'static str> {
    let status =
        text.parse().ok().filter(|status: &u8| *status != 0).ok_or("not an exit status from 1 to 255")?;
    match result::signal_of_shell_status(status.into()) {
        Some(_) => Err("a shell exits with 130 to 159 after a signal"),
        None => Ok(status),
    }
}

/// Where this process runs, for the person who resolves the key.
fn location() -> String {
    let machine = nix::unistd::gethostname().unwrap_or_default();
    format!("run on {} by process {}", machine.to_string_lossy(), std::process::id())
}

fn interrupted_by(signal: &str) -> String {
    format!("the command was interrupted ({signal})")
}

/// The exit status with which a shell reports a signal.
fn status_of(signal: i32) -> u8 {
    u8::try_from(128 + signal).unwrap_or(255)
}
