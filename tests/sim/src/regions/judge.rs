//! The judge of R1 to R7.
//!
//! Contract: it knows the promises and nothing of the product. Callers do an effect only under an acknowledged mark, and resolve
//! doubts by the ledger: so a key runs twice only if the regions have let it.

use super::history::{Ending, Event, Fact, History, Key, Kind, Span, Stored, Turn};
use std::collections::BTreeMap;

/// No two clocks differ by more, ms.
const SKEW_MAX_MS: u64 = 1_000;

/// Every broken promise; each begins with its name.
#[must_use]
pub fn judge(history: &History) -> Vec<String> {
    let mut found = one_home(history);
    found.extend(disagreement(&history.endings));
    let changed = history.endings.iter().flat_map(|ending| &ending.changed_as_standby);
    found.extend(changed.map(|key| format!("R5: a standby has made a change of its own: {key:?}")));
    let mut by_key: BTreeMap<Key, Vec<&Event>> = BTreeMap::new();
    history.events.iter().for_each(|event| by_key.entry(event.key).or_default().push(event));
    for (key, events) in by_key {
        let story = Story { history, key, events, stored: history.endings[0].records.get(&key) };
        let broken = [
            story.tokens(),
            story.runs(),
            story.doubts(),
            story.replays(),
            story.results(),
            story.refusals(),
            story.forgets(),
            story.conflicts(),
        ];
        found.extend(
            broken.into_iter().flatten().map(|text| format!("{text}: {key:?}, at last {:?}", story.stored)),
        );
    }
    found
}

/// The first broken promise of a run that has not come to its end. R6 cannot be judged without the last records.
#[must_use]
pub fn first_without_records(history: &History) -> Option<String> {
    judge(history).into_iter().find(|text| !text.starts_with("R6"))
}

/// R1, by what the shards would have done, and by what callers heard.
fn one_home(history: &History) -> Vec<String> {
    let grants = || history.events.iter().filter_map(|event| Some((token(event)?, event.span)));
    let mut found = Vec::new();
    for (generation, turn) in &history.turns {
        for (earlier, old) in history.turns.range(..generation) {
            if old.region != turn.region && old.open.to_ms > turn.open.from_ms {
                found.push(format!("R1: generation {earlier} serves beside {generation}: {old:?}, {turn:?}"));
            }
        }
        let first = grants().filter(|(token, _)| *token >= turn.floor).map(|(_, span)| span.to_ms).min();
        let is_late = |span: &Span| first.is_some_and(|first| span.from_ms > first.max(turn.open.from_ms));
        if let Some((token, span)) = grants().find(|(token, span)| *token < turn.floor && is_late(span)) {
            found
                .push(format!("R1: token {token} at {span:?} is below the floor of generation {generation}"));
        }
    }
    found
}

/// R6: how the regions differ in a key, or what the end of the gap has left.
#[must_use]
pub fn disagreement([a, b]: &[Ending; 2]) -> Option<String> {
    let differs = |key: &&Key| a.records.get(key) != b.records.get(key);
    if let Some(key) = a.records.keys().chain(b.records.keys()).find(differs) {
        return Some(format!(
            "R6: the regions differ: {key:?}, {:?} and {:?}",
            a.records.get(key),
            b.records.get(key)
        ));
    }
    let (key, stored) = a.records.iter().find(|(_, stored)| stored.is_placeholder)?;
    Some(format!("R6: a placeholder is left: {key:?}, {stored:?}"))
}

fn overlaps(spans: &[Span], from_ms: u64, to_ms: u64) -> bool {
    spans.iter().any(|span| span.from_ms <= to_ms && from_ms <= span.to_ms)
}

/// Whether a result is that of the run with this token.
fn is_of(result: &str, token: u64) -> bool {
    result.ends_with(&format!(" by {token}"))
}

fn token(event: &Event) -> Option<u64> {
    if let Fact::Granted(token) = event.fact { Some(token) } else { None }
}

/// All that is known of one key.
struct Story<'a> {
    history: &'a History,
    key: Key,
    events: Vec<&'a Event>,
    stored: Option<&'a Stored>,
}

