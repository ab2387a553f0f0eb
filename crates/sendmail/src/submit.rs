//! Reads one message, and puts it into the drop folder.

use std::io::BufRead;

use cassmail_mail::UnixTime;

use crate::arguments::Invocation;
use crate::envelope::Envelope;
use crate::error::SendmailError;
use crate::folder::DropFolder;
use crate::header::Header;
use crate::input::Lines;

/// The fields that name recipients.
const RECIPIENT_FIELDS: [&str; 3] = ["To", "Cc", "Bcc"];

/// The fields that name them instead if a message is sent again (RFC 5322 3.6.6).
const RESENT_FIELDS: [&str; 3] = ["Resent-To", "Resent-Cc", "Resent-Bcc"];

/// Puts the message in `input` into the drop folder. It is durable if this succeeds, and is never
/// sent otherwise.
pub fn submit(
    folder: &DropFolder,
    call: Invocation,
    input: &mut dyn BufRead,
    now: &dyn Fn() -> UnixTime,
) -> Result<(), SendmailError> {
    let mut lines = Lines::new(input, call.input_end);
    let (header, text) = Header::read(&mut lines)?;
    let mut envelope = call.envelope;
    if call.reads_recipients {
        add_recipients(&mut envelope, &header)?;
    }
    save(folder, &envelope, (header, text), &mut lines, now)
}

/// Saves a message whose header and first text have been read from `lines`.
pub(crate) fn save(
    folder: &DropFolder,
    envelope: &Envelope,
    (mut header, text): (Header, Vec<u8>),
    lines: &mut Lines<impl BufRead>,
    now: &dyn Fn() -> UnixTime,
) -> Result<(), SendmailError> {
    header.remove("Bcc");
    header.remove("Resent-Bcc");
    let mut draft = folder.begin(envelope, now())?;
    draft.write(&header.encode())?;
    draft.write(&text)?;
    while let Some(piece) = lines.next_piece()? {
        draft.write(&piece)?;
    }
    draft.commit(now())
}

fn add_recipients(envelope: &mut Envelope, header: &Header) -> Result<(), SendmailError> {
    let is_resent = RESENT_FIELDS
        .iter()
        .any(|name| !header.values(name).is_empty());
    for name in if is_resent {
        RESENT_FIELDS
    } else {
        RECIPIENT_FIELDS
    } {
        for list in header.values(name) {
            let added = envelope.add_recipients(list);
            added.map_err(|text| SendmailError::Data(format!("{name}: {text}")))?;
        }
    }
    if envelope.recipients.is_empty() {
        let text = "no recipients; expected To, Cc or Bcc in the header of the message";
        return Err(SendmailError::Data(text.to_owned()));
    }
    Ok(())
}
