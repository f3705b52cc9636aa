//! Waits until a stream can be read or written.

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::io;
use std::os::fd::AsFd;

/// The events of a stream; none if the timeout has passed. The kernel never restarts `poll` after a signal, and the end of a
/// child process sends one. The timeout begins again then.
pub(super) fn wait(stream: impl AsFd, wanted: PollFlags, timeout: PollTimeout) -> io::Result<PollFlags> {
    let mut polled = [PollFd::new(stream.as_fd(), wanted)];
    loop {
        match poll(&mut polled, timeout) {
            Ok(_) => return Ok(polled[0].revents().unwrap_or(PollFlags::empty())),
            Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::pthread::pthread_kill;
    use nix::sys::signal::Signal;
    use std::os::unix::thread::JoinHandleExt as _;
    use tokio::signal::unix::{SignalKind, signal};

    #[tokio::test]
    async fn a_signal_does_not_end_the_wait() {
        let _handler = signal(SignalKind::child()).unwrap();
        let (read, write) = io::pipe().unwrap();
        let waiting = std::thread::spawn(move || wait(&read, PollFlags::POLLIN, PollTimeout::NONE));

        for _ in 0..1_000 {
            pthread_kill(waiting.as_pthread_t(), Signal::SIGCHLD).unwrap();
            std::thread::yield_now();
        }
        drop(write);

        assert_eq!(waiting.join().unwrap().unwrap(), PollFlags::POLLHUP);
    }
}
