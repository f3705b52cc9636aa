//! The two kinds of time, both in milliseconds since 1970.
//!
//! Log time may be days behind the wall clocks, or ahead of them. So the two are different types, and only `time_conversion` turns one
//! into the other.
//!
//! ```compile_fail
//! assert!(hapax_core::LogTime(1) < hapax_core::WallTime(2));
//! ```

use bincode::{Decode, Encode};

macro_rules! time {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
        pub struct $name(pub u64);

        impl $name {
            /// The start of time.
            pub const ZERO: Self = Self(0);

            /// `self + duration_ms`, saturating.
            #[must_use]
            pub fn after(self, duration_ms: u64) -> Self {
                Self(self.0.saturating_add(duration_ms))
            }

            /// `self - duration_ms`, saturating.
            #[must_use]
            pub fn before(self, duration_ms: u64) -> Self {
                Self(self.0.saturating_sub(duration_ms))
            }

            /// Milliseconds from `now` until `self`; 0 if it has passed.
            #[must_use]
            pub fn left_at(self, now: Self) -> u64 {
                self.0.saturating_sub(now.0)
            }

            /// Whether this deadline has passed at `now`; at the deadline itself it has.
            #[must_use]
            pub fn has_passed_at(self, now: Self) -> bool {
                now >= self
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

time! {
    /// A point in a shard's log time τ, ms since 1970. It never goes backwards within a shard.
    LogTime
}

time! {
    /// What a machine's wall clock shows, ms since 1970. It may jump either way.
    WallTime
}
