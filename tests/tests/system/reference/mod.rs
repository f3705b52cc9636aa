//! The generated pages of `docs/reference`: each is made from the product, and must equal the page that is checked in.
//! `UPDATE_GOLDEN=1` rewrites them.

mod cli;
mod config;
mod declarations;
mod metrics;

use std::path::PathBuf;

const UPDATE: &str = "UPDATE_GOLDEN=1 cargo test --workspace --test system reference::";

/// A path from the top level of the repository.
fn path(from_top: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..").join(from_top)
}

fn read(from_top: &str) -> String {
    std::fs::read_to_string(path(from_top)).expect(from_top)
}

/// Fails at the first line in which the page differs from `text`.
fn assert_page(name: &str, text: &str) {
    let file = path(&format!("docs/reference/{name}"));
    let made = format!("<!-- Generated; do not edit. To rewrite it: {UPDATE} -->\n{text}");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&file, &made).expect("the page can be written");
    }
    let kept = std::fs::read_to_string(&file).unwrap_or_default();
    let first = kept.lines().zip(made.lines()).find(|(kept, made)| kept != made);
    assert!(kept == made, "docs/reference/{name} is out of date; run {UPDATE}\n(page, product): {first:#?}");
}

/// A Markdown table.
fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    for row in rows {
        let cells = row.map(|cell| cell.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|"));
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text
}

/// Each of the words as code, in a list.
fn codes(words: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    words.into_iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}
