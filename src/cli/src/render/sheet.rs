//! Text that fits a terminal of 80 columns, with colours.
//!
//! Contract: no line is wider than [`COLUMNS`], and wrapping loses nothing. Text enters only as a [`Span`], which escapes
//! whatever a terminal would obey, line ends included. Wrapped text is indented, so it cannot pass for a line of its own.

use hapax_server::text::printable;

/// The width of all output.
pub(crate) const COLUMNS: usize = 80;
/// The space between two cells.
pub(super) const GAP: usize = 2;
/// A line of a command ends here at the latest, which leaves room to continue it.
const COMMAND_COLUMNS: usize = COLUMNS - 4;

/// The colour of a text. It only repeats what the words say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain,
    Good,
    Warning,
    Bad,
}

impl Tone {
    /// The text in this colour.
    pub(crate) fn of(self, text: impl AsRef<str>) -> Span {
        let text = printable::text(text.as_ref());
        Span { tone: self, text: text.replace('\n', "\\n").replace('\r', "\\r").replace('\t', "\\t") }
    }

    fn paint(self, text: &str) -> String {
        match self {
            Self::Plain => text.to_owned(),
            Self::Good => format!("\x1b[32m{text}\x1b[0m"),
            Self::Warning => format!("\x1b[33m{text}\x1b[0m"),
            Self::Bad => format!("\x1b[31m{text}\x1b[0m"),
        }
    }
}

/// Text without special characters, in one colour.
#[derive(Clone, Debug)]
pub(crate) struct Span {
    tone: Tone,
    text: String,
}

impl Span {
    pub(super) fn width(&self) -> usize {
        width(&self.text)
    }
}

impl<T: AsRef<str>> From<T> for Span {
    fn from(text: T) -> Self {
        Tone::Plain.of(text)
    }
}

/// Lines of output.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    lines: Vec<Vec<Span>>,
    /// The width of the last line.
    column: usize,
}

impl Sheet {
    /// Adds an empty line, unless there is one already or nothing at all.
    pub(crate) fn blank(&mut self) {
        if self.lines.last().is_some_and(|line| !line.is_empty()) {
            self.start(0);
        }
    }

    /// Adds a paragraph.
    pub(crate) fn say(&mut self, text: impl Into<Span>) {
        self.say_at(0, text);
    }

    /// Adds an indented paragraph.
    pub(crate) fn say_at(&mut self, indent: usize, text: impl Into<Span>) {
        self.start(indent);
        self.words(&text.into(), indent + GAP);
    }

    /// Adds a paragraph that begins with a word in colour, and a colon.
    pub(crate) fn headline(&mut self, word: Span, text: &str) {
        self.say(word);
        self.words(&format!(": {text}").into(), GAP);
    }

    /// Adds a word in colour, and a paragraph that begins at the column `at`.
    pub(crate) fn graded(&mut self, word: Span, at: usize, text: &str) {
        self.say(word);
        self.pad_to(at);
        self.words(&text.into(), at + GAP);
    }

    /// Adds an indented name and its values, each on a line of its own. Without a value it adds nothing.
    pub(crate) fn field<S: Into<Span>>(&mut self, name: &'static str, values: impl IntoIterator<Item = S>) {
        const VALUES_AT: usize = 14;
        for (i, value) in values.into_iter().enumerate() {
            self.start(GAP);
            self.put(Tone::Plain, if i == 0 { name } else { "" });
            self.pad_to(VALUES_AT);
            self.words(&value.into(), VALUES_AT);
        }
    }

    /// Adds a line of cells, each with the column at which it begins if there is room. Empty cells are left out.
    pub(crate) fn cells(&mut self, cells: impl IntoIterator<Item = (usize, Span)>, indent: usize) {
        self.start(0);
        for (at, cell) in cells {
            self.cell(at, &cell, indent);
        }
    }

