//! What travels: frames between clients and nodes, between nodes, between regions, and handshakes.
//!
//! An input that begins with 0 is, behind that byte, a stream of frames as a socket brings it: its
//! checksums are checked. Any other first byte is the kind of a frame, and the rest its body: a
//! fuzzer need not find a checksum to reach the messages. A target fails when a message
//! that was taken is not the same after another round.

use bytes::{Bytes, BytesMut};
use hapax_wire::client::{Error, Hello, ToClient, ToServer, Welcome};
use hapax_wire::limits::{CLIENT_FRAME_BYTES, HANDSHAKE_BYTES, HEADER_BYTES, PEER_FRAME_BYTES};
use hapax_wire::peer::{PeerBody, PeerFrame, PeerHello, PeerWelcome};
use hapax_wire::region::{RegionHello, RegionRequest, RegionResponse};
use hapax_wire::{Decoder, EncodeFault, Frame, FrameFault, Message, MessageFault, Versions};
use std::fmt::Debug;

/// The form of the frames that are written today.
const FORM: u8 = 1;

/// Frames between a client and a node, both ways.
pub(super) fn client_frame(input: &[u8]) -> usize {
    let frames = frames(input, CLIENT_FRAME_BYTES);
    frames.iter().map(|frame| to_server(frame) + to_client(frame)).sum()
}

/// Frames between nodes, of one cluster or of two regions.
pub(super) fn peer_frame(input: &[u8]) -> usize {
    frames(input, PEER_FRAME_BYTES).iter().map(|frame| peer(frame) + region(frame)).sum()
}

/// The first frames of any connection.
pub(super) fn handshake(input: &[u8]) -> usize {
    let mut taken = 0;
    for frame in &frames(input, HANDSHAKE_BYTES) {
        let hello = Hello::take(frame).inspect(|hello| agree(hello.versions));
        let peer_hello = PeerHello::take(frame).inspect(|hello| agree(hello.versions));
        taken += again(hello, Hello::take, |message, out| message.put(out));
        taken += again(peer_hello, PeerHello::take, |message, out| message.put(out));
        taken += again(Welcome::take(frame), Welcome::take, |message, out| message.put(out));
        taken += again(PeerWelcome::take(frame), PeerWelcome::take, |message, out| message.put(out));
        taken += again(RegionHello::take(frame), RegionHello::take, |message, out| message.put(out));
        taken += again(Error::take(frame), Error::take, |message, out| message.put(out));
    }
    taken
}

fn to_server(frame: &Frame) -> usize {
    let taken = ToServer::take(frame);
    if let Ok(ToServer::Calls(calls)) = &taken
        && !calls.malformed.is_empty()
    {
        // Only ever received: it cannot be sent again.
        assert!(calls.malformed.iter().all(|call| call.refusal.definite && call.refusal.field.is_some()));
        return 0;
    }
    again(taken, ToServer::take, |message, out| message.put(out))
}

fn to_client(frame: &Frame) -> usize {
    again(ToClient::take(frame), ToClient::take, |message, out| message.put(out))
}

fn peer(frame: &Frame) -> usize {
    let taken = PeerFrame::take(frame);
    if let Err(fault) = &taken
        && frame.body.len() >= 8
    {
        assert!(fault.id().is_some(), "a peer's request could not be answered");
    }
    if let Ok(PeerFrame { body: PeerBody::Forward(forward), .. }) = &taken
        && !forward.malformed.is_empty()
    {
        return 0;
    }
    again(taken, PeerFrame::take, |message, out| message.put(out))
}

fn region(frame: &Frame) -> usize {
    again(RegionRequest::take(frame), RegionRequest::take, |message, out| message.put(out))
        + again(RegionResponse::take(frame), RegionResponse::take, |message, out| message.put(out))
}

/// Two sides agree on a version that both speak, or on none, whoever asks.
fn agree(versions: Versions) {
    let agreed = Versions::SPOKEN.agree(versions);
    assert_eq!(agreed.as_ref().ok(), versions.agree(Versions::SPOKEN).as_ref().ok());
    assert!(agreed.is_ok_and(|version| versions.contains(version)) || agree_on_none(versions));
}

fn agree_on_none(versions: Versions) -> bool {
    !(0..=u16::MAX).any(|version| versions.contains(version) && Versions::SPOKEN.contains(version))
}

/// Sends what was taken once more and takes it again. Returns 1 for a message, 0 for a fault.
fn again<T: PartialEq + Debug>(
    taken: Result<T, MessageFault>,
    take: impl Fn(&Frame) -> Result<T, MessageFault>,
    put: impl Fn(&T, &mut BytesMut) -> Result<(), EncodeFault>,
) -> usize {
    let message = match taken {
        Ok(message) => message,
        Err(fault) => {
            assert!(fault.refusal().definite);
            return 0;
        }
    };
    let mut out = BytesMut::new();
    match put(&message, &mut out) {
        Ok(()) => {}
        // The body of an input is not held against a frame's limit.
        Err(EncodeFault::TooLarge { .. }) => return 0,
        Err(fault) => panic!("taken, but cannot be put: {fault}"),
    }
    let mut decoder = Decoder::new(PEER_FRAME_BYTES);
    decoder.push(&out);
    let frame = decoder.poll().expect("our own frame").expect("a whole frame");
    assert_eq!(take(&frame).expect("our own message"), message);
    1
}

/// The frames of an input.
fn frames(input: &[u8], limit_bytes: usize) -> Vec<Frame> {
    match input.split_first() {
        None => Vec::new(),
        Some((0, stream)) => {
            let whole = decode(stream, stream.len().max(1), limit_bytes);
            let bytewise = decode(stream, 1, limit_bytes);
            assert_eq!(whole, bytewise, "what a stream means depends on how it was cut");
            whole.0
        }
        Some((kind, body)) => vec![Frame { kind: *kind, body: Bytes::copy_from_slice(body) }],
    }
}

/// Makes a stream's headers fit what stands behind them; a body without a stream has none.
pub(super) fn repair(input: &mut [u8]) {
    if input.first() != Some(&0) {
        return;
    }
    let mut rest = &mut input[1..];
    while let Some((header, behind)) = rest.split_first_chunk_mut::<HEADER_BYTES>() {
        let announced = u32::from_le_bytes([header[0], header[1], header[2], header[3]]) as usize;
        let length = announced.min(behind.len());
        header[..4].copy_from_slice(&u32::try_from(length).unwrap().to_le_bytes());
        header[5] = FORM;
        let check = crc32c::crc32c(&header[..6]).to_le_bytes();
        header[6..8].copy_from_slice(&check[..2]);
        let (body, next) = behind.split_at_mut(length);
        let sum = crc32c::crc32c_append(crc32c::crc32c(&header[..8]), body);
        header[8..].copy_from_slice(&sum.to_le_bytes());
        rest = next;
    }
}

/// The frames of a stream that comes in pieces of `piece_bytes`, and how it ends.
fn decode(stream: &[u8], piece_bytes: usize, limit_bytes: usize) -> (Vec<Frame>, Option<FrameFault>, bool) {
    let mut decoder = Decoder::new(limit_bytes);
    let mut frames = Vec::new();
    for piece in stream.chunks(piece_bytes) {
        decoder.buffer().extend_from_slice(piece);
        loop {
            match decoder.poll() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(fault) => return (frames, Some(fault), false),
            }
        }
    }
    (frames, None, decoder.is_midway())
}
