//! `hapax run` at a terminal: the command may read from it, Ctrl-C and Ctrl-Z do what they always do,
//! and the shell has the terminal back.

use anyhow::{Context as _, Result};
use hapax_tests::{Hapax, Spec, TestCluster, program, until};
use parking_lot::Mutex;
use std::io::{Read as _, Write as _};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(30);

/// An interactive shell at a terminal of its own, and somebody who types.
struct Terminal {
    session: Child,
    keys: ChildStdin,
    shown: Arc<Mutex<String>>,
}

impl Terminal {
    /// `$hapax` is the program.
    fn open(hapax: &Hapax) -> Result<Self> {
        let command = hapax.command(&[]);
        let mut session = Command::new("script");
        session.args(["--quiet", "--command", "PS1='ready> ' bash --norc --noprofile -i", "/dev/null"]);
        session.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        session.env("hapax", command.get_program()).env("TERM", "dumb");
        let mut session = session.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let keys = session.stdin.take().context("no keys")?;
        let mut screen = session.stdout.take().context("no screen")?;
        let shown = Arc::new(Mutex::new(String::new()));
        let seen = Arc::clone(&shown);
        tokio::task::spawn_blocking(move || {
            let mut buffer = [0; 4096];
            while let Ok(read @ 1..) = screen.read(&mut buffer) {
                seen.lock().push_str(&String::from_utf8_lossy(&buffer[..read]));
            }
        });
        Ok(Self { session, keys, shown })
    }

    fn press(&mut self, keys: &str) -> Result<()> {
        self.keys.write_all(keys.as_bytes())?;
        Ok(self.keys.flush()?)
    }

    /// Waits until `text` is shown, and forgets everything up to it.
    async fn shows(&mut self, text: &str) -> Result<()> {
        until(&format!("{text:?} on the terminal"), PATIENCE, async || {
            let mut shown = self.shown.lock();
            let end = shown.find(text).map(|at| at + text.len()).ok_or_else(|| shown.clone())?;
            shown.drain(..end);
            Ok(())
        })
        .await
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _gone = self.session.kill();
        let _reaped = self.session.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_at_a_terminal_is_read_to_stopped_and_interrupted_as_ever() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let mut terminal = Terminal::open(&cluster.command())?;
    terminal.shows("ready> ").await?;

    // What is typed goes to the command, and afterwards to the shell again.
    terminal.press(
        "$hapax run t.read k -- sh -c 'read word; echo \"got:$word\"'; read word; echo \"then:$word\"\n",
    )?;
    terminal.press("one\n")?;
    terminal.shows("got:one").await?;
    terminal.press("two\n")?;
    terminal.shows("then:two").await?;

    // Stopped for longer than its lease, it goes on under the longer one that it asked for.
    // Without `exec`, a stop could hit the child of a vfork, whose parent then never stops.
    terminal.press("$hapax run t.stop k --lease 1s -- sh -c 'echo begun:; exec sleep 600'\n")?;
    terminal.shows("begun:\r").await?;
    for _ in 0..3 {
        terminal.press("\x1a")?;
        terminal.shows("Stopped").await?;
        terminal.press("sleep 2; echo the shell is:$((1 + 1))\n")?;
        terminal.shows("is:2").await?;
        terminal.press("fg\n")?;
        terminal.shows("t.stop").await?;
    }
    terminal.press("\x03")?;
    terminal.shows("SIGINT").await?;
    terminal.press("echo status:$?\n")?;
    terminal.shows("status:130").await?;
    terminal.press("exit\n")?;
    cluster.finish()
}
