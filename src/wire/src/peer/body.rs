//! Frames between nodes: a request id and one of the bodies.

use super::cluster_history::{ClusterHistoryAsk, ClusterHistoryReply};
use super::content::{ContentAsk, ContentReply};
use super::http::{HttpAsk, HttpReply};
use super::routes::{RoutesAsk, RoutesReply};
use super::sites::{SitesAsk, SitesReply};
use super::split::{SplitAsk, SplitReply};
use super::{
    Append, AppendReply, BeatReplies, Beats, BootReportAsk, BootReportReply, Clock, ClockReply, Digests,
    DigestsAsk, FollowsAsk, FollowsReply, Forward, ForwardCancel, ForwardReplies, FoundingAsk, FoundingReply,
    Health, HealthAsk, JoinAsk, Load, LoadAsk, MapAsk, MapReply, MeetAsk, MeetReply, PeerStatus,
    PeerStatusAsk, Refused, RosterAsk, RosterReply, SnapshotAsk, SnapshotChunk, SnapshotEnd, SnapshotOpen,
    SnapshotReply, TelemetryAsk, TelemetryReply, Transfer, TransferReply, Vote, VoteReply,
};
use crate::codec::{BodyReader, BodyWriter};
use crate::fault::{EncodeFault, MessageFault, field_at_fault};
use crate::frame::Frame;
use crate::limits::PEER_FRAME_BYTES;
use crate::message::{leading_id, put_with};
use bincode::error::{DecodeError, EncodeError};
use bytes::BytesMut;

/// A kind of body and its encoding. Implemented only in this crate.
pub trait Body: Sized {
    /// Its kind; see [`crate::kind`].
    const KIND: u8;

    /// Encodes the body.
    ///
    /// # Errors
    /// If it exceeds the writer's limit, or a field exceeds its own.
    #[doc(hidden)]
    fn put_body(&self, body: &mut BodyWriter<'_>) -> Result<(), EncodeError>;

    /// Decodes the body.
    ///
    /// # Errors
    /// If it is truncated or invalid.
    #[doc(hidden)]
    fn take_body(body: &mut BodyReader) -> Result<Self, DecodeError>;
}

/// Implements [`Body`] for a value by its own encoding.
macro_rules! body {
    ($name:ident, $kind:ident) => {
        impl $crate::peer::Body for $name {
            const KIND: u8 = $crate::kind::$kind;

            fn put_body(
                &self,
                body: &mut $crate::codec::BodyWriter<'_>,
            ) -> ::core::result::Result<(), ::bincode::error::EncodeError> {
                body.value(self)
            }

            fn take_body(
                body: &mut $crate::codec::BodyReader,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                body.value()
            }
        }
    };
}
pub(super) use body;

/// Appends `body` to `out` as one frame of the request `rpc`.
///
/// # Errors
/// [`EncodeFault`] if it exceeds a limit; `out` is then unchanged.
pub fn put<B: Body>(rpc: u64, body: &B, out: &mut BytesMut) -> Result<(), EncodeFault> {
    put_with(out, B::KIND, PEER_FRAME_BYTES, |writer| {
        writer.u64(rpc)?;
        body.put_body(writer)
    })
}

/// A request or a reply between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerFrame {
    /// The id of the request; its reply has the same.
    pub rpc: u64,
    /// The request or reply.
    pub body: PeerBody,
}

impl PeerFrame {
    /// Decodes it from a frame. The large parts (entries, chunks) are shared slices of the frame.
    ///
    /// # Errors
    /// [`MessageFault`], with the request's id if it could be read. A malformed request must be answered with
    /// [`Refused`]; a malformed reply fails the request that waits for it.
    pub fn take(frame: &Frame) -> Result<Self, MessageFault> {
        let id = leading_id(frame);
        let malformed = |error: &DecodeError| MessageFault::Malformed {
            kind: frame.kind,
            field: field_at_fault(error, "body"),
            id,
        };
        let mut reader = BodyReader::new(frame.body.clone());
        let rpc = reader.u64().map_err(|error| malformed(&error))?;
        let Some(body) = PeerBody::take(frame.kind, &mut reader) else {
            return Err(MessageFault::UnknownKind { kind: frame.kind, id });
        };
        let body = body.and_then(|body| reader.finish().map(|()| body));
        body.map(|body| Self { rpc, body }).map_err(|error| malformed(&error))
    }

