//! Runs the told scripts of `tests/region_scripts`, in the language of [`crate::scripts`].
//!
//! A verb has the prefix `eu:` or `us:`. The route covers the tenant `acme`, with the default settings and eu as its first
//! home. A vector is shown as the numbers of the record's changes in eu and in us.
//!
//! | command | effect |
//! |---|---|
//! | `eu: ship` | the other region merges what eu has changed |
//! | `eu: hold NAME`, `deliver NAME` | the same with a delay, and any number of times |
//! | `handover` | the standby drains the home, and becomes home |
//! | `failover` | the horizon passes now, and the standby serves 2 s later, with a gap |
//! | `seal`, `close`, `us: clear` | the old home learns of the new one; a drained gap closes; its doubts end |
//! | `heal` | all three, with the feeds of both regions; then the regions must agree |
//! | `eu: copy`, `eu: start_on_copy`, `eu: find_out` | its disks are copied; it serves from that copy; it learns so |
//! | `us: restart` | it starts on its own disks beside a silent member, which widens its gap |
//! | `us: show` | the record, and what only regions see of it |
//! | `us: look`, `us: decide t1 release` | reads a doubt; resolves it if it is as it was read |
//! | `us: ack t1`, `us: keep t1`, `us: export` | settles a run of a conflict; the state that an export has |
//! | `us: plan_ack t1`, `us: plan_keep t1`, `us: settle` | reads a conflict; settles it if it is as it was read |

use super::pair::{EU, Pair, ROUTE_ID, Region, Shipment, US};
use crate::scripts::{Failure, Script, duration};
use crate::tell;
use crate::world::{address_of, command};
use goldenscript::{ArgumentConsumer, Context, Runner};
use hapax_core::regions::{Duty, RegionVerb, RouteSettings, Run, SettleSeen, Side};
use hapax_core::seen_doubt::{GapsOver, date_view};
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{Address, Command, LogTime, Record, Reply, Token, Verb, ViewLevel, WallTime};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

struct Regions {
    /// Reads the verbs, and keeps the policy, the key and the names of tokens.
    language: Script,
    pair: Pair,
    held: BTreeMap<String, Shipment>,
    copy: Option<Region>,
    seen: Option<SeenDoubt>,
    planned: Option<RegionVerb>,
    /// The positions of the changes of each record, by region.
    changes: BTreeMap<Address, [BTreeSet<Token>; 2]>,
}

fn verdict_on(record: &Record, token: Token, keeps: bool) -> RegionVerb {
    let others = record.conflicts().cloned().unwrap_or_default();
    RegionVerb::SettleSeen(Box::new(SettleSeen::new(token, keeps, &record.run(), &others)))
}

impl Regions {
    fn in_both(&mut self, name: &str, args: &mut ArgumentConsumer<'_>) -> Result<String, Failure> {
        match name {
            "at" => {
                let now = LogTime(duration(args.next_pos().ok_or("when?")?)?);
                (self.pair[EU].now, self.pair[US].now) = (now, now);
            }
            "policy" => self.language.set_policy(args)?,
            "key" => args.next_pos().ok_or("which?")?.clone_into(&mut self.language.key),
            "unrouted" => self.pair = Pair::unrouted(RouteSettings::default()),
            "route" => self.pair.add_route(),
            "seal" => self.pair.seal(),
            "close" => self.pair.close_gap(),
            "handover" => self.pair.hand_over(),
            "failover" => {
                self.pair.fail_over();
                return Ok(format!("the gap ends at {}", tell::duration(self.pair[US].now.0)));
            }
            "heal" => return Ok(by_key(&self.pair.heal())),
            "deliver" => {
                let shipment = self.held.get(args.next_pos().ok_or("which?")?).ok_or("it is not held")?;
                return Ok(by_key(&self.pair.deliver(shipment)));
            }
            other => return Err(format!("{other} needs a region").into()),
        }
        Ok(String::new())
    }

