mod cursors;
mod homes;
mod invariants;
mod stories;
mod world;
