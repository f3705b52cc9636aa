//! The time, as the pure parts of telemetry are given it.

use hapax_host::env::Env;

/// A moment by both clocks. Windows are measured by the steady one, so a jump of the wall clock distorts no figure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    /// Milliseconds since 1970, to show and to store.
    pub wall_ms: u64,
    /// Milliseconds on a clock that never goes back.
    pub steady_ms: u64,
}

impl Moment {
    /// The present moment.
    #[must_use]
    pub fn now(env: &Env) -> Self {
        Self { wall_ms: env.clock.wall_ms(), steady_ms: env.clock.boot_ms() }
    }
}
