//! What an import reports at its end, and its exit status.

use super::ImportArgs;
use crate::exit::Exit;
use crate::import::load::{Summary, Trouble};
use crate::render::Screen;
use crate::render::figures::{count, counted};
use serde_json::json;

/// The end of an import.
pub(super) struct Report<'a> {
    pub(super) args: &'a ImportArgs,
    pub(super) name: String,
    pub(super) read_as: String,
    pub(super) notes: Vec<String>,
    pub(super) summary: Summary,
    /// Whether nothing was sent, because of rows that cannot be read.
    pub(super) is_withheld: bool,
    /// Whether no row can be read.
    pub(super) is_all_bad: bool,
    /// Why the rest of the file was not read.
    pub(super) error: Option<String>,
}

impl Report<'_> {
    pub(super) fn show(&self, screen: Screen) -> anyhow::Result<Exit> {
        let it = &self.summary;
        let bad = if self.args.skip_bad_rows && !self.is_all_bad { 0 } else { it.bad };
        let left = bad + it.differs + it.repeated_differs + it.refused + it.unknown + it.not_sent;
        let is_ok = left == 0 && self.error.is_none();
        if screen.json {
            let mut object = serde_json::to_value(it)?;
            for (name, value) in [
                ("ok", json!(is_ok)),
                ("file", json!(self.name)),
                ("read_as", json!(self.read_as)),
                ("dry_run", json!(self.args.dry_run)),
                ("notes", json!(self.notes)),
            ] {
                object[name] = value;
            }
            if let Some(error) = &self.error {
                object["error"] = json!(error);
            }
            screen.json(&object)?;
        } else {
            screen.out(self.text().as_bytes())?;
            self.hints().iter().try_for_each(|hint| screen.err(&format!("{hint}\n")))?;
        }
        Ok(if is_ok { Exit::Ok } else { Exit::Error })
    }

    fn text(&self) -> String {
        let it = &self.summary;
        let mut text = if self.is_withheld { String::new() } else { format!("  {}\n", self.counts()) };
        for (kind, rows, what) in [
            (Trouble::Bad, it.bad, "cannot be read"),
            (Trouble::Differs, it.differs, "may have run twice, since the cluster has something else"),
            (Trouble::RepeatedDiffers, it.repeated_differs, "may have run twice, since another row differs"),
            (Trouble::Refused, it.refused, "failed"),
            (Trouble::Unknown, it.unknown, "may or may not have been imported"),
        ] {
            let problems = it.problems.iter().filter(|problem| problem.kind == kind);
            let lines: Vec<String> =
                problems.map(|it| format!("    line {}: {}\n", it.line, it.text)).collect();
            if rows > 0 {
                let which = if rows > lines.len() as u64 { "; the first" } else { "" };
                text += &format!("  {} {what}{which}:\n{}", counted(rows, "row"), lines.concat());
            }
        }
        text
    }

    fn counts(&self) -> String {
        let it = &self.summary;
        let among =
            [(it.in_doubt, "in doubt"), (it.spent, "spent")].into_iter().filter(|(rows, _)| *rows > 0);
        let among: Vec<String> = among.map(|(rows, what)| format!("{} {what}", count(rows))).collect();
        let among = if among.is_empty() { String::new() } else { format!(" ({})", among.join(", ")) };
        let verb = if self.args.dry_run { "would import" } else { "imported" };
        let mut text =
            format!("{verb} {}{among}; already there {}", count(it.imported), count(it.already_there));
        for (rows, what) in
            [(it.repeated, "same key twice, equal"), (it.skipped, "skipped"), (it.not_sent, "not sent")]
        {
            if rows > 0 {
                text += &format!("; {what} {}", count(rows));
            }
        }
        text
    }

    /// What to do next.
    fn hints(&self) -> Vec<String> {
        let (it, args) = (&self.summary, self.args);
        let has_problems = !it.problems.is_empty();
        let mut hints: Vec<String> =
            self.error.iter().map(|error| format!("error: {}: {error}", self.name)).collect();
        match &args.rejects {
            Some(path) if has_problems => {
                hints
                    .push(format!("note: these rows are in {0}, and the reasons in {0}.log", path.display()));
            }
            None if has_problems => {
                hints.push("note: --rejects FILE keeps all these rows, and the reasons".into())
            }
            _ => {}
        }
        if self.is_all_bad {
            hints.push(
                "error: nothing was imported, since no row can be read: check the options, and --format"
                    .into(),
            );
        } else if self.is_withheld {
            hints.push("error: nothing was imported: fix these rows, or give --skip-bad-rows".into());
        } else if it.not_sent + it.unknown > 0 || self.error.is_some() {
            hints.push(
                "error: the import is not finished: fix the cause, and run the same command again".into(),
            );
        }
        hints
    }
}
