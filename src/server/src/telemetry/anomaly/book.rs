//! A node's alarms: those that are active, and those that have ended.
//!
//! Contract: at most [`ALARMS_MAX`] in all. Ended alarms make room for new ones. No kind takes more than half of the room,
//! and alarms about the node always have room. An alarm that finds none is raised as soon as there is some.

use super::answers::Tables;
use super::latch::Latch;
use super::wording;
use crate::config::AnomalySection;
use crate::telemetry::balance::Entry;
use crate::telemetry::moment::Moment;
use crate::telemetry::report::{Alarm, AlarmKind, Pair};
use std::collections::{BTreeMap, VecDeque};

pub(super) const ALARMS_MAX: usize = 256;
/// The room that is kept for the kinds that are about the node.
const NODE_KINDS: usize = 3;

/// A condition that held in one minute.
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
    /// The commonest entry of the balance that exceeds a plain limit, and the field that its last refusal named.
    pub(super) cause: Option<Entry>,
    pub(super) field: Option<String>,
    /// Whether it need not last to be an alarm.
    pub(super) is_alarm_at_once: bool,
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
            cause: None,
            field: None,
            is_alarm_at_once: false,
        }
    }
}

/// A symptom that may become an alarm, or is one.
struct Case {
    latch: Latch,
    since_ms: u64,
    alarm: Option<Box<Alarm>>,
    /// The most claims in doubt that its alarm has had.
    doubts: u64,
}

/// What changed in one minute.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) began: Vec<Alarm>,
    pub(super) ended: Vec<Alarm>,
    /// The number of alarms without room, if there were none the minute before.
    pub(super) newly_left_out: Option<usize>,
}

#[derive(Default)]
pub(super) struct Book {
    cases: BTreeMap<(AlarmKind, Option<Pair>), Case>,
    /// The one that ended last comes first; each with the minutes since then, unless it is from before a restart.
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
        self.past.iter().filter(|(_, minutes)| minutes.is_some_and(|it| it < 60)).map(|(alarm, _)| alarm)
    }

    /// Adds alarms that ended before all others, the last one first.
    pub(super) fn add_past(&mut self, alarms: Vec<Alarm>) {
        self.past.extend(alarms.into_iter().map(|alarm| (alarm, None)));
        self.make_room();
    }

    /// Ends a minute with these symptoms.
    pub(super) fn end_minute(
        &mut self,
        symptoms: Vec<Symptom>,
        tables: &mut Tables,
        (section, node): (&AnomalySection, &str),
        now: Moment,
    ) -> Changes {
        let symptoms = by_subject(symptoms);
        let mut changes = Changes { ended: self.calm(&symptoms, now), ..Changes::default() };
        let mut active: BTreeMap<AlarmKind, usize> = BTreeMap::new();
        self.active().for_each(|alarm| *active.entry(alarm.kind).or_default() += 1);
        let mut left_out = 0;
        for (subject, symptom) in symptoms {
            let kind = symptom.kind;
            let since_ms = symptom.since_ms.unwrap_or(now.wall_ms);
            let new = || Case { latch: Latch::new(kind, section), since_ms, alarm: None, doubts: 0 };
            let case = self.cases.entry(subject).or_insert_with(new);
            if symptom.is_alarm_at_once {
                case.latch.switch_on();
            }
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
            let alarm = alarm(symptom, case.since_ms, node, tables);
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
            self.cases.keys().filter_map(|(kind, pair)| tables.file_key(*kind, pair.as_ref()?)).collect();
        tables.evidence.end_minute(&wanted);
        changes
    }

    /// Steps the cases without a symptom, and returns the alarms that end.
    fn calm(&mut self, symptoms: &BTreeMap<(AlarmKind, Option<Pair>), Symptom>, now: Moment) -> Vec<Alarm> {
        for minutes in self.past.iter_mut().filter_map(|(_, minutes)| minutes.as_mut()) {
            *minutes = minutes.saturating_add(1);
        }
        let mut ended = Vec::new();
        self.cases.retain(|subject, case| {
            let goes_on = symptoms.contains_key(subject) || case.latch.step(false) && case.alarm.is_some();
            if let Some(alarm) = case.alarm.as_mut().filter(|it| it.kind == AlarmKind::InDoubt && goes_on) {
                // Until a symptom counts them again: the shard's next leader may have the same claims.
                case.doubts = case.doubts.max(std::mem::take(&mut alarm.keys));
            }
            if let Some(alarm) = case.alarm.take_if(|_| !goes_on) {
                let alarm = Alarm {
                    until_ms: Some(now.wall_ms.max(alarm.since_ms)),
                    keys: alarm.keys.max(case.doubts),
                    ..*alarm
                };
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

/// Of two symptoms with one subject, the later one gives the figures, and the more urgent one the time of the alarm.
fn by_subject(symptoms: Vec<Symptom>) -> BTreeMap<(AlarmKind, Option<Pair>), Symptom> {
    let mut all = BTreeMap::<_, Symptom>::new();
    for mut symptom in symptoms {
        let subject = (symptom.kind, symptom.pair.clone());
        symptom.is_alarm_at_once |= all.get(&subject).is_some_and(|earlier| earlier.is_alarm_at_once);
        all.insert(subject, symptom);
    }
    all
}

fn alarm(symptom: Symptom, since_ms: u64, node: &str, tables: &Tables) -> Alarm {
    let file = symptom.pair.as_ref().and_then(|pair| tables.file_key(symptom.kind, pair));
    let (clients, examples) = file.map(|file| tables.evidence.of(file)).unwrap_or_default();
    let advice = wording::advice(&symptom, node);
    let summary = wording::summary(symptom.kind, symptom.now, symptom.usual) + &wording::cause(&symptom);
    let Symptom { kind, pair, now, usual, keys, .. } = symptom;
    Alarm {
        kind,
        pair,
        nodes: vec![node.to_owned()],
        summary,
        advice,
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
