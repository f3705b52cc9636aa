use super::*;
use crate::args::paste;
use clap::error::ErrorKind;
use hapax_core::Fingerprint;
use hapax_core::request::Ask;

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(line.split_whitespace())
}

fn nonce() -> hapax_core::Nonce {
    hapax_core::Nonce::try_from([9; 16]).unwrap()
}

/// The request that a command line stands for.
fn ask(line: &str) -> anyhow::Result<Ask> {
    let cli = parse(line).unwrap();
    let globals = &cli.globals;
    match &cli.command {
        Command::Claim(args) => args.ask(globals, nonce()),
        Command::Renew(args) => args.ask(globals, 77),
        Command::Complete(args) => args.ask(globals),
        Command::Release(args) => args.ask(globals),
        Command::Resolve(args) => args.ask(globals),
        Command::Get(args) => args.ask(globals),
        Command::Forget(args) => args.ask(globals, args.token.unwrap()),
        other => panic!("no request: {other:?}"),
    }
}

#[test]
fn the_command_line_is_well_formed() {
    use clap::CommandFactory as _;
    Cli::command().debug_assert();
}

#[test]
fn a_claim() {
    let Ask::Claim(claim) =
        ask("hapax claim payments.charge order-1 --tenant acme/m-1 --lease 30s --wait 1m --value 12.34EUR")
            .unwrap()
    else {
        panic!()
    };
    assert_eq!(format!("{:?}", claim.address), "acme/m-1:payments.charge:order-1");
    assert_eq!((claim.lease_ms, claim.wait_ms, claim.nonce), (Some(30_000), 60_000, nonce()));
    assert_eq!(claim.value.unwrap().minor_units(), 1234);
    let empty_body = hapax_client::fingerprint::bytes(b"");
    assert_eq!(claim.fingerprint, Some(empty_body), "no body is the empty body");
    let digits = "0f".repeat(32);
    let line = format!("hapax claim op k --fingerprint {digits} --nonce {}", "01".repeat(16));
    let Ask::Claim(claim) = ask(&line).unwrap() else { panic!() };
    assert_eq!(claim.fingerprint, Some(Fingerprint { algorithm: 1, digest: [0x0f; 32] }));
    assert_eq!(claim.nonce.as_bytes(), &[1; 16]);
}

#[test]
fn a_claim_says_when_it_was_first_sent() {
    const ULID: &str = "01FWHE4YDG0123456789ABCDEZ";
    for (options, ms, warns) in [
        ("--first-sent-from key", 1_645_557_742_000, false),
        ("--first-sent 2022-02-22T19:22:22Z", 1_645_557_742_000, false),
        ("--first-sent 1645557742", 1_645_557_742, true),
        ("--first-sent 1645557742000000", 1_645_557_742_000_000, true),
    ] {
        let line = format!("hapax claim op {ULID} {options}");
        let Ask::Claim(claim) = ask(&line).unwrap() else { panic!() };
        let Command::Claim(args) = parse(&line).unwrap().command else { panic!() };
        assert_eq!((claim.first_sent.unwrap().0, args.first_sent.warning().is_some()), (ms, warns), "{line}");
    }
    for options in [
        "k --first-sent yesterday",
        "k --first-sent 2999-01-01T00:00:00Z",
        "k --first-sent-from key",
        &format!("{ULID} --first-sent-from key --first-sent 1645557742000"),
        &format!("{ULID} --first-sent-from key --revision 1"),
    ] {
        for line in [format!("hapax claim op {options}"), format!("hapax run op {options} -- true")] {
            assert!(parse(&line).and_then(Cli::checked).is_err(), "{line}");
        }
    }
}

#[test]
fn a_body_is_fingerprinted() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), b"abc").unwrap();
    let path = file.path().display();
    let Ask::Claim(claim) = ask(&format!("hapax claim op k --body {path}")).unwrap() else { panic!() };
    assert_eq!(claim.fingerprint, Some(hapax_client::fingerprint::bytes(b"abc")));
    let Ask::Complete(complete) = ask(&format!(
        "hapax complete op k --token 5 --outcome rejected --result {path} --status 402 --retention 1h"
    ))
    .unwrap() else {
        panic!()
    };
    assert_eq!(complete.outcome.class.name(), "rejected");
    assert_eq!(complete.outcome.result, hapax_core::Payload::from("abc"));
    assert_eq!((complete.outcome.metadata.status, complete.retention_ms), (Some(402), Some(3_600_000)));
    let clash = parse(&format!("hapax claim op k --body {path} --fingerprint {}", "00".repeat(32)));
    assert_eq!(clash.unwrap_err().kind(), ErrorKind::ArgumentConflict);
}

