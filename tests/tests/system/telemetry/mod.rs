//! What operators see of a cluster: metrics, alerts, anomalies, explanations, the page and traces.

mod adoption;
mod alerts;
mod anomalies;
mod balance;
mod caller_hashes;
mod commands;
mod explain;
mod http_warnings;
mod inspect;
mod labels;
mod list_all;
mod money;
mod page;
mod traces;
