//! The options that state when a request was first sent.

use clap::{Args, ValueEnum};
use hapax_client::first_sent;
use hapax_core::{Invalid, Key, LogTime};
use hapax_host::env::Env;

/// The time at which a claim was first sent.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct FirstSentArgs {
    /// State when this was first tried, the same for every retry, in milliseconds since 1970 or RFC 3339; if its record
    /// may have been forgotten or lost since, it does not run (exit status 18)
    #[arg(long, value_name = "TIME", value_parser = time)]
    first_sent: Option<LogTime>,
    /// Take that time from the key, which must be a UUID of version 7 or a ULID
    #[arg(long, value_name = "SOURCE", conflicts_with_all = ["first_sent", "revision"])]
    first_sent_from: Option<Source>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Source {
    Key,
}

impl FirstSentArgs {
    /// The time to claim `key` with, if any.
    pub(crate) fn of(self, key: &Key) -> Result<Option<LogTime>, Invalid> {
        match self.first_sent_from {
            Some(Source::Key) => first_sent::of_key(key.as_bytes(), now_ms()).map(Some),
            None => Ok(self.first_sent),
        }
    }

    /// The warning for a number that is no plausible time.
    pub(crate) fn warning(self) -> Option<String> {
        let invalid = first_sent::checked(self.first_sent?, now_ms()).err()?;
        Some(format!("--first-sent {}", invalid.why))
    }

    /// The option in a form that can be typed, followed by a space.
    pub(crate) fn typed(self) -> String {
        match (self.first_sent, self.first_sent_from) {
            (Some(LogTime(ms)), _) => format!("--first-sent {ms} "),
            (None, Some(Source::Key)) => "--first-sent-from key ".to_owned(),
            (None, None) => String::new(),
        }
    }
}

/// Scripts for version 0.1 may pass any number, so an implausible one only gets a warning.
fn time(text: &str) -> Result<LogTime, String> {
    let parsed = text.parse().map(LogTime).or_else(|_| first_sent::parse(text, now_ms()));
    parsed.map_err(|invalid| format!("it {}", invalid.why))
}

fn now_ms() -> u64 {
    Env::real().clock.wall_ms()
}
