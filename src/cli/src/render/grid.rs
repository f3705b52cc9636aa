//! Tables that fit a [`Sheet`].
//!
//! Contract: every cell is shown in full. After a cell that is too wide for its column, the row continues on the next line.
//! So a name can be copied whole, where `comfy-table` would wrap it within its column.

use super::sheet::{COLUMNS, GAP, Sheet, Span};

/// The indentation of a cell that does not fit at its column.
const WRAPPED_AT: usize = 4;

/// A column, with its title.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Column {
    /// Text, aligned left. It gives way if the table is too wide.
    Text(&'static str),
    /// A figure, aligned right.
    Figure(&'static str),
    /// The last column: text that takes what is left of the line, or the next line.
    Rest(&'static str),
}

impl Column {
    fn title(self) -> &'static str {
        let (Self::Text(title) | Self::Figure(title) | Self::Rest(title)) = self;
        title
    }
}

/// A table; each row has one cell for each column.
#[derive(Debug)]
pub(crate) struct Grid {
    columns: Vec<Column>,
    rows: Vec<Vec<Span>>,
}

impl Grid {
    pub(crate) fn new(columns: &[Column], rows: impl IntoIterator<Item = impl Into<Vec<Span>>>) -> Self {
        Self { columns: columns.to_vec(), rows: rows.into_iter().map(Into::into).collect() }
    }

    /// A table of the columns with these indexes.
    pub(crate) fn only(&self, indexes: &[usize]) -> Self {
        let row = |row: &Vec<Span>| indexes.iter().map(|i| row[*i].clone()).collect();
        let columns = indexes.iter().map(|i| self.columns[*i]).collect();
        Self { columns, rows: self.rows.iter().map(row).collect() }
    }

    /// Whether no column has to give way.
    pub(crate) fn fits(&self) -> bool {
        total(&self.natural_widths()) <= COLUMNS
    }

    /// Adds the table to a sheet, after an empty line.
    pub(crate) fn add_to(&self, sheet: &mut Sheet) {
        let widths = self.widths();
        let titles: Vec<Span> = self.columns.iter().map(|column| column.title().into()).collect();
        sheet.blank();
        for row in [&titles].into_iter().chain(&self.rows) {
            sheet.start(0);
            let mut start = 0;
            for ((column, width), cell) in self.columns.iter().zip(&widths).zip(row) {
                let is_figure = matches!(column, Column::Figure(_));
                let at = if is_figure { start + width.saturating_sub(cell.width()) } else { start };
                if cell.width() > 0 && sheet.column() > 0 && sheet.column() + GAP > at {
                    sheet.start(0);
                }
                sheet.cell(at, cell, WRAPPED_AT);
                start += width + GAP;
            }
        }
    }

    /// The width of a column's title, or of its widest cell below `limit`.
    fn width_below(&self, i: usize, limit: usize) -> usize {
        let cells = self.rows.iter().map(|row| row[i].width()).filter(|width| *width < limit);
        cells.fold(self.columns[i].title().len(), usize::max)
    }

    fn natural_widths(&self) -> Vec<usize> {
        let limit = |column: &Column| if matches!(column, Column::Rest(_)) { 0 } else { usize::MAX };
        self.columns.iter().enumerate().map(|(i, column)| self.width_below(i, limit(column))).collect()
    }

    /// Narrows the widest columns of text until the table fits.
    fn widths(&self) -> Vec<usize> {
        let mut widths = self.natural_widths();
        while total(&widths) > COLUMNS {
            let can_narrow =
                |i: &usize| matches!(self.columns[*i], Column::Text(it) if widths[*i] > it.len());
            let Some(i) = (0..widths.len()).filter(can_narrow).max_by_key(|i| widths[*i]) else { break };
            widths[i] = self.width_below(i, widths[i]);
        }
        widths
    }
}

fn total(widths: &[usize]) -> usize {
    widths.iter().sum::<usize>() + GAP * widths.len().saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use super::Column::{Figure, Rest, Text};
    use super::*;
    use crate::render::sheet::checks::{hostile, plain};

    fn text(rows: &[[&str; 3]]) -> String {
        let mut sheet = Sheet::default();
        let rows = rows.iter().map(|row| row.map(Span::from));
        Grid::new(&[Text("NAME"), Figure("N"), Rest("NOTE")], rows).add_to(&mut sheet);
        plain(&sheet)
    }

    #[test]
    fn a_wide_cell_takes_a_line_of_its_own_and_leaves_the_other_rows_alone() {
        let (name, note) = ("n".repeat(78), "o".repeat(70));
        assert_eq!(
            text(&[["small", "100", "a"], [&name, "2", ""], ["b", "3", &note]]),
            format!("NAME     N  NOTE\nsmall  100  a\n{name}\n         2\nb        3\n    {note}\n")
        );
    }

    #[test]
    fn any_cells_fit() {
        let hostile = hostile();
        assert_eq!(text(&[[&hostile, &hostile, &hostile]]).matches('x').count(), 3 * 200);
    }
}