#[test]
fn a_json_body_is_the_same_in_any_order() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().display();
    let claim = |body: &str, options: &str| {
        std::fs::write(file.path(), body).unwrap();
        let Ask::Claim(claim) = ask(&format!("hapax claim op k --json-body {path} {options}")).unwrap()
        else {
            panic!()
        };
        (claim.fingerprint, claim.fields)
    };
    let first = r#"{"amount": 1234, "source": {"id": "c1"}, "sent": 1}"#;
    let retry = r#"{"sent": 2, "source": {"id": "c1"}, "amount": 1234.0}"#;
    let same = r#"{"sent":1,"source":{"id":"c1"},"amount":1234}"#;
    assert_eq!(claim(first, ""), claim(same, ""));
    assert_ne!(claim(first, ""), claim(retry, ""));
    let fields = "--fields amount=/amount,source=/source/id";
    assert_eq!(claim(first, fields), claim(retry, fields));
    assert_eq!(claim(first, fields).1.as_slice().len(), 2, "a mismatch can name them");
    std::fs::write(file.path(), "no json").unwrap();
    let wrong = ask(&format!("hapax claim op k --json-body {path}")).unwrap_err();
    assert!(format!("{wrong:#}").starts_with("--json-body: "), "{wrong:#}");
}

#[test]
fn a_key_that_cannot_be_typed_is_given_in_hex() {
    for line in
        ["hapax forget op --key-hex 2d6b --token 5 --reason x", "hapax release op --token 5 --key-hex 2d6b"]
    {
        let ask = ask(line).unwrap();
        assert_eq!(ask.address().unwrap().key(), b"-k");
    }
    let Command::Run(run) = parse("hapax run op --key-hex 2d6b -- true").unwrap().command else { panic!() };
    assert_eq!(run.command, ["true"]);
}

#[test]
fn a_printed_command_parses_back() {
    let globals = parse("hapax --tenant acme/m-1 --cluster 10.0.0.1:7401 status").unwrap().globals;
    for key in ["order-991:v3", "-k", "a\tb"] {
        let line = paste::command(&globals, "release", ("pay", key.as_bytes()), "--token 5");
        let cli = parse(&line).unwrap_or_else(|error| panic!("{line}: {error}"));
        let Command::Release(release) = &cli.command else { panic!() };
        assert_eq!(release.target.address(&cli.globals).key(), key.as_bytes());
        assert_eq!((cli.globals.tenant.as_str(), &cli.globals.cluster), ("acme/m-1", &globals.cluster));
    }
}

#[test]
fn a_suggested_explain_parses_back_whatever_the_names_begin_with() {
    use hapax_server::telemetry::report::{Pair, ShownKey};
    let commands = crate::render::reports::Commands { options: "--open".to_owned() };
    for (name, key) in [("pay", "order-991"), ("pay", "-k"), ("-pay", "order-991"), ("-pay", "a\tb")] {
        let pair = Pair { tenant: name.to_owned(), operation: name.to_owned() };
        let line = commands.of_pair("explain", &pair, Some(&ShownKey::new(key.as_bytes(), 0))).unwrap();
        let cli = parse(&line).unwrap_or_else(|error| panic!("{line}: {error}"));
        let Command::Explain(explain) = &cli.command else { panic!() };
        let address = explain.target.address(&cli.globals);
        assert_eq!((Pair::of(&address), address.key(), cli.globals.open), (pair, key.as_bytes(), true));
    }
}

#[test]
fn a_watch() {
    let filter = |line: &str| {
        let cli = parse(line).unwrap();
        let Command::Watch(watch) = &cli.command else { panic!() };
        let filter = watch.filter(&cli.globals);
        [filter.tenant, filter.operation, filter.key_hex, filter.reply].map(Option::unwrap_or_default)
    };
    assert_eq!(
        filter("hapax watch pay k --tenant acme --reply in_flight"),
        ["acme", "pay", "6b", "in_flight"]
    );
    assert_eq!(filter("hapax watch --all --tenant acme"), [""; 4]);
    let unknown = parse("hapax watch --reply refused").unwrap_err();
    assert!(
        unknown.exit_code() == 2 && unknown.to_string().contains("granted, in_flight, mismatch"),
        "{unknown}"
    );
}

#[test]
fn holders_verbs() {
    let Ask::Renew(renew) = ask("hapax renew op k --token 5 --mark").unwrap() else { panic!() };
    assert_eq!((renew.token.as_u64(), renew.seq, renew.mark), (5, 77, true));
    assert!(renew.checkpoint.is_none(), "an absent checkpoint keeps the old one");
    let Ask::Release(release) = ask("hapax release op k --token 5 --reason down").unwrap() else { panic!() };
    assert_eq!(release.reason.unwrap().as_str(), "down");
    let unknown = ask("hapax release op k --token 5 --unknown").unwrap();
    assert!(matches!(unknown, Ask::ReleaseUnknown(release) if release.token.as_u64() == 5));
    let Ask::Complete(complete) = ask("hapax complete op k --token 5").unwrap() else { panic!() };
    assert_eq!(complete.outcome.class.name(), "success");
    let omitted = format!(
        "hapax complete op k --token 5 --omit-result --result {}/Cargo.toml",
        env!("CARGO_MANIFEST_DIR")
    );
    let Ask::Complete(complete) = ask(&omitted).unwrap() else { panic!() };
    assert!(complete.outcome.result.kept().is_none());
}

