//! A node's alarms: those that are active, and those that have ended.
//!
//! Contract: at most [`ALARMS_MAX`] in all. Ended alarms make room for new ones. No kind takes more than half of the room,
//! and alarms about the node always have room. An alarm that finds none is raised as soon as there is some. One trouble is one
//! alarm: a symptom that another one or an alarm [`explains`] raises none, and ends its own.

use super::census::Cause;
use super::evidence::{Evidence, file_key};
use super::figures::Figure;
use super::latch::Latch;
use super::levels::covers;
use super::wording;
use crate::config::AnomalySection;
use crate::telemetry::moment::Moment;
use crate::telemetry::report::{Alarm, AlarmKind, Pair};
use std::collections::{BTreeMap, VecDeque};

pub(super) const ALARMS_MAX: usize = 256;
/// The room that is kept for the kinds that are about the node.
const NODE_KINDS: usize = 3;

/// A condition that held in one step.
#[derive(Clone, Debug)]
pub(super) struct Symptom {
    pub(super) kind: AlarmKind,
    pub(super) pair: Option<Pair>,
    pub(super) now: f64,
    pub(super) usual: Option<f64>,
    pub(super) keys: u64,
    /// When it began, if that is known better than by the minutes.
    pub(super) since_ms: Option<u64>,
    /// Whether most claims of a hot key are mismatches.
    pub(super) is_mostly_mismatch: bool,
    /// The figure whose share is too high, and for refusals one of them.
    pub(super) figure: Option<Figure>,
    pub(super) cause: Option<Cause>,
}

impl Symptom {
    pub(super) fn new(kind: AlarmKind, pair: Option<Pair>, now: f64, keys: u64) -> Self {
        Self {
            kind,
            pair,
            now,
            usual: None,
            keys,
            since_ms: None,
            is_mostly_mismatch: false,
            figure: None,
            cause: None,
        }
    }

    /// Whether it is about the tenants and the operation of another, or more.
    pub(super) fn covers(&self, other: &Self) -> bool {
        includes(self.pair.as_ref(), other.pair.as_ref())
    }
}

/// A kind, and what it is about.
type Subject = (AlarmKind, Option<Pair>);

fn includes(wider: Option<&Pair>, other: Option<&Pair>) -> bool {
    wider.zip(other).is_some_and(|(wider, other)| {
        wider.operation == other.operation && covers(&wider.tenant, &other.tenant)
    })
}

/// Whether one alarm makes another needless: it has the same kind at a higher level, or is about the cause.
pub(super) fn explains(cause: (AlarmKind, Option<&Pair>), effect: (AlarmKind, Option<&Pair>)) -> bool {
    use AlarmKind::*;
    let effects: &[AlarmKind] = match cause.0 {
        Fenced => &[Abandoned, Takeover, Duplicates, NoDuplicates],
        Abandoned => &[Takeover, Duplicates, NoDuplicates],
        ClockKeys => &[SameContent, NoDuplicates],
        SameContent => &[NoDuplicates],
        Unprotected => &[Duplicates, NoDuplicates],
        HotKey => &[Storm, Duplicates],
        Storm | Failed | InDoubt => &[Duplicates],
        Refused | LateRetry | Released => &[NoDuplicates],
        _ => &[],
    };
    cause != effect && (cause.0 == effect.0 || effects.contains(&effect.0)) && includes(cause.1, effect.1)
}

fn is_explained<'a>((kind, pair): &Subject, mut causes: impl Iterator<Item = &'a Subject>) -> bool {
    causes.any(|cause| explains((cause.0, cause.1.as_ref()), (*kind, pair.as_ref())))
}

/// A symptom that may become an alarm, or is one.
struct Case {
    latch: Latch,
    since_ms: u64,
    seen_ms: u64,
    alarm: Option<Box<Alarm>>,
}

/// What changed in one step.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) began: Vec<Alarm>,
    pub(super) ended: Vec<Alarm>,
    /// The number of alarms without room, if there were none the step before.
    pub(super) newly_left_out: Option<usize>,
}

#[derive(Default)]
pub(super) struct Book {
    cases: BTreeMap<Subject, Case>,
    /// The one that ended last comes first; each with the steps since then, unless it is from before a restart.
    past: VecDeque<(Alarm, Option<u32>)>,
    is_overfull: bool,
}

impl Book {
    pub(super) fn active(&self) -> impl Iterator<Item = &Alarm> {
        self.cases.values().filter_map(|case| case.alarm.as_deref())
    }

    pub(super) fn past(&self) -> impl Iterator<Item = &Alarm> {
        self.past.iter().map(|(alarm, _)| alarm)
    }

    pub(super) fn ended_within_the_hour(&self) -> impl Iterator<Item = &Alarm> {
        self.past.iter().filter(|(_, steps)| steps.is_some_and(|it| it < 120)).map(|(alarm, _)| alarm)
    }

