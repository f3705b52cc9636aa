//! Shortens the rules that are checked in, so that a test sees in seconds what takes minutes or days.
//!
//! Every duration becomes a third of its square root, in seconds: 1 minute is 2.6 s, 1 hour 20 s and 3 days 170 s. That keeps
//! their order, and the shortest windows still hold two scrapes.

use anyhow::{Context as _, Result, bail, ensure};

/// The comparisons with an age in seconds.
const AGES: [(&str, f64); 4] = [(">", 30.0), (">", 300.0), (">", 3600.0), ("<", 900.0)];
/// The limit for a replica's lag, and one that a test's load exceeds.
const LAG: (&str, &str) = ("lag_entries > 10000", "lag_entries > 20");

fn shortened(seconds: f64) -> f64 {
    seconds.sqrt() / 3.0
}

/// A duration such as `5m`, shortened.
fn duration(text: &str) -> Result<String> {
    let (number, unit) = text.split_at_checked(text.len().saturating_sub(1)).context("no duration")?;
    let unit = match unit {
        "s" => 1.0,
        "m" => 60.0,
        "h" => 3600.0,
        "d" => 86_400.0,
        _ => bail!("{text} is no duration"),
    };
    let number: f64 = number.parse().with_context(|| format!("{text} is no duration"))?;
    Ok(format!("{:.0}ms", 1000.0 * shortened(number * unit)))
}

/// A file of rules with its windows, `for` and `interval` shortened.
pub(super) fn durations(rules: &str) -> Result<String> {
    let mut out = String::new();
    for line in rules.lines().filter(|line| !line.trim_start().starts_with('#')) {
        match line.split_once(": ") {
            Some((key, value)) if ["for", "interval"].contains(&key.trim_start()) => {
                out += &format!("{key}: {}", duration(value)?);
            }
            _ => {
                let mut rest = line;
                while let Some((before, window)) = rest.split_once('[') {
                    let (window, after) = window.split_once(']').context("a window has no end")?;
                    out += &format!("{before}[{}]", duration(window)?);
                    rest = after;
                }
                out += rest;
            }
        }
        out.push('\n');
    }
    Ok(out)
}

/// The alerts with their ages shortened likewise, and with a lower limit for lag.
pub(super) fn limits(alerts: &str) -> Result<String> {
    let ages =
        AGES.map(|(sign, age)| (format!(" {sign} {age}\n"), format!(" {sign} {:.1}\n", shortened(age))));
    let mut alerts = alerts.to_owned();
    for (from, to) in ages.into_iter().chain([(LAG.0.to_owned(), LAG.1.to_owned())]) {
        ensure!(alerts.contains(&from), "no alert has `{}`", from.trim());
        alerts = alerts.replace(&from, &to);
    }
    Ok(alerts)
}

#[test]
fn windows_and_waits_are_shortened_and_names_are_not() -> Result<()> {
    let rule = "  expr: x:rate1h > rate(y[1h]) / rate(z[15m])\n  for: 60m\n";
    ensure!(durations(rule)? == "  expr: x:rate1h > rate(y[20000ms]) / rate(z[10000ms])\n  for: 20000ms\n");
    ensure!(durations("expr: rate(x[1h30m])").is_err());
    durations(&super::read("prometheus/rules.yml")?)?;
    ensure!(limits(&durations(&super::read("prometheus/alerts.yml")?)?)?.contains(" > 20.0\n"));
    Ok(())
}