    fn in_one(&mut self, side: Side, name: &str, args: &mut ArgumentConsumer<'_>) -> Result<String, Failure> {
        let tenant = args.take_key("tenant").unwrap_or("acme");
        let address = address_of(tenant, "pay", args.take_key("key").unwrap_or(&self.language.key));
        let region = &mut self.pair[side];
        let sent = match name {
            "ship" => return Ok(by_key(&self.pair.ship(side))),
            "clear" => return Ok(by_key(&region.clear())),
            "show" => return Ok(self.show(side, &address)),
            "hold" => {
                self.held.insert(args.next_pos().ok_or("as what?")?.to_owned(), self.pair.pull(side));
                return Ok(String::new());
            }
            "copy" => {
                self.copy = Some(region.clone());
                return Ok(String::new());
            }
            "start_on_copy" => {
                region.start_on(self.copy.take().ok_or("there is no copy")?);
                return Ok(String::new());
            }
            "restart" => {
                region.start_on(region.clone());
                return Ok(String::new());
            }
            "find_out" => {
                region.route.set_back_at = Some(region.now.as_wall_time());
                self.pair[side.other()].cursor = Token::NONE;
                return Ok(String::new());
            }
            "horizon" => {
                region.extension.horizon = WallTime(duration(args.next_pos().ok_or("when?")?)?);
                region.serve();
                return Ok(String::new());
            }
            "ceiling" => {
                // The table takes one entry itself.
                let entries: u64 = args.take_key("entries").ok_or("after how many entries?")?.parse()?;
                region.extension.ceiling =
                    Token::of_grant(0, region.next_token().index() + 1 + entries, 0).unwrap();
                region.serve();
                return Ok(String::new());
            }
            "duty" => {
                region.route.duty = match args.next_pos() {
                    Some("candidate") => Duty::Candidate,
                    Some("emptying") => Duty::Emptying,
                    Some("retired") => Duty::Retired,
                    _ => return Err("no such duty".into()),
                };
                region.publish();
                return Ok(String::new());
            }
            "look" => {
                let mut view =
                    region.record(&address).ok_or("no record")?.view(region.now, ViewLevel::Summary);
                date_view(&mut view, || GapsOver::of(region.route.gap));
                self.seen = SeenDoubt::of(&view);
                return Ok(String::new());
            }
            "decide" => {
                let Verb::Resolve(resolve) = self.language.verb("resolve", args)? else { unreachable!() };
                let seen = self.seen.clone().ok_or("no doubt was seen")?;
                Command { address, ..command(Verb::ResolveSeen(Box::new(IfUnchanged { resolve, seen }))) }
            }
            "drop" => RegionVerb::Drop(ROUTE_ID).on(address),
            "ack" => {
                RegionVerb::Acknowledge(self.language.token(args.next_pos().ok_or("whose?")?)?).on(address)
            }
            "keep" | "plan_keep" | "plan_ack" => {
                let token = self.language.token(args.next_pos().ok_or("whose?")?)?;
                let record = region.record(&address).ok_or("no record")?;
                let verb = verdict_on(
                    &*record.settle(region.now).ok_or("it has expired")?,
                    token,
                    name != "plan_ack",
                );
                if name != "keep" {
                    self.planned = Some(verb);
                    return Ok(String::new());
                }
                verb.on(address)
            }
            "settle" => self.planned.clone().ok_or("no verdict was planned")?.on(address),
            "export" => {
                let exported = region.record(&address).and_then(|record| record.portable(region.now));
                let Some(exported) = exported else { return Ok("nothing".to_owned()) };
                let numbers =
                    exported.revisions.map(|it| format!(" revision={} current={:?}", it.last, it.current));
                return Ok(format!("{}{}", exported.state.kind().name(), numbers.unwrap_or_default()));
            }
            verb => Command { address, ..command(self.language.verb(verb, args)?) },
        };
        let (reply, tokens) = (region.apply(sent), &mut self.language.tokens);
        let token = match &reply {
            Reply::Granted(granted) => granted.token,
            Reply::InDoubt(doubt) => doubt.token,
            _ => Token::NONE,
        };
        if !token.is_none() && !tokens.contains(&token) {
            tokens.push(token);
        }
        Ok(tell::reply(&reply, tokens))
    }

