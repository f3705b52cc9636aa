//! Runs the told scripts of `tests/scripts`: each shows one property and says in its first line
//! which. `UPDATE_GOLDENFILES=1` writes the answers again, to be read before they are kept.
//!
//! A script's log time starts at 0. Times and durations are written `250ms`, `30s`, `1h30m`,
//! `7d`; tokens are called `t1`, `t2`, … in the order in which they were granted, and `t0` is no
//! token. Every command is an entry of its own. The key `v7:TIME` is a UUID of version 7 from that time.

use crate::tell;
use crate::world::{Map, address_of, fingerprint, nonce, outcome};
use goldenscript::{ArgumentConsumer, Context, Runner};
use hapax_core::command::{
    Batch, Claim, Command, Complete, Correction, FORMAT, Forget, ForgetMode, Release, Renew, Resolve, Verb,
    Verdict, VerdictComplete,
};
use hapax_core::policy::{Mode, OnGap, OnLapse};
use hapax_core::portable::{
    PortableCompleted, PortableDoubt, PortableOpen, PortableRequest, PortableSpent, PortableState,
};
use hapax_core::regions::{Closing, Gap, KnownGaps, Losses, Prefix, RegionVerb, ShardRoutes};
use hapax_core::request::ImportAsk;
use hapax_core::{
    Blob, ClockLag, Dated, Forms, Label, LogTime, Outcome, OutcomeClass, Policy, Portable, Principal, ReadAt,
    ReadRights, Reason, Reply, Revision, Revisions, ShardState, Token, Trace, apply_entry, read_get,
    read_verb,
};
use std::error::Error;

pub(crate) type Failure = Box<dyn Error>;

pub(crate) struct Script {
    state: ShardState,
    routes: ShardRoutes,
    records: Map,
    now: u64,
    policy: Policy,
    pub(crate) tokens: Vec<Token>,
    last: Option<Command>,
    /// The key of commands that name none.
    pub(crate) key: String,
    /// What `backup` has saved, and `restore` brings back.
    backup: Map,
    losses: Losses,
    lost: Option<Gap>,
    /// How far the leader's wall clock is ahead of log time.
    lag_ms: u64,
}

impl Script {
    pub(crate) fn new() -> Self {
        Self {
            state: ShardState::new(0, 0),
            routes: ShardRoutes::default(),
            records: Map::default(),
            now: 0,
            policy: Policy::default(),
            tokens: Vec::new(),
            last: None,
            key: "order-1".to_owned(),
            backup: Map::default(),
            losses: Losses::default(),
            lost: None,
            lag_ms: 0,
        }
    }

    pub(crate) fn token(&self, name: &str) -> Result<Token, Failure> {
        let number: usize = name.strip_prefix('t').ok_or("a token is called t1, t2, …")?.parse()?;
        match number {
            0 => Ok(Token::NONE),
            n => self.tokens.get(n - 1).copied().ok_or_else(|| format!("{name} was not granted").into()),
        }
    }

    fn wall(&self) -> LogTime {
        LogTime(self.now + self.lag_ms)
    }

    fn restore(&mut self) {
        self.records = self.backup.clone();
        self.state.epoch += 1;
        self.losses = Losses::restored(Some(&self.losses), None, self.wall().as_wall_time());
        self.lost = Token::of_grant(self.state.epoch, 0, 0)
            .map(|floor| Gap::assumed(self.wall().as_wall_time(), floor));
    }

    /// Sets the records back to the backup, and declares that loss.
    fn declare(&mut self) -> Result<String, Failure> {
        self.records = self.backup.clone();
        let floor =
            self.routes.token_after(self.state.epoch, self.state.index).next_epoch().ok_or("no epoch")?;
        self.losses.declare(self.wall().as_wall_time(), floor);
        self.lost = self.losses.declared();
        self.apply(RegionVerb::DeclareLoss(floor).on(RegionVerb::register("routes")?))?;
        Ok(String::new())
    }

