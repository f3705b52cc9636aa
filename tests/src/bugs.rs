//! Deliberate bugs: a check that never failed proves little, so the tests must catch well-known mistakes.
//!
//! `tests/bugs/NAME.patch` puts one mistake into the product, where `has_bug("NAME")` holds. Its first line says what
//! goes wrong, the second which test catches it. The product has neither the mistakes nor [`switch`]: [`copy`] puts
//! all of them into a copy of the tree, so that one build serves for all.

pub mod switch;

use anyhow::{Context as _, Result, ensure};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The top level of the repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Files and folders that are no part of a tree, wherever they are.
const FOREIGN: [&str; 4] = [".git", "hapax-dev", "node_modules", "target"];

/// What `hapax-core` has in front of its first module where there are bugs.
const SWITCH: &str = r#"
#[path = "../../../tests/src/bugs/switch.rs"]
pub mod switch;
pub use switch::has_bug;
pub mod access;"#;

/// The files of a tree, by their path from its top level.
pub type Tree = BTreeMap<PathBuf, Vec<u8>>;

/// A deliberate bug.
#[derive(Clone, Debug)]
pub struct Bug {
    /// By which it is chosen.
    pub name: String,
    /// Package and target of the test that catches it, as in `hapax-core/it`.
    pub suite: String,
    /// The full name of that test.
    pub test: String,
    /// What puts it into the product.
    pub patch: String,
}

impl Bug {
    /// All of them, by name.
    ///
    /// # Errors
    /// When a patch cannot be read, or does not name its test.
    pub fn all() -> Result<Vec<Self>> {
        let files = read(&Path::new(ROOT).join("tests/bugs"))?;
        files.into_iter().map(|(path, text)| Self::parse(&path, text)).collect()
    }

    fn parse(path: &Path, text: Vec<u8>) -> Result<Self> {
        let name = path.with_extension("").display().to_string();
        let patch = String::from_utf8(text)?;
        let caught_by =
            patch.lines().nth(1).and_then(|line| line.strip_prefix("Caught by: ")?.split_once(' '));
        let (suite, test) = caught_by.with_context(|| format!("{name} does not say what catches it"))?;
        Ok(Self { name, suite: suite.to_owned(), test: test.to_owned(), patch })
    }

    /// Puts the bug into a tree. Its place is found by the lines around it, whatever their numbers are.
    ///
    /// # Errors
    /// When these lines are not there exactly once.
    pub fn add_to(&self, tree: &mut Tree) -> Result<()> {
        for file in self.patch.split("\n--- a/").skip(1) {
            let (path, hunks) = file.split_once('\n').context("it ends with a file's name")?;
            for hunk in hunks.split("\n@@ ").skip(1) {
                let side = |sign: char| {
                    let lines = hunk.lines().skip(1).filter(|line| line.starts_with([' ', sign]));
                    lines.map(|line| format!("\n{}", &line[1..])).collect::<String>() + "\n"
                };
                replace(tree, path, &side('-'), &side('+')).with_context(|| self.name.clone())?;
            }
        }
        Ok(())
    }
}

fn replace(tree: &mut Tree, path: &str, old: &str, new: &str) -> Result<()> {
    let bytes = tree.get_mut(Path::new(path)).with_context(|| format!("there is no {path}"))?;
    let text = std::str::from_utf8(bytes)?;
    ensure!(text.matches(old).count() == 1, "{path} does not have these lines exactly once:{old}");
    *bytes = text.replacen(old, new, 1).into_bytes();
    Ok(())
}

/// The present tree.
///
/// # Errors
/// When it cannot be read.
pub fn tree() -> Result<Tree> {
    read(Path::new(ROOT))
}

/// Renews the tree with all these bugs in `target/bugs`, and returns its folder. Files that stay as they are
/// are not touched, so that cargo builds again only what it must.
///
/// # Errors
/// When a bug does not fit, or the copy cannot be written.
pub fn copy(bugs: &[Bug]) -> Result<PathBuf> {
    let mut tree = tree()?;
    bugs.iter().try_for_each(|bug| bug.add_to(&mut tree))?;
    replace(&mut tree, "src/core/src/lib.rs", "\npub mod access;", SWITCH)?;
    // Both trees share a target folder: what they depend on is built once. Their own crates differ by the version.
    tree.insert(".cargo/config.toml".into(), b"[build]\ntarget-dir = \"..\"\n".to_vec());
    // Build metadata makes it another one, which the dependencies between them still accept.
    let version = concat!("\nversion = \"", env!("CARGO_PKG_VERSION"));
    replace(&mut tree, "Cargo.toml", version, &format!("{version}+bugs"))?;

    let folder = Path::new(ROOT).join("target/bugs");
    fs::create_dir_all(&folder)?;
    let there = read(&folder)?;
    for path in there.keys().filter(|path| !tree.contains_key(*path)) {
        fs::remove_file(folder.join(path))?;
    }
    for (path, bytes) in tree.iter().filter(|(path, bytes)| there.get(*path) != Some(*bytes)) {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().context("it is in the folder")?)?;
        fs::write(path, bytes)?;
    }
    Ok(folder)
}

fn read(top: &Path) -> Result<Tree> {
    let (mut tree, mut folders) = (Tree::new(), vec![top.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).with_context(|| folder.display().to_string())? {
            let (path, name) = entry.map(|entry| (entry.path(), entry.file_name()))?;
            if FOREIGN.iter().any(|foreign| name == *foreign) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else {
                tree.insert(path.strip_prefix(top)?.to_owned(), fs::read(&path)?);
            }
        }
    }
    Ok(tree)
}