    /// Adds a shell command. Its lines are continued with backslashes, so a shell reads the same words from them.
    pub(crate) fn command(&mut self, command: &str) {
        let command = Span::from(command).text;
        let mut quoting = Quoting::default();
        let words: Vec<&str> = command.split(|c| quoting.read(c) && c == ' ').collect();
        self.start(GAP);
        let mut quoting = Quoting::default();
        for (i, word) in words.into_iter().enumerate() {
            if i > 0 && self.column + 1 + width(word) > COMMAND_COLUMNS {
                self.put(Tone::Plain, " \\");
                self.start(2 * GAP);
            } else if i > 0 {
                self.put(Tone::Plain, " ");
            }
            for c in word.chars() {
                if self.column + char_width(c) > COMMAND_COLUMNS && !quoting.is_escaped {
                    // Within quotes a backslash would be part of the word, and so would any indentation.
                    let quote = if quoting.is_quoted { "'" } else { "" };
                    self.put(Tone::Plain, &format!("{quote}\\"));
                    self.start(0);
                    self.put(Tone::Plain, quote);
                }
                quoting.read(c);
                self.put(Tone::Plain, c.encode_utf8(&mut [0; 4]));
            }
        }
    }

    /// The text, with or without the escape sequences of its colours.
    pub(crate) fn text(&self, is_coloured: bool) -> String {
        let span = |span: &Span| if is_coloured { span.tone.paint(&span.text) } else { span.text.clone() };
        let line = |line: &Vec<Span>| line.iter().map(span).collect::<String>().trim_end().to_owned() + "\n";
        self.lines.iter().map(line).collect()
    }

    pub(super) fn column(&self) -> usize {
        self.column
    }

    pub(super) fn start(&mut self, indent: usize) {
        self.lines.push(Vec::new());
        self.column = 0;
        self.pad_to(indent);
    }

    /// Adds a cell at the column `at`, or after the last one. If it does not fit, it begins a line with this indentation.
    pub(super) fn cell(&mut self, at: usize, cell: &Span, indent: usize) {
        if cell.text.is_empty() {
            return;
        }
        let at = if self.column == 0 { at } else { at.max(self.column + GAP) };
        if at + cell.width() <= COLUMNS {
            self.pad_to(at);
        } else if self.column == 0 {
            self.pad_to(at.min(indent));
        } else {
            self.start(indent);
        }
        self.words(cell, indent);
    }

    /// Continues the line, and wraps it between words. A word is split only if no line can hold it, and a command
    /// between backticks counts as one word.
    fn words(&mut self, span: &Span, indent: usize) {
        let mut is_command = false;
        let is_break = |c| {
            is_command ^= c == '`';
            c == ' ' && !is_command
        };
        for (i, word) in span.text.split(is_break).enumerate() {
            if i > 0 && self.column + 1 + width(word) > COLUMNS {
                self.start(indent);
            } else if i > 0 {
                self.put(span.tone, " ");
            }
            for c in word.chars() {
                if self.column + char_width(c) > COLUMNS {
                    self.start(indent);
                }
                self.put(span.tone, c.encode_utf8(&mut [0; 4]));
            }
        }
    }

    fn pad_to(&mut self, column: usize) {
        self.put(Tone::Plain, &" ".repeat(column.saturating_sub(self.column)));
    }

    fn put(&mut self, tone: Tone, text: &str) {
        let Some(line) = self.lines.last_mut().filter(|_| !text.is_empty()) else { return };
        self.column += width(text);
        match line.last_mut() {
            Some(last) if last.tone == tone => last.text.push_str(text),
            _ => line.push(Span { tone, text: text.to_owned() }),
        }
    }
}

/// The state of a shell that reads a command with single quotes and backslashes.
#[derive(Default)]
struct Quoting {
    is_quoted: bool,
    is_escaped: bool,
}

impl Quoting {
    /// Reads a character, and returns whether it is neither quoted nor escaped.
    fn read(&mut self, c: char) -> bool {
        let is_bare = !self.is_quoted && !self.is_escaped;
        self.is_quoted ^= c == '\'' && !self.is_escaped;
        self.is_escaped = c == '\\' && is_bare;
        is_bare
    }
}

