//! The number of every message, the fifth byte of its frame. Released numbers are frozen and never reused. Clients and
//! peers use separate ranges, so that a connection to the wrong port is rejected at the first frame.

/// Client to node: introduces the client, with its supported versions.
pub const HELLO: u8 = 1;
/// Node to client: the handshake is done.
pub const WELCOME: u8 = 2;
/// Both directions, on client and peer connections: the reason for closing the connection.
pub const ERROR: u8 = 3;
/// Client to node: operations.
pub const CALLS: u8 = 4;
/// Node to client: the answer to one operation.
pub const ANSWER: u8 = 5;
/// Client to node: withdraws a call.
pub const CANCEL: u8 = 6;
/// Client to node: requests the shard table.
pub const TABLE_ASK: u8 = 7;
/// Node to client: the shard table.
pub const TABLE: u8 = 8;
/// Client to node: requests the node's status.
pub const STATUS_ASK: u8 = 9;
/// Node to client: the node's status.
pub const STATUS: u8 = 10;
/// Client to node: checks whether the connection is alive.
pub const PING: u8 = 11;
/// Node to client: the reply to a ping.
pub const PONG: u8 = 12;
/// Client to node: asks for the map of the cluster, or changes it.
pub const MAP_ASK_OF_CLIENT: u8 = 13;
/// Node to client: the map.
pub const MAP_IS: u8 = 14;
/// Client to node: a step of a backup or a recovery.
pub const ADMIN_ASK: u8 = 15;
/// Node to client: its result.
pub const ADMIN_ANSWER: u8 = 16;
/// Client to node: asks about the founding of the cluster, or orders it.
pub const INIT_ASK: u8 = 17;
/// Node to client: the reply.
pub const INIT_ANSWER: u8 = 18;
/// Client to node: a question about the whole cluster.
pub const INSPECT_ASK: u8 = 19;
/// Node to client: the report.
pub const INSPECT_ANSWER: u8 = 20;
/// Client to node: changes what the cluster's splits aim at.
pub const SHARDS_ASK: u8 = 21;
/// Node to client: the shards that splits have added.
pub const CHILD_TABLE: u8 = 22;

