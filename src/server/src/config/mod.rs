//! The node's configuration.
//!
//! Contract: there are three layers, and later ones override earlier ones: the TOML file, the environment (`HAPAX_` and
//! the field's path in capitals, e.g. `HAPAX_NODE_DATA_DIR` for `node.data_dir`), the flags. Unknown fields are errors,
//! every error names its field by path, all errors are reported at once, and the effective configuration can be printed
//! as an equivalent file. What is valid but probably not meant gives a warning.

mod anomaly;
mod check;
mod error;
mod file;
mod inherit;
mod layers;
mod log_level;
pub mod policies;
mod region;
mod schema;
mod settings_digest;
mod telemetry;
#[cfg(test)]
mod tests;
mod trace_export;
mod units;

pub use anomaly::AnomalySection;
pub(crate) use check::Errors;
pub use error::{ConfigError, FieldError};
pub use file::{read_text, read_toml};
pub(crate) use layers::beside;
pub use layers::cluster_of;
pub(crate) use layers::field_error;
pub use layers::read;
pub use layers::{Flag, Layers, load, load_text, load_with_warnings};
pub use region::{RegionPeerSection, RegionSection};
pub use schema::{
    ApiSection, AuditSection, ClusterSection, Config, Engine, Founding, HttpSection, LimitsSection,
    LogFormat, LogSection, NodeSection, PeerSection, SecuritySection, StorageSection, TimingSection,
};
pub use telemetry::{ExplainSection, MetricsSection};
pub use trace_export::TracingSection;
