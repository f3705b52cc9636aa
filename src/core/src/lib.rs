//! The claim protocol as data and pure functions.
//!
//! Everything here is deterministic: no clock, randomness, I/O or async runtime. The effect of a command depends only
//! on the record that it finds, the log time that it carries and its position in the log. The layers above supply those
//! three and store the result.
//!
//! Reading order: [`address`] (identifies a record), [`record`] (stored state), [`command`] (changes to it), [`reply`]
//! (answers), [`policy`] (parameters); then [`mod@transition`] (applies one command), [`shard_state`] (applies one
//! entry), [`read`] (answers without an entry); beside them [`access`], [`mod@prepare_request`], [`quota`],
//! [`prevented`], [`facts`] and [`protect`] (the leader's work before and after). [`flow`] has the journal of work with several
//! effects, [`revision`] orders the changes to an
//! entity, and [`portable`] carries records into and out of a cluster. [`regions`] has what a route adds to all this,
//! and [`split`] how a shard gives half of its addresses away.

pub mod access;
pub mod address;
pub mod bytes;
pub mod caller_hash;
pub mod cluster_history;
pub mod command;
mod dated;
pub mod digest;
pub mod error;
pub mod facts;
pub mod fingerprint;
pub mod flow;
pub mod formats;
pub mod forms;
mod holder;
mod invariants;
pub mod limits;
pub mod missing_id;
pub mod money;
pub mod nonce;
pub mod outcome;
pub mod policy;
pub mod portable;
mod prepare_flow;
pub mod prepare_request;
pub mod prevented;
pub mod protect;
pub mod quota;
pub mod read;
pub mod record;
pub mod regions;
pub mod reply;
pub mod request;
mod resolution;
mod retention;
pub mod revision;
pub mod route;
pub mod seen_doubt;
pub mod shard_state;
pub mod split;
mod tenants;
pub mod text;
pub mod time;
mod time_conversion;
pub mod token;
pub mod trace_parent;
pub mod transition;
mod verbs;
pub mod view;

pub use access::{Access, AccessTable, Grants, Permit, ReadRights, Role};
pub use address::{Address, Key, META_SHARD, Operation, RESERVED_TENANT, Tenant, shard_name};
pub use bytes::Blob;
pub use command::{Batch, Command, Verb};
pub use dated::Dated;
pub use digest::content_digest;
pub use error::{ErrorCode, Invalid, LeaderHint, Refusal};
pub use fingerprint::{FieldDigest, Fields, Fingerprint};
pub use forms::Forms;
pub use holder::Holder;
pub use money::Money;
pub use nonce::Nonce;
pub use outcome::{Metadata, Omitted, Outcome, OutcomeClass, Payload};
pub use policy::{Mode, OnLapse, Policies, Policy, PolicyError, PolicyTable, Terms};
pub use portable::Portable;
pub use prepare_request::{Prepared, prepare_request};
pub use prevented::Event;
pub use quota::{QuotaLedger, QuotaLimits, Quotas};
pub use read::{ReadAt, read_get, read_lost, read_outdated, read_verb};
pub use record::{Record, Settled, State, ViewLevel};
pub use reply::{Answer, Basis, Reply, Witness};
pub use request::{Ask, Request};
pub use retention::Retention;
pub use revision::{Revision, Revisions};
pub use shard_state::{ApplyError, Records, ShardState, Step, apply_batch, apply_batch_with, apply_entry};
pub use text::{HolderName, Label, Principal, Reason, StepName, Trace};
pub use time::{LogTime, WallTime};
pub use time_conversion::{Ahead, ClockLag};
pub use token::Token;
pub use trace_parent::TraceParent;
pub use transition::{At, Change, Transition, UnknownFormat, transition};
pub use view::{StateKind, View};
