//! CREATE, DELETE, RENAME, SUBSCRIBE and UNSUBSCRIBE (RFC 3501 6.3.3 to 6.3.7), and NAMESPACE.

use cassmail_mail::FolderName;

use super::messages;
use crate::job::{Context, Next, ask};
use crate::question::{Answer, FolderChange, Question, Refusal};
use crate::response::Completion;

/// RFC 3501 6.3.3, 6.3.5, 6.3.6, 6.3.7.
pub(super) fn change(change: FolderChange) -> Next {
    let text = match change {
        FolderChange::Create(_) => "folder created",
        FolderChange::Rename { .. } => "folder renamed",
        FolderChange::Subscribe(_) => "subscribed",
        FolderChange::Unsubscribe(_) => "unsubscribed",
    };
    ask!(
        Question::ChangeFolders(change),
        |Answer::Outcome(changed), _| { changed.map_or_else(Next::refused, |()| Next::ok(text)) }
    )
}

/// RFC 3501 6.3.4. Works in portions. After a failure, the folder has the rest of its mail.
pub(super) fn delete(name: FolderName) -> Next {
    ask!(
        Question::BeginDeletion(name),
        |Answer::Outcome(begun), _| { begun.map_or_else(Next::refused, |()| delete_portion()) }
    )
}

fn delete_portion() -> Next {
    ask!(
        Question::DeletePortion,
        |Answer::Deleted(is_deleted), context| match is_deleted {
            Ok(true) => messages::end_in_any_state(Completion::ok("folder deleted"), context),
            Ok(false) if context.is_ending => Next::refused(Refusal::Indeterminate),
            Ok(false) => Next::pause(|_| delete_portion()),
            Err(refusal) => Next::refused(refusal),
        }
    )
}

/// RFC 2342 5: one personal namespace without a prefix.
pub(super) fn namespace(context: &mut Context<'_>) -> Next {
    context.output.line("* NAMESPACE ((\"\" \"/\")) NIL NIL");
    Next::ok("namespaces listed")
}
