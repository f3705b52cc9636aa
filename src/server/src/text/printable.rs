//! Makes text safe for a terminal.
//!
//! Contract: no character of the result moves the cursor, starts an escape sequence, changes the direction of the text
//! or hides it; line ends and tabs stay. The others become `\uXXXX`, so JSON keeps its value.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Whether a terminal would obey this character, or hide it. Joiners are part of ordinary scripts, and are not included.
pub fn is_special(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}'
                | '\u{200b}'
                | '\u{200e}'..='\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}'
                | '\u{feff}'
                | '\u{fff9}'..='\u{fffb}'
                | '\u{e0000}'..='\u{e007f}'
        )
}

/// The text with its special characters escaped.
pub fn text(text: &str) -> Cow<'_, str> {
    let is_escaped = |&(at, c): &(usize, char)| {
        is_special(c) && !matches!(c, '\n' | '\t') && !text[at..].starts_with("\r\n")
    };
    // An export passes through here, so plain ASCII is not decoded.
    let unusual = text.bytes().enumerate().filter(|(_, byte)| !matches!(byte, b' '..=b'~'));
    let unusual = unusual.filter_map(|(at, _)| Some((at, text.get(at..)?.chars().next()?)));
    let (mut shown, mut done) = (String::new(), 0);
    for (at, c) in unusual.filter(is_escaped) {
        shown.push_str(&text[done..at]);
        for unit in c.encode_utf16(&mut [0; 2]) {
            let _infallible = write!(shown, "\\u{unit:04x}");
        }
        done = at + c.len_utf8();
    }
    if done == 0 { Cow::Borrowed(text) } else { Cow::Owned(shown + &text[done..]) }
}

/// Like [`text`]; bytes that are not UTF-8 become `\xNN`.
pub fn bytes(bytes: &[u8]) -> String {
    bytes
        .utf8_chunks()
        .map(|chunk| format!("{}{}", text(chunk.valid()), chunk.invalid().escape_ascii()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_escaped_and_json_keeps_its_value() {
        let all: String = ('\0'..=char::MAX).filter(|c| is_special(*c)).collect();
        assert!(['\u{1b}', '\u{7f}', '\u{9b}', '\u{202e}', '\u{2066}'].iter().all(|c| all.contains(*c)));
        let json = serde_json::to_string(&all).unwrap();
        assert!(text(&json).bytes().all(|byte| (0x20..0x7f).contains(&byte)));
        assert_eq!(serde_json::from_str::<String>(&text(&json)).unwrap(), all);
    }

    #[test]
    fn ordinary_text_stays() {
        let ordinary = "Müller\t日本 שלום می\u{200c}خواهم \\ \"x\"\r\nnext\n";
        assert_eq!(text(ordinary), ordinary);
        assert_eq!(bytes(b"paid\rfree \x9b2J\x1b!"), "paid\\u000dfree \\x9b2J\\u001b!");
    }
}
