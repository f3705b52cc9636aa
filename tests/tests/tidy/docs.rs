//! Docs say what is there: links lead somewhere; named paths, tests, messages and metrics exist; decisions are numbered.

use crate::source::{Source, files, rust};
use crate::{all_keep, root};
use std::collections::BTreeSet;
use std::fs;

/// The texts between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// The manual, and the pages outside of it.
fn pages() -> Vec<Source> {
    let mut pages = files(&["docs", "deploy", "tests", "src"], ".md");
    pages.retain(|page| !page.path.contains("/node_modules/"));
    for name in ["README.md", "CHANGELOG.md", "SECURITY.md"] {
        pages.push(Source { path: name.to_owned(), text: read(name) });
    }
    pages
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("the file is text")
}

/// A page without its blocks of code.
fn prose(text: &str) -> String {
    text.split("```").step_by(2).collect()
}

/// The anchors that the headings of a page get.
fn anchors(text: &str) -> Vec<String> {
    let anchor = |heading: &str| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.chars().filter(|c| c.is_alphanumeric() || ['-', '_'].contains(c)).collect()
    };
    prose(text).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn links_lead_somewhere() {
    let mut breaches = Vec::new();
    for page in pages() {
        for link in prose(&page.text).split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let own = root().join(&page.path);
            let path = if file.is_empty() { own } else { own.with_file_name(file) };
            let has_anchor =
                || fs::read_to_string(&path).is_ok_and(|text| anchors(&text).iter().any(|it| it == anchor));
            if !(file.contains("://") || path.exists() && (anchor.is_empty() || has_anchor())) {
                breaches.push(format!("{}: {link}", page.path));
            }
        }
    }
    all_keep("links in the docs lead to a page and a heading", &breaches);
}

#[test]
fn every_page_is_in_the_index() {
    let is_listed = |page: &Source| {
        let lists = |(index, _): (usize, &str)| {
            let (folder, name) = page.path.split_at(index + 1);
            let text = fs::read_to_string(root().join(folder).join("README.md")).unwrap_or_default();
            text.contains(&format!("]({name})"))
        };
        page.path == "docs/README.md" || page.path.match_indices('/').any(lists)
    };
    let unlisted = files(&["docs"], ".md").into_iter().filter(|page| !is_listed(page)).map(|page| page.path);
    all_keep("docs/README.md lists every page, or the index of its folder", &unlisted.collect::<Vec<_>>());
}

#[test]
fn paths_that_the_docs_name_exist() {
    let is_path = |word: &&str| {
        ["src/", "tests/", "benches/", "deploy/", "docs/", ".ci/"].iter().any(|top| word.starts_with(top))
            && word.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "/._-".contains(c))
    };
    let mut breaches = Vec::new();
    for page in pages() {
        let text = prose(&page.text);
        let missing = quoted(&text).filter(is_path).filter(|path| !root().join(path).exists());
        breaches.extend(missing.map(|path| format!("{}: {path}", page.path)));
    }
    all_keep("every path that a page names exists", &breaches);
}

#[test]
fn pages_that_errors_help_and_alerts_name_exist() {
    let endings = [".rs", ".yml", ".toml", ".txt", ".service", ".py"];
    let mut sources: Vec<Source> =
        endings.iter().flat_map(|it| files(&["src", "tests", "benches", "deploy"], it)).collect();
    // The files of earlier releases stay as they were.
    sources.retain(|source| {
        !source.path.starts_with("tests/compat/") && !source.path.contains("/node_modules/")
    });
    sources.push(Source { path: ".ci/run".to_owned(), text: read(".ci/run") });
    let mut breaches = Vec::new();
    for source in &sources {
        for rest in source.text.split("docs/").skip(1) {
            let page =
                rest.split(|c: char| !c.is_ascii_alphanumeric() && !"/._-".contains(c)).next().unwrap();
            let page = page.trim_end_matches('.');
            if page.ends_with(".md") && !root().join("docs").join(page).exists() {
                breaches.push(format!("{}: docs/{page}", source.path));
            }
        }
    }
    all_keep("every page that the code and the alerts name exists", &breaches);
}

#[test]
fn every_alert_has_a_runbook_that_names_it() {
    let alerts = read("deploy/prometheus/alerts.yml");
    let mut breaches = Vec::new();
    for rule in alerts.split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        let page = rule.lines().find_map(|line| line.trim().strip_prefix("runbook: ")).unwrap_or_default();
        let text = fs::read_to_string(root().join(page.trim_matches('"'))).unwrap_or_default();
        if !text.contains(&format!("`{name}`")) {
            breaches.push(format!("{name}: {page}"));
        }
    }
    assert!(alerts.matches("- alert: ").count() > 20);
    all_keep("every alert links to a runbook, which names it", &breaches);
}

