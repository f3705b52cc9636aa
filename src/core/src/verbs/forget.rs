//! forget: delete what is stored.
//!
//! An erase keeps the memory that the key was used for at least as long as it would have lasted, so it never causes a
//! second run; a reset explicitly allows one.
//!
//! An erased doubt is spent for claims: a lookup without its checkpoint could release a key that has run. It stays listed with
//! the doubts, since it may never have run.

use crate::command::{Forget, ForgetMode};
use crate::record::{Record, Spent, State};
use crate::reply::Reply;
use crate::transition::{Transition, VerbInput};
use crate::verbs::Owner;

pub(crate) fn apply(forget: &Forget, input: &VerbInput<'_>) -> Transition {
    let record = match input.owner(forget.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Absent => return Transition::keep(Reply::Forgotten),
        Owner::Other => return Transition::keep(Reply::Changed),
        Owner::Own(record) => record,
    };
    let drops_conflict =
        input.rules().keeps_unseen_runs() && forget.mode == ForgetMode::Reset && record.conflicts().is_some();
    if (matches!(record.state, State::Claimed(_)) || drops_conflict) && !forget.force {
        return Transition::keep(Reply::Changed);
    }
    match forget.mode {
        ForgetMode::Reset => Transition::remove(Reply::Forgotten),
        ForgetMode::Erase => erase(record, input),
    }
}

fn erase(record: &Record, input: &VerbInput<'_>) -> Transition {
    let now = input.now();
    let stays_listed = input.rules().lists_erased_doubts() && record.is_doubtful();
    let spent = match &record.state {
        State::Spent(spent) => spent.clone(),
        State::Completed(completed) => record.expire(completed),
        // It never ended, and may have run: remember it from now on like a success.
        State::Claimed(_) | State::Open(_) | State::InDoubt(_) => Spent {
            class: None,
            digest: [0; 16],
            completed_at: now,
            forgotten_at: if stays_listed { Spent::NEVER } else { record.remembered_until(now) },
        },
    };
    let erased = record.with_spent(spent);
    if erased == *record {
        return Transition::keep(Reply::Forgotten);
    }
    Transition::put(Reply::Forgotten, erased)
}
