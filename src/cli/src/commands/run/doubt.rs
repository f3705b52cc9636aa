//! Handling of a command that may have had a part of its effect.
//!
//! Contract: the cluster is notified immediately, so that the key is in doubt before this process exits, not only when
//! its lease ends. The user then sees what happened, and the commands that resolve it. If the cluster cannot be
//! reached, the mark has the same effect at the end of the lease, and the user sees when that is.

use super::Run;
use super::lease::Lease;
use super::signals::Signals;
use crate::render::utc;
use hapax_client::ReleaseReply;
use hapax_core::reply::Granted;
use hapax_core::request::ReleaseAsk;
use hapax_core::{LogTime, Reason, Token};

/// The cluster's reply to the notification.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Released {
    /// The key is in doubt.
    InDoubt,
    /// The token is fenced: the key was resolved or taken over meanwhile.
    MovedOn,
    /// No usable reply.
    Nothing(String),
}

impl Run<'_> {
    /// Puts the key in doubt, and reports that, with `what` as the reason. A run that may be repeated, and a shadow,
    /// leave nothing to resolve.
    pub(super) async fn leave_in_doubt(
        &self,
        what: &str,
        granted: &Granted,
        lease: &Lease,
        signals: &mut Signals,
    ) {
        if self.args.retry_on_failure || granted.token.is_none() {
            return self.say(what);
        }
        let released = tokio::select! {
            released = self.release_unknown(what, granted.token) => released,
            // A second signal ends the wait.
            signal = signals.end() => Released::Nothing(super::signals::name(signal.as_raw())),
        };
        let commands = self.to_resolve(granted.token, None);
        self.say(&match released {
            Released::InDoubt => format!("{what}; the key is in doubt until you decide:\n{commands}"),
            Released::MovedOn => format!("{what}; the key has changed since:\n  {}", self.to_look()),
            Released::Nothing(why) => format!(
                "{what}; the cluster did not confirm it ({why}): the key is in doubt when its lease ends, at {}; then decide:\n\
                 {commands}",
                utc(lease.deadline().0)
            ),
        });
    }

    async fn release_unknown(&self, why: &str, token: Token) -> Released {
        let address = self.args.target.address(self.globals);
        let release = ReleaseAsk { address, token, reason: Reason::new(why).ok() };
        match self.session.client().release_unknown(release).await.map(|replied| replied.reply) {
            Ok(ReleaseReply::Released) => Released::InDoubt,
            Ok(ReleaseReply::Fenced | ReleaseReply::Ignored) => Released::MovedOn,
            Err(error) => Released::Nothing(error.text().to_owned()),
        }
    }

    /// The commands that resolve a key in doubt.
    pub(super) fn to_resolve(&self, token: Token, since: Option<LogTime>) -> String {
        let since = since.map(|since| format!(" --since-ms {}", since.0)).unwrap_or_default();
        let command = |rest: &str| {
            self.args.target.command(self.globals, "resolve", &format!("--token {token} {rest}"))
        };
        format!(
            "  to run it again: {}\n  if it is done:   {}",
            command(&format!("--release --reason 'may run again'{since}")),
            command("--complete success --reason 'is done'")
        )
    }

    fn to_look(&self) -> String {
        self.args.target.command(self.globals, "get", "")
    }
}
