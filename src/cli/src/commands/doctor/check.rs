//! The result of one check, and the report of all.

use crate::render::figures::counted;
use crate::render::sheet::{Sheet, Tone};
use serde::Serialize;

/// The column at which a check's name begins.
const NAME_AT: usize = 9;

/// How a check ended, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Grade {
    Ok,
    Skipped,
    Warning,
    Failed,
}

/// The result of one check.
#[derive(Debug, Serialize)]
pub(super) struct Check {
    /// Never changes, since scripts select by it.
    pub(super) name: &'static str,
    pub(super) grade: Grade,
    pub(super) found: Vec<String>,
    /// What to do; every warning and failure has it.
    pub(super) next: Option<String>,
}

impl Check {
    pub(super) fn ok(name: &'static str, found: impl Into<String>) -> Self {
        Self { name, grade: Grade::Ok, found: vec![found.into()], next: None }
    }

    pub(super) fn skipped(name: &'static str, why: impl Into<String>) -> Self {
        Self { grade: Grade::Skipped, ..Self::ok(name, why) }
    }

    /// Turns the check into a warning, if there are any of these findings.
    pub(super) fn warn(self, found: impl IntoIterator<Item = String>, next: &str) -> Self {
        self.lower(Grade::Warning, found, next)
    }

    /// Turns the check into a failure, if there are any of these findings.
    pub(super) fn fail(self, found: impl IntoIterator<Item = String>, next: &str) -> Self {
        self.lower(Grade::Failed, found, next)
    }

    fn lower(self, grade: Grade, found: impl IntoIterator<Item = String>, next: &str) -> Self {
        let mut found: Vec<String> = found.into_iter().collect();
        if found.is_empty() {
            return self;
        }
        let mut next = next.to_owned();
        if let Some(earlier) = &self.next {
            found.extend(self.found);
            next = if earlier.contains(&next) { earlier.clone() } else { format!("{next}. Also {earlier}") };
        }
        Self { name: self.name, grade: grade.max(self.grade), found, next: Some(next) }
    }

    /// A failure of the check itself.
    pub(super) fn failed(name: &'static str, why: String, next: &str) -> Self {
        Self::ok(name, "").fail([why], next)
    }
}

/// The report for people.
pub(super) fn sheet(checks: &[Check]) -> Sheet {
    let mut sheet = Sheet::default();
    for check in checks {
        let grade = match check.grade {
            Grade::Ok => Tone::Good.of("ok"),
            Grade::Skipped => Tone::Plain.of("skipped"),
            Grade::Warning => Tone::Warning.of("warning"),
            Grade::Failed => Tone::Bad.of("FAILED"),
        };
        let mut found = check.found.iter().flat_map(|found| found.lines()).map(str::trim);
        let first = format!("{}: {}", check.name, found.next().unwrap_or_default());
        sheet.graded(grade, NAME_AT, &first);
        found.for_each(|line| sheet.say_at(NAME_AT, line));
        if let Some(next) = &check.next {
            sheet.say_at(NAME_AT, format!("next: {next}"));
        }
    }
    let count = |grade| checks.iter().filter(|check| check.grade == grade).count() as u64;
    sheet.blank();
    sheet.say(format!(
        "{} ok, {} skipped, {}, {} failed",
        count(Grade::Ok),
        count(Grade::Skipped),
        counted(count(Grade::Warning), "warning"),
        count(Grade::Failed)
    ));
    sheet
}