#[test]
fn operators_verbs() {
    let Ask::Resolve(resolve) = ask("hapax resolve op k --token 5 --release --reason x").unwrap() else {
        panic!()
    };
    assert!(resolve.outcome.is_none());
    let Ask::Resolve(resolve) = ask("hapax resolve op k --token 5 --complete success --reason x").unwrap()
    else {
        panic!()
    };
    assert_eq!(resolve.outcome.unwrap().class.name(), "success");
    let digest = "0f".repeat(16);
    let correct = format!("hapax resolve op k --token 5 --complete error --replaces {digest} --reason x");
    let Ask::Correct(correct) = ask(&correct).unwrap() else { panic!() };
    assert_eq!((correct.replaces, correct.outcome.class.name()), ([0x0f; 16], "error"));
    let Ask::Forget(forget) = ask("hapax forget op k --token 5 --reset --reason x").unwrap() else {
        panic!()
    };
    assert_eq!(forget.mode, hapax_core::command::ForgetMode::Reset);
    assert!(!forget.force);
    let Command::List(list) = parse("hapax list op --state in_doubt").unwrap().command else { panic!() };
    assert_eq!((list.state, list.limit), (Some(hapax_core::StateKind::InDoubt), 100));
}

#[test]
fn a_command_to_run_keeps_its_own_options() {
    let cli =
        parse("hapax run jobs.nightly 2026-11-24 --lease 1m --json -- backup --json --timeout 5 x").unwrap();
    let Command::Run(run) = cli.command else { panic!() };
    assert_eq!(run.command, ["backup", "--json", "--timeout", "5", "x"]);
    assert!(cli.globals.json);
    assert_eq!(cli.globals.timeout.as_secs(), 10);
}

#[test]
fn options_may_stand_before_and_after_the_command() {
    for line in ["hapax --json --timeout 3s get op k", "hapax get op k --json --timeout 3s"] {
        let globals = parse(line).unwrap().globals;
        assert!(globals.json && globals.timeout.as_secs() == 3, "{line}");
    }
}

#[test]
fn wrong_command_lines_are_usage_errors() {
    for line in [
        "hapax",
        "hapax frobnicate",
        "hapax claim",
        "hapax claim op",
        "hapax claim OP k",
        "hapax claim op k --tenant A",
        "hapax claim op k --lease 30",
        "hapax claim op k --value 12.345EUR",
        "hapax claim op k --nonce 00",
        "hapax claim op k --fingerprint abc",
        "hapax renew op k",
        "hapax renew op k --token x",
        "hapax complete op k --token 1 --outcome maybe",
        "hapax resolve op k --token 1 --reason x",
        "hapax resolve op k --token 1 --release --complete success --reason x",
        "hapax resolve op k --token 1 --release",
        "hapax resolve op k --token 1 --release --result f --reason x",
        "hapax resolve op k --token 1 --release --replaces 0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f --reason x",
        "hapax resolve op k --token 1 --complete success --replaces 0f --reason x",
        "hapax forget op k",
        "hapax forget op --reason x",
        "hapax claim op k --key-hex 00",
        "hapax claim op --key-hex 0",
        "hapax claim op k --fields a=/a",
        "hapax claim op k --json-body f --fields a",
        "hapax list op --state doubt",
        "hapax list op --limit 0",
        "hapax top --by luck",
        "hapax top --limit 0",
        "hapax anomalies --past 7",
        "hapax explain op",
        "hapax watch --key-hex 00",
        "hapax watch op k --key-hex 00",
        "hapax run op k",
        "hapax run op k --",
        "hapax dev --nodes 2",
        "hapax dev --engine lmdb",
        "hapax dev --shards 0",
        "hapax dev --base-port 65530",
    ] {
        let error = parse(line).err().unwrap_or_else(|| panic!("accepted: {line}"));
        assert_eq!(error.exit_code(), 2, "{line}: {error}");
    }
    assert_eq!(parse("hapax --help").unwrap_err().exit_code(), 0);
}

#[test]
fn help_teaches_by_example() {
    for name in [
        "claim",
        "complete",
        "run",
        "resolve",
        "dev",
        "server",
        "status",
        "list",
        "top",
        "anomalies",
        "explain",
        "watch",
    ] {
        let help = parse(&format!("hapax {name} --help")).unwrap_err().to_string();
        assert!(help.contains("Example"), "{name}");
    }
}
