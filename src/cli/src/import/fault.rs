//! Why a row cannot be imported.

use hapax_server::text::printable;

/// How many characters of a value a message shows.
const SHOWN_CHARS_MAX: usize = 60;

/// Why a row cannot be imported. Each text is a phrase that follows the line number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The row is wrong, and may be skipped.
    Bad(String),
    /// The row can be read in two ways, and so may others: the import stops. The text names the option that decides.
    Ambiguous(String),
    /// Ambiguous, unless another row shows whether the day or the month comes first.
    DateOrder(String),
}

impl Fault {
    /// The same fault, as one of this value in this column.
    pub(crate) fn of(self, column: &str, value: &str) -> Self {
        let named = |why| format!("{column} {} {why}", quoted(value));
        match self {
            Self::Bad(why) => Self::Bad(named(why)),
            Self::Ambiguous(why) => Self::Ambiguous(named(why)),
            Self::DateOrder(why) => Self::DateOrder(named(why)),
        }
    }
}

/// A fault of a row that may be skipped.
pub(crate) fn bad(why: impl ToString) -> Fault {
    Fault::Bad(why.to_string())
}

/// A fault that stops the import.
pub(crate) fn ambiguous(why: impl ToString) -> Fault {
    Fault::Ambiguous(why.to_string())
}

/// The start of a text from a file, for a message: in quotes, on one line, and safe for a terminal.
pub(crate) fn quoted(text: &str) -> String {
    let start: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    let more = if start.len() < text.len() { "…" } else { "" };
    let start = start.replace('\n', "\\n").replace('\r', "\\r").replace('\t', "\\t");
    format!("\"{}{more}\"", printable::text(&start))
}
