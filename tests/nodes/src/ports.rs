//! Blocks of ports that nobody else takes.
//!
//! A node's ports are in every node's configuration, so they must be known before it binds them,
//! and must still be free when it is started again. They come from below the range that the system
//! hands out to outgoing connections. The UDP port with a block's first number is its lock: unlike a
//! file, it also holds for tests with another `TMPDIR`, and it goes with its process, however that ends.

use anyhow::{Result, bail};
use std::net::{Ipv4Addr, TcpListener, UdpSocket};

/// Ports in a block: clients at 1–7, peers at 11–17, metrics at 21–27, the HTTP API at 31–37, as `hapax dev` lays them out;
/// other regions at 41–47.
pub const BLOCK: u16 = 48;
const FIRST: u16 = 10_000;
const BLOCKS: u16 = 208;

/// A block of ports, for as long as this lives.
#[derive(Debug)]
pub struct Ports {
    base: u16,
    _lock: UdpSocket,
}

impl Ports {
    /// Takes a free block.
    ///
    /// # Errors
    /// When there is none.
    pub fn take() -> Result<Self> {
        let begin = u16::try_from(std::process::id() % u32::from(BLOCKS)).unwrap_or_default();
        for step in 0..BLOCKS {
            let base = FIRST + (begin + step) % BLOCKS * BLOCK;
            if let Ok(lock) = UdpSocket::bind((Ipv4Addr::LOCALHOST, base))
                && (base..base + BLOCK).all(is_free)
            {
                return Ok(Self { base, _lock: lock });
            }
        }
        bail!("no block of {BLOCK} ports is free between {FIRST} and {}", FIRST + BLOCKS * BLOCK)
    }

    /// The port that the others are counted from; as `--base-port` of `hapax dev`.
    #[must_use]
    pub fn base(&self) -> u16 {
        self.base
    }
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}
