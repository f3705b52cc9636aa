//! The lines of imports: `import completed r1`, `import spent`, `import in_doubt [c1]`, `import open [void]`.
//!
//! - It happened `ago N` ms before it is sent, or lies `ahead N` ms after that; an open one lasts 5 s.
//! - Its request is `f1`, another fingerprint, `unknown` or `any`. `rev N` is its last revision; `remember N`; `dry`.
//! - Replies: `imported STATE [T1]` binds the token; `exists STATE [same]`.

use super::{Teller, class, fingerprint, number, revisions, state_after};
use hapax_checker::history::{Call, Import, Imported, Reply, Request, Witness, address};

impl Teller {
    pub(super) fn import(&self, words: &[&str]) -> Import {
        let now_ms = 1_000_000 + self.now_us / 1000 - 5;
        let at_ms = now_ms + number(words, "ahead").unwrap_or(0) - number(words, "ago").unwrap_or(0);
        let rest = &words[2..];
        let state = match words[1] {
            "completed" => Imported::Completed {
                outcome: self.outcome(rest).unwrap(),
                expires_at_ms: None,
                forgotten_at_ms: None,
            },
            "spent" => Imported::Spent { class: Some(class(rest)), forgotten_at_ms: None },
            "in_doubt" => Imported::InDoubt { checkpoint: self.payload(rest, 'c') },
            "open" => Imported::Open { is_void: rest.contains(&"void"), until_ms: at_ms + 5000 },
            other => panic!("no state {other}"),
        };
        let request = rest.iter().find_map(|word| match *word {
            "unknown" => Some(Request::Unknown),
            "any" => Some(Request::Any),
            "f2" => Some(Request::Known(fingerprint(word))),
            _ => None,
        });
        Import {
            address: address("shop", "pay", b"k"),
            state,
            at_ms,
            request: request.unwrap_or(Request::Known(fingerprint("f1"))),
            revisions: revisions(rest, "rev"),
            label: None,
            remember_ms: number(rest, "remember"),
            dry_run: rest.contains(&"dry"),
        }
    }

    pub(super) fn imported(&mut self, words: &[&str], call: &Call, witness: &Witness) -> Reply {
        let state = state_after(words, words[0]).unwrap();
        if words[0] == "exists" {
            return Reply::Exists { state, same: words.contains(&"same") };
        }
        let Call::Import(import) = call else { panic!("imported what is no import") };
        // A line that names no token has changed only numbers.
        if let Some(name) = words.get(2).filter(|word| word.starts_with('T')) {
            self.tokens.insert((*name).to_owned(), witness.index << 12);
            let at_ms = import.at_ms.min(witness.log_time_ms);
            self.deadline_ms = at_ms;
            self.kept.extend(["r1", "r2"].map(|result| (result.to_owned(), (at_ms, at_ms + 10_000))));
        }
        Reply::Imported { state }
    }
}
