//! Runs the stories of `tests/split_scripts`, in the language of [`crate::scripts`].
//!
//! A verb has the prefix `parent:` or `child:`. Keys that begin with `k` are kept, and all others are given to the child. A page
//! has two records, or two entries.
//!
//! | command | effect |
//! |---|---|
//! | `step`, `step silent`, `step growing` | the parent's leader takes one step; the child does not answer, or lacks voters |
//! | `until STEP` | it takes all steps before that one |
//! | `hold NAME`, `deliver NAME` | it decides a step, which arrives later, and any number of times |
//! | `cancel`, `purge` | the split is no longer wanted; the parent's leader loses its log |
//! | `save`, `recover` | a replica of the parent stops; the parent begins again from it |
//! | `lose` | the child begins again without records |
//! | `child: tick`, `child: show` | an entry at the present time; the applied state |

use super::family::{Family, Group, address_in};
use crate::scripts::{Failure, Script, duration};
use crate::tell;
use crate::world::command;
use goldenscript::{ArgumentConsumer, Context, Runner};
use hapax_core::split::{self, Child, Next, Slice, SplitVerb};
use hapax_core::{Address, Batch, Command, LogTime, Reply};
use std::collections::BTreeMap;

struct Story {
    language: Script,
    family: Family,
    held: BTreeMap<String, SplitVerb>,
    saved: Option<Group>,
}

/// The name of a variant, in lower case.
fn name(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").split('(').next().unwrap().to_lowercase()
}

fn key(address: &Address) -> &str {
    str::from_utf8(address.key()).unwrap().split('-').next().unwrap()
}

impl Story {
    fn take(&mut self, next: Next) -> String {
        match next {
            Next::Propose(verb) => {
                let rows =
                    verb.rows().map(|(at, record)| format!(" {}{}", record.map_or("-", |_| "+"), key(at)));
                let end = if self.family.propose(&verb) { "" } else { ": refused" };
                format!("{}{}{end}", name(&verb.step), rows.collect::<String>())
            }
            Next::Wait(reason) => format!("waits for: {}", name(&reason)),
            Next::Discard => {
                self.family.start_again();
                format!("the child is discarded; attempt {}", self.family.attempts)
            }
            Next::Done => "done".to_owned(),
        }
    }

    fn until(&mut self, end: &str) -> Result<String, Failure> {
        let mut lines = Vec::new();
        while lines.len() < 30 {
            match self.family.next(&self.family.answer()) {
                Next::Propose(verb) if name(&verb.step) == end => return Ok(lines.join("\n")),
                Next::Done if end == "done" => return Ok(lines.join("\n")),
                next => lines.push(self.take(next)),
            }
        }
        Err(format!("{end} is never reached: {lines:?}").into())
    }

    fn in_both(&mut self, verb: &str, argument: Option<&str>) -> Result<String, Failure> {
        let family = &mut self.family;
        match (verb, argument) {
            ("at", Some(time)) => family.now = LogTime(duration(time)?),
            ("cancel", None) => family.order.is_wanted = false,
            ("purge", None) => family.parent.log.clear(),
            ("save", None) => self.saved = Some(family.parent.clone()),
            ("recover", None) => family.recover(self.saved.as_ref().ok_or("nothing is saved")?),
            ("lose", None) => family.recover_child(&Group::new(4, Default::default())),
            ("until", Some(end)) => return self.until(end),
            ("step", how) => {
                let next = family.next(&match how {
                    None => family.answer(),
                    Some("silent") => Child::Silent,
                    Some("growing") => Child::Known { split: family.child.split.clone(), has_voters: false },
                    Some(other) => return Err(format!("no child is {other}").into()),
                });
                return Ok(self.take(next));
            }
            ("hold", Some(held)) => {
                let Next::Propose(verb) = family.next(&family.answer()) else { return Err("no step".into()) };
                self.held.insert(held.to_owned(), verb);
            }
            ("deliver", Some(held)) => return Ok(self.take(Next::Propose(self.held[held].clone()))),
            _ => return Err(format!("no command {verb}").into()),
        }
        Ok(String::new())
    }

    fn in_one(
        &mut self,
        group: &str,
        verb: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Result<String, Failure> {
        let time = self.family.now;
        let group = match group {
            "parent" => &mut self.family.parent,
            "child" => &mut self.family.child,
            other => return Err(format!("no group {other}").into()),
        };
        if verb == "tick" {
            group.apply(&Batch { time, commands: Vec::new() });
            return Ok(format!("log time is {}", tell::duration(group.state.time.0)));
        }
        if verb == "show" {
            let split = group.split.get().ok_or("it has seen no attempt")?;
            let keys: Vec<_> = group.records.0.keys().map(key).collect();
            let time = tell::duration(group.state.time.0);
            return Ok(format!("{} {} at {time}, has [{}]", split.slice, name(&split.phase), keys.join(" ")));
        }

        let key = args.take_key("key").unwrap_or("a");
        let address = address_in(Slice::new(if key.starts_with('k') { 1 } else { 4 }, 6)?, key);
        let sent = Command { address, ..command(self.language.verb(verb, args)?) };
        let reply = group.apply(&Batch { time, commands: vec![sent] }).remove(0);
        let tokens = &mut self.language.tokens;
        match &reply {
            Reply::Error(refusal) if *refusal == split::moved() => return Ok("moved".to_owned()),
            Reply::Granted(granted) if !tokens.contains(&granted.token) => tokens.push(granted.token),
            _ => {}
        }
        Ok(tell::reply(&reply, tokens))
    }
}

impl Runner for Story {
    type Command = goldenscript::Command;

    fn run(&mut self, line: &goldenscript::Command, context: &Context) -> Result<String, Failure> {
        let mut args = line.consume_args();
        let output = match context.prefix.as_deref() {
            None => self.in_both(&line.name, args.next_pos())?,
            Some(group) => self.in_one(group, &line.name, &mut args)?,
        };
        args.reject_next()?;
        Ok(output)
    }
}

#[test]
fn every_script_of_splits() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/split_scripts");
    let paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(paths.len() >= 12, "only {} scripts", paths.len());
    for path in paths {
        let mut story =
            Story { language: Script::new(), family: Family::new(), held: BTreeMap::new(), saved: None };
        goldenscript::run(&mut story, &path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
}
