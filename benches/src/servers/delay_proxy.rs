//! A TCP proxy that delays bytes, as a long wire does.
//!
//! Contract: each direction passes its bytes on in order, no sooner than the delay after they arrived; bytes that are under
//! way do not hold up later ones. It has a thread of its own, so that the load's tasks do not add to the delay, and uses
//! timers of the kernel, because those of tokio round up to a millisecond.

use anyhow::Result;
use bytes::{Bytes, BytesMut};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::unix::pipe::Receiver;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

/// The most that is read at once.
const CHUNK_BYTES: usize = 64 * 1024;
/// The most chunks under way in one direction; then the sender waits.
const CHUNKS_MAX: usize = 1024;

/// A running one; it ends with all its connections when this is dropped.
#[derive(Debug)]
pub struct DelayProxy {
    addresses: Vec<SocketAddr>,
    _stop: oneshot::Sender<()>,
}

impl DelayProxy {
    /// Listens on a free port for each target.
    ///
    /// # Errors
    /// When the system has no ports or no thread.
    pub fn start(targets: &[String], delay: Duration) -> Result<Self> {
        let (mut addresses, mut listeners) = (Vec::new(), Vec::new());
        for target in targets {
            let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            listener.set_nonblocking(true)?;
            addresses.push(listener.local_addr()?);
            listeners.push((listener, target.clone()));
        }
        let (stop, stopped) = oneshot::channel();
        std::thread::Builder::new().name("delay-proxy".to_owned()).spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
            for (listener, target) in listeners {
                runtime.spawn(accept(listener, target, delay));
            }
            let _dropped = runtime.block_on(stopped);
            io::Result::Ok(())
        })?;
        Ok(Self { addresses, _stop: stop })
    }

    /// Where to connect instead of each target, in their order.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }
}

async fn accept(listener: std::net::TcpListener, target: String, delay: Duration) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    loop {
        tokio::spawn(relay(listener.accept().await?.0, target.clone(), delay));
    }
}

async fn relay(near: TcpStream, target: String, delay: Duration) -> io::Result<()> {
    let far = TcpStream::connect(target).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
    tokio::try_join!(carry(from_near, to_far, delay), carry(from_far, to_near, delay)).map(drop)
}

/// One direction, until its sender has closed it.
async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay: Duration) -> io::Result<()> {
    let (sender, mut under_way) = mpsc::channel::<(Instant, Bytes)>(CHUNKS_MAX);
    let read = async move {
        let mut buffer = BytesMut::with_capacity(CHUNK_BYTES);
        while from.read_buf(&mut buffer).await? > 0 {
            sender.send((Instant::now() + delay, buffer.split().freeze())).await.map_err(io::Error::other)?;
            if buffer.capacity() < CHUNK_BYTES / 4 {
                buffer.reserve(CHUNK_BYTES);
            }
        }
        Ok(())
    };
    let write = async move {
        let timer =
            timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
        // A timer is read like a pipe, which tokio can wait for without unsafe code.
        let mut timer = Receiver::from_owned_fd_unchecked(timer)?;
        while let Some((due, bytes)) = under_way.recv().await {
            wait_until(&mut timer, due).await?;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

async fn wait_until(timer: &mut Receiver, due: Instant) -> io::Result<()> {
    let left = due.saturating_duration_since(Instant::now());
    // A time of zero would disarm the timer.
    if left.is_zero() {
        return Ok(());
    }
    let it_value = Timespec::try_from(left).map_err(io::Error::other)?;
    timerfd_settime(
        &*timer,
        TimerfdTimerFlags::empty(),
        &Itimerspec { it_interval: Timespec::default(), it_value },
    )?;
    timer.read_u64().await.map(drop)
}
