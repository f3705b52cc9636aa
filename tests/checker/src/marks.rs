//! How much a history has of the mark within a claim, and how many keys each way of marking left in doubt for nothing.

use crate::history::{Call, History, Name, Phase, Reply, StateKind};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::fmt;

/// Counts of marking claims, give-ups and executions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// Marking claims that were sent.
    pub claims: u64,
    /// Those that were answered with a new, marked grant.
    pub granted: u64,
    /// Give-ups that were answered `released`.
    pub released: u64,
    /// Give-ups that were answered `fenced`.
    pub fenced: u64,
    /// Executions that mark by a renewal.
    pub apart: Executions,
    /// Executions that ask for the mark within the claim.
    pub with_claim: Executions,
}

/// Counts of the executions that mark in one way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Executions {
    /// All of them.
    pub all: u64,
    /// Those that their caller cancelled.
    pub cancelled: u64,
    /// Keys whose work never began, and that the final scan found in doubt or marked with a running lease.
    pub in_doubt: u64,
    /// Of those keys, the ones with a cancelled execution.
    pub in_doubt_cancelled: u64,
}

impl Marks {
    pub(crate) fn count(history: &History) -> Self {
        let mut marks = Self::default();
        let mut in_doubt: HashSet<&Name> = HashSet::new();
        for operation in &history.operations {
            match (&operation.call, &operation.reply) {
                (Call::Claim(claim), reply) if claim.mark => {
                    let is_marked =
                        matches!(reply, Reply::Granted(it) if it.marked == Some(true) && !it.recovered);
                    marks.claims += 1;
                    marks.granted += u64::from(is_marked);
                }
                (Call::GiveUp(_), Reply::Released) => marks.released += 1,
                (Call::GiveUp(_), Reply::Fenced) => marks.fenced += 1,
                (Call::Get(get), Reply::State(view))
                    if operation.phase == Phase::Final
                        && (view.state == StateKind::InDoubt
                            || view.state == StateKind::Claimed && view.marked) =>
                {
                    in_doubt.insert(&get.address);
                }
                _ => (),
            }
        }
        for execution in history.executions.iter().filter(|it| it.began.is_some()) {
            in_doubt.remove(&execution.address);
        }
        let mut cancelled_by_key: HashMap<(&Name, bool), bool> = HashMap::new();
        for execution in &history.executions {
            let counts = marks.way(execution.marks_with_claim);
            counts.all += 1;
            counts.cancelled += u64::from(execution.cancelled);
            if in_doubt.contains(&execution.address) {
                let key = (&execution.address, execution.marks_with_claim);
                *cancelled_by_key.entry(key).or_default() |= execution.cancelled;
            }
        }
        for ((_, with_claim), cancelled) in cancelled_by_key {
            let counts = marks.way(with_claim);
            counts.in_doubt += 1;
            counts.in_doubt_cancelled += u64::from(cancelled);
        }
        marks
    }

    fn way(&mut self, with_claim: bool) -> &mut Executions {
        if with_claim { &mut self.with_claim } else { &mut self.apart }
    }

    /// Adds the counts of another history.
    pub fn add(&mut self, other: &Self) {
        self.claims += other.claims;
        self.granted += other.granted;
        self.released += other.released;
        self.fenced += other.fenced;
        for (sum, more) in [(&mut self.apart, other.apart), (&mut self.with_claim, other.with_claim)] {
            sum.all += more.all;
            sum.cancelled += more.cancelled;
            sum.in_doubt += more.in_doubt;
            sum.in_doubt_cancelled += more.in_doubt_cancelled;
        }
    }
}

/// Three lines, the last without its end.
impl fmt::Display for Marks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { claims, granted, released, fenced, apart, with_claim } = self;
        writeln!(
            f,
            "marking claims: {claims} sent, {granted} granted marked; give-ups: {released} released, {fenced} fenced"
        )?;
        write!(f, "mark apart: {apart}\nmark within the claim: {with_claim}")
    }
}

impl fmt::Display for Executions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { all, cancelled, in_doubt, in_doubt_cancelled } = self;
        write!(f, "{all} executions, {cancelled} cancelled; ")?;
        write!(
            f,
            "{in_doubt} keys in doubt whose work never began, {in_doubt_cancelled} after a cancellation"
        )
    }
}
