//! Writes ENVELOPE, BODY and BODYSTRUCTURE (RFC 3501 7.4.2).

use cassmail_headers::mime::{Address, Content, Envelope, Parameter, Part};

use super::Output;

/// Whether a structure has the extension data: BODYSTRUCTURE has them, BODY does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extensions {
    Included,
    Omitted,
}

impl Output<'_> {
    pub(crate) fn envelope(&mut self, envelope: &Envelope) -> &mut Self {
        self.text("(").nstring(envelope.date.as_deref());
        self.text(" ").nstring(envelope.subject.as_deref());

        self.text(" ").addresses(&envelope.from);
        for addresses in [&envelope.sender, &envelope.reply_to] {
            let is_absent = addresses.is_empty();
            self.text(" ")
                .addresses(if is_absent { &envelope.from } else { addresses });
        }
        for addresses in [&envelope.to, &envelope.cc, &envelope.bcc] {
            self.text(" ").addresses(addresses);
        }

        self.text(" ").nstring(envelope.in_reply_to.as_deref());
        self.text(" ").nstring(envelope.message_id.as_deref());
        self.text(")")
    }

    pub(crate) fn structure(&mut self, part: &Part, extensions: Extensions) -> &mut Self {
        self.text("(");
        if let Content::Multipart(parts) = &part.content {
            for inner in parts {
                self.structure(inner, extensions);
            }
            self.text(" ").string(&part.subtype);
        } else {
            self.single_part(part, extensions);
        }

        if extensions == Extensions::Included {
            self.extension_data(part);
        }
        self.text(")")
    }

    fn single_part(&mut self, part: &Part, extensions: Extensions) {
        self.string(&part.media_type);
        self.text(" ").string(&part.subtype);
        self.text(" ").parameters(&part.parameters);
        self.text(" ").nstring(part.id.as_deref());
        self.text(" ").nstring(part.description.as_deref());
        self.text(" ").string(&part.encoding);
        self.text(" ")
            .text(part.body.end.saturating_sub(part.body.start));

        if let Content::Message(message) = &part.content {
            self.text(" ").envelope(&message.envelope);
            self.text(" ").structure(&message.root, extensions);
            self.text(" ").text(part.lines);
        } else if part.media_type.eq_ignore_ascii_case(b"text") {
            self.text(" ").text(part.lines);
        }
    }

    fn extension_data(&mut self, part: &Part) {
        match part.content {
            Content::Multipart(_) => self.text(" ").parameters(&part.parameters),
            Content::Single | Content::Message(_) => self.text(" ").nstring(part.md5.as_deref()),
        };

        match &part.disposition {
            Some(disposition) => {
                self.text(" (").string(&disposition.kind);
                self.text(" ").parameters(&disposition.parameters).text(")")
            }
            None => self.text(" NIL"),
        };

        self.text(" ")
            .list(&part.languages, " ", |output, language| {
                output.string(language);
            });
        self.text(" ").nstring(part.location.as_deref());
    }

    fn parameters(&mut self, parameters: &[Parameter]) -> &mut Self {
        self.list(parameters, " ", |output, parameter| {
            output.string(&parameter.name);
            output.text(" ").string(&parameter.value);
        })
    }

    fn addresses(&mut self, addresses: &[Address]) -> &mut Self {
        self.list(addresses, "", |output, address| {
            let [name, route, mailbox, host] = match address {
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
            }
            .map(|field| field.map(Vec::as_slice));

            output.text("(").nstring(name);
            output.text(" ").nstring(route);
            output.text(" ").nstring(mailbox);
            output.text(" ").nstring(host).text(")");
        })
    }

    /// Writes elements in parentheses, or NIL if there are none.
    fn list<T>(
        &mut self,
        elements: &[T],
        separator: &str,
        write: impl Fn(&mut Self, &T),
    ) -> &mut Self {
        if elements.is_empty() {
            return self.text("NIL");
        }

        for (index, element) in elements.iter().enumerate() {
            self.text(if index == 0 { "(" } else { separator });
            write(self, element);
        }
        self.text(")")
    }
}
