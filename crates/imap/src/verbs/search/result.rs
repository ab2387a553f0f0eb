//! Writes the result of a search, in one line however long it is.

use std::iter::Peekable;

use crate::command::{Numbering, ResultOptions};
use crate::job::{Context, Next};
use crate::response::{Completion, Text};
use crate::selected::number_of;
use crate::verbs::messages;

/// Writes a SEARCH or a SORT response (RFC 3501 7.2.5, RFC 5256 4).
pub(super) fn write_list(
    name: &str,
    positions: &[usize],
    numbering: Numbering,
    context: &mut Context<'_>,
) -> Next {
    let numbers = numbers_at(positions, numbering, context);
    context.output.text("* ").text(name);
    write_items(numbers.into_iter(), " ", " ", numbering, context)
}

/// Writes an ESEARCH response for ascending positions (RFC 4731 3.1).
pub(super) fn write_extended(
    options: ResultOptions,
    positions: &[usize],
    numbering: Numbering,
    context: &mut Context<'_>,
) -> Next {
    let mut numbers = numbers_at(positions, numbering, context);
    let output = &mut context.output;
    output
        .text("* ESEARCH (TAG ")
        .string(context.tag.as_bytes())
        .text(")");
    if numbering == Numbering::Uids {
        output.text(" UID");
    }

    if let Some(min) = numbers.first().filter(|_| options.min) {
        output.text(" MIN ").text(min);
    }
    if let Some(max) = numbers.last().filter(|_| options.max) {
        output.text(" MAX ").text(max);
    }
    if options.count {
        output.text(" COUNT ").text(numbers.len());
    }
    if !options.all {
        numbers.clear();
    }

    let runs = Runs(numbers.into_iter().peekable());
    write_items(runs, " ALL ", ",", numbering, context)
}

fn numbers_at(positions: &[usize], numbering: Numbering, context: &Context<'_>) -> Vec<u32> {
    let number_at = |&position| match numbering {
        Numbering::Sequence => u32::try_from(number_of(position)).ok(),
        Numbering::Uids => Some(context.state.known.get(position)?.uid.get()),
    };
    positions.iter().filter_map(number_at).collect()
}

/// Writes `before` in front of the next item and `separator` in front of the others. Then ends the
/// line and the command.
fn write_items(
    mut items: impl Iterator<Item: Text> + Send + 'static,
    mut before: &'static str,
    separator: &'static str,
    numbering: Numbering,
    context: &mut Context<'_>,
) -> Next {
    while let Some(item) = items.next() {
        if context.output.text(before).text(item).is_full() {
            return Next::continue_with(move |context| {
                write_items(items, separator, separator, numbering, context)
            });
        }
        before = separator;
    }

    context.output.end_line();
    Next::pause(move |_| messages::end(Completion::ok("searched"), numbering.into()))
}

/// Joins ascending numbers that follow each other, as in `4:7`.
struct Runs(Peekable<std::vec::IntoIter<u32>>);

impl Iterator for Runs {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        let first = self.0.next()?;
        let mut last = first;
        while let Some(next) = self.0.next_if_eq(&last.saturating_add(1)) {
            last = next;
        }
        Some(if first == last {
            first.to_string()
        } else {
            format!("{first}:{last}")
        })
    }
}
