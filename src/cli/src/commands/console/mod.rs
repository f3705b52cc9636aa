//! `hapax console`: a page on loopback, for claims in doubt, keys and tenants.
//!
//! Contract: it is a client like any other, with the user's own credentials, and stores nothing. A call of the page runs to its
//! end even if the browser hangs up.
//!
//! | module | does |
//! |---|---|
//! | `port` | serves the page, and lets in only the browser that has the link |
//! | `api` | the calls of the page |
//! | `item`, `query` | a doubt or a conflict; filter, order, totals and CSV |
//! | `inbox`, `checkpoints` | read them from the cluster |
//! | `key` | one key's record, answers and conflicts |
//! | `roles` | what the user may do |
//! | `verdict` | decides them |

mod api;
mod checkpoints;
mod inbox;
mod item;
mod key;
mod port;
mod query;
mod roles;
mod verdict;

use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::session::Session;
use clap::Args;
use futures_util::{StreamExt as _, stream};
use inbox::{Inboxes, SharedInbox};
use port::Port;
use serde_json::json;
use std::cell::RefCell;
use tokio::sync::{Mutex, mpsc};

/// The calls of the page that run at once.
const CALLS_MAX: usize = 16;

/// Open a page to settle claims in doubt, look up keys and see a tenant's balance
///
/// It serves on 127.0.0.1 until you stop it, and prints a link that lets one in. It acts with your own credentials, so your
/// roles apply and the audit log names you. It covers all tenants that you may see, whatever --tenant says.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax console
  hapax console --port 7480
      on another machine; reach it with `ssh -L 7480:127.0.0.1:7480 MACHINE`")]
pub(super) struct ConsoleArgs {
    /// Serve on this port; 0 takes a free one
    #[arg(long, value_name = "PORT", default_value_t = 0)]
    port: u16,
}

/// What the calls of the page share.
struct Console {
    session: Session,
    /// The options with which a command reaches this cluster.
    options: String,
    inboxes: RefCell<Inboxes>,
    to_read: mpsc::UnboundedSender<SharedInbox>,
    reading_checkpoints: Mutex<()>,
}

/// An error with its causes, in the page's words.
fn plain(error: &anyhow::Error) -> String {
    let text = |cause: &(dyn std::error::Error + 'static)| {
        cause
            .downcast_ref::<hapax_client::Error>()
            .map_or_else(|| cause.to_string(), |it| it.text().to_owned())
    };
    Vec::from_iter(error.chain().map(text)).join(": ").replace("key_hex: ", "the key: ")
}

impl ConsoleArgs {
    /// Serves until the user stops it.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let port = Port::open(self.port, hex::encode(session.nonce()?.as_bytes())).await?;
        let link = port.link();
        screen.show(&json!({ "link": link }), &format!("{link}\n"))?;
        screen.err("open this link in a browser, and keep it to yourself: it acts in your name until you press Ctrl-C\n")?;

        let (to_read, unread) = mpsc::unbounded_channel();
        let console = Console {
            session,
            options: globals.to_reach(),
            inboxes: RefCell::default(),
            to_read,
            reading_checkpoints: Mutex::default(),
        };
        let (calls, mut waiting) = mpsc::channel::<port::Call>(CALLS_MAX);
        let answering = stream::poll_fn(|cx| waiting.poll_recv(cx)).for_each_concurrent(CALLS_MAX, |call| {
            let console = &console;
            async move { drop(call.answer.send(Box::pin(console.answer(&call.body)).await)) }
        });
        tokio::select! {
            ended = port.serve(calls) => ended?,
            stopped = tokio::signal::ctrl_c() => stopped?,
            () = answering => {}
            () = Box::pin(console.keep_reading(unread)) => {}
        }
        Ok(Exit::Ok)
    }
}