impl Story<'_> {
    fn has(&self, fact: &Fact) -> bool {
        self.events.iter().any(|event| event.fact == *fact)
    }

    fn had_gap(&self, from_ms: u64, to_ms: u64) -> bool {
        overlaps(&self.history.gaps, from_ms, to_ms)
    }

    fn keeps(&self, result: &str) -> bool {
        let mut results = self.stored.iter().flat_map(|it| it.losers.iter().chain([&it.result]));
        results.any(|kept| kept.as_deref() == Some(result))
    }

    /// R2.
    fn tokens(&self) -> Option<String> {
        let grants = || self.events.iter().filter_map(|event| Some((token(event)?, event.span)));
        grants().find_map(|(later, span)| {
            let (earlier, _) = grants().find(|(token, it)| it.to_ms < span.from_ms && *token >= later)?;
            Some(format!("R2: token {later} at {span:?} follows {earlier}"))
        })
    }

    /// The number of its runs that the operator has seen listed.
    fn settled(&self) -> usize {
        self.history.settled.range((self.key, 0)..=(self.key, u64::MAX)).count()
    }

    /// R3, R4, and of R6 that each second run is listed. Each reset allows one more run.
    fn runs(&self) -> Option<String> {
        let runs: Vec<&&Event> = self.events.iter().filter(|event| event.fact == Fact::Ran).collect();
        let resets = self.events.iter().filter(|event| event.fact == Fact::Resetting).count();
        let of_request = |revision| runs.iter().filter(move |it| it.revision == revision).map(|it| it.span);
        let revision = runs.iter().map(|run| run.revision).find(|it| of_request(*it).count() > 1 + resets)?;
        let spans: Vec<Span> = of_request(revision).collect();
        let ran = format!("revision {revision:?} ran at {spans:?}");

        let in_gaps = spans.iter().filter(|span| self.had_gap(span.from_ms, span.to_ms)).count();
        let is_accepted = |span: &&Span| self.history.accepted_ms.is_some_and(|ms| ms <= span.to_ms);
        let after_acceptance = spans.iter().filter(is_accepted).count();
        let is_listed = self.history.endings.iter().all(|ending| ending.listed.contains(&self.key));
        let listed = self.settled() + self.stored.filter(|_| is_listed).map_or(0, |it| it.losers.len());
        if spans.len() - in_gaps > 1 + resets {
            Some(format!("R3: without a gap, {ran}"))
        } else if self.key.0.is_dated() {
            Some(format!("R4: with first_sent, {ran}"))
        } else if spans.len() - after_acceptance > 1 + resets {
            Some(format!("R4: although no loss was accepted, {ran}"))
        } else if listed + 1 < spans.len() {
            Some(format!("R6: not each of {} runs is listed; {ran}", spans.len()))
        } else {
            None
        }
    }

    /// R6: an outcome is fenced only once a later token, a verdict on one, a forget or the operator has ended its claim.
    fn refusals(&self) -> Option<String> {
        self.events.iter().find_map(|refusal| {
            let Fact::Refused(refused) = refusal.fact else { return None };
            let ends_it = |event: &&Event| match event.fact {
                Fact::Granted(later) | Fact::Deciding(later) => later > refused,
                Fact::Forgetting(_) => true,
                _ => false,
            };
            // The grant of a later revision may have been lost on its way.
            let is_ended =
                self.events.iter().any(ends_it) || self.settled() > 0 || self.key.0 == Kind::Entity;
            (!is_ended).then(|| format!("R6: the outcome of {refused} is refused at {:?}", refusal.span))
        })
    }

    /// R4: under a gap, no doubt of the old home seems older than the gap's end, or a lookup is trusted too early.
    fn doubts(&self) -> Option<String> {
        self.events.iter().find_map(|event| {
            let Fact::Doubted { token, since_ms } = event.fact else { return None };
            let is_too_old = |turn: &&Turn| {
                turn.gap.is_some_and(|(open, end_ms)| {
                    let is_within = open.from_ms < event.span.from_ms && event.span.to_ms < open.to_ms;
                    is_within && token < turn.floor && since_ms < end_ms
                })
            };
            let turn = self.history.turns.values().find(is_too_old)?;
            Some(format!("R4: {token} is in doubt since {since_ms}, before the gap of {turn:?}"))
        })
    }

    /// R5.
    fn replays(&self) -> Option<String> {
        self.events.iter().enumerate().find_map(|(i, event)| match &event.fact {
            Fact::Stale(reply) => Some(format!("R5: a standby answered {reply} itself at {:?}", event.span)),
            Fact::Replayed(result) | Fact::ReplayedStale(result) => {
                let is_sent = |it: &&Event| {
                    it.revision == event.revision
                        && matches!(&it.fact, Fact::Completing(sent) | Fact::Resolving(sent) if sent == result)
                };
                (!self.events[..i].iter().any(is_sent)).then(|| format!("R5: {result:?} was never sent"))
            }
            _ => None,
        })
    }

    /// R6: each acknowledged result is kept, superseded or in a conflict, unless that very result was deleted. It is not
    /// promised beyond its retention, or if only a home that never returns had it.
    fn results(&self) -> Option<String> {
        if matches!(self.key.0, Kind::Brief | Kind::Doomed) {
            return None;
        }
        self.events.iter().find_map(|event| {
            let (Fact::Acknowledged(result) | Fact::Replayed(result) | Fact::ReplayedStale(result)) =
                &event.fact
            else {
                return None;
            };
            let is_superseded =
                event.revision.is_some() && self.stored.is_some_and(|it| it.current >= event.revision);
            // Acknowledging a run deletes its result.
            let is_settled = |(_, token): &(Key, u64)| is_of(result, *token);
            let is_deleted = self.has(&Fact::Forgetting(result.clone()))
                || self.history.settled.range((self.key, 0)..=(self.key, u64::MAX)).any(is_settled);
            (!self.keeps(result) && !is_superseded && !is_deleted && !self.is_verdict_on_reset(result))
                .then(|| format!("R6: {result:?}, acknowledged at {:?}, is lost", event.span))
        })
    }

    /// Whether a result was only stored by verdicts on a token that was reset, and the later run that it is from is still in doubt.
    fn is_verdict_on_reset(&self, result: &str) -> bool {
        let pairs = || self.events.windows(2).map(|pair| (&pair[0].fact, &pair[1].fact));
        let is_reset = |token| {
            pairs().any(|pair| matches!(pair, (Fact::Forgetting(it), Fact::Resetting) if is_of(it, token)))
        };
        let mut verdicts =
            pairs().filter(|(_, fact)| matches!(fact, Fact::Resolving(it) if it == result)).peekable();

        self.stored.is_some_and(|it| it.state == "in_doubt" && is_of(result, it.token))
            && !self.has(&Fact::Completing(result.to_owned()))
            && verdicts.peek().is_some()
            && verdicts.all(|(fact, _)| matches!(fact, Fact::Deciding(token) if is_reset(*token)))
    }

    /// R6: no conflict is needless, since it stops its key until a person has looked.
    fn conflicts(&self) -> Option<String> {
        let count = |is: fn(&Fact) -> bool| self.events.iter().filter(|event| is(&event.fact)).count();
        let attempts = count(|it| matches!(it, Fact::Granted(_) | Fact::Unanswered | Fact::Deciding(_)));
        let has_conflict = self.settled() > 0 || self.stored.is_some_and(|it| !it.losers.is_empty());
        if has_conflict && attempts.max(count(|it| *it == Fact::Ran)) < 2 {
            return Some("R6: a conflict lists a single attempt".to_owned());
        }

        let mut listed = self.history.settled.range((self.key, 0)..=(self.key, u64::MAX));
        let (_, token) = listed.find(|(_, token)| self.was_in_order(*token) == Some(true))?;
        Some(format!("R6: the revision of {token} is listed, although only later ones ran after it"))
    }

    /// Whether a revision ended while its home served without a gap, and only later ones were tried until the next gap closed.
    fn was_in_order(&self, token: u64) -> Option<bool> {
        let is_its_end = |it: &&&Event| matches!(&it.fact, Fact::Acknowledged(it) if is_of(it, token));
        let ended = self.events.iter().find(is_its_end).filter(|event| event.revision.is_some())?;
        let (number, old) = self.history.turns.iter().rfind(|(_, turn)| turn.floor <= token)?;
        let (_, new) = self.history.turns.range(number + 1..).next()?;
        let (gap, _) = new.gap?;

        let is_in_time = old.gap.is_none() && ended.span.to_ms + SKEW_MAX_MS < old.open.to_ms;
        let has_closed = gap.to_ms + SKEW_MAX_MS < new.open.to_ms;
        let is_between = |it: &&&Event| it.span.to_ms > ended.span.to_ms && it.span.from_ms <= gap.to_ms;
        let is_later = |it: &&Event| match it.fact {
            Fact::Replayed(_) | Fact::ReplayedStale(_) => true,
            Fact::Deciding(_) => false,
            _ => it.revision > ended.revision,
        };
        Some(is_in_time && has_closed && self.events.iter().filter(is_between).all(is_later))
    }

    /// R7. A resolve may write the result again, and over a gap a forget takes effect when it arrives.
    fn forgets(&self) -> Option<String> {
        self.events.iter().find_map(|forget| {
            let Fact::Forgotten(result) = &forget.fact else { return None };
            if self.has(&Fact::Resolving(result.clone())) {
                return None;
            }
            let is_back = |event: &&&Event| {
                let trails_ms = match &event.fact {
                    Fact::Replayed(it) if it == result => 0,
                    Fact::ReplayedStale(it) if it == result => self.history.stale_ms,
                    _ => return false,
                };
                event.span.from_ms > forget.span.to_ms + trails_ms
                    && !self.had_gap(forget.span.from_ms, event.span.to_ms)
            };
            let replay = self.events.iter().find(is_back).map(|event| event.span);
            (replay.is_some() || self.keeps(result)).then(|| {
                format!("R7: {result:?}, forgotten at {:?}, is back; replayed: {replay:?}", forget.span)
            })
        })
    }
}

#[cfg(test)]
mod tests;