    /// Closes the gap, and ends the doubts that a leader would.
    fn close(&mut self, under: &Prefix, how: Closing) -> Result<String, Failure> {
        self.losses.gaps(None).iter().for_each(|gap| self.losses.close(gap, under, how));

        let mut told = String::new();
        for (address, record) in self.records.0.clone() {
            let known = self.losses.over(&address, self.lost, self.wall().as_wall_time());
            if record.is_only_suspect() && !known.may_lack(None, &address) {
                told += &format!("{} ", tell::token(record.token, &self.tokens));
                told += &self.apply(RegionVerb::ClearImported(record.token).on(address))?;
                told.push('\n');
            }
        }
        Ok(told)
    }

    fn apply(&mut self, mut command: Command) -> Result<String, Failure> {
        self.last = Some(command.clone());
        match &mut command.verb {
            Verb::Claim(claim) if self.lost.is_some() => {
                let known = self.losses.over(&command.address, self.lost, self.wall().as_wall_time());
                claim.gaps =
                    Some(Box::new(KnownGaps { retention_max_ms: self.policy.retention_max_ms, ..known }));
            }
            Verb::Import(import) => import.allow_for(ClockLag { now: LogTime(self.now), ms: self.lag_ms }),
            _ => {}
        }
        let batch = Batch { time: LogTime(self.now), commands: vec![command] };
        let index = self.state.index + 1;
        let replies = apply_entry(
            &mut self.state,
            &mut self.routes,
            &mut Default::default(),
            &batch,
            index,
            &mut self.records,
            |_, _| (),
        )?;
        if let Reply::Granted(granted) = &replies[0]
            && !granted.token.is_none()
            && !self.tokens.contains(&granted.token)
        {
            self.tokens.push(granted.token);
        }
        if let (Reply::Imported(_) | Reply::InDoubt(_), Some(record)) =
            (&replies[0], self.records.0.get(&batch.commands[0].address))
            && !self.tokens.contains(&record.token)
        {
            self.tokens.push(record.token);
        }
        Ok(tell::reply(&replies[0], &self.tokens))
    }

    pub(crate) fn verb(&self, name: &str, args: &mut ArgumentConsumer<'_>) -> Result<Verb, Failure> {
        Ok(match name {
            "claim" => Verb::Claim(self.claim(args)?),
            "import" => self.import(args)?,
            "give_up" => Verb::GiveUp(nonce(letter(args.take_key("call").ok_or("call?")?))),
            "renew" => {
                let token = self.token(args.next_pos().ok_or("whose?")?)?;
                Verb::Renew(Renew {
                    token,
                    seq: args.take_key("seq").ok_or("seq?")?.parse()?,
                    lease_ms: args.take_key("lease").map_or(Ok(self.policy.lease_ms), duration)?,
                    checkpoint: args.take_key("checkpoint").map(Blob::from),
                    mark: args.next_pos() == Some("mark"),
                })
            }
            "complete" => {
                let token = self.token(args.next_pos().ok_or("whose?")?)?;
                let outcome = outcome_of(args)?;
                let retention_ms = self.retention(&outcome, args)?;
                Verb::Complete(Complete { token, outcome, retention_ms })
            }
            "release" => {
                let token = self.token(args.next_pos().ok_or("whose?")?)?;
                let release = Release { token, reason: None };
                match args.next_pos() {
                    None => Verb::Release(release),
                    Some("unknown") => Verb::ReleaseUnknown(release),
                    _ => return Err("unknown?".into()),
                }
            }
            "resolve" => {
                let token = self.token(args.next_pos().ok_or("whose?")?)?;
                let verdict = match args.next_pos() {
                    Some("release") => Verdict::Release,
                    Some("complete") => {
                        let outcome = outcome_of(args)?;
                        let retention_ms = self.retention(&outcome, args)?;
                        // The wrong outcome is named by its result; it was a success.
                        let wrong = args.take_key("replaces").map(|it| match it {
                            "nothing" => hapax_core::record::Spent::ERASED,
                            result => crate::world::outcome(OutcomeClass::Success, result).digest(),
                        });
                        let complete = VerdictComplete { outcome, retention_ms };
                        match wrong {
                            Some(replaces) => Verdict::Correct(Correction { replaces, complete }),
                            None => Verdict::Complete(complete),
                        }
                    }
                    _ => return Err("complete or release?".into()),
                };
                let reason = Reason::new(args.take_key("reason").unwrap_or(""))?;
                Verb::Resolve(Resolve { token, verdict, reason })
            }
            "forget" => {
                let token = self.token(args.next_pos().ok_or("whose?")?)?;
                let mode = match args.next_pos() {
                    Some("erase") => ForgetMode::Erase,
                    Some("reset") => ForgetMode::Reset,
                    _ => return Err("erase or reset?".into()),
                };
                let force = args.next_pos() == Some("force");
                Verb::Forget(Forget { token, mode, force, reason: Reason::default() })
            }
            other => return Err(format!("no command {other}").into()),
        })
    }

