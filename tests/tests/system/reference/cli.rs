//! `cli.md`, from clap's definitions and the exit statuses; and the commands that other pages print.

use super::declarations::members;
use super::{assert_page, codes, path, read, table};
use clap::{Arg, Command};
use hapax_cli::exit::Exit;
use std::path::{Path, PathBuf};

const OF_RUN: &str = "
[`hapax run`](hapax-run.md#exit-status) exits with the status of the command that it ran or replayed. It uses 124 to 127 for its own
failures, and the statuses above for a claim that it was not granted; `--json` distinguishes these from a command's own status.
";

fn definition() -> Command {
    let mut command = hapax_cli::definition();
    command.build();
    command
}

fn exit_statuses() -> String {
    let mut variants = members(&read("src/cli/src/exit.rs"), "enum", "Exit").expect("it declares Exit");
    variants.retain(|variant| variant.name != "Command(u8)");
    let names: Vec<&str> = variants.iter().map(|variant| variant.name.as_str()).collect();
    assert_eq!(names, Exit::NAMED.map(|(exit, _)| format!("{exit:?}")));
    let rows = Exit::NAMED.iter().zip(variants).map(|((exit, _), it)| [exit.status().to_string(), it.doc]);
    table(["status", "meaning"], rows)
}

fn row(arg: &Arg) -> [String; 3] {
    let takes_values = arg.get_action().takes_values();
    let value = arg.get_value_names().filter(|_| takes_values).map(|names| names.join(" "));
    let flags =
        [arg.get_short().map(|it| format!("-{it},")), arg.get_long().map(|it| format!("--{it}")), value];
    let mut help = arg.get_long_help().or(arg.get_help()).map(ToString::to_string).unwrap_or_default();
    let values = if takes_values { arg.get_possible_values() } else { Vec::new() };
    for value in values {
        let meaning = value.get_help().map(|help| format!(": {help}")).unwrap_or_default();
        help += &format!("<br>`{}`{meaning}", value.get_name());
    }
    if let Some(variable) = arg.get_env() {
        help += &format!("<br>Environment: `{}`", variable.display());
    }
    let default = match arg.get_default_values() {
        _ if arg.is_required_set() => "required".to_owned(),
        values => codes(values.iter().filter(|_| takes_values).map(|value| value.display())),
    };
    [format!("`{}`", flags.into_iter().flatten().collect::<Vec<_>>().join(" ")), default, help]
}

fn global_options(hapax: &Command) -> String {
    let listed = hapax.get_arguments().filter(|arg| arg.is_global_set() && !arg.is_hide_set());
    table(["argument", "default", "meaning"], listed.map(row))
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

fn section(command: &Command, name: &str) -> String {
    let about = command.get_long_about().or(command.get_about()).expect("a command has a description");
    let usage = command.clone().render_usage().to_string().replace("Usage: ", "").replace("\n       ", "\n");
    let level = "#".repeat(name.split(' ').count() + 1);
    let text = format!("\n{level} {name}\n{about}\n\n```text\n{usage}\n```\n");
    text + &visible(command).map(|it| section(it, &format!("{name} {}", it.get_name()))).collect::<String>()
}

/// What the help of a command, and of those below it, has after its flags.
fn examples(command: &Command) -> String {
    let own = command.get_after_long_help().or(command.get_after_help());
    own.map(|it| format!("{it}\n")).into_iter().chain(visible(command).map(examples)).collect()
}

#[test]
fn the_page_has_every_command_and_exit_status() {
    let hapax = definition();
    let page = [
        "# The command line\n\nAnswers go to standard output, hints and errors to standard error. `hapax COMMAND --help` and `man hapax-COMMAND` have the flags of each command, their defaults, and examples.\n",
        "\n## Exit statuses\nThey never change, so scripts can depend on them.\n\n",
        &exit_statuses(),
        OF_RUN,
        "\n## Options of all commands\n\n",
        &global_options(&hapax),
        "\n## Commands\n",
        &visible(&hapax).map(|it| section(it, &format!("hapax {}", it.get_name()))).collect::<String>(),
    ];
    assert_page("cli.md", &page.concat());
}

/// The first word of a command line that is no command or flag of the program. Values are not checked: many are placeholders.
fn unknown_word<'a>(hapax: &Command, line: &'a str) -> Option<&'a str> {
    let (mut command, mut is_value) = (hapax, false);
    let ends = ["--", "|", "&&", "||", "#", "&"];
    for word in line.split_whitespace().take_while(|word| !ends.contains(word) && !word.contains("$(")) {
        if let Some(flag) = word.strip_prefix("--") {
            let name = flag.split('=').next();
            let Some(arg) = command.get_arguments().find(|arg| arg.get_long() == name) else {
                return Some(word);
            };
            is_value = arg.get_action().takes_values() && !flag.contains('=');
        } else if !std::mem::take(&mut is_value) && command.has_subcommands() {
            match command.find_subcommand(word) {
                Some(next) => command = next,
                None if word.chars().all(|c| c.is_ascii_lowercase() || c == '-') => return Some(word),
                None => return None,
            }
        }
    }
    None
}

fn pages(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder)
        .expect("it can be listed")
        .map(|entry| entry.expect("it can be listed").path());
    let all = entries.flat_map(|path| if path.is_dir() { pages(&path) } else { vec![path] });
    all.filter(|path| path.extension().is_some_and(|it| it == "md")).collect()
}

#[test]
fn the_help_lists_the_exit_statuses_of_claims_and_of_run() {
    let help = definition().render_help().to_string();
    for line in ["  0  granted or done", " 19  superseded", " 20  revision conflict", "124  run: lease lost"]
    {
        assert!(help.contains(line), "{line}: {help}");
    }
}

#[test]
fn the_manual_and_the_help_print_only_commands_and_flags_that_exist() {
    let hapax = definition();
    assert_eq!(unknown_word(&hapax, "--cluster a:1 shard move 3 --from a --too b"), Some("--too"));
    assert_eq!(unknown_word(&hapax, "node delete a"), Some("delete"));
    let (mut breaches, mut checked) = (Vec::new(), 0);
    let manual = pages(&path("docs")).into_iter().chain([path("README.md"), path("CHANGELOG.md")]);
    let texts = manual.map(|page| (std::fs::read_to_string(&page).unwrap(), page));
    for (text, page) in texts.chain([(visible(&hapax).map(examples).collect(), "--help".into())]) {
        let text = text.replace("\\\n", " ");
        for start in ["`hapax ", "\nhapax ", "$ hapax ", "| hapax ", "  hapax "] {
            for rest in text.split(start).skip(1) {
                let line = rest.split(['\n', '`', ';', ')']).next().unwrap_or_default();
                // In help texts, a comment follows after two spaces.
                let line = line.split("  ").next().unwrap_or_default();
                checked += 1;
                breaches.extend(
                    unknown_word(&hapax, line).map(|word| format!("{}: {word} in {line}", page.display())),
                );
            }
        }
    }
    assert!(checked > 100, "only {checked} commands were found");
    assert!(breaches.is_empty(), "unknown commands or flags:\n{}", breaches.join("\n"));
}