    /// Appends it to `out` as one frame.
    ///
    /// # Errors
    /// [`EncodeFault`] if it exceeds a limit; `out` is then unchanged.
    pub fn put(&self, out: &mut BytesMut) -> Result<(), EncodeFault> {
        self.body.put(self.rpc, out)
    }
}

macro_rules! bodies {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        /// The messages that a peer may send after the handshake.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum PeerBody {
            $($(#[$doc])* $name($name),)+
        }

        impl PeerBody {
            /// The kinds of all messages in this set.
            pub const KINDS: &'static [u8] = &[$(<$name as Body>::KIND),+];

            /// The kind in the frame's header.
            #[must_use]
            pub fn kind(&self) -> u8 {
                match self {
                    $(Self::$name(_) => <$name as Body>::KIND,)+
                }
            }

            fn put(&self, rpc: u64, out: &mut BytesMut) -> Result<(), EncodeFault> {
                match self {
                    $(Self::$name(body) => put(rpc, body, out),)+
                }
            }

            /// Decodes a body of this kind; `None` if the kind is unknown.
            fn take(kind: u8, reader: &mut BodyReader) -> Option<Result<Self, DecodeError>> {
                Some(match kind {
                    $(<$name as Body>::KIND => <$name as Body>::take_body(reader).map(Self::$name),)+
                    _ => return None,
                })
            }
        }

        $(impl From<$name> for PeerBody {
            fn from(body: $name) -> Self {
                Self::$name(body)
            }
        })+
    };
}
bodies! {
    /// Log entries.
    Append,
    /// Which of them the follower has.
    AppendReply,
    /// Requests a vote.
    Vote,
    /// The reply to a vote request.
    VoteReply,
    /// The heartbeats of all groups.
    Beats,
    /// The groups' replies to heartbeats.
    BeatReplies,
    /// Asks whether replicas still follow the requesting leaders.
    FollowsAsk,
    /// Which replicas still follow.
    FollowsReply,
    /// Requests the wall clock time.
    Clock,
    /// The wall clock time.
    ClockReply,
    /// Requests digests of applied state.
    DigestsAsk,
    /// The digests.
    Digests,
    /// Requests the digest of a range of stored records.
    ContentAsk,
    /// That digest.
    ContentReply,
    /// Where the node is, and a request for where the others are.
    SitesAsk,
    /// Where the others are.
    SitesReply,
    /// What the node knows of the cluster's past.
    ClusterHistoryAsk,
    /// What the peer knows of it.
    ClusterHistoryReply,
    /// A step for the child of a split.
    SplitAsk,
    /// The state of that child.
    SplitReply,
    /// Requests a snapshot.
    SnapshotAsk,
    /// A snapshot begins.
    SnapshotOpen,
    /// A part of a snapshot.
    SnapshotChunk,
    /// A snapshot is complete.
    SnapshotEnd,
    /// Whether a snapshot was installed.
    SnapshotReply,
    /// Asks a replica to take over as leader.
    Transfer,
    /// Whether the replica will try.
    TransferReply,
    /// Client operations forwarded to the leader.
    Forward,
    /// Withdraws forwarded operations.
    ForwardCancel,
    /// The answers to forwarded operations.
    ForwardReplies,
    /// Requests the roster.
    RosterAsk,
    /// The roster.
    RosterReply,
    /// The boot records known to the node, and a request for those known to the peer.
    BootReportAsk,
    /// The boot records known to the peer.
    BootReportReply,
    /// Asks a node of a cluster being formed which nodes it has met.
    MeetAsk,
    /// The nodes that it has met.
    MeetReply,
    /// Asks for a newer map of the cluster.
    MapAsk,
    /// The map, if there is a newer one.
    MapReply,
    /// Asks to join the cluster.
    JoinAsk,
    /// Requests the node's status.
    PeerStatusAsk,
    /// The node's status.
    PeerStatus,
    /// Requests the node's health.
    HealthAsk,
    /// The node's health.
    Health,
    /// Requests the node's load.
    LoadAsk,
    /// The node's load.
    Load,
    /// The cluster that the node belongs to, and a request for the peer's.
    FoundingAsk,
    /// The cluster that the peer belongs to.
    FoundingReply,
    /// A question to the node's telemetry.
    TelemetryAsk,
    /// Its report.
    TelemetryReply,
    /// Asks where the node serves the HTTP API.
    HttpAsk,
    /// That address.
    HttpReply,
    /// A request about the routes of the cluster.
    RoutesAsk,
    /// Its result.
    RoutesReply,
    /// The request cannot be served.
    Refused,
}