/// The text, with `…` for its middle if it is wider than `columns`.
pub(super) fn shortened(text: &str, columns: usize) -> String {
    fn half(chars: impl Iterator<Item = char>, mut room: usize) -> Vec<char> {
        chars.take_while(|c| room.checked_sub(char_width(*c)).map(|left| room = left).is_some()).collect()
    }
    if width(text) <= columns {
        return text.to_owned();
    }
    let room = columns.saturating_sub(1) / 2;
    let (head, tail) = (half(text.chars(), room), half(text.chars().rev(), room));
    head.into_iter().chain(['…']).chain(tail.into_iter().rev()).collect()
}

fn width(text: &str) -> usize {
    text.chars().map(char_width).sum()
}

/// The columns that a character takes at most. No character before Hangul is wide, nor is punctuation or a currency sign.
fn char_width(c: char) -> usize {
    if matches!(c, ..'\u{1100}' | '\u{2000}'..='\u{20cf}') { 1 } else { 2 }
}

/// Helpers for the tests of all that fills a sheet.
#[cfg(test)]
pub(crate) mod checks {
    use super::*;

    /// What a caller may send to take over a terminal, to forge a line or to burst one.
    pub(crate) fn hostile() -> String {
        format!("\x1b[2J\u{9b}1m\u{202e}\r\nforged\t{} {}", "日本".repeat(60), "x".repeat(200))
    }

    /// The text of a sheet, which must keep the contract.
    pub(crate) fn plain(sheet: &Sheet) -> String {
        let text = sheet.text(false);
        for line in text.split('\n') {
            assert!(width(line) <= COLUMNS, "too wide: {line}\n{text}");
            assert!(!line.chars().any(printable::is_special), "special characters: {line:?}");
            assert!(!line.starts_with("forged"), "{text}");
        }
        text
    }

    /// The same on one line, with single spaces.
    pub(crate) fn unwrapped(sheet: &Sheet) -> String {
        plain(sheet).split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::checks::{hostile, plain};
    use super::*;
    use crate::args::paste;

    #[test]
    fn hostile_text_stays_text_and_nothing_of_it_is_lost() {
        let mut sheet = Sheet::default();
        sheet.say(hostile());
        sheet.headline(Tone::Bad.of(hostile()), &hostile());
        sheet.field("label", [hostile()]);
        sheet.cells([(0, hostile().into()), (70, hostile().into())], 4);
        let text = plain(&sheet);
        assert!(text.starts_with("\\u001b[2J\\u009b1m\\u202e\\r\\nforged\\t日本"), "{text}");
        assert_eq!((text.matches('本').count(), text.matches('x').count()), (6 * 60, 6 * 200));
    }

    #[test]
    fn colour_adds_nothing_but_its_own_sequences() {
        let mut sheet = Sheet::default();
        sheet.headline(Tone::Bad.of("down"), "\x1b[0m");
        assert_eq!(sheet.text(true), "\x1b[31mdown\x1b[0m: \\u001b[0m\n");
        assert_eq!(sheet.text(false), "down: \\u001b[0m\n");
    }

    #[test]
    fn a_shell_reads_the_same_words_from_a_wrapped_command() {
        for shift in 1..8 {
            let words = [
                "y".repeat(shift) + &"'".repeat(90),
                "k".repeat(255),
                "it's  a \\ $HOME 日本 ".repeat(12),
                "short one".to_owned(),
            ];
            let quoted: Vec<String> = words.iter().map(|word| paste::word(word)).collect();
            let mut sheet = Sheet::default();
            sheet.command(&format!("printf '%s\\n' {}", quoted.join(" ")));
            let output = std::process::Command::new("sh").args(["-c", &plain(&sheet)]).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap().lines().collect::<Vec<_>>(), words);
        }
    }

    #[test]
    fn a_shortened_text_keeps_both_ends() {
        assert_eq!(shortened("order-991", 9), "order-991");
        assert_eq!(shortened("order-000000991", 9), "orde…0991");
        assert_eq!(shortened("日本日本日本", 9), "日本…日本");
    }
}
