//! The votes by which one region at a time is home.
//!
//! Contract: an extension holds once the home and one other voter have stored it, and a candidate needs the promises of itself
//! and one other voter. Any two of the three voters share one. So a candidate learns of every extension that holds, and no
//! earlier generation gets another.

use super::route::Side;
use super::table::Gap;
use crate::time::WallTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// How far a ceiling is above the highest token: 16 million log entries.
const CEILING_ROOM: u64 = 1 << 36;

/// The time and the token below which a generation may grant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Extension {
    /// The generation; 0 for none.
    pub generation: u64,
    /// The time.
    pub horizon: WallTime,
    /// The token.
    pub ceiling: Token,
}

impl Extension {
    /// The ceiling for a region whose next token is at most `token`.
    #[must_use]
    pub fn ceiling_above(token: Token) -> Token {
        Token::from(token.as_u64().saturating_add(CEILING_ROOM))
    }

    /// The highest of each part.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self {
            generation: self.generation.max(other.generation),
            horizon: self.horizon.max(other.horizon),
            ceiling: self.ceiling.max(other.ceiling),
        }
    }

    /// Where the writes under it end, by any clock.
    #[must_use]
    pub fn gap(self, max_skew_ms: u64) -> Gap {
        Gap::assumed(self.horizon.after(max_skew_ms), self.ceiling)
    }
}

/// What a voter stores for a route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Vote {
    /// The highest generation that it has seen. It accepts nothing below it.
    pub promised: u64,
    /// The highest extension that it has accepted, by [`Side`].
    pub accepted: [Extension; 2],
    /// Whether all shards of the first home have had the route. Until then some grant without a horizon, and no other region
    /// may take over.
    pub is_enrolled: bool,
}

impl Vote {
    /// Promises a generation; returns whether it is a new one.
    pub fn promise(&mut self, generation: u64) -> bool {
        let is_new = generation > self.promised;
        self.promised = self.promised.max(generation);
        is_new
    }

    /// Stores an extension, unless a later generation has the promise.
    pub fn accept(&mut self, extension: Extension) {
        if extension.generation >= self.promised {
            self.promised = extension.generation;
            self.learn(extension);
            debug_assert!(
                extension.generation == 0 || self.holds(extension),
                "a vote stores what it accepts"
            );
        }
    }

    /// Stores an extension that another voter reports with its promise.
    pub fn learn(&mut self, extension: Extension) {
        if extension.generation > 0 {
            let accepted = &mut self.accepted[Side::of_generation(extension.generation).index()];
            *accepted = accepted.join(extension);
        }
    }

    /// The highest extension of a region.
    #[must_use]
    pub fn of(&self, side: Side) -> Extension {
        self.accepted[side.index()]
    }

    /// Whether it has stored this extension, and promised nothing later.
    #[must_use]
    pub fn holds(&self, extension: Extension) -> bool {
        let accepted = self.of(Side::of_generation(extension.generation));
        self.promised == extension.generation && accepted.join(extension) == accepted
    }

    /// The region of the highest generation with an extension.
    #[must_use]
    pub fn last_home(&self) -> Side {
        Side::of_generation(self.accepted[0].generation.max(self.accepted[1].generation).max(1))
    }
}