#[test]
fn messages_that_operators_look_for_are_those_of_the_product() {
    let one_line = |text: &str| text.replace("\\\n", "").split_whitespace().collect::<Vec<_>>().join(" ");
    let product: String = rust().iter().filter(|it| it.is_product()).map(|it| one_line(&it.text)).collect();
    let (mut breaches, mut checked) = (Vec::new(), 0);
    for page in files(&["docs/runbooks", "docs/operating"], ".md") {
        let text = one_line(&prose(&page.text));
        // Quotation marks within code are those of a value.
        let text: String = text
            .split('`')
            .enumerate()
            .map(|(n, it)| if n % 2 == 1 { format!("`{}`", it.replace('"', "")) } else { it.to_owned() })
            .collect();
        for part in text.split('"').skip(1).step_by(2).flat_map(|message| message.split('…')).map(str::trim)
        {
            checked += 1;
            if !product.contains(part) {
                breaches.push(format!("{}: {part}", page.path));
            }
        }
    }
    assert!(checked > 30, "only {checked} messages were found");
    all_keep("a message in double quotes is in the product", &breaches);
}

#[test]
fn what_verification_names_exists() {
    let text = fs::read_to_string(root().join("docs/verification.md")).unwrap();
    let sources = rust();
    let scripts: BTreeSet<String> = fs::read_dir(root().join("src/core/tests/scripts"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect();
    let mut functions = BTreeSet::new();
    for source in &sources {
        for rest in source.text.split("fn ").skip(1) {
            let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
            functions.insert(rest[..end].to_owned());
        }
    }
    let is_name = |word: &str| {
        word.matches('_').count() >= 2
            && word.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
    };
    let mut breaches = Vec::new();
    let mut named = 0;
    for word in quoted(&text) {
        if word.contains('/')
            && (word.ends_with(".rs") || word.starts_with("src/") || word.starts_with("tests/"))
        {
            named += 1;
            if !root().join(word).exists() {
                breaches.push(format!("no such file: {word}"));
            }
        } else if is_name(word) && !word.starts_with("hapax_") {
            named += 1;
            if !functions.contains(word) && !scripts.contains(word) {
                breaches.push(format!("no such test: {word}"));
            }
        }
    }
    assert!(named > 40, "only {named} names were found");
    all_keep("every test and file that verification.md names exists", &breaches);
}

#[test]
fn verification_covers_every_property() {
    let text = fs::read_to_string(root().join("docs/verification.md")).unwrap();
    let missing: Vec<String> =
        (1..=16).map(|n| format!("| S{n} ")).filter(|row| !text.contains(row.as_str())).collect();
    all_keep("verification.md has a row for every safety property", &missing);
}

#[test]
fn decisions_are_numbered_and_listed() {
    let index = fs::read_to_string(root().join("docs/internals/decisions/README.md")).unwrap();
    let mut pages = files(&["docs/internals/decisions"], ".md");
    pages.retain(|page| !page.path.ends_with("README.md"));
    let mut breaches = Vec::new();
    for (number, page) in (1..).zip(&pages) {
        let name = page.path.rsplit('/').next().unwrap_or_default();
        if !name.starts_with(&format!("{number:04}-")) {
            breaches.push(format!("{name} should be number {number:04}"));
        }
        if !page.text.starts_with("# ") {
            breaches.push(format!("{name} does not begin with its title"));
        }
        if !index.contains(&format!("({name})")) {
            breaches.push(format!("{name} is not in the index"));
        }
    }
    assert!(!pages.is_empty());
    all_keep("decisions are numbered without gaps, titled and listed", &breaches);
}

#[test]
fn the_readme_gives_one_test_command_and_the_one_command_start() {
    let text = fs::read_to_string(root().join("README.md")).unwrap();
    let tests: Vec<&str> = text.lines().filter(|line| line.starts_with("cargo test")).collect();
    assert_eq!(
        tests,
        ["cargo test --workspace --exclude hapax-bench --no-fail-fast"],
        "the one command that .ci/run takes from here"
    );
    assert!(text.lines().any(|line| line.starts_with("cargo run --profile quick -- dev")));
}

/// The names of metrics in a text.
fn metrics(text: &str) -> BTreeSet<&str> {
    let crates =
        ["core", "wire", "tls", "store", "host", "raft", "regions", "cluster", "server", "cli", "client"];
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    // `hapax_export` is a member of an export's first and last line.
    let is_name =
        |rest: &str| !rest.is_empty() && !rest.ends_with('_') && !crates.contains(&rest) && rest != "export";
    words.filter(|word| word.strip_prefix("hapax_").is_some_and(is_name)).collect()
}

#[test]
fn the_reference_has_every_metric_of_the_source_and_of_the_manual() {
    let reference = read("docs/reference/metrics.md");
    let known = metrics(&reference);
    assert!(known.len() > 50, "the metrics were not found: {known:?}");
    let mut sources = files(&["src/server/src"], ".rs");
    sources.retain(Source::is_product);
    for source in &mut sources {
        source.text = source.code().into_iter().map(|(_, line)| line).collect::<Vec<_>>().join("\n");
    }
    let mut breaches = Vec::new();
    for source in sources.into_iter().chain(files(&["docs"], ".md")) {
        let is_known = |name: &&str| {
            ["", "_bucket", "_sum", "_count"]
                .iter()
                .any(|end| name.strip_suffix(end).is_some_and(|it| known.contains(it)))
        };
        let is_table = |name: &&str| *name == "hapax_steps";
        let unknown = metrics(&source.text).into_iter().filter(|name| !is_known(name) && !is_table(name));
        breaches.extend(unknown.map(|name| format!("{}: {name}", source.path)));
    }
    all_keep("reference/metrics.md has every metric that the server or a page names", &breaches);
}
