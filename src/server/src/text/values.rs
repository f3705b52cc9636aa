//! The text format of values on the command line and in the HTTP API.

use super::quantity::Quantity;
use hapax_core::{Fingerprint, Key, Money, Nonce, StateKind};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::time::Duration;

/// Parses `30s`, `500ms`, `2m`, `5 min`, `7d` or `1.5s`, as in a configuration file; but only `0` needs no unit.
pub fn duration(text: &str) -> Result<Duration, String> {
    let has_unit = text == "0" || text.ends_with(char::is_alphabetic);
    let ms = Quantity::Duration.parse(text).filter(|_| has_unit).and_then(|ms| u64::try_from(ms).ok());
    ms.map(Duration::from_millis).ok_or_else(|| "not a duration: write 500ms, 30s, 2m, 1h or 7d".to_owned())
}

/// Parses `12.34EUR`, `500JPY` or `1.250KWD`: an amount and its ISO 4217 code.
pub fn money(text: &str) -> Result<Money, String> {
    let wrong = || "not an amount and a currency: write 12.34EUR".to_owned();
    let at = text.len().checked_sub(3).filter(|at| text.is_char_boundary(*at)).ok_or_else(wrong)?;
    let (amount, currency) = text.split_at(at);
    let decimals = decimals_of(currency);
    let (whole, fraction) = amount.split_once('.').unwrap_or((amount, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !digits(whole) || !digits(fraction) || amount.ends_with('.') {
        return Err(wrong());
    }
    // A column of a database often has more places than its currency.
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > decimals {
        return Err(format!("{currency} has {decimals} decimals"));
    }
    let minor_units =
        format!("{whole}{fraction:0<decimals$}").parse().map_err(|_| "amount too large".to_owned())?;
    let code: [u8; 3] = currency.as_bytes().try_into().map_err(|_| wrong())?;
    Money::new(minor_units, code).map_err(|invalid| invalid.to_string())
}

/// Formats an amount as on the command line.
pub fn show_money(money: &Money) -> String {
    let decimals = decimals_of(money.currency());
    let digits = format!("{:0>width$}", money.minor_units(), width = decimals + 1);
    let (whole, fraction) = digits.split_at(digits.len() - decimals);
    let point = if decimals == 0 { "" } else { "." };
    format!("{whole}{point}{fraction}{}", money.currency())
}

/// A code that is not listed has two decimal places.
fn decimals_of(currency: &str) -> usize {
    super::currencies::decimals(currency).map_or(2, usize::from)
}

/// Parses 32 hex digits.
pub fn nonce(text: &str) -> Result<Nonce, String> {
    let bytes = hex::<16>(text).ok_or("not 32 hex digits")?;
    Nonce::try_from(bytes).map_err(|invalid| invalid.to_string())
}

/// Parses 64 hex digits, the SHA-256 of the body; the prefixes `json:` and `opaque:` select other algorithms.
pub fn fingerprint(text: &str) -> Result<Fingerprint, String> {
    let (algorithm, digits) = match text.split_once(':') {
        None => (Fingerprint::ALGORITHM_SHA256_BYTES, text),
        Some(("sha256", digits)) => (Fingerprint::ALGORITHM_SHA256_BYTES, digits),
        Some(("json", digits)) => (Fingerprint::ALGORITHM_SHA256_JSON, digits),
        Some(("opaque", digits)) => (Fingerprint::ALGORITHM_OPAQUE, digits),
        Some(_) => return Err("unknown algorithm: sha256, json or opaque".to_owned()),
    };
    let digest = hex::<32>(digits).ok_or("not 64 hex digits")?;
    Ok(Fingerprint { algorithm, digest })
}

/// Converts an argument to a key: any bytes that the shell can pass.
pub fn key(text: OsString) -> Result<Key, String> {
    Key::new(text.into_vec()).map_err(|invalid| invalid.to_string())
}

/// Parses `name=/pointer`, a field of a JSON document.
pub fn field(text: &str) -> Result<(String, String), String> {
    let (name, pointer) = text.split_once('=').ok_or("not NAME=/POINTER")?;
    if !pointer.starts_with('/') {
        return Err("a JSON pointer begins with /".to_owned());
    }
    Ok((name.to_owned(), pointer.to_owned()))
}

/// Parses a key in hex digits.
pub fn key_hex(text: &str) -> Result<Key, String> {
    Key::new(hex::decode(text).map_err(|_| "not pairs of hex digits")?).map_err(|invalid| invalid.to_string())
}

/// A revision: decimal digits, up to 2^63-1.
///
/// # Errors
/// The text says what is expected.
pub fn revision(text: &str) -> Result<u64, String> {
    let number = text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
    let number = number.filter(|number| *number <= hapax_core::Revision::MAX);
    number.ok_or_else(|| "expected a whole number from 0 to 2^63-1".to_owned())
}

/// Parses the stable name of a state.
pub fn state(text: &str) -> Result<StateKind, String> {
    StateKind::ALL.into_iter().find(|state| state.name() == text && *state != StateKind::Absent).ok_or_else(
        || {
            let names: Vec<&str> = StateKind::ALL[1..].iter().map(|state| state.name()).collect();
            format!("not a state: {}", names.join(", "))
        },
    )
}

/// Parses `host:port,host:port`; a port alone uses the previous host, initially `127.0.0.1`.
pub fn cluster(text: &str) -> Result<Vec<String>, String> {
    let mut host = "127.0.0.1".to_owned();
    let mut nodes = Vec::new();
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let port = match part.rsplit_once(':') {
            Some((name, port)) => {
                name.clone_into(&mut host);
                port
            }
            None => part,
        };
        let valid = port.parse::<u16>().is_ok_and(|port| port != 0);
        if host.is_empty() || !valid {
            return Err("not HOST:PORT,HOST:PORT (127.0.0.1:7401,7402,7403)".to_owned());
        }
        nodes.push(format!("{host}:{port}"));
    }
    if nodes.is_empty() { Err("names no node".to_owned()) } else { Ok(nodes) }
}

/// Parses the digest of an outcome, as shown by `hapax get`.
pub fn digest(text: &str) -> Result<[u8; 16], String> {
    hex(text).ok_or_else(|| "not 32 hex digits".to_owned())
}

/// Parses exactly two hex digits for each byte.
pub(crate) fn hex<const BYTES: usize>(text: &str) -> Option<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    hex::decode_to_slice(text, &mut bytes).ok().map(|()| bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        let ms = |text| duration(text).map(|span| span.as_millis());
        assert_eq!(ms("30s"), Ok(30_000));
        assert_eq!(ms("500ms"), Ok(500));
        assert_eq!(ms("2m"), Ok(120_000));
        assert_eq!(ms("1.5h"), Ok(5_400_000));
        assert_eq!(ms("7d"), Ok(604_800_000));
        assert_eq!(ms("0"), Ok(0));
        for printed in [980, 29_900, 300_000, 9_000_000, 604_800_000] {
            assert_eq!(duration(&crate::text::times::span(printed)), Ok(Duration::from_millis(printed)));
        }
        assert_eq!(ms("0s"), Ok(0));
        for wrong in
            ["", "30", "s", "-1s", "1.s", ".5s", "1e3s", "1M", "1.2345s", "99999999999999999999s", "é"]
        {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
        assert!(duration("18446744073709551615d").is_err());
    }

    #[test]
    fn amounts_are_in_minor_units_of_their_currency() {
        let units = |text| money(text).map(|money| (money.minor_units(), money.currency().to_owned()));
        assert_eq!(units("12.34EUR"), Ok((1234, "EUR".into())));
        assert_eq!(units("12EUR"), Ok((1200, "EUR".into())));
        assert_eq!(units("12.3USD"), Ok((1230, "USD".into())));
        assert_eq!(units("500JPY"), Ok((500, "JPY".into())));
        assert_eq!(units("500UYI"), Ok((500, "UYI".into())));
        assert_eq!(units("1.25ABC"), Ok((125, "ABC".into())));
        assert_eq!(units("1.250KWD"), Ok((1250, "KWD".into())));
        assert_eq!(units("1500.00JPY"), Ok((1500, "JPY".into())));
        assert_eq!(units("12.3000EUR"), Ok((1230, "EUR".into())));
        assert_eq!(units("0.01GBP"), Ok((1, "GBP".into())));
        for wrong in [
            "",
            "EUR",
            "12.34",
            "12.345EUR",
            "12.3450EUR",
            "1.5JPY",
            "-1EUR",
            "1,5EUR",
            "12.34eur",
            "1.EUR",
            ".5EUR",
            "1€€",
        ] {
            assert!(money(wrong).is_err(), "{wrong}");
        }
        assert!(money("99999999999999999999EUR").is_err());
        for text in ["12.34EUR", "0.05EUR", "500JPY", "0.007KWD", "0JPY"] {
            assert_eq!(show_money(&money(text).unwrap()), text);
        }
    }

    #[test]
    fn hex_values() {
        assert!(nonce("000102030405060708090a0b0c0d0e0F").is_ok());
        assert!(nonce(&"0".repeat(32)).is_err(), "all zero");
        assert!(nonce("00").is_err());
        assert!(nonce(&"é".repeat(16)).is_err());
        let digits = "ab".repeat(32);
        assert_eq!(fingerprint(&digits).unwrap().algorithm, Fingerprint::ALGORITHM_SHA256_BYTES);
        assert_eq!(fingerprint(&digits).unwrap().digest, [0xab; 32]);
        assert_eq!(fingerprint(&format!("opaque:{digits}")).unwrap().algorithm, 255);
        assert!(fingerprint(&format!("md5:{digits}")).is_err());
        assert!(fingerprint("zz").is_err());
        assert_eq!(key_hex("2d6bFF00").unwrap().as_bytes(), b"-k\xff\0");
        for wrong in ["", "2", "2d6", "zz", "é"] {
            assert!(key_hex(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn clusters() {
        let nodes = |text| cluster(text).unwrap();
        assert_eq!(nodes("127.0.0.1:7401,7402"), ["127.0.0.1:7401", "127.0.0.1:7402"]);
        assert_eq!(nodes("7401"), ["127.0.0.1:7401"]);
        assert_eq!(nodes("a:1, b:2"), ["a:1", "b:2"]);
        assert_eq!(nodes("[::1]:1,2"), ["[::1]:1", "[::1]:2"]);
        for wrong in ["", ",", "a", "a:0", ":1", "a:70000"] {
            assert!(cluster(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn states() {
        assert_eq!(state("in_doubt"), Ok(StateKind::InDoubt));
        assert!(state("absent").is_err());
        assert!(state("doubt").unwrap_err().contains("claimed"));
    }
}
