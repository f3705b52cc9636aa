//! Compares a share of keys with its usual value.
//!
//! Contract: pure, and time is counted in calls of [`Share::end_minute`]. With the usual share `u`, the default [`Rule`],
//! a long window `L` and a short one `S`:
//!
//! ```text
//! up:   keys(L) >= 10 + 5 u base(L)  and  keys(S) >= 2 + 5 u base(S)
//! down: u base(L) >= 25 + 5 keys(L)  and  u base(S) >= 5 keys(S)
//! L, S: the last 5 min and 1 min, or 1 h and 5 min, or (only down) 6 h and 1 h
//! ```
//!
//! The long window gives enough keys to judge by, and the short one shows that it is still going on. Only shares are
//! compared, so more or less traffic changes nothing. `u` is an exponential average over a day. After the first minutes
//! it learns only what has left the window of an hour, so that a trouble does not raise the bar that it is measured by.

use crate::config::AnomalySection;

/// The time constant of the usual share.
const DAY_MINUTES: f64 = 1440.0;
/// The most that one minute counts, so that six hours fit into a `u32`.
const MINUTE_COUNT_MAX: u32 = 10_000_000;
/// A fall is judged after this many times [`Rule::learn_minutes`].
const DOWN_LEARNS_LONGER: usize = 6;

/// The numbers of the comparison.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rule {
    factor: f64,
    min_keys: f64,
    pub(super) learn_minutes: usize,
}

impl Rule {
    pub(super) fn of(section: &AnomalySection) -> Self {
        Self {
            factor: section.factor.into(),
            min_keys: section.min_keys.into(),
            learn_minutes: section.learn_minutes as usize,
        }
    }
}

/// Keys of one kind, and the number of which they are a share.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    pub(super) keys: u32,
    pub(super) base: u32,
}

/// A share that is not as usual.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unusual {
    pub(super) now: f64,
    pub(super) usual: f64,
    /// The keys in the long window; for a fall, those that are missing.
    pub(super) keys: u32,
}

/// The sum of the last `N` buckets, of which the newest may still be filling.
#[derive(Clone, Debug)]
struct Window<const N: usize> {
    buckets: [Count; N],
    sum: Count,
}

impl<const N: usize> Default for Window<N> {
    fn default() -> Self {
        Self { buckets: [Count::default(); N], sum: Count::default() }
    }
}

impl<const N: usize> Window<N> {
    /// Adds the minute with the number `age` to buckets of `width` minutes. Returns the bucket that left, if one did.
    fn add(&mut self, minute: Count, age: usize, width: usize) -> Option<Count> {
        let bucket = &mut self.buckets[age / width % N];
        let mut left = None;
        if age.is_multiple_of(width) {
            self.sum.keys -= bucket.keys;
            self.sum.base -= bucket.base;
            left = Some(*bucket);
            *bucket = Count { keys: 0, base: 0 };
        }
        bucket.keys += minute.keys;
        bucket.base += minute.base;
        self.sum.keys += minute.keys;
        self.sum.base += minute.base;
        left
    }
}

/// One share of one pair, with its history.
#[derive(Clone, Debug, Default)]
pub(super) struct Share {
    open: Count,
    minute: Count,
    five_minutes: Window<5>,
    hour: Window<12>,
    six_hours: Window<6>,
    /// The minutes that have ended.
    age: usize,
    usual_keys: f64,
    usual_base: f64,
    /// The share above which keys are too many.
    limit: f64,
}

/// What a share has learned: its minutes, its usual keys, and their base.
pub(super) type Usual = (u32, f64, f64);

impl Share {
    /// A share that has learned this, and has seen nothing recently.
    pub(super) fn with((minutes, usual_keys, usual_base): Usual) -> Self {
        Self { age: minutes as usize, usual_keys, usual_base, ..Self::default() }
    }

    pub(super) fn learned(&self) -> Usual {
        (u32::try_from(self.age).unwrap_or(u32::MAX), self.usual_keys, self.usual_base)
    }

