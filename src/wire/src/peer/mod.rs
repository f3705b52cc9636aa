//! The protocol between nodes.
//!
//! The connecting node starts with [`PeerHello`]; the other replies with [`PeerWelcome`], or with
//! [`crate::client::Error`] and closes. Then both send [`PeerFrame`]s. A request has an id chosen by its sender (unique
//! among its requests in flight on that connection), and its reply has the same id. Requests of the two sides cannot be
//! confused, because the kind of a message shows whether it is a reply. A request that is unsupported or cannot be
//! served is answered with [`Refused`], and the connection stays open.

mod append;
mod ballot;
mod beats;
mod body;
mod boot_records;
mod clock;
mod cluster_history;
mod content;
mod digests;
mod entry;
mod follows;
mod forward;
mod founding;
mod health;
mod hello;
mod http;
mod load;
mod map;
mod meet;
mod refused;
mod roster;
pub mod routes;
mod sites;
mod snapshot;
mod split;
mod status;
mod telemetry;
mod transfer;
mod vote;
mod welcome;

pub use crate::position::Position;
pub use crate::roster::{Roster, RosterNode, RosterShard};
pub use append::{Append, AppendOutcome, AppendReply};
pub use ballot::Ballot;
pub use beats::{Beat, BeatReplies, BeatReply, Beats};
pub use body::{Body, PeerBody, PeerFrame, put};
pub use boot_records::{BootRecord, BootReport, BootReportAsk, BootReportReply, KnownBootRecord};
pub use clock::{Clock, ClockReply, ProcessStart, ShardTime};
pub use cluster_history::{ClusterHistoryAsk, ClusterHistoryReply};
pub use content::{ContentAsk, ContentReply};
pub use digests::{DigestPoint, Digests, DigestsAsk, DigestsOf, ShardDigests};
pub use entry::Entry;
pub use follows::{Follower, FollowsAsk, FollowsOf, FollowsReply};
pub use forward::{Forward, ForwardCancel, ForwardReplies, Forwarded, ForwardedAnswer};
pub use founding::{FoundingAsk, FoundingReply};
pub use health::{Health, HealthAsk, Setting};
pub use hello::{Channel, PeerHello};
pub use http::{HttpAsk, HttpReply};
pub use load::{Load, LoadAsk};
pub use map::{JoinAsk, MapAsk, MapReply};
pub use meet::{MeetAsk, MeetReply};
pub use refused::Refused;
pub use roster::{RosterAsk, RosterReply};
pub use sites::{NodeSite, SitesAsk, SitesReply};
pub use snapshot::{SnapshotAsk, SnapshotChunk, SnapshotEnd, SnapshotOpen, SnapshotReply};
pub use split::{SplitAsk, SplitReply, SplitTask};
pub use status::{PeerStatus, PeerStatusAsk};
pub use telemetry::{TelemetryAsk, TelemetryReply};
pub use transfer::{Transfer, TransferReply};
pub use vote::{Vote, VoteAnswer, VoteReply};
pub use welcome::PeerWelcome;
