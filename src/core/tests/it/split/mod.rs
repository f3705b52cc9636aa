//! Shards that split: stories, random histories against one store without shards, and the bounds of a step.

mod family;
mod histories;
mod scripts;
mod steps;
