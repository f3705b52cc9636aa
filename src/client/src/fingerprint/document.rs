//! A JSON document in one of its two [forms](hapax_core::forms), and the values in it.
//!
//! Contract: two texts have the same exact form only if they mean the same. Numbers are decimals of any size, and strings keep
//! lone surrogates. Where [`super::canonical`] neither rounds nor refuses, both forms have the same bytes.

use super::canonical::write_number;
use super::rewrite::{NOT_JSON, Tokens, name_order, rewrite, write_text};
use super::{decimal, strict};
use hapax_core::Invalid;
use serde::de::IgnoredAny;
use std::borrow::Cow;
use std::ops::Range;

/// Stands for a number that has no rounded form. No text has this byte.
const BEYOND_LIMITS: u8 = 0xFF;

/// A document, as the text of its form.
#[derive(Debug)]
pub(crate) struct Document {
    form: Vec<u8>,
    /// Whether it has a number that a double may not hold.
    pub(super) may_round: bool,
}

/// A value of a document, as the text of its form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Json<'a>(pub(crate) &'a [u8]);

/// A value that is no array or object, as a text.
#[cfg(feature = "tower")]
pub(crate) enum Scalar {
    Null,
    Bool(Vec<u8>),
    StringOrNumber(Vec<u8>),
}

impl Document {
    /// The exact form of a text, after its byte order mark if it has one.
    pub(crate) fn exact(text: &[u8]) -> Result<Self, Invalid> {
        let text = str::from_utf8(text).map_err(|_| NOT_JSON)?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        // serde_json checks the grammar. It has no way to return a number unrounded.
        serde_json::from_str::<IgnoredAny>(text).map_err(|_| NOT_JSON)?;

        let mut may_round = false;
        let form = rewrite(text.as_bytes(), |number, out| {
            let number = decimal::normalise(number)?;
            may_round |= decimal::may_round(&number);
            out.extend_from_slice(number.as_bytes());
            Ok(())
        })?;
        Ok(Self { form, may_round })
    }

    /// The rounded form. Its values are used through [`Json::within_limits`].
    pub(crate) fn rounded(text: &[u8]) -> Result<Self, Invalid> {
        strict::check(text)?;
        let form = rewrite(text, |number, out| {
            if write_number(&number.parse().map_err(|_| NOT_JSON)?, out).is_err() {
                out.push(BEYOND_LIMITS);
            }
            Ok(())
        })?;
        Ok(Self { form, may_round: false })
    }

    /// Its form without the members that are null, if it has any.
    pub(super) fn without_nulls(&self) -> Option<Vec<u8>> {
        let (mut tokens, mut kept) = (Tokens(&self.form), Vec::new());
        let (mut copied, mut last) = (0, 0);
        while let Some(token) = tokens.next() {
            let end = self.form.len() - tokens.0.len();
            let start = end - token.len();
            if token == b"null" && self.form[..start].ends_with(b":") {
                kept.extend_from_slice(&self.form[copied..last]);
                // One comma goes with it: the one before it, or after the first member the next one.
                let is_first = kept.pop_if(|byte| *byte == b',').is_none();
                copied = end + usize::from(is_first && tokens.0.starts_with(b","));
            }
            last = start;
        }
        (copied > 0).then(|| [&kept, &self.form[copied..]].concat())
    }

