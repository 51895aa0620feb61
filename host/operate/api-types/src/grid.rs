//! Fits a table of untrusted text into the width of a terminal.

use unicode_width::UnicodeWidthChar;

use crate::format::printable;

const GAP: &str = "  ";

/// A column of text is not shortened below this width. If the table then does not fit, each row is printed as a record.
const MIN_COLUMN: usize = 12;

pub(crate) struct Column<'a> {
    pub name: &'a str,
    /// Numbers are aligned to the right and never shortened.
    pub is_numeric: bool,
}

pub(crate) struct Grid {
    pub text: String,
    /// Whether a name or a value was shortened.
    pub is_shortened: bool,
}

/// Escapes control characters, and shortens the widest columns until the lines have at most `width` cells.
pub(crate) fn render(columns: &[Column<'_>], rows: &[Vec<String>], width: usize) -> Grid {
    let head: Vec<String> = columns.iter().map(|column| printable(column.name)).collect();
    let rows: Vec<Vec<String>> =
        rows.iter().map(|row| row.iter().map(|cell| printable(cell)).collect()).collect();
    let mut grid = Grid { text: String::new(), is_shortened: false };
    match column_widths(columns, &head, &rows, width) {
        Some(widths) => {
            let rule = widths.iter().map(|width| "-".repeat(*width)).collect();
            [&head, &rule].into_iter().chain(&rows).for_each(|row| grid.add_row(row, columns, &widths));
        }
        None => rows.iter().for_each(|row| grid.add_record(&head, row, width)),
    }
    grid
}

/// Returns `None` if the columns do not fit side by side.
fn column_widths(
    columns: &[Column<'_>],
    head: &[String],
    rows: &[Vec<String>],
    width: usize,
) -> Option<Vec<usize>> {
    // The least and the full width of each column.
    let ranges = Vec::from_iter(columns.iter().zip(head).enumerate().map(|(index, (column, name))| {
        let values = rows.iter().filter_map(|row| row.get(index)).map(|cell| cells(cell)).max().unwrap_or(0);
        let least = if column.is_numeric { values.max(MIN_COLUMN) } else { MIN_COLUMN };
        (least, values.max(cells(name)).max(1))
    }));
    let room = width.checked_sub(GAP.len() * columns.len().saturating_sub(1))?;
    let capped = |cap: usize| ranges.iter().map(move |(least, full)| cap.max(*least).min(*full));
    (0..=room).rev().find(|cap| capped(*cap).sum::<usize>() <= room).map(|cap| capped(cap).collect())
}

impl Grid {
    fn add_row(&mut self, row: &[String], columns: &[Column<'_>], widths: &[usize]) {
        let mut line = Vec::new();
        for ((cell, column), width) in row.iter().zip(columns).zip(widths) {
            let cell = self.shorten(cell, *width);
            let padding = " ".repeat(width.saturating_sub(cells(&cell)));
            line.push(if column.is_numeric { padding + &cell } else { cell + &padding });
        }
        self.text.extend([line.join(GAP).trim_end(), "\n"]);
    }

    /// Writes one line for each column, and then an empty line.
    fn add_record(&mut self, head: &[String], row: &[String], width: usize) {
        let names = head.iter().map(|name| cells(name)).max().unwrap_or(0).min(width / 3);
        let columns = [(); 2].map(|()| Column { name: "", is_numeric: false });
        for (name, cell) in head.iter().zip(row) {
            let widths = [names, width.saturating_sub(names + GAP.len())];
            self.add_row(&[name.clone(), cell.clone()], &columns, &widths);
        }
        self.text.push('\n');
    }

    fn shorten(&mut self, text: &str, width: usize) -> String {
        if cells(text) <= width {
            return text.to_owned();
        }
        self.is_shortened = true;
        let mut used = 0;
        let fits = |letter: &char| {
            used += cells_of(*letter);
            used < width
        };
        text.chars().take_while(fits).chain(['…']).collect()
    }
}

/// The width of a text in a terminal.
pub(crate) fn cells(text: &str) -> usize {
    text.chars().map(cells_of).sum()
}

fn cells_of(letter: char) -> usize {
    letter.width().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grid(names: &[&str], row: &[&str], width: usize) -> Grid {
        let columns = names.iter().map(|name| Column { name, is_numeric: *name == "n" });
        render(&Vec::from_iter(columns), &[row.iter().map(|cell| (*cell).to_owned()).collect()], width)
    }

    #[test]
    fn the_widest_text_is_shortened_and_numbers_are_not() {
        let grid = grid(&["id", "body", "n"], &["a", &"語".repeat(99), "1700000000000000000"], 40);
        assert!(grid.is_shortened && grid.text.lines().all(|line| cells(line) == 40), "{}", grid.text);
        assert!(grid.text.ends_with("a   語語語語語語語…  1700000000000000000\n"), "{}", grid.text);
    }

    #[test]
    fn too_many_columns_become_records() {
        let long = "x".repeat(20);
        let grid = grid(&["a", "bb", "c"], &[&long, &long, &long], 30);
        assert_eq!(
            (grid.text, grid.is_shortened),
            (format!("a   {long}\nbb  {long}\nc   {long}\n\n"), false)
        );
    }

    #[test]
    fn names_and_values_cannot_control_the_terminal() {
        let grid = grid(&["\x1b[2J"], &["a\r\n\u{202e}"], 80);
        let lines = Vec::from_iter(grid.text.lines());
        assert_eq!([lines[0], lines[2]], [r"\x1b[2J", r"a\x0d\x0a\xe2\x80\xae"]);
    }

    #[test]
    fn wide_and_combining_characters_have_their_width() {
        assert_eq!(["語", "⌚", "e\u{301}"].map(cells), [2, 2, 1]);
    }

    #[test]
    fn no_width_panics() {
        for width in 0..40 {
            assert!(grid(&["a", "n", ""], &["some long text", "1", ""], width).text.ends_with('\n'));
        }
    }
}
