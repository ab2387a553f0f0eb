//! Reads the parameters of Content-Type and Content-Disposition (RFC 2045 5.1), and joins their
//! continuations (RFC 2231 3).

use percent_encoding::percent_decode;

use super::budget::{Strings, compact};
use super::limits::MAX_PARAMETERS;
use super::words::{take_enclosed, words};
use crate::parameters::{segments, unquoted};

/// A parameter of a MIME field. Continuations are joined. Only `boundary` and `charset` are
/// decoded: if a name ends with `*`, the value has a charset and percent escapes (RFC 2231 4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parameter {
    /// The name, in its original case.
    pub name: Vec<u8>,
    /// The value, without quotes.
    pub value: Vec<u8>,
}

/// A parameter whose name has the syntax of RFC 2231: `name*`, `name*1` or `name*1*`.
#[derive(Debug)]
struct Continuation {
    /// The name before the first asterisk.
    base_name: Vec<u8>,
    number: usize,
    /// Whether the value has percent escapes.
    is_extended: bool,
    parameter: Parameter,
}

impl Strings for Parameter {
    fn lengths(&self) -> impl Iterator<Item = usize> {
        [self.name.len(), self.value.len()].into_iter()
    }
}

impl Parameter {
    /// Whether the parameter has this name, in any case.
    pub(super) fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name.as_bytes())
    }

    fn parse(segment: &[u8]) -> Option<Self> {
        let (name, rest) = segment.split_at_checked(memchr::memchr(b'=', segment)?)?;
        let value = rest
            .get(1..)
            .filter(|value| !value.trim_ascii().is_empty())?;
        let value = without_leading_comments(value);

        let mut parameter = Self {
            name: words(name).last()?.into_owned(),
            value: unquoted(value),
        };
        if !value.starts_with(b"\"") {
            parameter.read_unquoted(value.trim_ascii_end());
        }
        parameter.value.shrink_to_fit();
        Some(parameter)
    }

    /// Reads a value that lacks its quotes as its author has probably meant it.
    fn read_unquoted(&mut self, value: &[u8]) {
        // Parentheses within it, as in `report(1).pdf`, are no comment.
        if !value.ends_with(b")") {
            self.value = value.to_vec();
        }

        // The semicolon before the next parameter may be missing.
        let mut words = self.value.split(u8::is_ascii_whitespace);
        let first_length = words.next().map_or(0, <[u8]>::len);
        if self.decides_format() && words.any(|word| word.contains(&b'=')) {
            self.value.truncate(first_length);
        }
    }

    /// Whether a body cannot be read without this parameter.
    fn decides_format(&self) -> bool {
        self.is("boundary") || self.is("charset")
    }

    /// The plain form of an extended parameter that decides the format; none for any other.
    fn decoded(&self) -> Option<Self> {
        let name = self.name.strip_suffix(b"*")?.to_vec();
        // Its charset and its language come first (RFC 2231 4).
        let escaped = self.value.splitn(3, |&byte| byte == b'\'').last()?;
        let value = compact(percent_decode(escaped).collect());

        let plain = Self { name, value };
        let is_text = plain.value.iter().all(|byte| matches!(byte, b' '..=b'~'));
        (plain.decides_format() && is_text).then_some(plain)
    }
}

fn without_leading_comments(value: &[u8]) -> &[u8] {
    let mut rest = value.trim_ascii_start();
    while rest.starts_with(b"(") {
        take_enclosed(&mut rest, b'(', b')');
        rest = rest.trim_ascii_start();
    }
    rest
}

/// Splits an unfolded value into the text before the first semicolon and the parameters. These are
/// in the order of Dovecot: ordinary ones as they are written, then those of RFC 2231 by name.
pub(super) fn split(value: &[u8]) -> (&[u8], Vec<Parameter>) {
    let mut segments = segments(value);
    let head = segments.next().unwrap_or_default();

    let mut parameters = Vec::new();
    let mut continuations = Vec::new();
    for parameter in segments.filter_map(Parameter::parse).take(MAX_PARAMETERS) {
        match Continuation::of(&parameter) {
            Some(continuation) => continuations.push(continuation),
            None => parameters.push(parameter),
        }
    }

    continuations.sort_by_cached_key(|piece| (piece.base_name.to_ascii_lowercase(), piece.number));
    for series in continuations.chunk_by(|a, b| a.base_name.eq_ignore_ascii_case(&b.base_name)) {
        match joined(series) {
            Some(parameter) => parameters.push(parameter.decoded().unwrap_or(parameter)),
            None => parameters.extend(series.iter().map(|piece| piece.parameter.clone())),
        }
    }
    (head, parameters)
}

impl Continuation {
    fn of(parameter: &Parameter) -> Option<Self> {
        let (base_name, suffix) = str::from_utf8(&parameter.name).ok()?.split_once('*')?;
        let number = match suffix {
            "" => 0,
            _ => suffix.strip_suffix('*').unwrap_or(suffix).parse().ok()?,
        };
        Some(Self {
            base_name: base_name.into(),
            number,
            is_extended: parameter.name.ends_with(b"*"),
            parameter: parameter.clone(),
        })
    }
}

/// Joins the sorted continuations of one parameter. None if a number is missing or repeated.
fn joined(series: &[Continuation]) -> Option<Parameter> {
    if !series.iter().map(|piece| piece.number).eq(0..series.len()) {
        return None;
    }

    let first = series.first()?;
    let is_extended = series.iter().any(|piece| piece.is_extended);
    let mut name = first.base_name.clone();
    let mut value = Vec::new();
    if is_extended {
        name.push(b'*');
    }
    if is_extended && !first.is_extended {
        // An extended value begins with its charset and its language, which may be empty.
        value.extend_from_slice(b"''");
    }

    for piece in series {
        for &byte in &piece.parameter.value {
            value.push(byte);
            if byte == b'%' && is_extended && !piece.is_extended {
                value.extend_from_slice(b"25");
            }
        }
    }
    Some(Parameter {
        name: compact(name),
        value: compact(value),
    })
}
