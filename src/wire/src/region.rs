//! Messages between regions.
//!
//! Both sides begin with a [`RegionHello`]; then the side that dialled sends requests, and the other one responses. Every
//! request about a route, and every reply that acts on one, carries the sender's generation. The tags are frozen.

use crate::cluster::ClusterId;
use crate::codec::fields;
use crate::limits::NAME_BYTES;
use crate::map::PackedPolicies;
use crate::message::message;
use crate::version::Versions;
use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use hapax_core::cluster_history::Remembered;
use hapax_core::regions::{Extension, Gap, Prefix, Route, Vote};
use hapax_core::split::Slice;
use hapax_core::{Address, Answer, LogTime, Principal, Record, Refusal, Request, Token, WallTime, tagged};

/// The first message of both sides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionHello {
    /// The versions that the node speaks with regions.
    pub versions: Versions,
    /// Its region.
    pub region: String,
    /// Its cluster.
    pub cluster: ClusterId,
}
fields!(RegionHello { versions, region: NAME_BYTES, cluster });
message!(RegionHello, REGION_HELLO, HANDSHAKE_BYTES);

/// A request with its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionRequest {
    /// Unique on its connection.
    pub id: u64,
    /// The request.
    pub body: RequestBody,
}
message!(RegionRequest, REGION_REQUEST, PEER_FRAME_BYTES, id, body);

/// A reply with the id of its request. Calls get as many as it takes to answer each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionResponse {
    /// The id of the request.
    pub id: u64,
    /// The reply.
    pub reply: RegionReply,
}
message!(RegionResponse, REGION_RESPONSE, PEER_FRAME_BYTES, id, reply);

/// What a request is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestBody {
    /// Whether the connection is alive: `Done`.
    Ping,
    /// The callers of these calls, by their positions in the request with this id, have gone. It has no reply.
    Cancel(Vec<u32>),
    /// A route.
    Route(Box<RouteRequest>),
    /// What the region is like under this prefix: `Described`. From version 5.
    Describe(Prefix),
    /// Which routes name the sender as a member: `Routes`. From version 5.
    Routes,
}
tagged!(RequestBody {
    1 => Ping, 2 => Cancel(Vec<u32>), 3 => Route(Box<RouteRequest>), 4 => Describe(Prefix), 5 => Routes,
});

/// A request about one route.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RouteRequest {
    /// The route's id.
    pub route: u64,
    /// Its prefix.
    pub prefix: Prefix,
    /// The highest generation that the sender has seen.
    pub generation: u64,
    /// The request.
    pub ask: RegionAsk,
}

/// What one region asks of another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionAsk {
    /// To become a member of a new route: `Voted`.
    Join(Join),
    /// To leave the route, which its home removes: `Done`.
    Leave,
    /// To promise the generation, and to accept the extension if there is one: `Voted` or `VotedAfterStart`.
    Vote(Ballot),
    /// To become home by a handover: `Done` once it is.
    TakeOver,
    /// For the next batch of a feed: `Batch` or `Feeds`.
    Pull(Pull),
    /// To serve calls: `Answers`.
    Calls(Vec<RegionCall>),
}
tagged!(RegionAsk {
    1 => Join(Join), 2 => Leave, 3 => Vote(Ballot), 4 => TakeOver, 5 => Pull(Pull), 6 => Calls(Vec<RegionCall>),
});

/// What another region replies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionReply {
    /// It is done.
    Done,
    /// Its report, after it has stored what was asked.
    Voted(Report),
    /// The next batch.
    Batch(FeedBatch),
    /// Answers to calls, by position.
    Answers(Vec<(u32, Answer)>),
    /// It refuses.
    Refused(Refusal),
    /// What it is like.
    Described(Box<Description>),
    /// The routes that name the sender.
    Routes(Memberships),
    /// As `Voted`, from a member that may have forgotten votes at a start at this time. From version 5.
    VotedAfterStart((Report, WallTime)),
    /// The shard has another slice: these feeds replace all that they overlap. From version 5.
    Feeds(Vec<Cursor>),
}
tagged!(RegionReply {
    1 => Done, 2 => Voted(Report), 3 => Batch(FeedBatch), 4 => Answers(Vec<(u32, Answer)>), 5 => Refused(Refusal),
    6 => Described(Box<Description>), 7 => Routes(Memberships), 8 => VotedAfterStart((Report, WallTime)),
    9 => Feeds(Vec<Cursor>),
});

/// The routes of a region that name another one as a member.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Memberships {
    /// Those that it has.
    pub present: Vec<Prefix>,
    /// Those that it has removed, and whose records it has kept.
    pub former: Vec<Prefix>,
}

/// What any node of a region can say about it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Description {
    /// The newest command format that all its nodes support.
    pub format: u8,
    /// Its policies under the prefix; `None` if they are too many to send.
    pub policies: Option<PackedPolicies>,
    /// For how long it remembers the keys under the prefix, and did so earlier.
    pub remembered: Remembered,
}

