//! APPEND: stores a message that the client sends (RFC 3501 6.3.11, RFC 4315 3).
//!
//! Any text is accepted, however malformed: Outlook deletes the source of a move despite a NO.

use cassmail_mail::FolderName;

use super::messages;
use crate::command::CommandError;
use crate::job::{Context, Line, Next, ask};
use crate::note::Note;
use crate::question::{Answer, Appended, Question, Upload};
use crate::response::Completion;
use crate::tally::count;

/// Refuses what it can before the client sends the message.
pub(super) fn append(name: FolderName, upload: Upload, context: &mut Context<'_>) -> Next {
    let max_size = context.options.max_message_size;
    if upload.size == 0 {
        // RFC 3502 6.3.11: that is how a client cancels.
        return Next::Done(Completion::no("CANNOT", "the message is empty"));
    }
    if upload.size > max_size {
        // RFC 7889 4.
        context.state.notes.push(Note::MessageTooLarge(upload.size));
        let text = format!("a message can have at most {max_size} bytes");
        return Next::Done(Completion::no("TOOBIG", text));
    }

    ask!(
        Question::BeginUpload(name, upload),
        |Answer::UploadBegun(begun), _| {
            match begun {
                Ok(()) => Next::Upload(Box::new(|rest, _| commit(rest))),
                Err(refusal) => Next::target_refused(refusal),
            }
        }
    )
}

/// More text after the literal may be the rest of a message whose size was wrong.
fn commit(rest_of_line: Line) -> Next {
    if rest_of_line.is_none_or(|rest| !rest.is_empty()) {
        let error = CommandError::Expected("the end of the command after the message");
        return ask!(Question::CancelUpload, |Answer::Done, _| Next::Invalid(
            error
        ));
    }

    ask!(
        Question::CommitUpload,
        |Answer::Appended(appended), context| {
            match appended {
                Ok(appended) => acknowledge(&appended, context),
                Err(refusal) => Next::refused(refusal),
            }
        }
    )
}

/// The only OK to APPEND, which needs the receipt of a store.
fn acknowledge(appended: &Appended, context: &mut Context<'_>) -> Next {
    count(&mut context.state.tally.appended, 1);

    let mut completion = Completion::ok("message stored");
    if let Some((validity, uid)) = appended.uid {
        completion = completion.with_code(format!("APPENDUID {validity} {uid}"));
    }
    messages::end_in_any_state(completion, context)
}