    fn claim(&self, args: &mut ArgumentConsumer<'_>) -> Result<Claim, Failure> {
        let call = args.take_key("call").ok_or("call?")?;
        let named: Vec<(&str, u8)> = args
            .take_key("fields")
            .into_iter()
            .flat_map(|fields| fields.split(','))
            .map(|field| field.split_once(':').map_or((field, 0), |(name, of)| (name, letter(of))))
            .collect();
        Ok(Claim {
            fingerprint: fingerprint(letter(args.take_key("request").unwrap_or("x"))),
            fields: crate::world::fields(&named),
            nonce: nonce(letter(call)),
            lease_ms: args.take_key("lease").map_or(Ok(self.policy.lease_ms), duration)?,
            first_sent: args.take_key("first_sent").map(duration).transpose()?.map(LogTime),
            label: args.take_key("label").map(Label::new).transpose()?,
            trace: args.take_key("trace").map(Trace::new).transpose()?,
            value: None,
            name_fields: self.policy.name_fields,
            terms: self.policy.terms(),
            revision: Revision::optional(number(args, "revision")?, number(args, "expect")?)?,
            mark: args.next_pos() == Some("mark"),
            on_gap: self.policy.on_gap,
            forgotten_at: args.take_key("forgotten_at").map(duration).transpose()?.map(LogTime),
            dated: match (args.take_key("created"), args.take_key("queued")) {
                (Some(time), _) => Some(Dated::Created(LogTime(duration(time)?))),
                (None, Some(time)) => Some(Dated::Queued(LogTime(duration(time)?))),
                (None, None) => None,
            },
            lacks_id: false,
            gaps: None,
            flow: None,
            holder: None,
        })
    }

    /// `import success RESULT`, `import as=spent` or `import as=in_doubt`, as the leader prepares it.
    fn import(&self, args: &mut ArgumentConsumer<'_>) -> Result<Verb, Failure> {
        let at = LogTime(args.take_key("at").map_or(Ok(self.now), duration)?);
        let state = match args.take_key("as") {
            Some("in_doubt") => {
                PortableState::InDoubt(PortableDoubt { since: at, checkpoint: Blob::default() })
            }
            Some("open") => PortableState::Open(PortableOpen {
                since: at,
                until: at.after(self.policy.terms().abandoned_ms),
                is_void: true,
                is_marked: false,
                checkpoint: Blob::default(),
            }),
            Some("spent") => PortableState::Spent(PortableSpent {
                class: Some(OutcomeClass::Success),
                at,
                forgotten_at: None,
            }),
            _ => {
                let outcome = outcome_of(args)?;
                PortableState::Completed(PortableCompleted {
                    outcome,
                    at,
                    expires_at: None,
                    forgotten_at: None,
                })
            }
        };
        let request = match args.take_key("request").unwrap_or("x") {
            "unknown" => PortableRequest::Unknown,
            "any" => PortableRequest::Any,
            name => PortableRequest::Known(Forms { fingerprint: fingerprint(letter(name)), exact: None }),
        };
        let revisions = number(args, "revision")?.map(Revisions::first);
        let ask = ImportAsk {
            address: crate::world::address(),
            record: Portable { state, request, revisions, label: None, value: None },
            remember_ms: args.take_key("remember").map(duration).transpose()?,
            dry_run: args.take_key("dry_run").is_some(),
        };
        Ok(crate::imports::prepared(ask, &self.policy)?.verb)
    }