/// A new route.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Join {
    /// The route.
    pub route: Route,
    /// Its first extension.
    pub extension: Extension,
    /// The lasting gaps over its tenants; none for the witness.
    pub lasting_gaps: Vec<(Prefix, Gap)>,
}

/// A request for a vote.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Ballot {
    /// The extension to accept.
    pub extension: Option<Extension>,
    /// The sender's report.
    pub report: Report,
}

/// What a member says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Report {
    /// Its stored vote.
    pub vote: Vote,
    /// Its wall clock.
    pub time: WallTime,
    /// Whether it is home in the generation that it has promised.
    pub is_home: bool,
    /// Whether it is a candidate that serves at the end, drained or not; or a home that may lack something unknown to it.
    pub is_failing_over: bool,
    /// The number of data shards that it was founded with.
    pub shards: u32,
    /// The highest generation of the other region of which it has every change. From a witness: 0, or the generation whose
    /// `policies` it passes on.
    pub drained: u64,
    /// How far its copy is behind, ms; `None` while it has no whole copy.
    pub lag_ms: Option<u64>,
    /// A checksum of its policies under the prefix, or of those that it passes on.
    pub policies: u32,
}

/// A request for the changes of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Pull {
    /// The shard, in the region that is asked.
    pub shard: u32,
    /// Where the last batch ended.
    pub cursor: Cursor,
    /// The seal that the sender knows. A later one is sent without delay.
    pub sealed: u64,
    /// Whether the batch may be a page of a scan. Otherwise only the cursor of that scan comes back.
    ///
    /// With a cursor that has no scan, the sender waits for a record of the batch to be merged. The leftovers of a split never
    /// are, so scans must replace them.
    pub may_scan: bool,
}

/// How far a feed has come. The default is its beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cursor {
    /// When the source shard was last recovered or restored; its indexes mean nothing across that.
    pub seeded: WallTime,
    /// The log continues after this entry; 0 at the beginning.
    pub index: u64,
    /// And after this many commands of the next one.
    pub skip: u32,
    /// No change that is still missing has a position below this one.
    pub position: Token,
    /// Set while a scan comes before that log.
    pub scan: Option<Scan>,
    /// The term and the time of the entry at `index`: another history of the log has other ones. From command format 4.
    pub entry: Option<(u64, LogTime)>,
    /// The addresses that the feed is for; `None` for those that its shard was founded with. From version 5.
    pub slice: Option<Slice>,
}

/// In the byte that says whether a cursor has a scan: it has an entry.
const HAS_ENTRY: u8 = 2;
/// The same for a slice.
const HAS_SLICE: u8 = 4;

impl Encode for Cursor {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self { seeded, index, skip, position, scan, entry, slice } = self;
        let parts =
            u8::from(scan.is_some()) | entry.map_or(0, |_| HAS_ENTRY) | slice.map_or(0, |_| HAS_SLICE);
        (seeded, index, skip, position, parts).encode(encoder)?;
        scan.iter().try_for_each(|scan| scan.encode(encoder))?;
        entry.iter().try_for_each(|entry| entry.encode(encoder))?;
        slice.iter().try_for_each(|slice| slice.encode(encoder))
    }
}

impl<C> Decode<C> for Cursor {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (seeded, index, skip, position, parts): (_, _, _, _, u8) = Decode::decode(decoder)?;
        if parts > (1 | HAS_ENTRY | HAS_SLICE) {
            return Err(DecodeError::Other("scan"));
        }
        let scan = (parts & 1 != 0).then(|| Decode::decode(decoder)).transpose()?;
        let entry = (parts & HAS_ENTRY != 0).then(|| Decode::decode(decoder)).transpose()?;
        let slice = (parts & HAS_SLICE != 0).then(|| Decode::decode(decoder)).transpose()?;
        Ok(Self { seeded, index, skip, position, scan, entry, slice })
    }
}

bincode::impl_borrow_decode!(Cursor);

/// How far a scan has come.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Scan {
    /// It continues after this address.
    pub after: Option<Address>,
    /// The cursor's position once it has ended.
    pub position: Token,
}

/// The next part of a feed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FeedBatch {
    /// The highest generation that the source has seen.
    pub generation: u64,
    /// Current records and tombstones.
    pub records: Vec<(Address, Record)>,
    /// Where the next batch begins.
    pub next: Cursor,
    /// Set if nothing is left to send.
    pub end: Option<FeedEnd>,
}

/// What the receiver has once it has committed a batch after which nothing was left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct FeedEnd {
    /// Everything that was acknowledged before the request had waited this long at the source, ms. The receiver
    /// counts from when it asked, so its lag does not depend on the other region's clock.
    pub held_ms: u64,
    /// Every change of this generation and the earlier ones.
    pub sealed: u64,
}

/// A client's call, forwarded by the standby.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RegionCall {
    /// The client, as the standby has authenticated it.
    pub principal: Principal,
    /// How long it still waits, ms.
    pub deadline_ms: u32,
    /// The request.
    pub request: Request,
    /// Its trace parent, as text.
    pub trace: Option<String>,
}
