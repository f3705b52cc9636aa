//! Builds the status page and the console from the files that they share.
//!
//! Contract: the browser may run a page's one script and one style sheet, and fetch from its origin; nothing else.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use std::sync::LazyLock;

/// The page of a node.
pub(crate) static STATUS: LazyLock<Page> =
    LazyLock::new(|| Page::new(include_str!("page/status.html"), "", &[include_str!("page/status.js")]));

/// A whole page, without data.
#[derive(Debug)]
pub struct Page {
    /// Its text.
    pub html: String,
    /// Its `Content-Security-Policy`.
    pub policy: String,
}

impl Page {
    /// Fills the empty `style` and `script` of a frame: with what is shared, and then with these.
    #[must_use]
    pub fn new(frame: &str, style: &str, scripts: &[&str]) -> Self {
        let style = [include_str!("page/look.css"), style].concat();
        let script =
            [include_str!("page/parts.js"), include_str!("page/balance.js"), &scripts.concat()].concat();
        let html = frame.replacen("<style>", &format!("<style>{style}"), 1).replacen(
            "<script>",
            &format!("<script>{script}"),
            1,
        );

        let digest = |content: &str| STANDARD.encode(Sha256::digest(content));
        let policy = format!(
            "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; connect-src 'self'; img-src data:; \
             base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
            digest(&script),
            digest(&style)
        );
        Self { html, policy }
    }
}
