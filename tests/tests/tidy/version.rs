//! One version number: every package, deployment and installation step names the workspace's.

use crate::{all_keep, root};
use std::fs;

/// Files, and the text that stands before the version in each.
const MENTIONS: [(&str, &[&str]); 17] = [
    (
        "Cargo.toml",
        &[
            "src/core\", version = \"",
            "src/wire\", version = \"",
            "src/tls\", version = \"",
            "src/client\", version = \"",
        ],
    ),
    ("src/sdk/python/pyproject.toml", &["\nversion = \""]),
    ("src/sdk/typescript/package.json", &["\"version\": \""]),
    ("src/sdk/go/tasks", &["\nversion="]),
    ("src/sdk/go/README.md", &["hapax-go-", "hapax@v"]),
    ("docs/install.md", &["third_party/hapax-go-", "xzf hapax-goproxy-", "hapax@v"]),
    ("src/sdk/java/pom.xml", &["\n  <version>"]),
    ("src/sdk/java/starter/pom.xml", &["\n  <version>"]),
    ("src/sdk/java/starter/example/pom.xml", &["hapax-maven-", "\n      <version>"]),
    ("docs/guides/spring.md", &["hapax-maven-", "<version>"]),
    ("docs/install.md", &["`hapax-client-", "hapax-client:"]),
    ("deploy/helm/Chart.yaml", &["\nversion: ", "\nappVersion: "]),
    ("deploy/compose/compose.yaml", &["localhost/hapax:"]),
    ("deploy/compose/regions/compose.yaml", &["localhost/hapax:"]),
    (
        "docs/install.md",
        &["/hapax:", "DIR/hapax-", "./hapax-", "hapax-chart-", "hapax-client = \"", "vendor/hapax-core-"],
    ),
    ("docs/operating/kubernetes.md", &["hapax-chart-"]),
    ("CHANGELOG.md", &["upgrade.\n\n## "]),
];

#[test]
fn all_packages_have_one_version() {
    let mut breaches = Vec::new();
    for (path, beginnings) in MENTIONS {
        let text = fs::read_to_string(root().join(path)).unwrap();
        for before in beginnings {
            if !text.contains(before)
                || text.split(before).skip(1).any(|rest| !rest.starts_with(env!("CARGO_PKG_VERSION")))
            {
                breaches.push(format!("{path}: after {before:?}"));
            }
        }
    }
    all_keep("all packages and their pages have the workspace's version", &breaches);
}