    /// The whole document.
    pub(crate) fn root(&self) -> Json<'_> {
        Json(&self.form)
    }

    /// The value at a JSON pointer (RFC 6901).
    pub(crate) fn pointer(&self, pointer: &str) -> Option<Json<'_>> {
        self.find(pointer).map(|(_, value)| Json(&self.form[value]))
    }

    /// Removes the member at a JSON pointer. An item of an array becomes null, so that the others keep their positions.
    #[cfg(feature = "tower")]
    pub(crate) fn remove(&mut self, pointer: &str) {
        match self.find(pointer).filter(|_| !pointer.is_empty()) {
            Some((Some(name), value)) if self.form[name - 1] == b',' => {
                drop(self.form.drain(name - 1..value.end))
            }
            Some((Some(name), value)) => {
                drop(self.form.drain(name..value.end + usize::from(self.form[value.end] == b',')))
            }
            Some((None, value)) => drop(self.form.splice(value, *b"null")),
            None => {}
        }
    }

    /// Where the name of the value at a pointer begins, if it has one, and where that value is.
    fn find(&self, pointer: &str) -> Option<(Option<usize>, Range<usize>)> {
        let mut steps = pointer.split('/');
        steps.next()?.is_empty().then_some(())?;

        let (mut tokens, mut name) = (Tokens(&self.form), None);
        let position = |tokens: &Tokens<'_>, last: &[u8]| self.form.len() - tokens.0.len() - last.len();
        for step in steps.map(|step| step.replace("~1", "/").replace("~0", "~")) {
            name = match tokens.next()? {
                b"[" => {
                    let index = step.parse().ok().filter(|index: &usize| index.to_string() == step)?;
                    (0..index).try_for_each(|_| tokens.value().map(drop))?;
                    None
                }
                b"{" => {
                    let mut wanted = Vec::new();
                    write_text(step.as_bytes(), &mut wanted);
                    while tokens.value()? != wanted {
                        tokens.value()?;
                    }
                    Some(position(&tokens, &wanted))
                }
                _ => return None,
            };
        }

        let value = tokens.value()?;
        let start = position(&tokens, value);
        Some((name, start..start + value.len()))
    }
}

impl Json<'_> {
    /// This value of a rounded form, unless one of its numbers is beyond the limits of [`super::canonical`].
    pub(crate) fn within_limits(self) -> Result<Self, Invalid> {
        if self.0.contains(&BEYOND_LIMITS) { Err(super::canonical::OUT_OF_RANGE) } else { Ok(self) }
    }

    /// `None` for an array or an object.
    #[cfg(feature = "tower")]
    pub(crate) fn scalar(self) -> Option<Scalar> {
        Some(match self.0 {
            [b'[' | b'{', ..] => return None,
            b"null" => Scalar::Null,
            b"true" | b"false" => Scalar::Bool(self.0.to_vec()),
            [b'"', ..] => Scalar::StringOrNumber(super::rewrite::unquote(self.0).ok()?),
            number => Scalar::StringOrNumber(number.to_vec()),
        })
    }
}

