//! Decides which space each of fjall's keyspace directories holds. Pure.
//!
//! fjall maps a directory's id to a name in its meta keyspace. Earlier versions of this program let it reuse ids and
//! write that mapping with sequence numbers that went backwards, so an old tombstone may hide a name, and an old name
//! may hide a newer one. fjall never discards a name, though: the right one is among those that the id has had.
//!
//! Contract:
//! - A directory is given up only if its id was dropped as often as it was created, and no replica needs it.
//! - No two directories get the same name.
//! - A name is never guessed: a directory that may hold several spaces is kept under a name of its own ([`is_unnamed`]).

use std::collections::{BTreeMap, BTreeSet};

/// The start of the name of a directory whose space is unknown; its id follows.
const UNNAMED: &str = "unnamed-";

/// Whether a space only keeps the files of a directory whose space is unknown.
pub(in crate::records) fn is_unnamed(name: &str) -> bool {
    name.starts_with(UNNAMED)
}

/// What the meta keyspace has about one id.
#[derive(Clone, Debug, Default)]
pub(in crate::records::engine) struct History {
    /// Each name or tombstone with its sequence number, ascending.
    pub(in crate::records::engine) changes: Vec<(u64, Option<String>)>,
    /// The name that fjall reads now.
    pub(in crate::records::engine) visible: Option<String>,
}

impl History {
    /// Whether the sequence numbers form a valid history, so that no merge changes the visible name.
    pub(in crate::records::engine) fn is_ordered(&self) -> bool {
        let alternates = self.changes.iter().enumerate().all(|(n, (_, name))| name.is_some() == (n % 2 == 0));
        let ascends = self.changes.is_sorted_by(|(a, _), (b, _)| a < b);
        alternates
            && ascends
            && self.changes.last().and_then(|(_, name)| name.as_ref()) == self.visible.as_ref()
    }

    /// Whether every keyspace with this id was dropped.
    pub(in crate::records::engine) fn is_dropped(&self) -> bool {
        2 * self.changes.iter().filter(|(_, name)| name.is_none()).count() >= self.changes.len()
    }

    /// The names that the id has had.
    pub(in crate::records::engine) fn names(&self) -> BTreeSet<&str> {
        self.changes.iter().filter_map(|(_, name)| name.as_deref()).collect()
    }

    fn evidence_for(&self, name: &str) -> Evidence {
        match (self.is_ordered(), self.visible.as_deref() == Some(name)) {
            (true, true) => Evidence::For,
            (false, _) if !self.is_dropped() => Evidence::Open,
            _ => Evidence::Against,
        }
    }
}

/// What a history says about one of its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Against,
    Open,
    For,
}

/// The names of the `directories` that must be kept. The `needed` spaces hold records that no log may have any more.
pub(in crate::records::engine) fn decide(
    directories: &BTreeMap<u64, &History>,
    needed: &[String],
) -> BTreeMap<u64, String> {
    let mut decided = Decided::default();
    // Of two directories with one name, the later one replaced the other.
    for (id, history) in directories.iter().rev().filter(|(_, history)| !history.is_dropped()) {
        if let Some(name) = only(history.names()).filter(|name| decided.is_free(name)) {
            decided.give(*id, name);
        }
    }
    while let Some((id, name)) = next_needed(directories, needed, &decided) {
        decided.give(id, name);
    }
    for (id, history) in directories.iter().rev() {
        if decided.names.contains_key(id) || history.is_dropped() {
            continue;
        }
        let free = history.names().into_iter().filter(|name| decided.is_free(name));
        let name = if history.is_ordered() { history.visible.as_deref() } else { only(free) };
        // A needed name that is still free may belong to several directories.
        match name.filter(|name| decided.is_free(name) && !needed.iter().any(|it| it == name)) {
            Some(name) => decided.give(*id, name),
            None => decided.give(*id, &format!("{UNNAMED}{id}")),
        }
    }
    decided.names
}

#[derive(Default)]
struct Decided {
    names: BTreeMap<u64, String>,
    taken: BTreeSet<String>,
}

impl Decided {
    fn is_free(&self, name: &str) -> bool {
        !self.taken.contains(name)
    }

