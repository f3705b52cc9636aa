//! The protocol between clients and nodes, and between nodes: messages, their encoding, their limits, and the frames
//! that carry them.
//!
//! This is a pure codec: bytes in, messages out, and vice versa. It uses no socket, timer or async runtime, so the same
//! code runs over TCP, in the simulator and in the fuzzers.
//!
//! | module | contains |
//! |---|---|
//! | [`frame`] | the frame format: header, checksum, the incremental [`Decoder`] |
//! | [`message`] | the conversion between messages and frames |
//! | [`client`] | the protocol between clients and nodes |
//! | [`peer`] | the protocol between nodes |
//! | [`status`] | a node's status, for both |
//! | [`map`], [`ids`] | the nodes of a cluster, and where the replicas of its shards should be |
//! | [`founding`] | which cluster of a cluster id a node belongs to |
//! | [`kind`] | the frozen number of every message |
//! | [`version`] | protocol versions and their negotiation |
//! | [`limits`] | all limits |
//!
//! **Reading** costs one copy from the socket into the decoder's buffer. A frame's body is a shared slice of that
//! buffer; log entries and snapshot chunks are slices of the body, and only the small parts of a message are copied.
//! **Writing** appends to the caller's buffer, so any number of frames can be sent with one write.
//!
//! **Hostile input**: a length is checked before anything is allocated for it, memory grows only with the bytes that
//! really arrived, lists and texts have limits, and no input causes a panic.
//!
//! ```
//! use hapax_wire::client::{Ping, ToServer};
//! use hapax_wire::{Decoder, Message, limits};
//!
//! // The sender appends any number of frames, then writes the buffer once.
//! let mut out = bytes::BytesMut::new();
//! Ping { nonce: 1 }.put(&mut out)?;
//! Ping { nonce: 2 }.put(&mut out)?;
//!
//! // The receiver reads into `decoder.buffer()` and polls until no complete frame is left.
//! let mut decoder = Decoder::new(limits::CLIENT_FRAME_BYTES);
//! decoder.buffer().extend_from_slice(&out);
//! while let Some(frame) = decoder.poll()? {
//!     assert!(matches!(ToServer::take(&frame)?, ToServer::Ping(_)));
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod codec;
mod position;
mod roster;

pub mod client;
pub mod cluster;
pub mod fault;
pub mod founding;
pub mod frame;
pub mod ids;
pub mod kind;
pub mod limits;
pub mod map;
pub mod message;
pub mod peer;
pub mod region;
pub mod status;
pub mod version;

pub use cluster::ClusterId;
pub use fault::{EncodeFault, FrameFault, MessageFault};
pub use frame::{Decoder, Frame};
pub use message::Message;
pub use version::Versions;
