//! A form of a page, to be filled in. Only the fields that its HTML has can be set.

use super::html::Element;

const BOUNDARY: &str = "between-the-parts";

#[derive(Debug, Clone)]
pub(super) struct Field {
    pub(super) name: String,
    /// The type of an `input`, or the tag of another element.
    pub(super) kind: String,
    pub(super) value: String,
    pub(super) is_required: bool,
    /// False for a box or a radio button that is not ticked.
    is_sent: bool,
    options: Vec<String>,
}

#[must_use]
#[derive(Debug, Clone)]
pub(super) struct Form {
    pub(super) action: String,
    pub(super) is_post: bool,
    pub(super) fields: Vec<Field>,
    is_multipart: bool,
}

impl Field {
    fn of(element: &Element) -> Self {
        let value_of = |option: &&Element| {
            if option.has("value") {
                option.get("value").to_owned()
            } else {
                option.text()
            }
        };
        let options = element.tagged("option");
        let kind = if element.tag == "input" {
            element.get("type")
        } else {
            &element.tag
        };
        let value = match kind {
            "textarea" => element.text().replace("\r\n", "\n").replacen('\n', "", 1),
            "select" => {
                let selected = options.iter().find(|one| one.has("selected"));
                value_of(selected.unwrap_or(&options[0]))
            }
            _ => element.get("value").to_owned(),
        };
        Self {
            name: element.get("name").to_owned(),
            kind: kind.to_owned(),
            value,
            is_required: element.has("required"),
            is_sent: !matches!(kind, "checkbox" | "radio") || element.has("checked"),
            options: options.iter().map(value_of).collect(),
        }
    }
}

impl Form {
    /// As it is sent by one of its buttons.
    pub(super) fn of(form: &Element, button: &Element) -> Self {
        let is_field = |one: &&Element| matches!(&*one.tag, "input" | "select" | "textarea");
        let fields = form
            .descendants()
            .into_iter()
            .filter(is_field)
            .chain([button]);
        Self {
            action: form.get("action").to_owned(),
            is_post: form.get("method") == "post",
            fields: fields
                .filter(|one| one.has("name"))
                .map(Field::of)
                .collect(),
            is_multipart: form.get("enctype") == "multipart/form-data",
        }
    }

    /// Types a text, or chooses or ticks what has this value. A file is given by its content.
    pub(super) fn set(mut self, name: &str, value: &str) -> Self {
        let mut is_found = false;
        for field in self.fields.iter_mut().filter(|one| one.name == name) {
            let is_meant = field.value == value;
            match &*field.kind {
                "hidden" => {}
                "radio" | "checkbox" => {
                    field.is_sent = is_meant || (field.is_sent && field.kind == "checkbox");
                    is_found |= is_meant;
                }
                kind => {
                    is_found = kind != "select" || field.options.iter().any(|one| one == value);
                    value.clone_into(&mut field.value);
                }
            }
        }
        assert!(is_found, "{name} cannot be {value:?} in {self:?}");
        self
    }

    pub(super) fn filled(self, typed: &[(&str, &str)]) -> Self {
        typed
            .iter()
            .fold(self, |form, (name, value)| form.set(name, value))
    }

    /// Unticks all boxes of this name.
    pub(super) fn untick(mut self, name: &str) -> Self {
        for field in self.fields.iter_mut().filter(|one| one.name == name) {
            field.is_sent = false;
        }
        self
    }

    /// Sends a value that the page does not offer.
    pub(super) fn forged(mut self, name: &str, value: &str) -> Self {
        let field = self.fields.iter_mut().find(|one| one.name == name).unwrap();
        (field.value, field.is_sent) = (value.to_owned(), true);
        self
    }

    pub(super) fn sent(&self) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(|one| one.is_sent)
    }

    pub(super) fn value(&self, name: &str) -> &str {
        &self.sent().find(|one| one.name == name).unwrap().value
    }

    pub(super) fn query(&self) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        for field in self.sent() {
            query.append_pair(&field.name, &field.value.replace('\n', "\r\n"));
        }
        query.finish()
    }

    /// The content type and the body.
    pub(super) fn encoded(&self) -> (String, String) {
        if !self.is_multipart {
            return ("application/x-www-form-urlencoded".to_owned(), self.query());
        }
        let parts = self.sent().map(
            |Field {
                 name, kind, value, ..
             }| {
                let file = if kind == "file" {
                    "; filename=\"list.csv\""
                } else {
                    ""
                };
                let head = format!("Content-Disposition: form-data; name=\"{name}\"{file}");
                format!("--{BOUNDARY}\r\n{head}\r\n\r\n{value}\r\n")
            },
        );
        let parts: Vec<_> = parts.collect();
        let body = format!("{}--{BOUNDARY}--\r\n", parts.concat());
        (format!("multipart/form-data; boundary={BOUNDARY}"), body)
    }
}
