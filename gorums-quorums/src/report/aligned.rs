//! Text tables with aligned columns.

/// Rows of cells.
pub(super) type Rows = Vec<Vec<String>>;

/// The alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Align {
    Left,
    Right,
}

/// Formats the rows as a table. Columns beyond `columns` are right-aligned.
pub(super) fn aligned(rows: &Rows, columns: &[Align]) -> String {
    let count = rows.iter().map(Vec::len).max().unwrap_or_default();
    let mut widths = vec![0; count];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }

    rows.iter().map(|row| line(row, &widths, columns)).collect()
}

/// Formats one row, without trailing spaces.
fn line(row: &[String], widths: &[usize], columns: &[Align]) -> String {
    let cells: Vec<String> = row
        .iter()
        .zip(widths)
        .enumerate()
        .map(|(column, (cell, &width))| match columns.get(column) {
            Some(Align::Left) => format!("{cell:<width$}"),
            _ => format!("{cell:>width$}"),
        })
        .collect();
    cells.join("  ").trim_end().to_string() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_aligned_without_trailing_whitespace() {
        let rows = [["a", "1", "x"], ["äöü", "12", ""]];
        let rows = rows.map(|row| row.map(str::to_string).to_vec()).to_vec();
        let expected = "a     1  x\näöü  12\n";
        assert_eq!(
            aligned(&rows, &[Align::Left, Align::Right, Align::Left]),
            expected
        );
    }
}
