//! Rate-limits log messages, so that one repeated message does not hide the others.
//!
//! Contract: each log statement writes at most [`SITE_LINES_MAX`] lines per [`RATE_LIMIT_INTERVAL`]. Further lines are
//! omitted and counted, and the next line of that statement is preceded by the count.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;
use tracing::callsite::Identifier;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, Filter};

/// The maximum number of lines from one log statement: as many as a stopping gateway may have keys to log.
const SITE_LINES_MAX: u32 = 1000;
/// The time span for that maximum.
const RATE_LIMIT_INTERVAL: Duration = Duration::from_secs(10);

/// A filter that omits and counts the lines beyond the limit.
pub(super) struct RateLimit<F> {
    sites: Mutex<HashMap<Identifier, LogSite>>,
    /// Called with the log statement whose lines were omitted, and their number.
    report: F,
}

/// The lines written by one log statement.
#[derive(Debug)]
struct LogSite {
    since: Instant,
    lines: u32,
}

impl LogSite {
    fn new(since: Instant) -> Self {
        Self { since, lines: 0 }
    }

    /// Whether another line may be logged, and how many were omitted before it.
    fn take(&mut self, now: Instant) -> (bool, u32) {
        let mut left_out = 0;
        if now.saturating_duration_since(self.since) >= RATE_LIMIT_INTERVAL {
            left_out = self.lines.saturating_sub(SITE_LINES_MAX);
            *self = Self::new(now);
        }
        self.lines = self.lines.saturating_add(1);
        (self.lines <= SITE_LINES_MAX, left_out)
    }
}

impl<F: Fn(&Metadata<'_>, u32)> RateLimit<F> {
    pub(super) fn new(report: F) -> Self {
        Self { sites: Mutex::default(), report }
    }
}

impl<S: Subscriber, F: Fn(&Metadata<'_>, u32) + 'static> Filter<S> for RateLimit<F> {
    fn enabled(&self, _: &Metadata<'_>, _: &Context<'_, S>) -> bool {
        true
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::TRACE)
    }

    fn event_enabled(&self, event: &Event<'_>, _: &Context<'_, S>) -> bool {
        let (metadata, now) = (event.metadata(), Instant::now());
        let mut sites = self.sites.lock();
        let (is_taken, left_out) =
            sites.entry(metadata.callsite()).or_insert_with(|| LogSite::new(now)).take(now);
        drop(sites);
        if left_out > 0 {
            (self.report)(metadata, left_out);
        }
        is_taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tracing_subscriber::filter::FilterExt as _;
    use tracing_subscriber::layer::SubscriberExt as _;
    use tracing_subscriber::{Layer, registry};

    /// Records the source line of each logged event.
    #[derive(Clone, Default)]
    struct Given(Arc<Mutex<Vec<u32>>>);

    impl<S: Subscriber> Layer<S> for Given {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            self.0.lock().push(event.metadata().line().unwrap_or_default());
        }
    }

    #[test]
    fn one_place_hides_no_other() {
        let given = Given::default();
        let filter = LevelFilter::INFO.and(RateLimit::new(|_: &Metadata<'_>, _| {}));
        let subscriber = registry().with(given.clone().with_filter(filter));
        tracing::subscriber::with_default(subscriber, || {
            for _ in 0..SITE_LINES_MAX + 7 {
                tracing::warn!("the backend is away");
            }
            tracing::warn!("the disk is full");
            tracing::debug!("not asked for");
        });
        let lines = given.0.lock();
        assert_eq!(lines.len(), SITE_LINES_MAX as usize + 1);
        assert_ne!(lines.first(), lines.last());
    }

    #[test]
    fn what_is_left_out_is_counted_with_the_next_line() {
        let begun = Instant::now();
        let mut site = LogSite::new(begun);
        assert!((0..SITE_LINES_MAX).all(|_| site.take(begun) == (true, 0)));
        assert!((0..9).all(|_| site.take(begun + RATE_LIMIT_INTERVAL / 2) == (false, 0)));
        assert_eq!(site.take(begun + RATE_LIMIT_INTERVAL), (true, 9));
        assert_eq!(site.take(begun + 2 * RATE_LIMIT_INTERVAL), (true, 0));
    }
}