    fn retention(&self, outcome: &Outcome, args: &mut ArgumentConsumer<'_>) -> Result<u64, Failure> {
        let usual = match outcome.class {
            OutcomeClass::Success => self.policy.retention_success_ms,
            OutcomeClass::Rejected => self.policy.retention_rejected_ms,
            OutcomeClass::Error => self.policy.retention_error_ms,
        };
        args.take_key("retention").map_or(Ok(usual), duration)
    }

    /// Sets policy fields for the claims to come.
    pub(crate) fn set_policy(&mut self, args: &mut ArgumentConsumer<'_>) -> Result<(), Failure> {
        while let Some((name, value)) = args.next_key() {
            let policy = &mut self.policy;
            match name {
                "lease" => policy.lease_ms = duration(value)?,
                "max_hold" => policy.max_hold_ms = duration(value)?,
                "retention" => policy.retention_success_ms = duration(value)?,
                "abandoned" => policy.abandoned_ms = duration(value)?,
                "memory" => policy.memory_ms = duration(value)?,
                "name_fields" => policy.name_fields = value.parse()?,
                "on_lapse" => {
                    policy.on_lapse = match value {
                        "takeover_unless_marked" => OnLapse::TakeoverUnlessMarked,
                        "always_in_doubt" => OnLapse::AlwaysInDoubt,
                        "always_takeover" => OnLapse::AlwaysTakeover,
                        _ => return Err("no such on_lapse".into()),
                    }
                }
                "on_gap" => {
                    policy.on_gap = match value {
                        "default" => None,
                        "in_doubt" => Some(OnGap::InDoubt),
                        "refuse" => Some(OnGap::Refuse),
                        "grant" => Some(OnGap::Grant),
                        _ => return Err("no such on_gap".into()),
                    }
                }
                "mode" => {
                    policy.mode = match value {
                        "enforce" => Mode::Enforce,
                        "observe" => Mode::Observe,
                        "off" => Mode::Off,
                        _ => return Err("no such mode".into()),
                    }
                }
                _ => return Err(format!("no policy field {name}").into()),
            }
        }
        Ok(())
    }

    fn read(&self, command: Option<&Command>, stamp: u64, fingerprint_of: Option<&str>) -> String {
        let address =
            command.map_or_else(|| address_of("acme", "pay", &self.key), |command| command.address.clone());
        let found = self.records.0.get(&address).map(|record| &**record);
        let at = ReadAt { applied: self.state.time.max(LogTime(self.now)), stamp: LogTime(stamp) };
        let reply = match command {
            Some(command) => read_verb(found, command, at),
            None => {
                let asked = fingerprint_of.map(|of| fingerprint(letter(of)));
                read_get(
                    found,
                    asked.as_ref(),
                    if fingerprint_of.is_none() { ReadRights::READER } else { ReadRights::CALLER },
                    at,
                )
            }
        };
        reply.map_or_else(|| "must be proposed".to_owned(), |reply| tell::reply(&reply, &self.tokens))
    }
}

impl Runner for Script {
    type Command = goldenscript::Command;