/// Peers: introduces the node, with its supported versions.
pub const PEER_HELLO: u8 = 64;
/// Peers: the handshake is done.
pub const PEER_WELCOME: u8 = 65;
/// Peers: log entries.
pub const APPEND: u8 = 66;
/// Peers: which of them the follower has.
pub const APPEND_REPLY: u8 = 67;
/// Peers: requests a vote.
pub const VOTE: u8 = 68;
/// Peers: the reply to a vote request.
pub const VOTE_REPLY: u8 = 69;
/// Peers: the heartbeats of all groups.
pub const BEATS: u8 = 70;
/// Peers: the groups' replies to heartbeats.
pub const BEAT_REPLIES: u8 = 71;
/// Peers: requests the wall clock time.
pub const CLOCK: u8 = 72;
/// Peers: the wall clock time.
pub const CLOCK_REPLY: u8 = 73;
/// Peers: a snapshot begins.
pub const SNAPSHOT_OPEN: u8 = 74;
/// Peers: a part of a snapshot.
pub const SNAPSHOT_CHUNK: u8 = 75;
/// Peers: a snapshot is complete.
pub const SNAPSHOT_END: u8 = 76;
/// Peers: whether the snapshot was installed.
pub const SNAPSHOT_REPLY: u8 = 77;
/// Peers: asks a replica to take over as leader.
pub const TRANSFER: u8 = 78;
/// Peers: whether the replica will try.
pub const TRANSFER_REPLY: u8 = 79;
/// Peers: client operations forwarded to the leader.
pub const FORWARD: u8 = 80;
/// Peers: the answers to forwarded operations.
pub const FORWARD_REPLIES: u8 = 81;
/// Peers: requests the roster of the cluster.
pub const ROSTER_ASK: u8 = 82;
/// Peers: the roster, if there is one.
pub const ROSTER_REPLY: u8 = 83;
/// Peers: requests the node's status.
pub const PEER_STATUS_ASK: u8 = 84;
/// Peers: the node's status.
pub const PEER_STATUS: u8 = 85;
/// Peers: the reply to an unsupported request, or one that cannot be served.
pub const REFUSED: u8 = 86;
/// Peers: requests a snapshot of a shard.
pub const SNAPSHOT_ASK: u8 = 87;
/// Peers: requests digests of applied state.
pub const DIGESTS_ASK: u8 = 88;
/// Peers: the digests.
pub const DIGESTS: u8 = 89;
/// Peers: requests the digest of a range of stored records.
pub const CONTENT_ASK: u8 = 180;
/// Peers: that digest.
pub const CONTENT_REPLY: u8 = 181;
/// Peers: where the node is, and a request for where the others are.
pub const SITES_ASK: u8 = 182;
/// Peers: where the peer and its connected peers are.
pub const SITES_REPLY: u8 = 183;
/// Peers: what the node knows of the cluster's past, and a request for what the peer knows.
pub const CLUSTER_HISTORY_ASK: u8 = 184;
/// Peers: what the peer knows of it.
pub const CLUSTER_HISTORY_REPLY: u8 = 185;
/// Peers: a step for the child of a split.
pub const SPLIT_ASK: u8 = 186;
/// Peers: the state of that child.
pub const SPLIT_REPLY: u8 = 187;
/// Peers: withdraws forwarded operations.
pub const FORWARD_CANCEL: u8 = 90;
/// Peers: asks whether replicas still follow the requesting leaders.
pub const FOLLOWS_ASK: u8 = 91;
/// Peers: which replicas still follow.
pub const FOLLOWS_REPLY: u8 = 92;
/// Peers: requests the node's health.
pub const HEALTH_ASK: u8 = 96;
/// Peers: the node's health.
pub const HEALTH: u8 = 97;
/// Peers: the boot records known to the node, and a request for those known to the peer.
pub const BOOT_REPORT_ASK: u8 = 98;
/// Peers: the boot records known to the peer.
pub const BOOT_REPORT_REPLY: u8 = 99;
/// Peers: asks a node of a cluster being formed which nodes it has met.
pub const MEET_ASK: u8 = 100;
/// Peers: the nodes that it has met, or the roster that was agreed on.
pub const MEET_REPLY: u8 = 101;
/// Peers: asks for a newer map of the cluster.
pub const MAP_ASK: u8 = 102;
/// Peers: the map, if there is a newer one.
pub const MAP_REPLY: u8 = 103;
/// Peers: asks to join the cluster.
pub const JOIN_ASK: u8 = 104;
/// Peers: requests the node's load.
pub const LOAD_ASK: u8 = 105;
/// Peers: the node's load.
pub const LOAD: u8 = 106;
/// Peers: the cluster that the node belongs to, and a request for the peer's.
pub const FOUNDING_ASK: u8 = 107;
/// Peers: the cluster that the peer belongs to.
pub const FOUNDING_REPLY: u8 = 108;
/// Peers: a question to the node's telemetry.
pub const TELEMETRY_ASK: u8 = 109;
/// Peers: its report.
pub const TELEMETRY_REPLY: u8 = 110;
/// Peers: asks where the node serves the HTTP API.
pub const HTTP_ASK: u8 = 111;
/// Peers: that address.
pub const HTTP_REPLY: u8 = 112;
/// Peers: a request about the routes of the cluster.
pub const ROUTES_ASK: u8 = 113;
/// Peers: its result.
pub const ROUTES_REPLY: u8 = 114;

/// Regions: introduces a node, with its region and its supported versions.
pub const REGION_HELLO: u8 = 200;
/// Regions: a request.
pub const REGION_REQUEST: u8 = 201;
/// Regions: a reply.
pub const REGION_RESPONSE: u8 = 202;