    /// Adds to the minute in progress.
    pub(super) fn add(&mut self, count: Count) {
        self.open.keys = self.open.keys.saturating_add(count.keys);
        self.open.base = self.open.base.saturating_add(count.base);
    }

    /// Whether the minute in progress has too many keys so far.
    pub(super) fn is_rising(&self) -> bool {
        f64::from(self.open.keys) > self.limit * f64::from(self.open.base)
    }

    /// Whether anything was counted in the last five minutes.
    pub(super) fn has_traffic(&self) -> bool {
        self.five_minutes.sum.base > 0
    }

    /// Ends a minute. Upwards, the usual share counts as at least `floor`, and is multiplied by `allowance`.
    pub(super) fn end_minute(&mut self, rule: &Rule, floor: f64, allowance: f64) {
        let minute =
            Count { keys: self.open.keys.min(MINUTE_COUNT_MAX), base: self.open.base.min(MINUTE_COUNT_MAX) };
        (self.minute, self.open) = (minute, Count { keys: 0, base: 0 });
        self.five_minutes.add(minute, self.age, 1);
        self.six_hours.add(minute, self.age, 60);
        let left = self.hour.add(minute, self.age, 5);
        if self.age < rule.learn_minutes {
            self.usual_keys += f64::from(minute.keys);
            self.usual_base += f64::from(minute.base);
        } else if let Some(left) = left.filter(|_| self.age >= rule.learn_minutes + 60) {
            // A burst does not hide the next one; a lasting change becomes usual within days.
            let (base, kept) = (f64::from(left.base), 1.0 - 5.0 / DAY_MINUTES);
            self.usual_keys = self.usual_keys * kept + f64::from(left.keys).min(self.limit * base + 1.0);
            self.usual_base = self.usual_base * kept + base;
        }
        self.age += 1;
        // One key more than was seen: no duplicate among 20 claims does not show that there are none.
        let at_most = (self.usual_keys + 1.0) / self.usual_base.max(1.0);
        self.limit = rule.factor * allowance * at_most.max(floor);
    }

    /// Whether the share was too high in the minute that has just ended.
    pub(super) fn up(&self, rule: &Rule) -> Option<Unusual> {
        let exceeds =
            |count: Count, margin: f64| f64::from(count.keys) >= margin + self.limit * f64::from(count.base);
        let (five, short_margin) = (self.five_minutes.sum, rule.min_keys / 5.0);
        if self.age <= rule.learn_minutes || !exceeds(five, short_margin) {
            return None;
        }
        let keys = if exceeds(five, rule.min_keys) && exceeds(self.minute, short_margin) {
            five.keys
        } else {
            exceeds(self.hour.sum, rule.min_keys).then_some(self.hour.sum.keys)?
        };
        Some(Unusual { now: share(five), usual: self.usual(), keys })
    }

    /// Whether the share was too low in the minute that has just ended. Without traffic it is not.
    pub(super) fn down(&self, rule: &Rule) -> Option<Unusual> {
        let margin = 2.5 * rule.min_keys;
        if self.age <= DOWN_LEARNS_LONGER * rule.learn_minutes
            || self.usual_keys < margin
            || !self.has_traffic()
        {
            return None;
        }
        let usual = self.usual();
        let lacks = |count: Count, margin: f64| {
            usual * f64::from(count.base) >= margin + rule.factor * f64::from(count.keys)
        };
        let (five, hour, six_hours) = (self.five_minutes.sum, self.hour.sum, self.six_hours.sum);
        let long = if lacks(five, margin) && lacks(self.minute, 0.0) {
            five
        } else if lacks(hour, margin) && lacks(five, 0.0) {
            hour
        } else {
            (lacks(six_hours, margin) && lacks(hour, 0.0)).then_some(six_hours)?
        };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most the base")]
        let expected = (usual * f64::from(long.base)) as u32;
        Some(Unusual { now: share(long), usual, keys: expected.saturating_sub(long.keys) })
    }

    fn usual(&self) -> f64 {
        self.usual_keys / self.usual_base.max(1.0)
    }
}

fn share(count: Count) -> f64 {
    f64::from(count.keys) / f64::from(count.base.max(1))
}
