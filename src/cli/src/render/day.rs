//! The figures of the last 24 hours as text.

use super::figures::{age, count, counted, money, share};
use super::sheet::{Sheet, Tone};
use hapax_server::telemetry::report::{Amount, Day};

const CURRENCIES_MAX: usize = 5;
const DAY_MS: u64 = 86_400_000;

/// Adds the last day, or the part of it that the nodes have counted. Unless it `is_whole`, its figures are lower bounds.
pub(crate) fn add_to(sheet: &mut Sheet, day: &Day, at_ms: u64, is_whole: bool) {
    if !is_whole && day.claims == 0 {
        return sheet.say("the last 24 hours are not known");
    }

    let period = age(at_ms.saturating_sub(day.since_ms).min(DAY_MS));
    sheet.say(format!(
        "last {period}{}: {} stopped, {} protected, {} left unclear",
        if is_whole { "" } else { ", at least" },
        counted(day.duplicates_stopped, "duplicate"),
        amounts(&day.protected).unwrap_or_else(|| "no money".to_owned()),
        counted(day.unclear_calls, "call"),
    ));

    let hit_rate = match day.hits_and_misses {
        all @ 1.. if is_whole => format!("; hit rate: {}", share(day.hits as f64 / all as f64)),
        _ => String::new(),
    };
    match day.possibly_ran_twice.filter(|runs| is_whole || *runs > 0) {
        None => sheet.say(format!("possibly ran twice: not known{hit_rate}")),
        Some(0) => sheet.say(format!("possibly ran twice: none seen{hit_rate}")),
        Some(runs) => {
            let worth =
                amounts(&day.possibly_ran_twice_value).map(|it| format!(", worth {it}")).unwrap_or_default();
            sheet.headline(
                Tone::Warning.of("possibly ran twice"),
                &format!("about {}{worth}{hit_rate}", count(runs)),
            );
        }
    }
}

fn amounts(all: &[Amount]) -> Option<String> {
    let mut shown: Vec<String> = all.iter().take(CURRENCIES_MAX).map(money).collect();
    if all.len() > CURRENCIES_MAX {
        shown.push(format!("{} more (see --json)", all.len() - CURRENCIES_MAX));
    }
    (!shown.is_empty()).then(|| shown.join(" + "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::sheet::checks::unwrapped;

    #[test]
    fn what_a_missing_node_has_counted_is_not_zero() {
        let text = |day: &Day, is_whole| {
            let mut sheet = Sheet::default();
            add_to(&mut sheet, day, 60_000, is_whole);
            unwrapped(&sheet)
        };
        let mut day = Day { possibly_ran_twice: Some(0), ..Day::default() };
        assert_eq!(text(&day, false).trim(), "the last 24 hours are not known");

        (day.claims, day.hits, day.hits_and_misses) = (135, 30, 135);
        assert!(text(&day, false).contains("at least") && text(&day, false).contains("twice: not known"));
        assert!(!text(&day, false).contains("hit rate"));
        assert!(text(&day, true).contains("twice: none seen; hit rate: 22.2 %"));

        (day.possibly_ran_twice, day.possibly_ran_twice_value) = (Some(1200), vec![Amount::new("EUR", 150)]);
        assert!(text(&day, false).contains("twice: about 1,200, worth 1.50 EUR"), "{}", text(&day, false));
    }
}