    fn give(&mut self, id: u64, name: &str) {
        self.names.insert(id, name.to_owned());
        self.taken.insert(name.to_owned());
    }
}

/// A directory and a needed name that fit each other better than either fits anything else. A name fits best the only
/// directory that can have it.
fn next_needed<'a>(
    directories: &BTreeMap<u64, &History>,
    needed: &'a [String],
    decided: &Decided,
) -> Option<(u64, &'a str)> {
    let mut pairs = Vec::new();
    for name in needed.iter().map(String::as_str).filter(|name| decided.is_free(name)) {
        let open = directories.iter().filter(|(id, _)| !decided.names.contains_key(id));
        let holders: Vec<_> = open.filter(|(_, history)| history.names().contains(name)).collect();
        let is_only = holders.len() == 1;
        pairs.extend(holders.into_iter().map(|(id, it)| (*id, name, (is_only, it.evidence_for(name)))));
    }
    let best = pairs.iter().find(|(id, name, fit)| {
        let mut rivals = pairs.iter().filter(|(other, its_name, _)| (other == id) != (its_name == name));
        rivals.all(|(_, _, its_fit)| its_fit < fit)
    });
    best.map(|(id, name, _)| (*id, *name))
}

fn only<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let mut names = names.into_iter();
    names.next().filter(|_| names.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The changes by sequence number, `-` for a tombstone. The last one is visible.
    fn history(changes: &str) -> History {
        let name = |name: &str| (name != "-").then(|| name.to_owned());
        let changes: Vec<_> = (1..).zip(changes.split(' ').map(name)).collect();
        History { visible: changes.last().and_then(|(_, name)| name.clone()), changes }
    }

    /// The names for directories with the ids 1, 2, and so on.
    fn names(histories: &[&str], needed: &[&str]) -> Vec<String> {
        let histories: Vec<History> = histories.iter().map(|changes| history(changes)).collect();
        let needed: Vec<String> = needed.iter().map(|name| (*name).to_owned()).collect();
        let mut decided = decide(&(1..).zip(&histories).collect(), &needed);
        (1..).zip(&histories).map(|(id, _)| decided.remove(&id).unwrap_or_else(|| "-".to_owned())).collect()
    }

    #[test]
    fn an_ordered_history_is_believed() {
        assert_eq!(names(&["a", "b -", "b - c", "d - d"], &[]), ["a", "-", "c", "d"]);
        assert_eq!(names(&["a - b", "b - a"], &["a", "b"]), ["b", "a"]);
    }

    #[test]
    fn a_name_under_an_old_tombstone_is_restored() {
        assert_eq!(names(&["a a -"], &[]), ["a"]);
        assert_eq!(names(&["b a -"], &["b"]), ["b"]);
        assert_eq!(names(&["b a -", "a"], &[]), ["b", "a"]);
        assert_eq!(names(&["b a -", "c a -"], &["a", "b"]), ["b", "a"]);
        assert_eq!(names(&["a - c", "b a -"], &["a"]), ["c", "a"]);
    }

    #[test]
    fn a_name_under_an_old_name_is_restored() {
        assert_eq!(names(&["b a"], &["b"]), ["b"]);
        assert_eq!(names(&["b - a"], &["b"]), ["b"]);
    }

    #[test]
    fn a_directory_that_may_hold_several_spaces_is_kept_without_a_name() {
        assert_eq!(names(&["b a -"], &[]), ["unnamed-1"]);
        assert_eq!(names(&["b a -"], &["a", "b"]), ["unnamed-1"]);
        assert_eq!(names(&["b a -", "c a -", "b", "c"], &["a"]), ["unnamed-1", "unnamed-2", "b", "c"]);
        assert_eq!(names(&["a", "a"], &["a"]), ["unnamed-1", "a"]);
    }

    #[test]
    fn a_dropped_directory_is_kept_only_for_a_replica_that_has_no_other() {
        assert_eq!(names(&["a -"], &["a"]), ["a"]);
        assert_eq!(names(&["a -", "a"], &["a"]), ["-", "a"]);
        assert_eq!(names(&["- a"], &[]), ["-"]);
    }
}
