//! Writes structures in the notation of IMAP (RFC 3501 7.4.2), so that they can be compared with
//! the answers of other servers. All strings are quoted, with the escapes of Rust.

use cassmail_headers::mime::{Address, Content, Envelope, Parameter, Part};

fn string(text: &[u8]) -> String {
    format!("\"{}\"", text.escape_ascii()).replace("\\'", "'")
}

fn optional(text: Option<&Vec<u8>>) -> String {
    text.map_or("NIL".to_owned(), |text| string(text))
}

fn list(items: impl IntoIterator<Item = String>, separator: &str) -> String {
    let items: Vec<_> = items.into_iter().collect();
    if items.is_empty() {
        return "NIL".to_owned();
    }
    format!("({})", items.join(separator))
}

fn parameters(parameters: &[Parameter]) -> String {
    let pair = |entry: &Parameter| [string(&entry.name), string(&entry.value)];
    list(parameters.iter().flat_map(pair), " ")
}

pub(crate) fn addresses(addresses: &[Address]) -> String {
    let entry = |address: &Address| {
        let strings = match address {
            Address::Mailbox {
                name,
                route,
                local_part,
                domain,
            } => [
                name.as_ref(),
                route.as_ref(),
                Some(local_part),
                Some(domain),
            ],
            Address::GroupStart(name) => [None, None, Some(name), None],
            Address::GroupEnd => [None; 4],
        };
        list(strings.map(optional), " ")
    };
    list(addresses.iter().map(entry), "")
}

pub(crate) fn envelope(envelope: &Envelope) -> String {
    let or_from = |own: &[Address]| addresses(if own.is_empty() { &envelope.from } else { own });
    let items = [
        optional(envelope.date.as_ref()),
        optional(envelope.subject.as_ref()),
        addresses(&envelope.from),
        or_from(&envelope.sender),
        or_from(&envelope.reply_to),
        addresses(&envelope.to),
        addresses(&envelope.cc),
        addresses(&envelope.bcc),
        optional(envelope.in_reply_to.as_ref()),
        optional(envelope.message_id.as_ref()),
    ];
    list(items, " ")
}

pub(crate) fn body_structure(part: &Part) -> String {
    let mut items = match &part.content {
        Content::Multipart(parts) => vec![
            parts.iter().map(body_structure).collect(),
            string(&part.subtype),
            parameters(&part.parameters),
        ],
        _ => single_part(part),
    };

    items.push(
        part.disposition
            .as_ref()
            .map_or("NIL".to_owned(), |disposition| {
                list(
                    [
                        string(&disposition.kind),
                        parameters(&disposition.parameters),
                    ],
                    " ",
                )
            }),
    );
    items.push(list(part.languages.iter().map(|tag| string(tag)), " "));
    items.push(optional(part.location.as_ref()));
    list(items, " ")
}

fn single_part(part: &Part) -> Vec<String> {
    let mut items = vec![
        string(&part.media_type),
        string(&part.subtype),
        parameters(&part.parameters),
        optional(part.id.as_ref()),
        optional(part.description.as_ref()),
        string(&part.encoding),
        (part.body.end - part.body.start).to_string(),
    ];

    if let Content::Message(message) = &part.content {
        items.push(envelope(&message.envelope));
        items.push(body_structure(&message.root));
        items.push(part.lines.to_string());
    } else if part.media_type.eq_ignore_ascii_case(b"text") {
        items.push(part.lines.to_string());
    }
    items.push(optional(part.md5.as_ref()));
    items
}
