//! The keys of SEARCH (RFC 3501 6.4.4), and its options for the result (RFC 4731 3.1).

use cassmail_headers::mime::{SearchScope, SearchTerm};
use cassmail_mail::SystemFlag;
use jiff::civil::Date;

use super::CommandError;
use super::parser::{Parsed, Parser};
use super::sequence_set::{Numbering, SequenceSet};
use super::sort::SortCriterion;

/// Maximum depth of NOT, OR and parentheses. Clients write a list of a hundred alternatives as a
/// chain of ORs, some with parentheses around each.
const MAX_DEPTH: usize = 256;

/// Maximum number of keys. Each is tested for each message.
const MAX_KEYS: usize = 2000;

/// Maximum number of strings. The text of each message is searched for each.
const MAX_TERMS: usize = 250;

/// Maximum size of all strings in bytes.
const MAX_TERMS_SIZE: usize = 64 * 1024;

/// The arguments of SEARCH or SORT.
#[derive(Debug)]
pub(crate) struct SearchRequest {
    /// What the numbers of the result mean.
    pub(crate) numbering: Numbering,
    pub(crate) form: ResultForm,
    pub(crate) key: SearchKey,
    /// The number of keys of which it consists.
    pub(crate) key_count: usize,
    /// The sets that [`SearchKey::Set`] refers to.
    pub(crate) sets: Vec<SequenceSet>,
    /// The strings that [`SearchKey::Term`] refers to.
    pub(crate) terms: Vec<SearchTerm>,
}

/// How the messages that match are reported.
#[derive(Debug)]
pub(crate) enum ResultForm {
    /// All numbers, in ascending order.
    List,
    /// An ESEARCH response.
    Extended(ResultOptions),
    /// All numbers, in the order of these criteria.
    Sorted(Vec<SortCriterion>),
}

/// What an ESEARCH response says of the numbers.
#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "options of a command")]
pub(crate) struct ResultOptions {
    pub(crate) min: bool,
    pub(crate) max: bool,
    pub(crate) count: bool,
    pub(crate) all: bool,
}

/// A condition for a message.
#[derive(Debug)]
pub(crate) enum SearchKey {
    Constant(bool),
    And(Vec<SearchKey>),
    Or(Box<[SearchKey; 2]>),
    Not(Box<SearchKey>),
    /// The message is in the set with this index.
    Set(usize),
    Flag(SystemFlag),
    Keyword(String),
    Larger(u64),
    Smaller(u64),
    /// Compares the internal date.
    Received(Comparison, Date),
    /// Compares the field Date.
    Sent(Comparison, Date),
    /// The message has the string with this index.
    Term(usize),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Comparison {
    Before,
    On,
    Since,
}

/// Reads keys, and collects their sets and strings.
struct KeyReader<'p, 'a> {
    parser: &'p mut Parser<'a>,
    sets: Vec<SequenceSet>,
    terms: Vec<SearchTerm>,
    keys: usize,
    terms_size: usize,
}

impl Parser<'_> {
    pub(super) fn search_request(&mut self, numbering: Numbering) -> Parsed<SearchRequest> {
        let mut form = ResultForm::List;
        if self.space()?.skip_word("RETURN") {
            form = ResultForm::Extended(self.space()?.result_options()?);
            self.space()?;
        }
        if self.skip_word("CHARSET") {
            self.space()?.charset()?.space()?;
        }
        self.search_keys(numbering, form)
    }

    fn result_options(&mut self) -> Parsed<ResultOptions> {
        const OPTION: &str = "MIN, MAX, COUNT or ALL";
        let names = self.list(|parser| parser.word(OPTION))?;
        let mut options = ResultOptions {
            all: names.is_empty(),
            ..ResultOptions::default()
        };
        for name in names {
            match name.as_str() {
                "MIN" => options.min = true,
                "MAX" => options.max = true,
                "COUNT" => options.count = true,
                "ALL" => options.all = true,
                _ => return Err(CommandError::Expected(OPTION)),
            }
        }
        Ok(options)
    }

    pub(super) fn charset(&mut self) -> Parsed<&mut Self> {
        match self.astring()?.to_ascii_uppercase().as_slice() {
            b"UTF-8" | b"US-ASCII" => Ok(self),
            _ => Err(CommandError::Charset),
        }
    }

    /// Reads the keys, with which a command ends.
    pub(super) fn search_keys(
        &mut self,
        numbering: Numbering,
        form: ResultForm,
    ) -> Parsed<SearchRequest> {
        let mut reader = KeyReader {
            parser: self,
            sets: Vec::new(),
            terms: Vec::new(),
            keys: 0,
            terms_size: 0,
        };
        Ok(SearchRequest {
            numbering,
            form,
            key: reader.conjunction(0)?,
            key_count: reader.keys,
            sets: reader.sets,
            terms: reader.terms,
        })
    }
}

impl KeyReader<'_, '_> {
    /// Keys with a space between each two.
    fn conjunction(&mut self, depth: usize) -> Parsed<SearchKey> {
        let mut keys = vec![self.key(depth)?];
        while self.parser.skip(b' ') && !self.parser.is_at_end() {
            keys.push(self.key(depth)?);
        }
        Ok(SearchKey::And(keys))
    }

