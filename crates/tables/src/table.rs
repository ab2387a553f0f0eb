//! Splits a text into rows and cells.
//!
//! Separators are commas, semicolons, tabs or bars. A value in quotes (RFC 4180 2) keeps the spaces
//! at its ends. In a passwd file of Dovecot or Unix, colons are the separators, and quotes have no
//! meaning. The frames and row counts that psql and mysql print are skipped.

use std::borrow::Cow;

use cassmail_mail::Address;

use crate::headings::Headings;
use crate::text::Text;

/// The separator of a passwd file.
const COLON: char = ':';

/// The separators of other tables.
const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// A text with the separator of its cells.
#[derive(Debug, Clone, Copy)]
pub struct Table<'a> {
    text: &'a str,
    /// An ASCII character.
    separator: char,
    /// The number of the first line of `text`.
    first_line: usize,
}

/// A row that is not empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row<'a> {
    /// Where it begins in the file, from 1.
    pub line: usize,
    /// The row as it is written, without its line end.
    pub text: &'a str,
    /// Its values, without quotes and without the spaces around them.
    pub cells: Vec<Cow<'a, str>>,
    /// Whether a value begins with a quote and does not end with one. Such a value is kept as it is
    /// written, up to the next separator.
    pub has_broken_quotes: bool,
}

impl<'a> Table<'a> {
    /// Finds the separator: the one that the first line declares, else the one that gives known
    /// headings, else the one that ends the first value of most lines.
    pub fn of(text: &'a Text) -> Self {
        let text = text.as_str();
        if let Some((separator, text)) = declared_separator(text) {
            return Self {
                text,
                separator,
                first_line: 2,
            };
        }
        let with = |separator| Self {
            text,
            separator,
            first_line: 1,
        };
        let mut tables = SEPARATORS.into_iter().map(with);
        let with_headings = tables.find(Headings::are_in);
        with_headings.unwrap_or_else(|| with(usual_separator(text)))
    }

    /// How many characters of a text may separate cells. A row needs memory for each of its cells,
    /// and this count needs none.
    pub fn count_separators(text: &Text) -> usize {
        let text = text.as_str();
        match declared_separator(text) {
            Some((separator, text)) => text.matches(separator).count(),
            None => text
                .matches(|c| c == COLON || SEPARATORS.contains(&c))
                .count(),
        }
    }

    /// The separator of its cells.
    pub fn separator(&self) -> char {
        self.separator
    }

    /// Whether it is a passwd file, such as `/etc/shadow`.
    pub fn is_passwd(&self) -> bool {
        self.separator == COLON
    }

    /// All rows with a value, comments among them. They are read again for each call, so that a
    /// large file needs no memory for them.
    pub fn rows(&self) -> impl Iterator<Item = Row<'a>> + use<'a> {
        let mut rest = *self;
        let rows = std::iter::from_fn(move || rest.take_row());
        rows.filter(|row| row.cells.iter().any(|cell| !cell.is_empty()) && !is_frame(row.text))
    }

    fn take_row(&mut self) -> Option<Row<'a>> {
        let start = Some(self.text).filter(|text| !text.is_empty())?;
        let has_quotes = !self.is_passwd() && !start.starts_with('#');
        let (mut cells, mut has_broken_quotes) = (Vec::new(), false);
        loop {
            let opened = self.text.trim_start_matches(self.spaces());
            let opened = opened.strip_prefix('"').filter(|_| has_quotes);
            let quoted = opened.and_then(|opened| self.take_quoted(opened));
            has_broken_quotes |= opened.is_some() && quoted.is_none();
            cells.push(quoted.unwrap_or_else(|| self.take_unquoted().into()));
            match self.text.strip_prefix(self.separator) {
                Some(next) => self.text = next,
                None => break,
            }
        }
        let text = before(start, self.text);
        self.text = self.text.strip_prefix('\n').unwrap_or(self.text);
        let line = self.first_line;
        self.first_line += 1 + text.matches('\n').count();
        if self.separator == '|' && text.starts_with("| ") && text.ends_with(" |") {
            // The left and the right side of a frame.
            cells.pop();
            cells.remove(0);
        }
        Some(Row {
            line,
            text,
            cells,
            has_broken_quotes,
        })
    }

    fn take_unquoted(&mut self) -> &'a str {
        let end = memchr::memchr2(self.separator as u8, b'\n', self.text.as_bytes());
        let (value, rest) = self.text.split_at(end.unwrap_or(self.text.len()));
        self.text = rest;
        value.trim_matches(self.spaces())
    }

    /// Takes a value whose opening quote is before `opened`; none if it does not end with a quote.
    fn take_quoted(&mut self, opened: &'a str) -> Option<Cow<'a, str>> {
        let mut rest = opened.split_once('"')?.1;
        while let Some(after_pair) = rest.strip_prefix('"') {
            rest = after_pair.split_once('"')?.1;
        }
        let value = before(opened, rest).strip_suffix('"')?;
        let rest = rest.trim_start_matches(self.spaces());
        if !rest.is_empty() && !rest.starts_with([self.separator, '\n']) {
            return None;
        }
        self.text = rest;
        Some(if value.contains('"') {
            value.replace("\"\"", "\"").into()
        } else {
            value.into()
        })
    }

    /// Matches what is removed around a value, also the spaces that come from web pages.
    pub(crate) fn spaces(&self) -> impl Fn(char) -> bool + use<> {
        let separator = self.separator;
        move |c| c != separator && matches!(c, ' ' | '\t' | '\u{a0}' | '\u{200b}')
    }
}

