//! `hapax completions`: a script that completes commands and flags in a shell.

use crate::exit::Exit;
use crate::render::Screen;
use clap::Args;
use clap_complete::Shell;

/// Print a script that completes commands and flags in a shell
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  source <(hapax completions bash)
  hapax completions fish | source")]
pub(super) struct CompletionsArgs {
    /// Write the script for this shell
    shell: Shell,
}

impl CompletionsArgs {
    /// Prints the script.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut super::definition(), "hapax", &mut script);
        screen.out(&script)?;
        Ok(Exit::Ok)
    }
}