    fn key(&mut self, depth: usize) -> Parsed<SearchKey> {
        self.keys = self.keys.saturating_add(1);
        if self.keys > MAX_KEYS {
            return Err(CommandError::TooMany(MAX_KEYS, "search keys"));
        }
        if depth > MAX_DEPTH {
            return Err(CommandError::TooMany(MAX_DEPTH, "levels of search keys"));
        }

        let depth = depth.saturating_add(1);
        if self.parser.skip(b'(') {
            let keys = self.conjunction(depth)?;
            self.parser.require(b')', "a closing parenthesis")?;
            Ok(keys)
        } else if self.parser.skip_word("NOT") {
            self.operand(depth).map(not)
        } else if self.parser.skip_word("OR") {
            let operands = [self.operand(depth)?, self.operand(depth)?];
            Ok(SearchKey::Or(Box::new(operands)))
        } else {
            self.simple_key()
        }
    }

    fn operand(&mut self, depth: usize) -> Parsed<SearchKey> {
        self.parser.space()?;
        self.key(depth)
    }

    /// A key that has no other keys in it.
    fn simple_key(&mut self) -> Parsed<SearchKey> {
        use Comparison::{Before, On, Since};
        const KEY: &str = "a search key";

        // Also after UID SEARCH, a set without the word UID has sequence numbers.
        if matches!(self.parser.peek(), Some(b'0'..=b'9' | b'*')) {
            return self.set(Numbering::Sequence);
        }

        let name = self.parser.word(KEY)?;
        Ok(match name.as_str() {
            // No message is recent.
            "ALL" | "OLD" => SearchKey::Constant(true),
            "NEW" | "RECENT" => SearchKey::Constant(false),
            "UID" => {
                self.parser.space()?;
                self.set(Numbering::Uids)?
            }
            "KEYWORD" => self.keyword()?,
            "UNKEYWORD" => not(self.keyword()?),
            "LARGER" => SearchKey::Larger(self.parser.space()?.number("a size")?),
            "SMALLER" => SearchKey::Smaller(self.parser.space()?.number("a size")?),
            "BEFORE" => SearchKey::Received(Before, self.date()?),
            "ON" => SearchKey::Received(On, self.date()?),
            "SINCE" => SearchKey::Received(Since, self.date()?),
            "SENTBEFORE" => SearchKey::Sent(Before, self.date()?),
            "SENTON" => SearchKey::Sent(On, self.date()?),
            "SENTSINCE" => SearchKey::Sent(Since, self.date()?),
            "BODY" => self.term(SearchScope::Body)?,
            "TEXT" => self.term(SearchScope::Text)?,
            "BCC" | "CC" | "FROM" | "SUBJECT" | "TO" => {
                self.term(SearchScope::Field(name.into_bytes()))?
            }
            "HEADER" => {
                let field = self.parser.space()?.astring()?;
                self.term(SearchScope::Field(field))?
            }
            _ => flag_key(&name).ok_or(CommandError::Expected(KEY))?,
        })
    }

    fn set(&mut self, numbering: Numbering) -> Parsed<SearchKey> {
        let index = self.sets.len();
        self.sets.push(self.parser.sequence_set(numbering)?);
        Ok(SearchKey::Set(index))
    }

    fn keyword(&mut self) -> Parsed<SearchKey> {
        let name = self.parser.space()?.atom("a keyword")?;
        Ok(SearchKey::Keyword(name.to_owned()))
    }

    fn date(&mut self) -> Parsed<Date> {
        self.parser.space()?.date()
    }

    fn term(&mut self, scope: SearchScope) -> Parsed<SearchKey> {
        let text = String::from_utf8(self.parser.space()?.astring()?);
        let text = text.map_err(|_| CommandError::Expected("a string in UTF-8"))?;

        let index = self.terms.len();
        if index == MAX_TERMS {
            return Err(CommandError::TooMany(MAX_TERMS, "search strings"));
        }
        self.terms_size = self.terms_size.saturating_add(text.len());
        if self.terms_size > MAX_TERMS_SIZE {
            return Err(CommandError::TooMany(
                MAX_TERMS_SIZE,
                "bytes of search strings",
            ));
        }

        self.terms.push(SearchTerm { scope, text });
        Ok(SearchKey::Term(index))
    }
}

/// The key of a name such as `SEEN` or `UNSEEN`.
fn flag_key(name: &str) -> Option<SearchKey> {
    if let Some(name) = name.strip_prefix("UN") {
        return system_flag(name).map(not);
    }
    system_flag(name)
}

fn system_flag(name: &str) -> Option<SearchKey> {
    let is_named = |flag: &SystemFlag| {
        flag.name()
            .trim_start_matches('\\')
            .eq_ignore_ascii_case(name)
    };
    SystemFlag::ALL
        .into_iter()
        .find(is_named)
        .map(SearchKey::Flag)
}

fn not(key: SearchKey) -> SearchKey {
    SearchKey::Not(Box::new(key))
}
