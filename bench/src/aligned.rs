//! Text tables with aligned columns.

use comfy_table::{CellAlignment, Table, presets};

/// Formats a table with a final newline. The first `label_columns` are left-aligned, and the others
/// are right-aligned.
pub(crate) fn aligned(mut table: Table, label_columns: usize) -> String {
    table.load_style(presets::NOTHING);

    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 2));
        if index >= label_columns {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt() + "\n"
}