/// The form of the object with these members, in parts: many members may be the same large value. Of equal names one counts.
pub(crate) fn object_of<'a>(mut members: Vec<(&str, Json<'a>)>) -> Vec<Cow<'a, [u8]>> {
    members.sort_by(|(a, _), (b, _)| name_order(a.as_bytes(), b.as_bytes()));
    members.dedup_by_key(|(name, _)| *name);

    let mut parts = vec![Cow::Borrowed(&b"{"[..])];
    for (i, (name, value)) in members.into_iter().enumerate() {
        let mut head = Vec::from_iter((i > 0).then_some(b','));
        write_text(name.as_bytes(), &mut head);
        head.push(b':');
        parts.extend([Cow::Owned(head), Cow::Borrowed(value.0)]);
    }
    parts.push(Cow::Borrowed(b"}"));
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_that_are_null_go_and_items_stay() {
        let rest =
            |text: &str| Document::exact(text.as_bytes()).unwrap().without_nulls().map(String::from_utf8);
        for (text, expected) in [
            (r#"{"a":null}"#, "{}"),
            (r#"{"a":null,"b":null,"c":1,"d":null,"e":null,"f":2,"g":null}"#, r#"{"c":1,"f":2}"#),
            (r#"[null,{"a,":",","b":null},{"a":{"b":null}}]"#, r#"[null,{"a,":","},{"a":{}}]"#),
        ] {
            assert_eq!(rest(text), Some(Ok(expected.to_owned())));
        }
        assert_eq!(rest(r#"{"a":[null],"b":"c:null"}"#), None);
    }
    use proptest::prelude::*;

    fn form(text: &str) -> Vec<u8> {
        Document::exact(text.as_bytes()).expect("json").form
    }

    #[test]
    fn a_byte_order_mark_is_skipped_and_lone_surrogates_count() {
        assert_eq!(form("\u{feff} {\"a\" : [ 1.0 , \"\\\\\" ] }"), br#"{"a":[1,"\\"]}"#);
        assert_eq!(form(r#""\ud83d\ude00""#), form("\"\u{1f600}\""));
        assert_eq!(form(r#"{"\ud83d":"\uD83D"}"#), form(r#"{"\uD83D":"\ud83d"}"#));
        let texts = [r#""\ud83d""#, r#""\ud83e""#, r#""\ufffd""#, r#""\ude00\ud83d""#, r#""\\ud83d""#];
        let forms: std::collections::BTreeSet<_> = texts.map(form).into();
        assert_eq!(forms.len(), texts.len());
    }

    #[test]
    fn a_pointer_finds_what_serde_json_finds() {
        let text = r#"{"a": [10, {"b/c": 1, "~": 2, "": 3}], "0": 4}"#;
        let (ours, theirs) =
            (Document::exact(text.as_bytes()).expect("json"), text.parse::<serde_json::Value>());
        let theirs = theirs.expect("json");
        for pointer in ["", "/", "a", "/0", "/a/0", "/a/00", "/a/+0", "/a/2", "/a/1/b~1c", "/a/1/~0", "/a/1/"]
        {
            let expected = theirs.pointer(pointer).map(|value| form(&value.to_string()));
            assert_eq!(ours.pointer(pointer).map(|it| it.0.to_vec()), expected, "{pointer}");
        }
    }

    /// Texts whose names repeat in other objects, and whose numbers and strings have several spellings.
    fn texts() -> impl Strategy<Value = String> {
        let numbers = [
            "0",
            "-0",
            "1.0",
            "1e19",
            "10000000000000000000",
            "9007199254740993.0",
            "0.10000000000000001",
            "1e-400",
            "1e400",
        ];
        let strings = [
            r#""a""#,
            r#""\u0061\/""#,
            r#""]\\\"},""#,
            r#""\ud83d\ude00""#,
            r#""\ud83d""#,
            r#""\u001f\u007f""#,
            "null",
            "true",
        ];
        let leaf = prop::sample::select([&numbers[..], &strings[..]].concat()).prop_map(str::to_owned);
        leaf.prop_recursive(4, 24, 4, |inner| {
            let names =
                prop::sample::subsequence(vec!["b", "\u{ffff}", "a", "0", "\u{1f600}", "", r"\n"], 0..5);
            let items = || prop::collection::vec(inner.clone(), 0..5);
            prop_oneof![
                items().prop_map(|items| format!("[ {} ]", items.join(" ,"))),
                (names, items()).prop_map(|(names, values)| {
                    let members =
                        names.iter().zip(values).map(|(name, value)| format!("\"{name}\" : {value}"));
                    format!("{{{}}}", members.collect::<Vec<_>>().join(",\n"))
                }),
            ]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), cases: 2_000, ..ProptestConfig::default() })]

        #[test]
        fn the_rounded_form_is_that_of_the_parsed_value(text in texts(), pointer in "(/[ab01]?){0,3}") {
            let parsed = serde_json::from_str::<serde_json::Value>(&text).ok();
            let expected = parsed.as_ref().map(|it| it.pointer(&pointer).map(|it| crate::fingerprint::canonical(it).ok()));
            let document = Document::rounded(text.as_bytes()).ok();
            let form = |value: Json<'_>| value.within_limits().ok().map(|it| it.0.to_vec());
            prop_assert_eq!(document.map(|it| it.pointer(&pointer).map(form)), expected);
        }

        #[cfg(feature = "tower")]
        #[test]
        fn a_removal_is_that_from_the_parsed_value(text in texts(), parent in "(/[ab01]?){0,2}", name in "[ab01]?") {
            let Ok(mut parsed) = serde_json::from_str::<serde_json::Value>(&text) else { return Ok(()) };
            let mut document = Document::rounded(text.as_bytes())?;
            document.remove(&format!("{parent}/{name}"));
            match parsed.pointer_mut(&parent) {
                Some(serde_json::Value::Object(members)) => drop(members.remove(&name)),
                Some(array) => drop(array.pointer_mut(&format!("/{name}")).map(serde_json::Value::take)),
                None => {}
            }
            let expected = crate::fingerprint::canonical(&parsed).ok();
            prop_assert_eq!(document.root().within_limits().ok().map(|it| it.0.to_vec()), expected);
        }
    }

    #[cfg(feature = "tower")]
    #[test]
    fn a_removed_item_leaves_the_others_in_place() {
        let mut value = Document::exact(br#"{"a": [1, 2], "b": {"c": 3, "d": 4}}"#).expect("json");
        for pointer in ["/a/0", "/b/c", "/a/7", "/x/y", ""] {
            value.remove(pointer);
        }
        assert_eq!(value.form, br#"{"a":[null,2],"b":{"d":4}}"#);
    }
}
