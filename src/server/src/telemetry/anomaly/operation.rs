//! Judges one operation, at each of its levels. Pure.
//!
//! Contract: a share is too high if it is so in a window, by a margin of cases, and still was in the last steps. With `n` as its base,
//! `u` as its usual value and default settings:
//!
//! ```text
//! cases >= 5 + limit n                                        from the start
//! cases >= 5 + L n + 3.5 sqrt(L n),  L = min(5 u, 1.8 u + 0.025)    once it has learned
//! ```

use super::book::Symptom;
use super::figures::{Figure, Figures};
use super::history::{HOUR, History, QUARTER, RECENT, VOLUMES};
use super::levels::{Excess, Levels, covers, parent, upwards};
use super::measures::{HIT_RATE, MEASURES, Measure, STORM};
use crate::config::AnomalySection;
use crate::telemetry::report::{ALL_TENANTS, AlarmKind, Pair};
use std::collections::BTreeMap;

/// The steps of a trouble that must last: a restart of 90 s touches at most four.
const LASTING: usize = 5;
/// The windows, in steps.
const WINDOWS: [usize; 5] = [2, 4, LASTING, QUARTER, HOUR];
/// A count is beyond chance at so many standard deviations.
const DEVIATIONS: f32 = 3.5;
/// A share of more than a few percent is too high at this slope of its usual value, and this much more.
const SLOPE: f32 = 1.8;
const STEP_UP: f32 = 0.025;
/// A share above this varies by more than chance, so one minute shows nothing.
const COMMON: f32 = 0.02;
/// The requests are too few below this much of those before.
const VOLUME_MIN: f32 = 0.75;
/// A fall of the hit rate is judged after this many times `anomaly.learn_minutes`.
const FALL_LEARNS_LONGER: f32 = 6.0;
/// The claims that must hang before any run of their operation has ended.
const UNPROVEN_MIN: f32 = 3.0;

/// The levels of an operation, by tenant.
pub(super) type Rows = BTreeMap<String, History>;

/// An operation at the end of a step.
pub(super) struct Operation<'a> {
    pub(super) name: &'a str,
    pub(super) rows: &'a Rows,
    pub(super) section: &'a AnomalySection,
    /// For how many steps its number of requests is known, and steady enough to miss some.
    pub(super) steady_steps: usize,
    pub(super) wall_ms: u64,
}

impl<'a> Operation<'a> {
    pub(super) fn symptoms(&self) -> Vec<Symptom> {
        let mut found = Vec::new();
        self.find(
            &mut found,
            |_, row| self.doubts(row),
            |_, row| state(row, Figure::Doubts),
            |_, row| self.of_doubts(row),
        );
        self.find(
            &mut found,
            |_, row| is_stuck(row).then_some(()),
            |_, row| state(row, Figure::Running),
            |_, row| of_stuck(row),
        );

        for measure in &MEASURES {
            let window = |tenant: &str, row: &History| self.too_high(measure, tenant, row);
            let mut own = Vec::new();
            self.find_in(
                &mut own,
                window,
                |steps, tenant, row| self.rise(measure, steps, tenant, row),
                |steps, _, row| self.of_share(measure, steps, row),
            );

            // While work keeps ending in doubt, that is the cause, and it pages.
            if measure.cases == Figure::EndedInDoubt {
                found.retain(|it| it.kind != AlarmKind::InDoubt || !own.iter().any(|cause| cause.covers(it)));
            }
            found.extend(own);
        }

        let fall = |steps, tenant: &str, row: &History| Excess {
            cases: -self.rise(&HIT_RATE, steps, tenant, row).cases,
            ..self.rise(&HIT_RATE, steps, tenant, row)
        };
        self.find_in(
            &mut found,
            |tenant, row| self.lacks_duplicates(tenant, row),
            fall,
            |steps, tenant, row| Symptom {
                kind: AlarmKind::NoDuplicates,
                keys: whole(fall(steps, tenant, row).cases),
                ..self.of_share(&HIT_RATE, steps, row)
            },
        );

        if self.steady_steps < 2 * LASTING + 2 {
            return found;
        }
        let surges = self.surges();
        let lack = |tenant: &str, row: &History| self.lack(row, surges.get(tenant).copied().unwrap_or(0.0));
        self.find(
            &mut found,
            |tenant, row| (row.usual_volume() >= 1.0 && self.is_silent(lack(tenant, row), row)).then_some(()),
            lack,
            |tenant, row| of_silence(lack(tenant, row)),
        );
        found
    }