impl Row<'_> {
    /// Whether it begins with `#`.
    pub fn is_comment(&self) -> bool {
        self.text.starts_with('#')
    }

    /// Whether a value may be an address. Such a row is never one of headings.
    pub(crate) fn has_address(&self) -> bool {
        self.text.contains('@')
    }

    /// The value in a column; empty if the row is shorter.
    pub(crate) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", |cell| cell)
    }

    /// Whether a column from this one on has a value.
    pub(crate) fn has_values_from(&self, column: usize) -> bool {
        self.cells.iter().skip(column).any(|cell| !cell.is_empty())
    }
}

/// The part of a text before `rest`, which is its end. `strip_suffix` would compare all of `rest`.
fn before<'a>(text: &'a str, rest: &str) -> &'a str {
    text.split_at(text.len() - rest.len()).0
}

/// The separator from a first line such as `sep=;`, which Excel reads, and the text after it.
fn declared_separator(text: &str) -> Option<(char, &str)> {
    let mut declared = text.strip_prefix("sep=")?.chars();
    let separator = declared
        .next()
        .filter(|c| c.is_ascii() && !matches!(c, '\n' | '"'))?;
    Some((separator, declared.as_str().strip_prefix('\n')?))
}

/// The separator that ends the first value of most lines. If some lines begin with an address, only
/// these count: others may be a title, or continue a value in quotes.
fn usual_separator(text: &str) -> char {
    const SAMPLE_LINES: usize = 1000;
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let firsts: Vec<_> = lines.take(SAMPLE_LINES).filter_map(first_value).collect();
    let count = |candidate: &char| {
        let ended = || firsts.iter().filter(|(_, end)| end == candidate);
        let addresses = ended().filter(|(value, _)| is_address(value));
        (addresses.count(), ended().count())
    };
    // Of those that are equally frequent, the last one is chosen.
    let candidates = SEPARATORS.into_iter().chain([COLON]).rev();
    candidates.max_by_key(count).unwrap_or(',')
}

/// The text before the first separator outside of quotes, and that separator. A bar is none where
/// it is a part of an address.
fn first_value(line: &str) -> Option<(&str, char)> {
    let has_bar_in_address = is_address(line.split([',', ';', '\t', COLON]).next()?);
    let mut is_quoted = false;
    let (end, separator) = line.char_indices().find(|&(_, c)| {
        is_quoted ^= c == '"';
        let is_separator = c == COLON || SEPARATORS.contains(&c);
        !is_quoted && is_separator && !(c == '|' && has_bar_in_address)
    })?;
    Some((line.get(..end)?, separator))
}

fn is_address(value: &str) -> bool {
    value.trim_matches([' ', '"']).parse::<Address>().is_ok()
}

/// Whether psql or mysql printed a line around the rows: a rule, or the number of rows.
fn is_frame(line: &str) -> bool {
    let is_rule = line.chars().all(|c| matches!(c, '-' | '+' | '|' | ' ')) && line.contains("---");
    let is_count = || {
        let (number, noun) = line.trim_end().strip_prefix('(')?.split_once(' ')?;
        let is_noun = noun.strip_suffix(')')?.chars().all(char::is_alphabetic);
        Some(is_noun && number.parse::<u64>().is_ok())
    };
    is_rule || is_count() == Some(true)
}
