//! Figures over one thing that changes: how they are measured, and shown as a table and as a plot.

pub mod bench;
pub mod plot;
pub mod report;
pub mod shape;
