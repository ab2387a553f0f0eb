//! SELECT, EXAMINE and STATUS (RFC 3501 6.3.1, 6.3.2, 6.3.10), and UNSELECT (RFC 3691 2).

use cassmail_mail::{FolderMessage, FolderName, FolderView};

use super::messages;
use crate::command::{Access, NameArgument, StatusItem};
use crate::job::{Context, Next, ask, ask_for_view};
use crate::question::{Answer, Question, Refusal};
use crate::response::{Completion, Output};
use crate::selected::{KnownMessages, number_of};

/// The former selection ends, also if the new one fails.
pub(super) fn select(name: NameArgument, access: Access, context: &mut Context<'_>) -> Next {
    let name = match name {
        Ok(name) => name,
        Err(error) => return unselect(Refusal::Name(error).into(), context),
    };

    forget_selection(context);
    ask_for_view(Question::Select(name), move |view, context| {
        context.state.access = Some(access);
        context.state.known = KnownMessages::select(view, access, &mut context.output);
        describe(view, &mut context.output);

        Next::Done(Completion::ok("selected").with_code(match access {
            Access::ReadWrite => "READ-WRITE",
            Access::ReadOnly => "READ-ONLY",
        }))
    })
}

/// Ends the selection, and then the command.
pub(super) fn unselect(completion: Completion, context: &mut Context<'_>) -> Next {
    forget_selection(context);
    ask!(Question::Unselect, |Answer::Done, _| Next::Done(completion))
}

pub(super) fn status(name: FolderName, items: Vec<StatusItem>) -> Next {
    ask_for_view(Question::Status(name.clone()), move |view, context| {
        write_status(&name, &items, view, context);

        // RFC 3501 5.2: a change of the selected folder is announced once it has been seen.
        messages::end_in_any_state(Completion::ok("status sent"), context)
    })
}

/// RFC 3501 7.2.4.
pub(super) fn write_status(
    name: &FolderName,
    items: &[StatusItem],
    view: &FolderView,
    context: &mut Context<'_>,
) {
    let value = |item| match item {
        StatusItem::Messages => view.messages().len() as u64,
        StatusItem::Recent => 0,
        StatusItem::UidNext => view.uid_next().get().into(),
        StatusItem::UidValidity => view.validity().0.get().into(),
        StatusItem::Unseen => view.unseen() as u64,
        // RFC 7889 3.2 in a LIST.
        StatusItem::AppendLimit => context.options.max_message_size,
    };
    let with_value = |&item: &StatusItem| format!("{} {}", item.name(), value(item));
    let values = items.iter().map(with_value).collect::<Vec<_>>().join(" ");

    context
        .output
        .text("* STATUS ")
        .folder_name(name)
        .line(format_args!(" ({values})"));
}

fn forget_selection(context: &mut Context<'_>) {
    context.state.access = None;
    context.state.known = KnownMessages::default();
}

fn describe(view: &FolderView, output: &mut Output<'_>) {
    output.line("* 0 RECENT");
    if let Some(position) = view.messages().iter().position(FolderMessage::is_unseen) {
        let number = number_of(position);
        output.line(format_args!("* OK [UNSEEN {number}] first unseen message"));
    }

    let validity = view.validity();
    let uid_next = view.uid_next();
    output.line(format_args!("* OK [UIDVALIDITY {validity}] UIDs are valid"));
    output.line(format_args!("* OK [UIDNEXT {uid_next}] predicted next UID"));
}
