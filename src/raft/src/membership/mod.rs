//! Changes the members of a group until they are those of its row in the map.

pub mod moves;
pub mod voter_changes;
