//! Runs the stories of `tests/scripts`: what the ledgers of eu and us go through. `UPDATE_GOLDENFILES=1` writes them
//! again, to be read before they are kept.
//!
//! `add` adds a route whose home is eu, with the witness ap unless `witness=false`. `run MS` prints each change of a region, with
//! the seconds since the story began. `stall feeds` and `stall saves` stop batches or the saving of cursors, until `heal`. `kill`
//! replaces a coordinator. `restart` starts a region again, and `set_back` does so with the ledger that it had at `copy`.
//! `sweep` ends the chore that is due. `handover` and `failover` are an operator's orders to a region.
//! `SERVES` is what its shard does, which takes each table one tick after the ledger has it.

use super::world::{ACME, AP, EU, NAMES, TICK_MS, US, World};
use crate::refusals::unavailable;
use crate::rules::{Event, Ledger, check_failover, check_handover};
use goldenscript::{Command as Line, Context, Runner};
use hapax_core::Refusal;
use hapax_wire::region::Report;
use std::fmt::Write;

type Failure = Box<dyn std::error::Error>;

struct Story {
    world: World,
    began_ms: u64,
    /// What was last printed of eu and us.
    shown: [String; 2],
    copy: Option<Ledger>,
}

impl Story {
    fn new() -> Self {
        let world = World::without_routes([0; 3]);
        Self { began_ms: world.now_ms, world, shown: Default::default(), copy: None }
    }

    fn describe(&self, member: usize) -> String {
        let ledger = &self.world.members[member].ledger;
        let Some(entry) = ledger.entry(ACME) else { return "no route".to_owned() };
        let seconds = |ms: u64| format!("{}.{:02}", (ms - self.began_ms) / 1000, ms % 1000 / 10);
        let facts = [
            Some(entry.phase.name().to_owned()),
            Some(format!("generation {}", entry.vote.promised)),
            Some(format!("drained {}", entry.copy.drained)),
            entry.copy.is_partial.then(|| "partial copy".to_owned()),
            entry.gap.map(|gap| format!("gap until {}", seconds(gap.end.0))),
            entry.is_forced.then(|| "forced".to_owned()),
            entry.was_set_back().then(|| "set back".to_owned()),
            entry.chore().map(|_| "sweeps".to_owned()),
            self.world.serves(member, ACME).then(|| "SERVES".to_owned()),
        ];
        facts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }

    fn changes(&mut self) -> String {
        let mut text = String::new();
        let ms = self.world.now_ms - self.began_ms;
        for member in [EU, US] {
            let now = self.describe(member);
            if now != self.shown[member] {
                writeln!(text, "{:>2}.{:02} {}: {now}", ms / 1000, ms % 1000 / 10, NAMES[member]).unwrap();
                self.shown[member] = now;
            }
        }
        text
    }

    fn ask(&self, from: usize, to: usize) -> Result<Report, Refusal> {
        let silent = || unavailable(format!("{} is silent", NAMES[to]));
        (!self.world.is_cut[from][to]).then(|| self.world.report(to, ACME)).ok_or_else(silent)
    }

    fn hand_over(&mut self, to: usize) -> Result<(), Refusal> {
        let home = self.ask(to, 1 - to)?;
        check_handover(&self.world.report(to, ACME), &home)?;
        self.world.apply(to, Event::TakeOver { id: ACME, home_generation: home.vote.promised })
    }

    fn fail_over(&mut self, to: usize, force: bool) -> Result<(), Refusal> {
        let entry = self.world.entry(to, ACME).clone();
        let voters = [1 - to].into_iter().chain(entry.route.witness.as_ref().map(|_| AP));
        let asked: Vec<_> = voters.map(|voter| self.ask(to, voter)).collect();
        check_failover(&entry, &asked, force)?;
        self.world.apply(to, Event::FailOver { id: ACME, has_second_vote: asked.iter().any(Result::is_ok) })
    }

    /// Returns what the command prints, apart from the changes that it leaves.
    fn carry_out(&mut self, name: &str, words: &[&str], option: Option<bool>) -> Result<String, Failure> {
        let member = |at: usize| {
            NAMES.iter().position(|name| words.get(at) == Some(name)).ok_or("which region is meant?")
        };
        let refused = |result: Result<(), Refusal>| result.err().map(|it| format!("refused: {}\n", it.text));
        let mut text = String::new();
        match (name, words) {
            ("add", []) => self.world.store_route(ACME, EU, option.unwrap_or(true)),
            ("run", [ms]) => {
                for _ in 0..ms.parse::<u64>()? / TICK_MS {
                    self.world.tick();
                    text += &self.changes();
                }
            }
            ("cut", _) => self.world.cut(member(0)?, member(1)?),
            ("isolate", _) => self.world.isolate(member(0)?),
            ("stall", ["feeds"]) => self.world.are_feeds_stuck = true,
            ("stall", ["saves"]) => self.world.are_saves_stuck = true,
            ("heal", []) => self.world.heal(),
            ("kill", _) => self.world.kill(member(0)?),
            ("restart", _) => self.world.restart(member(0)?, None),
            ("copy", _) => self.copy = Some(self.world.members[member(0)?].ledger.clone()),
            ("set_back", _) => self.world.restart(member(0)?, Some(self.copy.take().ok_or("no copy")?)),
            ("sweep", _) => {
                let entry = self.world.entry(member(0)?, ACME);
                let swept =
                    Event::Swept { id: ACME, chore: entry.chore().ok_or("none is due")?, stood: entry.stood };
                text.extend(refused(self.world.apply(member(0)?, swept)));
            }
            ("cursor", _) => {
                let saved = self.world.saved_cursor(member(0)?, ACME).ok_or("it has no feed")?;
                let grants = self.world.grants_of(1 - member(0)?, ACME);
                writeln!(text, "the saved cursor is after {saved} of {grants} grants")?;
            }
            ("handover", _) => text.extend(refused(self.hand_over(member(0)?))),
            ("failover", _) => text.extend(refused(self.fail_over(member(0)?, option.unwrap_or(false)))),
            _ => return Err(format!("{name} {words:?}: no such command").into()),
        }
        Ok(text)
    }
}

impl Runner for Story {
    type Command = Line;

    fn run(&mut self, line: &Line, _: &Context) -> Result<String, Failure> {
        let mut args = line.consume_args();
        let words: Vec<&str> = std::iter::from_fn(|| args.next_pos()).collect();
        let option = args.next_key().map(|(_, value)| value.parse()).transpose()?;
        args.reject_next()?;
        Ok(self.carry_out(&line.name, &words, option)? + &self.changes())
    }
}

#[test]
fn every_story() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(paths.len() >= 5, "only {} stories", paths.len());
    for path in paths {
        goldenscript::run(&mut Story::new(), &path)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
}