    fn note_changes(&mut self) {
        for (address, record) in [EU, US].into_iter().flat_map(|side| self.pair[side].records()) {
            let known = self.changes.entry(address).or_default();
            for (known, position) in known.iter_mut().zip(record.ancestry().vector.0) {
                known.extend((!position.is_none()).then_some(position));
            }
        }
    }

    fn show(&self, side: Side, address: &Address) -> String {
        let region = &self.pair[side];
        let Some(stored) = region.retained(address) else { return "nothing".to_owned() };
        let mut line = region.record(address).map_or_else(|| "tombstone".to_owned(), |it| self.state(&it));
        let Some(ancestry) = &stored.routed else { return line + " unrouted" };
        let count =
            |side: Side| self.changes[address][side.index()].range(..=ancestry.vector.of(side)).count();
        let _ = write!(line, " vector=({},{})", count(EU), count(US));
        if let Some(conflicts) = stored.conflicts() {
            for loser in &conflicts.losers {
                let _ = write!(line, "\n  other: {}", self.run_of(loser));
            }
            if conflicts.unlisted > 0 {
                let _ = write!(line, "\n  and {} more", conflicts.unlisted);
            }
        }
        line
    }

    fn state(&self, record: &Record) -> String {
        let mut line = self.run_of(&record.run());
        if record.view(LogTime::ZERO, hapax_core::ViewLevel::Outline).marked {
            line.push_str(" marked");
        }
        if let Some(suspect) = record.gap_doubt() {
            line.push_str(if suspect.is_placeholder { " placeholder" } else { " suspect" });
        }
        line
    }

    fn run_of(&self, run: &Run) -> String {
        let (token, region) = (tell::token(run.token, &self.language.tokens), ["eu", "us"][run.side.index()]);
        let mut line = format!("{} {token} of {region}", run.state.name());
        if let Some((class, _)) = run.ending {
            let result =
                run.outcome.as_ref().map_or_else(|| "(no result)".to_owned(), |it| tell::result(&it.result));
            let _ = write!(line, " {} {result}", class.name());
        }
        if let Some((last, current)) = run.revisions {
            let current = current.map_or_else(|| "none".to_owned(), |current| current.to_string());
            let _ = write!(line, " last={last} current={current}");
        }
        line
    }
}

fn by_key(replies: &[(Address, Reply)]) -> String {
    let line = |(address, reply): &(Address, Reply)| {
        format!("{} {}", String::from_utf8_lossy(address.key()), tell::reply(reply, &[]))
    };
    if replies.is_empty() {
        "no records".to_owned()
    } else {
        replies.iter().map(line).collect::<Vec<_>>().join("\n")
    }
}

impl Runner for Regions {
    type Command = goldenscript::Command;

    fn run(&mut self, line: &goldenscript::Command, context: &Context) -> Result<String, Failure> {
        let mut args = line.consume_args();
        let output = match context.prefix.as_deref() {
            None => self.in_both(&line.name, &mut args)?,
            Some("eu") => self.in_one(EU, &line.name, &mut args)?,
            Some("us") => self.in_one(US, &line.name, &mut args)?,
            Some(other) => return Err(format!("no region {other}").into()),
        };
        args.reject_next()?;
        self.note_changes();
        Ok(output)
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the scripts are files")]
fn every_script_of_regions() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/region_scripts");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 15, "only {} scripts", paths.len());
    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("# "), "{} does not say what it shows", path.display());
        let pair = Pair::new(RouteSettings::default());
        let mut regions = Regions {
            language: Script::new(),
            pair,
            held: BTreeMap::new(),
            copy: None,
            seen: None,
            planned: None,
            changes: BTreeMap::new(),
        };
        goldenscript::run(&mut regions, &path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
}