    /// Adds alarms that ended before all others, the last one first.
    pub(super) fn add_past(&mut self, alarms: Vec<Alarm>) {
        self.past.extend(alarms.into_iter().map(|alarm| (alarm, None)));
        self.make_room();
    }

    /// Ends a step with these symptoms. Of two with one subject, the later one gives the figures.
    pub(super) fn end_step(
        &mut self,
        symptoms: Vec<Symptom>,
        evidence: &mut Evidence,
        (section, node): (&AnomalySection, &str),
        now: Moment,
    ) -> Changes {
        let mut symptoms =
            BTreeMap::from_iter(symptoms.into_iter().map(|it| ((it.kind, it.pair.clone()), it)));
        // A hot key is no alarm until it has lasted.
        let sure = symptoms.keys().filter(|(kind, _)| *kind != AlarmKind::HotKey);
        // An alarm that is calming down must not hide a new trouble.
        let is_recent = |case: &Case| {
            case.alarm.is_some() && now.wall_ms.saturating_sub(case.seen_ms) <= 2 * section.minute_ms
        };
        let causes = Vec::from_iter(
            sure.chain(self.cases.iter().filter(|it| is_recent(it.1)).map(|it| it.0)).cloned(),
        );
        symptoms.retain(|subject, _| !is_explained(subject, causes.iter()));

        let mut changes = Changes { ended: self.calm(&symptoms, &causes, now), ..Changes::default() };
        let mut active: BTreeMap<AlarmKind, usize> = BTreeMap::new();
        self.active().for_each(|alarm| *active.entry(alarm.kind).or_default() += 1);
        let mut left_out = 0;
        for (subject, symptom) in symptoms {
            let kind = symptom.kind;
            let since_ms = symptom.since_ms.unwrap_or(now.wall_ms);
            let new = || Case { latch: Latch::new(kind, section), since_ms, seen_ms: 0, alarm: None };
            let case = self.cases.entry(subject).or_insert_with(new);
            case.seen_ms = now.wall_ms;
            if !case.latch.step(true) {
                continue;
            }
            let has_room = kind.is_about_node()
                || active.values().sum::<usize>() < ALARMS_MAX - NODE_KINDS
                    && active.get(&kind).is_none_or(|of_kind| *of_kind < ALARMS_MAX / 2);
            if case.alarm.is_none() && !has_room {
                left_out += 1;
                continue;
            }
            let alarm = alarm(symptom, case.since_ms, node, evidence);
            if case.alarm.is_none() {
                *active.entry(kind).or_default() += 1;
                changes.began.push(alarm.clone());
            }
            case.alarm = Some(Box::new(alarm));
        }
        changes.newly_left_out = (left_out > 0 && !self.is_overfull).then_some(left_out);
        self.is_overfull = left_out > 0;
        self.make_room();
        let wanted =
            |(kind, pair): &Subject| pair.as_ref().map(|it| file_key(*kind, &it.tenant, &it.operation));
        evidence.end_step(&self.cases.keys().filter_map(wanted).collect());
        changes
    }

    /// Steps the cases without a symptom, and returns the alarms that end.
    fn calm(&mut self, symptoms: &BTreeMap<Subject, Symptom>, causes: &[Subject], now: Moment) -> Vec<Alarm> {
        for steps in self.past.iter_mut().filter_map(|(_, steps)| steps.as_mut()) {
            *steps = steps.saturating_add(1);
        }
        let mut ended = Vec::new();
        self.cases.retain(|subject, case| {
            let goes_on = symptoms.contains_key(subject)
                || case.latch.step(false) && case.alarm.is_some() && !is_explained(subject, causes.iter());
            if let Some(alarm) = case.alarm.as_mut().filter(|_| !symptoms.contains_key(subject)) {
                alarm.last_seen_ms = Some(case.seen_ms);
            }
            if let Some(alarm) = case.alarm.take_if(|_| !goes_on) {
                let alarm = Alarm { until_ms: Some(now.wall_ms.max(alarm.since_ms)), ..*alarm };
                self.past.push_front((alarm.clone(), Some(0)));
                ended.push(alarm);
            }
            goes_on
        });
        ended
    }

    fn make_room(&mut self) {
        self.past.truncate(ALARMS_MAX.saturating_sub(self.active().count()));
    }
}

fn alarm(symptom: Symptom, since_ms: u64, node: &str, evidence: &Evidence) -> Alarm {
    let (clients, examples) =
        symptom.pair.as_ref().map(|pair| evidence.of(symptom.kind, pair)).unwrap_or_default();
    let advice = wording::advice(&symptom, node);
    let summary = wording::summary(&symptom);
    let Symptom { kind, pair, now, usual, keys, .. } = symptom;
    Alarm {
        kind,
        pair,
        nodes: vec![node.to_owned()],
        summary,
        advice,
        impact: wording::impact(kind).to_owned(),
        runbook: wording::runbook(kind).to_owned(),
        last_seen_ms: None,
        since_ms,
        until_ms: None,
        unit: wording::unit(kind),
        now,
        usual,
        keys,
        clients,
        examples,
    }
}
