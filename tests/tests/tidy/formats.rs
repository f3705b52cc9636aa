//! A rule that differs between command formats has a name in `FormatRules`, and code asks for that name.

use crate::all_keep;
use crate::source::{Source, files};

/// The newest format, against data from a later release; and the format that the bytes of a route leave out.
const NO_RULES: [&str; 2] = ["hapax_core::command::FORMAT", "super::FORMAT"];

fn is_number(word: &str) -> bool {
    word.parse::<u8>().is_ok()
}

/// Whether a line orders a format against a number, or against the format of some feature.
fn compares_format(line: &str) -> bool {
    let words: Vec<&str> = line.split(' ').collect();
    let is_range = |word: &&str| word.trim_end_matches([')', ',']).strip_suffix("..").is_some_and(is_number);
    if line.contains("format)") && words.iter().any(is_range) {
        return true;
    }

    words.windows(3).any(|words| {
        let bound = words[2].trim_end_matches([')', ',', ';']);
        let is_bound = is_number(bound) || (bound.ends_with("::FORMAT") && !NO_RULES.contains(&bound));
        words[0].trim_end_matches("()").ends_with("format")
            && ["<", "<=", ">", ">="].contains(&words[1])
            && is_bound
    })
}

#[test]
fn only_the_table_of_rules_compares_a_command_format() {
    assert!(compares_format("if site.format >= 4 {") && compares_format("links.format() < losses::FORMAT;"));
    assert!(compares_format("if let (Verb::Claim(claim), 4..) = (&mut command.verb, format) {"));

    let mut breaches = Vec::new();
    for source in files(&["src"], ".rs").into_iter().filter(Source::is_product) {
        let lines = source.code().into_iter().filter(|(_, line)| compares_format(line));
        breaches.extend(lines.map(|(number, _)| format!("{}:{number}", source.path)));
    }
    all_keep("name the rule in src/core/src/formats.rs", &breaches);
}