    fn run(&mut self, line: &goldenscript::Command, _: &Context) -> Result<String, Failure> {
        let mut args = line.consume_args();
        let output = match line.name.as_str() {
            "at" => {
                let less = args.take_key("less").map_or(Ok(0), duration)?;
                self.now = duration(args.next_pos().ok_or("when?")?)? - less;
                String::new()
            }
            "policy" => {
                self.set_policy(&mut args)?;
                String::new()
            }
            "key" => {
                self.key = key_of(args.next_pos().ok_or("which?")?)?;
                String::new()
            }
            "lag" => {
                self.lag_ms = duration(args.next_pos().ok_or("how far?")?)?;
                String::new()
            }
            "backup" => {
                self.backup = self.records.clone();
                String::new()
            }
            "restore" => {
                self.restore();
                String::new()
            }
            "declare" => self.declare()?,
            "old_map" => {
                (self.losses, self.lost) = (Losses::default(), None);
                String::new()
            }
            "close" => {
                let how = match args.next_pos() {
                    Some("imported") => Closing::Imported,
                    Some("accepted") => Closing::Accepted,
                    _ => return Err("imported or accepted?".into()),
                };
                self.close(&Prefix::new(args.take_key("tenant").unwrap_or("*"))?, how)?
            }
            "again" => self.apply(self.last.clone().ok_or("nothing was sent")?)?,
            "get" => {
                let fingerprint_of = args.take_key("request");
                let stamp = args.take_key("stamp").map_or(Ok(self.now), duration)?;
                self.read(None, stamp, fingerprint_of)
            }
            name => {
                let address = address_of(
                    args.take_key("tenant").unwrap_or("acme"),
                    args.take_key("operation").unwrap_or("pay"),
                    &key_of(args.take_key("key").unwrap_or(&self.key))?,
                );
                let principal = Principal::new(args.take_key("by").unwrap_or(""))?;
                let not_after = args.take_key("not_after").map(duration).transpose()?.map(LogTime);
                let stamp = args.take_key("read_at").map(duration).transpose()?;
                let verb = self.verb(name, &mut args)?;
                let command = Command { format: FORMAT, principal, not_after, address, verb };
                match stamp {
                    Some(stamp) => self.read(Some(&command), stamp, None),
                    None => self.apply(command)?,
                }
            }
        };
        args.reject_next()?;
        Ok(output)
    }
}

fn number(args: &mut ArgumentConsumer<'_>, name: &str) -> Result<Option<u64>, Failure> {
    Ok(args.take_key(name).map(str::parse).transpose()?)
}

fn outcome_of(args: &mut ArgumentConsumer<'_>) -> Result<Outcome, Failure> {
    let class = match args.next_pos() {
        Some("success") => OutcomeClass::Success,
        Some("rejected") => OutcomeClass::Rejected,
        Some("error") => OutcomeClass::Error,
        _ => return Err("success, rejected or error?".into()),
    };
    if let Some(length) = args.take_key("omitted") {
        return Ok(Outcome { class, ..crate::world::omitted(length.parse()?) });
    }
    Ok(outcome(class, args.next_pos().ok_or("with what result?")?))
}

fn key_of(name: &str) -> Result<String, Failure> {
    let Some(time) = name.strip_prefix("v7:") else { return Ok(name.to_owned()) };
    let ms = duration(time)?;
    Ok(format!("{:08x}-{:04x}-7000-8000-000000000001", ms >> 16, ms & 0xffff))
}

/// Requests, calls and field values are told apart by their first letter.
fn letter(name: &str) -> u8 {
    name.bytes().next().unwrap_or(1)
}

/// A sum of parts: `30s`, `1h30m`.
pub(crate) fn duration(text: &str) -> Result<u64, Failure> {
    let mut total = 0;
    let mut rest = text;
    while !rest.is_empty() {
        let digits_end = rest.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(rest.len());
        let unit_end =
            rest[digits_end..].find(|c: char| c.is_ascii_digit()).map_or(rest.len(), |i| digits_end + i);
        let (part, later) = rest.split_at(unit_end);
        rest = later;
        let digits = part.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let unit = match &part[digits.len()..] {
            "ms" => 1,
            "s" => 1000,
            "m" => 60 * 1000,
            "h" => 3600 * 1000,
            "d" => 24 * 3600 * 1000,
            _ => return Err(format!("{text}: ms, s, m, h or d?").into()),
        };
        total += digits.parse::<u64>()? * unit;
    }
    Ok(total)
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the scripts are files")]
fn every_script() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 20, "only {} scripts", paths.len());
    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("# "), "{} does not say what it shows", path.display());
        goldenscript::run(&mut Script::new(), &path).unwrap_or_else(|error| {
            panic!("{}: {error}", path.display());
        });
    }
}
