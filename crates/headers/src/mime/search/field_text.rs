//! Decodes header fields into the text that is searched.

use super::window::Window;
use crate::decoded;
use crate::mime::address_list::{self, Address};
use crate::mime::field_buffer::FieldPiece;
use crate::mime::words::unfolded;

/// Writes a field with its name.
pub(super) fn write_field(field: FieldPiece<'_>, window: &mut Window) {
    if field.is_first && !field.name.is_empty() {
        window.push(&String::from_utf8_lossy(field.name));
        window.push(": ");
    }
    write_value(field, window);
}

pub(super) fn write_value(field: FieldPiece<'_>, window: &mut Window) {
    window.push(&decoded(whole_characters(field)));
    window.end_text();
}

/// Writes the addresses of a field as `name <local@domain>`, however they are written.
pub(super) fn write_addresses(field: FieldPiece<'_>, window: &mut Window) {
    let mut list = Vec::new();
    let mut separator: &[u8] = b"";
    for entry in address_list::entries(&unfolded(whole_characters(field))) {
        if entry != Address::GroupEnd {
            list.extend_from_slice(separator);
        }
        separator = match entry {
            Address::GroupStart(_) => b" ",
            _ => b", ",
        };
        write_entry(&entry, &mut list);
    }

    window.push(&decoded(&list));
    window.end_text();
}

fn write_entry(entry: &Address, list: &mut Vec<u8>) {
    match entry {
        Address::Mailbox {
            name,
            local_part,
            domain,
            ..
        } => {
            // The placeholders for missing parts are not in the message, so they must not match.
            list.extend(name.iter().flatten());
            if local_part != address_list::MISSING_MAILBOX && domain != address_list::MISSING_DOMAIN
            {
                list.extend([b" <", &local_part[..], b"@", domain, b">"].concat());
            }
        }
        Address::GroupStart(name) => list.extend(name.iter().chain(b":")),
        Address::GroupEnd => list.push(b';'),
    }
}

/// The value without characters that the cuts in a long field have split: with them, all of it
/// would be read as Windows-1252. The neighbouring pieces overlap, and have these characters.
fn whole_characters(field: FieldPiece<'_>) -> &[u8] {
    let is_continuation = |byte: &u8| matches!(byte, 0x80..0xc0);

    let mut value = field.value;
    if !field.is_first {
        let length = value
            .iter()
            .take(3)
            .take_while(|byte| is_continuation(byte))
            .count();
        value = value.get(length..).unwrap_or_default();
    }
    if !field.is_last {
        let last_start = value.iter().rposition(|byte| !is_continuation(byte));
        value = value.get(..last_start.unwrap_or(0)).unwrap_or_default();
    }
    value
}