    /// Adds a symptom for each level that explains one which is `seen`.
    fn find_in<T: Copy>(
        &self,
        found: &mut Vec<Symptom>,
        seen: impl Fn(&str, &History) -> Option<T>,
        excess: impl Fn(T, &str, &History) -> Excess,
        symptom: impl Fn(T, &str, &History) -> Symptom,
    ) {
        // A level sorts before those below it, and explains most of them.
        let mut named: Vec<&str> = Vec::new();
        for (tenant, row) in self.rows {
            let Some(how) = seen(tenant, row).filter(|_| !named.iter().any(|level| covers(level, tenant)))
            else {
                continue;
            };
            let levels = Levels(
                self.rows.iter().map(|(tenant, row)| (tenant.as_str(), excess(how, tenant, row))).collect(),
            );
            // A tenant with many cases may be as usual. It is named only if it has the symptom, or none below this level has.
            let mut explaining = levels.explain(tenant);
            let is_seen = |level: &str| self.rows.get(level).is_some_and(|row| seen(level, row).is_some());
            if self.rows.keys().any(|below| below != tenant && covers(tenant, below) && is_seen(below)) {
                explaining.retain(|level| {
                    covers(level, tenant) || self.rows.keys().any(|it| covers(level, it) && is_seen(it))
                });
            }
            for level in explaining {
                let Some(row) = self.rows.get(level).filter(|_| !named.contains(&level)) else { continue };
                let pair = Some(Pair { tenant: level.to_owned(), operation: self.name.to_owned() });
                found.push(Symptom { pair, ..symptom(how, level, row) });
                named.push(level);
            }
        }
    }

    /// The same for a symptom that has no window.
    fn find(
        &self,
        found: &mut Vec<Symptom>,
        seen: impl Fn(&str, &History) -> Option<()>,
        excess: impl Fn(&str, &History) -> Excess,
        symptom: impl Fn(&str, &History) -> Symptom,
    ) {
        self.find_in(
            found,
            seen,
            |(), tenant, row| excess(tenant, row),
            |(), tenant, row| symptom(tenant, row),
        );
    }

    fn margin(&self) -> f32 {
        self.section.min_keys as f32 / 2.0
    }

    fn has_learned(&self, row: &History, times: f32) -> bool {
        row.learned >= 1.0 && row.learned + RECENT as f32 >= times * 2.0 * self.section.learn_minutes as f32
    }

    /// The usual share. With few cases of its own, a level takes after the one above; no case among 20 does not show that there are none.
    fn usual(&self, measure: &Measure, tenant: &str) -> f32 {
        let own = self
            .rows
            .get(tenant)
            .map_or((0.0, 0.0), |row| (row.usual[measure.cases], row.usual.sum(measure.base)));
        match parent(tenant) {
            None => (own.0 + 1.0) / own.1.max(1.0),
            Some(parent) => (own.0 + 2.0) / (own.1 + 2.0 / self.usual(measure, parent).max(1e-4)),
        }
    }

