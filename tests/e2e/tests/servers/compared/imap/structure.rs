//! Finds the sections of a message in its BODYSTRUCTURE (RFC 3501 6.4.5, RFC 3501 7.4.2).

use cassmail_testbed::ImapValue;

/// A part that has a number.
pub(super) struct Part {
    /// The numbers with dots between them.
    pub(super) path: String,
    /// The size of the body in bytes; none for a multipart.
    pub(super) size: Option<usize>,
    /// The number of lines of a text or an enclosed message.
    pub(super) lines: Option<usize>,
    pub(super) is_message: bool,
}

/// All parts of a message, also those of enclosed messages.
pub(super) fn parts(structure: &ImapValue) -> Vec<Part> {
    let mut parts = Vec::new();
    add_message(structure, "", &mut parts);
    parts
}

/// A message that is not multipart is its own part 1.
fn add_message(structure: &ImapValue, prefix: &str, parts: &mut Vec<Part>) {
    if children(structure).next().is_none() {
        add_part(structure, format!("{prefix}1"), parts);
    }
    add_children(structure, prefix, parts);
}

fn add_children(structure: &ImapValue, prefix: &str, parts: &mut Vec<Part>) {
    for (number, child) in (1..).zip(children(structure)) {
        add_part(child, format!("{prefix}{number}"), parts);
    }
}

fn add_part(structure: &ImapValue, path: String, parts: &mut Vec<Part>) {
    let prefix = format!("{path}.");
    let mut part = Part {
        path,
        size: None,
        lines: None,
        is_message: false,
    };

    let fields = structure.list();
    if children(structure).next().is_some() {
        add_children(structure, &prefix, parts);
    } else {
        part.size = Some(fields[6].number());
        let media_type = format!("{}/{}", fields[0].text(), fields[1].text()).to_lowercase();
        if media_type == "message/rfc822" {
            part.is_message = true;
            part.lines = Some(fields[9].number());
            add_message(&fields[8], &prefix, parts);
        } else if media_type.starts_with("text/") {
            part.lines = Some(fields[7].number());
        }
    }
    parts.push(part);
}

/// The parts of a multipart; none of another type.
fn children(structure: &ImapValue) -> impl Iterator<Item = &ImapValue> {
    let fields = structure.list().iter();
    fields.take_while(|field| matches!(field, ImapValue::List(_)))
}
