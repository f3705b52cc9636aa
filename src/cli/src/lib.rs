//! The `hapax` program: its command line, and the development cluster.
//!
//! A module imports only those above it:
//!
//! | module | holds |
//! |---|---|
//! | [`exit`] | the exit statuses |
//! | `args` | the arguments that commands share |
//! | `render` | answers and errors, as text or JSON |
//! | `pki` | creates certificates |
//! | `probe` | asks a node or gateway whether it is alive, or ready |
//! | `init` | founds a cluster, once |
//! | `session`, `survey` | the connection of one command; what the surviving nodes have |
//! | `import` | from a file to records in the cluster |
//! | `dev` | a whole cluster on one machine |
//! | `commands` | one module for each command, named as it is typed |

mod args;
mod commands;
mod dev;
pub mod exit;
mod import;
mod init;
mod pki;
mod probe;
mod render;
mod session;
mod survey;

pub use commands::{definition, recover_all, run, run_in};