    /// The shortest window in which a share is too high.
    fn too_high(&self, measure: &Measure, tenant: &str, row: &History) -> Option<usize> {
        let Measure { cases, base, limit, floor, must_last, .. } = *measure;
        if row.steps.front()?[cases] == 0.0 {
            return None;
        }

        let usual =
            (self.has_learned(row, 1.0) && floor.is_finite()).then(|| self.usual(measure, tenant).max(floor));
        let unusual =
            usual.map_or(f32::INFINITY, |it| (self.section.factor as f32 * it).min(SLOPE * it + STEP_UP));
        let halfway = limit.min(usual.map_or(limit, |usual| (usual + unusual) / 2.0));
        let is_high = |it: &Figures| it[cases] > 0.0 && it[cases] > halfway * it.sum(base);

        // A step without calls speaks for nothing, so a rare caller needs its cases in several blocks instead.
        let is_against = |it: &Figures| it.sum(base) > 0.0 && !is_high(it);
        let goes_on = if must_last {
            let is_earlier = || {
                row.blocks.iter().skip(1).take(2).filter(|it| is_high(it) && it[cases] >= 2.0).count() == 2
            };
            !row.steps.iter().take(LASTING).any(is_against)
                && (row.steps.iter().take(LASTING).filter(|it| is_high(it)).count() == LASTING
                    || is_earlier())
        } else {
            limit == 0.0 || !row.steps.iter().take(2).any(is_against)
        };
        let is_storm = measure.kind == AlarmKind::Storm;
        if !goes_on
            || (is_storm && row.sum(2)[cases] < self.section.storm_claims as f32)
            || (measure.kind == AlarmKind::Duplicates && is_storm_next(row))
        {
            return None;
        }

        let shortest = if must_last { LASTING } else { 2 };
        WINDOWS.into_iter().filter(|steps| *steps >= shortest).find(|steps| {
            let sum = row.sum(*steps);
            let (cases, base) = (sum[cases], sum.sum(base).max(1.0));
            let is_beyond_limit = cases >= if limit == 0.0 { 1.0 } else { self.margin() + limit * base };
            let is_telling = *steps > 2 || usual.is_none_or(|usual| usual <= COMMON);
            is_beyond_limit
                || (is_telling
                    && cases >= self.margin() + unusual * base + DEVIATIONS * (unusual * base).sqrt())
        })
    }

    fn rise(&self, measure: &Measure, steps: usize, tenant: &str, row: &History) -> Excess {
        let sum = row.sum(steps.max(LASTING));
        let (cases, base) = (sum[measure.cases], sum.sum(measure.base));
        // What was always beyond its limit is no less of a trouble.
        let is_known = measure.floor.is_finite()
            && self.rows.get(ALL_TENANTS).is_some_and(|all| self.has_learned(all, 1.0));
        let share = if is_known { self.usual(measure, tenant) } else { 0.0 };
        let usual = base * if share < 0.9 * measure.limit { share } else { 0.0 };
        Excess { cases: cases - usual, usual, base }
    }

    fn of_share(&self, measure: &Measure, steps: usize, row: &History) -> Symptom {
        let share = |it: &Figures| {
            f64::from(it[measure.cases] / it.sum(measure.base).max(it[measure.cases]).max(1.0))
        };
        let (sum, is_storm) = (row.sum(steps), measure.kind == AlarmKind::Storm);
        let symptom = Symptom::new(measure.kind, None, share(&sum), whole(sum[measure.cases]));
        if is_storm {
            return Symptom {
                now: row.sum(2)[measure.cases].into(),
                keys: whole(row.sum(HOUR)[Figure::Duplicates]),
                ..symptom
            };
        }
        Symptom {
            usual: (self.has_learned(row, 1.0) && measure.floor.is_finite()).then(|| share(&row.usual)),
            figure: Some(measure.cases),
            cause: row.causes.get(&measure.cases).cloned(),
            ..symptom
        }
    }

    /// The shortest window in which the hit rate is too low. With revisions, that depends on how busy an entity is.
    fn lacks_duplicates(&self, tenant: &str, row: &History) -> Option<usize> {
        let margin = 5.0 * self.margin();
        if row.usual[HIT_RATE.cases] < margin
            || row.usual[Figure::Revisions] > 0.0
            || !self.has_learned(row, FALL_LEARNS_LONGER)
        {
            return None;
        }
        let lacks = |steps: usize, margin: f32| {
            let sum = row.sum(steps);
            let expected = self.usual(&HIT_RATE, tenant) * sum.sum(HIT_RATE.base);
            expected > margin + self.section.factor as f32 * sum[HIT_RATE.cases]
                && sum[Figure::Revisions] == 0.0
        };
        [LASTING, QUARTER, HOUR]
            .into_iter()
            .find(|steps| lacks(*steps, margin))
            .filter(|_| lacks(LASTING, 0.0))
    }

