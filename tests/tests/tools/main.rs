//! Short runs of the tools of the long checks, and tests that need their faults.

mod flipped_bits;
mod growing;
mod power_cut;
