//! Describes a part by the `Content-` fields of its header (RFC 3501 7.4.2).

use std::ops::Range;

use super::body_format::BodyFormat;
use super::budget::{Budget, compact};
use super::field_buffer::FieldPiece;
use super::limits::{MAX_PARAMETERS, MAX_TOKEN_LENGTH};
use super::words::{joined_words, unfolded, words};
use super::{Content, Disposition, Parameter, Part, parameter_list};

/// Collects the fields that describe a part, besides its format. If one is repeated, the first one
/// counts.
#[derive(Debug, Default)]
pub(super) struct PartFields {
    id: Option<Vec<u8>>,
    description: Option<Vec<u8>>,
    md5: Option<Vec<u8>>,
    disposition: Option<Vec<u8>>,
    language: Option<Vec<u8>>,
    location: Option<Vec<u8>>,
}

impl PartFields {
    pub(super) fn read(&mut self, field: FieldPiece<'_>) {
        let value = match field.name {
            b"content-id" => &mut self.id,
            b"content-description" => &mut self.description,
            b"content-md5" => &mut self.md5,
            b"content-disposition" => &mut self.disposition,
            b"content-language" => &mut self.language,
            b"content-location" => &mut self.location,
            _ => return,
        };
        value.get_or_insert_with(|| unfolded(field.value));
    }

    /// The part with an empty body, and without the values that exceed the budget.
    pub(super) fn into_part(
        self,
        header: Range<u64>,
        format: BodyFormat,
        budget: &mut Budget,
    ) -> Part {
        let is_text = format.has_type("text");
        Part {
            body: header.end..header.end,
            header,
            lines: 0,
            media_type: format.media_type,
            subtype: format.subtype,
            encoding: format.encoding,
            parameters: type_parameters(format.parameters, is_text, budget),
            disposition: self
                .disposition
                .and_then(|value| disposition(&value, budget)),
            id: budget.keep(self.id),
            description: budget.keep(self.description),
            md5: budget.keep(self.md5),
            languages: languages(&self.language.unwrap_or_default(), budget),
            location: budget.keep(self.location),
            content: Content::Single,
        }
    }
}

/// The parameters of Content-Type. A text cannot be read without its charset, so that is kept
/// whatever the budget, and is `us-ascii` by default (RFC 2045 5.2).
fn type_parameters(
    mut parameters: Vec<Parameter>,
    is_text: bool,
    budget: &mut Budget,
) -> Vec<Parameter> {
    let mut needs_charset = is_text;
    parameters.retain(|parameter| {
        let is_charset = parameter.is("charset") && parameter.value.len() <= MAX_TOKEN_LENGTH;
        (is_charset && std::mem::take(&mut needs_charset)) || budget.charge(parameter)
    });

    if needs_charset {
        parameters.push(Parameter {
            name: b"charset".to_vec(),
            value: b"us-ascii".to_vec(),
        });
    }
    compact(parameters)
}

fn disposition(value: &[u8], budget: &mut Budget) -> Option<Disposition> {
    let (head, mut parameters) = parameter_list::split(value);
    let kind = budget.keep(Some(words(head).next().unwrap_or_default().into_owned()))?;

    parameters.retain(|parameter| budget.charge(parameter));
    Some(Disposition {
        kind,
        parameters: compact(parameters),
    })
}

fn languages(value: &[u8], budget: &mut Budget) -> Vec<Vec<u8>> {
    let list = joined_words(value);
    let tags = list
        .split(|&byte| byte == b',')
        .filter(|tag| !tag.is_empty());
    let kept = tags.map_while(|tag| budget.keep(Some(tag.to_vec())));
    compact(kept.take(MAX_PARAMETERS).collect())
}