    /// The requests that a level would have had in the last steps, at its rate before them. That is one of the lower
    /// rates, so that the end of a burst is no silence.
    fn volume_before(&self, row: &History) -> f32 {
        let steps = self.steady_steps.min(VOLUMES) - LASTING;
        let mut before = [0.0; VOLUMES];
        before.iter_mut().zip(row.volumes.iter().skip(LASTING)).for_each(|(place, volume)| *place = *volume);
        *before[..steps].select_nth_unstable_by(steps / 3, f32::total_cmp).1 * LASTING as f32
    }

    /// For each level, the requests beyond their usual part that one tenant in it has had: the end of a sale is no silence.
    fn surges(&self) -> BTreeMap<&'a str, f32> {
        let (mut surges, all) =
            (BTreeMap::new(), self.rows.get(ALL_TENANTS).map_or(0.0, |all| self.volume_before(all)));
        for (tenant, row) in self.rows.iter().filter(|(_, row)| row.part() < 0.5 && row.usual_volume() >= 1.0)
        {
            let before = self.volume_before(row);
            let surge = before - (all - before) * row.part() / (1.0 - row.part());
            for level in upwards(tenant).filter(|_| surge > 0.25 * before) {
                let most: &mut f32 = surges.entry(level).or_default();
                *most = most.max(surge);
            }
        }
        surges
    }

    fn lack(&self, row: &History, surge: f32) -> Excess {
        let usual = (self.volume_before(row) - surge).max(0.0);
        Excess { cases: usual - row.volumes.iter().take(LASTING).sum::<f32>(), usual, base: usual }
    }

    fn is_silent(&self, Excess { cases, usual, .. }: Excess, row: &History) -> bool {
        self.has_learned(row, 1.0)
            && cases >= 2.0 * self.margin() + (1.0 - VOLUME_MIN) * usual + DEVIATIONS * usual.sqrt()
    }

    /// Claims that are not yet old are new, so their number is also how fast they come.
    fn doubts(&self, row: &History) -> Option<()> {
        let (last, AnomalySection { minute_ms, in_doubt_minutes, in_doubt_claims, .. }) =
            (row.steps.front()?, self.section);
        let is_old = last[Figure::DoubtMs] >= *minute_ms as f32 * *in_doubt_minutes as f32;
        (is_old || last[Figure::Doubts] >= *in_doubt_claims as f32).then_some(())
    }

    fn of_doubts(&self, row: &History) -> Symptom {
        let (claims, since_ms) =
            (row.last()[Figure::Doubts], self.wall_ms.saturating_sub(whole(row.last()[Figure::DoubtMs])));
        Symptom {
            since_ms: Some(since_ms),
            ..Symptom::new(AlarmKind::InDoubt, None, claims.into(), whole(claims))
        }
    }
}

fn state(row: &History, figure: Figure) -> Excess {
    Excess { cases: row.last()[figure], usual: 0.0, base: row.volumes.iter().take(RECENT).sum() }
}

/// Whether a storm has lasted for all but one of the steps that it takes. The step in which it began may show only more duplicates.
fn is_storm_next(row: &History) -> bool {
    let stormy = row.steps.iter().take_while(|it| it[STORM.cases] > STORM.limit * it.sum(STORM.base));
    stormy.count() == LASTING - 1
}

fn is_stuck(row: &History) -> bool {
    row.steps.front().is_some_and(|last| last[Figure::Stuck] > 0.0 || last[Figure::Unproven] >= UNPROVEN_MIN)
}

fn of_stuck(row: &History) -> Symptom {
    let last = row.last();
    let usual = Some(last[Figure::UsualRunMs].into()).filter(|ms| *ms > 0.0);
    Symptom {
        usual,
        ..Symptom::new(AlarmKind::Stuck, None, last[Figure::RunningMs].into(), whole(last[Figure::Running]))
    }
}

fn of_silence(Excess { cases, usual, .. }: Excess) -> Symptom {
    let per_minute = |requests: f32| f64::from(requests) * 2.0 / LASTING as f64;
    Symptom {
        usual: Some(per_minute(usual)),
        ..Symptom::new(AlarmKind::Silence, None, per_minute(usual - cases), 0)
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn whole(number: f32) -> u64 {
    number.round() as u64
}
