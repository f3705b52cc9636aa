//! The command line as a user runs it.

use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;

/// Enough for the backup of a large benchmark, and less than a phase of the checks may take.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(20);

/// For a tool that is its cluster's program too: whether this process is to act as `hapax`.
#[must_use]
pub fn is_called_by_cluster() -> bool {
    std::env::args_os().nth(1).is_some_and(|first| first == "server" || first == "init" || first == "gateway")
}

/// The `hapax` program with a cluster to talk to.
#[derive(Clone, Debug)]
pub struct Hapax {
    program: PathBuf,
    seeds: String,
    security_dir: Option<PathBuf>,
    variables: Vec<(String, String)>,
}

/// How a command ended and what it wrote.
#[derive(Clone, Debug)]
pub struct Ran {
    /// The exit status; -1 when a signal ended it.
    pub status: i32,
    /// Standard output.
    pub stdout: Vec<u8>,
    /// Standard error.
    pub stderr: String,
}

impl Ran {
    /// Standard output as text.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.stdout).into_owned()
    }

    /// Standard output as one JSON object.
    ///
    /// # Errors
    /// When it is not exactly that.
    pub fn json(&self) -> Result<Value> {
        let value: Value = serde_json::from_slice(&self.stdout)
            .with_context(|| format!("not JSON: {:?}; stderr: {}", self.text(), self.stderr))?;
        if !value.is_object() {
            bail!("not an object: {value}");
        }
        Ok(value)
    }

    /// A text field of the JSON.
    ///
    /// # Errors
    /// When there is none.
    pub fn field(&self, name: &str) -> Result<String> {
        let json = self.json()?;
        Ok(json[name].as_str().with_context(|| format!("no text field {name} in {json}"))?.to_owned())
    }
}

impl Hapax {
    /// For a cluster of these nodes.
    #[must_use]
    pub fn new(program: &Path, seeds: &str) -> Self {
        Self {
            program: program.to_owned(),
            seeds: seeds.to_owned(),
            security_dir: None,
            variables: Vec::new(),
        }
    }

    /// The same with a certificate.
    #[must_use]
    pub fn with_certificate(&self, dir: &Path) -> Self {
        Self { security_dir: Some(dir.to_owned()), ..self.clone() }
    }

    /// The same with this variable in its environment.
    #[must_use]
    pub fn with_variable(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.to_owned(), value.to_owned()));
        self
    }

    /// A command ready to run, with an environment of its own.
    #[must_use]
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        for (name, _) in std::env::vars_os() {
            if name.to_str().is_some_and(|name| name.starts_with("HAPAX_")) {
                command.env_remove(name);
            }
        }
        command.env("HAPAX_CLUSTER", &self.seeds).envs(self.variables.clone()).args(arguments);
        if let Some(dir) = &self.security_dir {
            command.env("HAPAX_SECURITY_DIR", dir);
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs a command to its end.
    ///
    /// # Errors
    /// When it cannot be run.
    pub async fn run(&self, arguments: &[&str]) -> Result<Ran> {
        run_to_end(self.command(arguments), None).await
    }

    /// Runs a command that must succeed.
    ///
    /// # Errors
    /// If it does not.
    pub async fn succeeds(&self, arguments: &[&str]) -> Result<Ran> {
        let ran = self.run(arguments).await?;
        anyhow::ensure!(ran.status == 0, "{arguments:?}: {}{}", ran.text(), ran.stderr);
        Ok(ran)
    }

    /// Runs a command that must fail, and print `why`.
    ///
    /// # Errors
    /// If it does not.
    pub async fn fails(&self, arguments: &[&str], why: &str) -> Result<()> {
        let ran = self.run(arguments).await?;
        let text = ran.text() + &ran.stderr;
        anyhow::ensure!(
            ran.status == 1 && text.contains(why),
            "{arguments:?}: status {}: {text}",
            ran.status
        );
        Ok(())
    }

    /// Runs a command with this standard input.
    ///
    /// # Errors
    /// When it cannot be run.
    pub async fn run_with(&self, input: &[u8], arguments: &[&str]) -> Result<Ran> {
        run_to_end(self.command(arguments), Some(input)).await
    }
}

/// Runs any command to its end, perhaps with a standard input.
///
/// # Errors
/// When it cannot be run, or is killed because it does not end.
pub async fn run_to_end(mut command: Command, input: Option<&[u8]>) -> Result<Ran> {
    let line = format!("{command:?}");
    command
        .stdin(input.map_or_else(Stdio::null, |_| Stdio::piped()))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let spawned = tokio::process::Command::from(command).kill_on_drop(true).spawn();
    let mut child = spawned.with_context(|| format!("cannot run {line}"))?;

    let stdin = child.stdin.take();
    let writing = async {
        if let Some((mut stdin, input)) = stdin.zip(input) {
            // A command that refuses its arguments does not read.
            let _unread = stdin.write_all(input).await;
        }
    };
    let ending = timeout(COMMAND_TIMEOUT, async { tokio::join!(writing, child.wait_with_output()).1 });
    Ok(ran(ending.await.with_context(|| format!("no end within {COMMAND_TIMEOUT:?}: {line}"))??))
}

fn ran(output: Output) -> Ran {
    Ran {
        status: output.status.code().unwrap_or(-1),
        stdout: output.stdout,
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
