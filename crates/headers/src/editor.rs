//! Removes fields from a header and tags its subject, while the message passes.

use bytes::Bytes;

use crate::Field;

/// At most this much of a field is held, to decide about it.
const MAX_HELD_LENGTH: usize = 16 * 1024;

/// Edits a header of any size that comes in pieces, which may be cut anywhere.
#[derive(Debug)]
pub struct HeaderEditor {
    /// What is put in front of each subject.
    tag: Option<&'static str>,
    has_subject: bool,
    /// The beginning of a field about which nothing is decided yet.
    held: Vec<u8>,
    /// Whether the rest of a long field is kept; none while its beginning is held.
    keeps_rest: Option<bool>,
    is_at_line_start: bool,
    is_in_body: bool,
}

impl HeaderEditor {
    /// With a tag, each `Subject` begins with it; a header without one gets one.
    pub fn new(tag: Option<&'static str>) -> Self {
        Self {
            tag,
            has_subject: false,
            held: Vec::new(),
            keeps_rest: None,
            is_at_line_start: true,
            is_in_body: false,
        }
    }

    /// Takes the next piece of a message, or none at its end, and returns what is ready. `removes`
    /// gets each field, or the first 16 KiB of it.
    pub fn edit(&mut self, piece: Option<Bytes>, removes: &impl Fn(Field<'_>) -> bool) -> Bytes {
        if self.is_in_body {
            return piece.unwrap_or_default();
        }
        let mut output =
            Vec::with_capacity(piece.as_ref().map_or(0, Bytes::len).saturating_add(64));
        match &piece {
            Some(piece) => self.feed(piece, removes, &mut output),
            None => self.finish(removes, &mut output),
        }
        output.into()
    }

    fn feed(&mut self, piece: &[u8], removes: &impl Fn(Field<'_>) -> bool, output: &mut Vec<u8>) {
        let mut rest = piece;
        while let Some(&first) = rest.first() {
            if self.is_at_line_start && matches!(first, b'\r' | b'\n') {
                self.finish(removes, output);
                return output.extend_from_slice(rest);
            }
            if self.is_at_line_start && !matches!(first, b' ' | b'\t') {
                self.end_field(removes, output);
            }
            let end = memchr::memchr(b'\n', rest);
            self.is_at_line_start = end.is_some();
            let (line, behind) = rest.split_at(end.map_or(rest.len(), |at| at.saturating_add(1)));
            self.take(line, removes, output);
            rest = behind;
        }
    }

    fn finish(&mut self, removes: &impl Fn(Field<'_>) -> bool, output: &mut Vec<u8>) {
        self.is_in_body = true;
        self.end_field(removes, output);
        if let Some(tag) = self.tag.take().filter(|_| !self.has_subject) {
            let line_end = if self.is_at_line_start { "" } else { "\r\n" };
            output.extend_from_slice(format!("{line_end}Subject: {tag}\r\n").as_bytes());
        }
    }

    fn take(&mut self, text: &[u8], removes: &impl Fn(Field<'_>) -> bool, output: &mut Vec<u8>) {
        let mut rest = text;
        if self.keeps_rest.is_none() {
            let room = MAX_HELD_LENGTH.saturating_sub(self.held.len());
            let (fitting, behind) = text.split_at(text.len().min(room));
            self.held.extend_from_slice(fitting);
            if behind.is_empty() {
                return;
            }
            self.keeps_rest = Some(self.release(removes, output));
            rest = behind;
        }
        if self.keeps_rest == Some(true) {
            output.extend_from_slice(rest);
        }
    }

    fn end_field(&mut self, removes: &impl Fn(Field<'_>) -> bool, output: &mut Vec<u8>) {
        if self.keeps_rest.take().is_none() {
            self.release(removes, output);
        }
    }

    /// Writes what is held, unless its field is removed. Returns whether the field is kept.
    fn release(&mut self, removes: &impl Fn(Field<'_>) -> bool, output: &mut Vec<u8>) -> bool {
        let field = Field::parse(&self.held);
        let is_kept = !field.is_some_and(removes);
        match field.filter(|field| field.is("Subject")).zip(self.tag) {
            _ if !is_kept => {}
            Some((Field { value, .. }, tag)) => {
                self.has_subject = true;
                let is_apart = value.first().is_none_or(u8::is_ascii_whitespace);
                let space = if is_apart { "" } else { " " };
                output.extend_from_slice(format!("Subject: {tag}{space}").as_bytes());
                // A reply repeats the tag of the message that it answers.
                let repeated = format!("{tag} ");
                match str::from_utf8(value) {
                    Ok(text) => output.extend(text.replace(&repeated, "").bytes()),
                    Err(_) => output.extend_from_slice(value),
                }
            }
            None => output.extend_from_slice(&self.held),
        }
        self.held.clear();
        is_kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(message: &str, tag: Option<&'static str>, size: usize) -> String {
        let removes = |field: Field<'_>| field.is("Drop");
        let mut editor = HeaderEditor::new(tag);
        let pieces = message.as_bytes().chunks(size).map(Bytes::copy_from_slice);
        let pieces = pieces.map(Some).chain([None]);
        let output = pieces
            .flat_map(|piece| editor.edit(piece, &removes))
            .collect();
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn fields_are_removed_and_subjects_tagged_wherever_the_message_is_cut() {
        for (message, edited) in [
            (
                "Subject: a\r\n\r\nSubject: b\r\n",
                "Subject: [T] a\r\n\r\nSubject: b\r\n",
            ),
            (
                "subject :a\r\nSubject:\r\n b\r\n",
                "Subject: [T] a\r\nSubject: [T]\r\n b\r\n",
            ),
            (
                "Drop: a\r\n b\r\nA: c\r\n\r\nDrop: d",
                "A: c\r\nSubject: [T]\r\n\r\nDrop: d",
            ),
            ("A: b", "A: b\r\nSubject: [T]\r\n"),
            ("\r\ntext", "Subject: [T]\r\n\r\ntext"),
            ("", "Subject: [T]\r\n"),
        ] {
            for size in 1..=message.len().max(1) {
                assert_eq!(edit(message, Some("[T]"), size), edited, "by {size}");
            }
        }
    }

    #[test]
    fn long_fields_are_edited_like_short_ones() {
        let long = " long\r\n".repeat(MAX_HELD_LENGTH);
        let message = format!("Drop:{long}A:{long}Subject:{long}\r\n");
        for size in [1, 7, 1000, message.len()] {
            assert_eq!(
                edit(&message, None, size),
                format!("A:{long}Subject:{long}\r\n")
            );
            let tagged = format!("A:{long}Subject: [T]{long}\r\n");
            assert_eq!(edit(&message, Some("[T]"), size), tagged);
        }
    }
}
