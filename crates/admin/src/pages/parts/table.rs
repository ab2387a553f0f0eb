//! Tables. On a phone, the style puts the other cells of a row under its first one.

use maud::{Markup, Render, html};

use super::Tick;

/// The head of a column, and how its cells are set.
#[must_use]
pub(in crate::pages) struct Column {
    head: &'static str,
    class: &'static str,
    /// Whether a cell needs its head beside it on a phone.
    is_labelled: bool,
    is_wide: bool,
    /// The path of the list in this order, and its direction if that is the present one.
    order: Option<(String, Option<&'static str>)>,
}

impl Column {
    /// Texts that may wrap anywhere.
    pub(in crate::pages) fn text(head: &'static str) -> Self {
        Self {
            head,
            class: "",
            is_labelled: false,
            is_wide: false,
            order: None,
        }
    }

    /// Words and times.
    pub(in crate::pages) fn short(head: &'static str) -> Self {
        Self {
            class: "short",
            ..Self::text(head)
        }
    }

    pub(in crate::pages) fn number(head: &'static str) -> Self {
        Self {
            class: "number",
            ..Self::text(head)
        }
    }

    pub(in crate::pages) fn actions() -> Self {
        Self {
            class: "actions",
            ..Self::text("")
        }
    }

    pub(in crate::pages) fn labelled(mut self) -> Self {
        self.is_labelled = true;
        self
    }

    /// Keeps long texts in other columns from squeezing this column.
    pub(in crate::pages) fn roomy(self) -> Self {
        Self {
            class: "roomy",
            ..self
        }
    }

    /// Left out on a phone.
    pub(in crate::pages) fn wide(mut self) -> Self {
        self.is_wide = true;
        self
    }

    pub(in crate::pages) fn sorted(
        mut self,
        order: Option<(String, Option<&'static str>)>,
    ) -> Self {
        self.order = order;
        self
    }
}

/// A table with `N` columns; each row begins with the name of its subject.
pub(in crate::pages) struct Table<const N: usize> {
    caption: &'static str,
    columns: [Column; N],
    rows: Vec<Markup>,
}

impl<const N: usize> Table<N> {
    /// Only screen readers get the caption; others see the heading above the table.
    pub(in crate::pages) fn new(caption: &'static str, columns: [Column; N]) -> Self {
        Self {
            caption,
            columns,
            rows: Vec::new(),
        }
    }

    pub(in crate::pages) fn row(&mut self, cells: [&dyn Render; N]) {
        self.selectable_row(None, cells);
    }

    pub(in crate::pages) fn selectable_row(
        &mut self,
        tick: Option<Tick<'_>>,
        cells: [&dyn Render; N],
    ) {
        let tick = tick.map(|tick| tick.render());
        let row = html! {
            tr {
                @for (place, (column, cell)) in self.columns.iter().zip(cells).enumerate() {
                    @if place == 0 {
                        th scope="row" {
                            @match &tick {
                                Some(tick) => div.ticked { (tick) div { (cell.render()) } },
                                None => (cell.render()),
                            }
                        }
                    } @else if column.class == "actions" {
                        td.actions { div.buttons { (cell.render()) } }
                    } @else {
                        td.(column.class).wide[column.is_wide]
                            data-label=[column.is_labelled.then_some(column.head)] {
                                (cell.render())
                            }
                    }
                }
            }
        };
        self.rows.push(row);
    }

    /// A plain line below the last row, if there is something to say.
    pub(in crate::pages) fn detail(&mut self, text: impl Render) {
        let text = text.render();
        if !text.0.is_empty() {
            self.rows
                .push(html! { tr.detail { td colspan=(N) { (text) } } });
        }
    }

    /// The table, or this if it has no rows.
    pub(in crate::pages) fn or(&self, nothing: impl Render) -> Markup {
        if self.rows.is_empty() {
            nothing.render()
        } else {
            self.render()
        }
    }
}

impl<const N: usize> Render for Table<N> {
    fn render(&self) -> Markup {
        html! {
            table {
                caption.unseen { (self.caption) }
                thead {
                    tr {
                        @for column in &self.columns {
                            @let direction = column.order.as_ref().and_then(|order| order.1);
                            th.(column.class) scope="col" aria-sort=[direction] {
                                @match &column.order {
                                    Some((path, _)) => a href=(path) { (column.head) },
                                    None if column.head.is_empty() => span.unseen { "Actions" },
                                    None => (column.head),
                                }
                            }
                        }
                    }
                }
                tbody { @for row in &self.rows { (row) } }
            }
        }
    }
}
