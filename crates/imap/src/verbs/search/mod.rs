//! SEARCH (RFC 3501 6.4.4). Each message is first tested without its text, then with its cached
//! summary, and read only if that leaves the result open. If the store fails, there is no result
//! rather than a partial one. SORT then orders the messages that match.

mod result;
mod sort;
mod sort_table;

use std::collections::VecDeque;
use std::ops::Range;

use cassmail_headers::mime::{SearchFindings, SearchTerms};
use cassmail_mail::{FolderMessage, FolderView};
use jiff::civil::Date;

use super::messages::next_portion;
use crate::command::{Comparison, Numbering, ResultForm, SearchKey, SearchRequest, utc};
use crate::job::{Context, Next, ask, ask_for_view};
use crate::question::{Answer, MAX_SUMMARIES, Question};

/// Maximum number of messages that are tested before other sessions have their turn.
const PORTION_SIZE: usize = 1000;

/// A portion also ends after this much work: each key counts once for each message, and once for
/// each byte of its keywords.
const MAX_PORTION_WORK: usize = 200_000;

/// The day of a message without a valid field Date, as in Dovecot.
const UNKNOWN_DAY: Date = Date::constant(1970, 1, 1);

struct Search {
    numbering: Numbering,
    form: ResultForm,
    key: SearchKey,
    key_count: usize,
    /// The positions in each set of the keys.
    sets: Vec<Vec<Range<usize>>>,
    terms: SearchTerms,
    /// The positions that are not tested yet.
    untested: Range<usize>,
    /// Whether summaries may decide the result.
    uses_summaries: bool,
    /// The messages of the portion whose summaries are searched next.
    undecided: VecDeque<(usize, FolderMessage)>,
    /// The messages of the portion whose text decides.
    unread: VecDeque<(usize, FolderMessage)>,
    /// The positions of the messages that match.
    found: Vec<usize>,
}

/// A message, as far as it is known.
struct Candidate<'a> {
    position: usize,
    message: &'a FolderMessage,
    text: KnownText<'a>,
}

/// What was found in the text of a message.
#[derive(Clone, Copy)]
enum KnownText<'a> {
    Nothing,
    Summary(&'a SearchFindings),
    Whole(&'a SearchFindings),
}

pub(super) fn search(request: SearchRequest) -> Next {
    ask_for_view(Question::Refresh, move |view, context| {
        let known = &mut context.state.known;
        known.announce_new(view, &mut context.output);

        let sets = request.sets.iter();
        let terms = SearchTerms::new(&request.terms);
        let search = Box::new(Search {
            numbering: request.numbering,
            form: request.form,
            sets: sets
                .map(|set| known.positions(set, known.count()))
                .collect(),
            uses_summaries: has_key_in_summary(&request.key, &terms),
            key: request.key,
            key_count: request.key_count,
            terms,
            untested: 0..known.count(),
            undecided: VecDeque::new(),
            unread: VecDeque::new(),
            found: Vec::new(),
        });
        search.test_portion(view, context)
    })
}

impl Search {
    fn test_portion(mut self: Box<Self>, view: &FolderView, context: &mut Context<'_>) -> Next {
        let mut work = 0_usize;
        let portion = self.untested.clone().take(PORTION_SIZE);
        for (position, message) in context.state.known.in_view(portion, view) {
            self.untested.next();
            let Some(message) = message else {
                continue;
            };
            self.test(position, message, KnownText::Nothing);

            let per_key = message
                .attributes
                .flags
                .keyword_text()
                .len()
                .saturating_add(1);
            work = work.saturating_add(per_key.saturating_mul(self.key_count));
            if work >= MAX_PORTION_WORK {
                break;
            }
        }
        self.search_summaries(context)
    }

    fn search_summaries(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        if !self.uses_summaries || self.undecided.is_empty() {
            self.unread.append(&mut self.undecided);
            return self.read_texts(context);
        }

        let count = self.undecided.len().min(MAX_SUMMARIES);
        let asked: Vec<_> = self.undecided.drain(..count).collect();
        let uids = asked.iter().map(|(_, message)| message.uid).collect();
        let question = Question::SearchSummaries(uids, self.terms.clone());
        ask!(question, |Answer::SummariesSearched(findings), _| {
            let mut findings = findings.into_iter();
            for (position, message) in asked {
                match &findings.next().flatten() {
                    Some(text) => self.test(position, &message, KnownText::Summary(text)),
                    None => self.unread.push_back((position, message)),
                }
            }
            Next::pause(|context| self.search_summaries(context))
        })
    }

    fn read_texts(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        if self.unread.is_empty() && self.untested.is_empty() {
            return self.end(context);
        }
        if self.unread.is_empty() {
            return next_portion(|view, context| self.test_portion(view, context));
        }

        let uids = self.unread.iter().map(|(_, message)| message.uid).collect();
        let question = Question::SearchText(uids, self.terms.clone());
        ask!(question, |Answer::Searched(searched), _| {
            let findings = match searched {
                Ok(findings) => findings,
                Err(refusal) => return Next::refused(refusal),
            };
            for text in findings {
                if let Some(((position, message), text)) = self.unread.pop_front().zip(text) {
                    self.test(position, &message, KnownText::Whole(&text));
                }
            }
            Next::pause(|context| self.read_texts(context))
        })
    }

    fn end(mut self, context: &mut Context<'_>) -> Next {
        self.found.sort_unstable();
        let numbering = self.numbering;
        match self.form {
            ResultForm::List => result::write_list("SEARCH", &self.found, numbering, context),
            ResultForm::Extended(options) => {
                result::write_extended(options, &self.found, numbering, context)
            }
            ResultForm::Sorted(criteria) => sort::sort(criteria, self.found, numbering),
        }
    }

    fn test(&mut self, position: usize, message: &FolderMessage, text: KnownText<'_>) {
        let candidate = Candidate {
            position,
            message,
            text,
        };
        match self.evaluate(&self.key, &candidate) {
            Some(true) => self.found.push(position),
            Some(false) => {}
            None if matches!(text, KnownText::Nothing) => {
                self.undecided.push_back((position, message.clone()));
            }
            None => self.unread.push_back((position, message.clone())),
        }
    }

    /// None if the result depends on the text, and that is not known.
    fn evaluate(&self, key: &SearchKey, candidate: &Candidate<'_>) -> Option<bool> {
        let FolderMessage {
            entry, attributes, ..
        } = candidate.message;

        match key {
            SearchKey::Constant(result) => Some(*result),
            SearchKey::And(keys) => self.combine(keys, false, candidate),
            SearchKey::Or(keys) => self.combine(keys.as_slice(), true, candidate),
            SearchKey::Not(key) => self.evaluate(key, candidate).map(|result| !result),
            SearchKey::Set(index) => {
                let set = self.sets.get(*index);
                Some(set.is_some_and(|set| contains(set, candidate.position)))
            }
            SearchKey::Flag(flag) => Some(attributes.flags.has(*flag)),
            SearchKey::Keyword(name) => Some(attributes.flags.has_keyword(name)),
            SearchKey::Larger(size) => Some(entry.size > *size),
            SearchKey::Smaller(size) => Some(entry.size < *size),
            SearchKey::Received(comparison, day) => {
                let received = utc(attributes.date_of(entry.id)).date();
                Some(compare(received, *comparison, *day))
            }
            SearchKey::Sent(comparison, day) => match candidate.text {
                KnownText::Nothing => None,
                KnownText::Summary(text) | KnownText::Whole(text) => {
                    Some(compare(text.sent.unwrap_or(UNKNOWN_DAY), *comparison, *day))
                }
            },
            SearchKey::Term(index) => match candidate.text {
                KnownText::Nothing => None,
                KnownText::Summary(_) if !self.terms.is_in_summary(*index) => None,
                KnownText::Summary(text) | KnownText::Whole(text) => {
                    Some(text.found.get(*index) == Some(&true))
                }
            },
        }
    }

    /// The result of keys of which one with the result `decisive` is enough: true for OR, false for
    /// AND.
    fn combine(
        &self,
        keys: &[SearchKey],
        decisive: bool,
        candidate: &Candidate<'_>,
    ) -> Option<bool> {
        let mut is_open = false;
        for key in keys {
            match self.evaluate(key, candidate) {
                Some(result) if result == decisive => return Some(decisive),
                Some(_) => {}
                None => is_open = true,
            }
        }
        (!is_open).then_some(!decisive)
    }
}

/// Whether a summary decides a key, or any key within it.
fn has_key_in_summary(key: &SearchKey, terms: &SearchTerms) -> bool {
    let has_any = |keys: &[SearchKey]| keys.iter().any(|key| has_key_in_summary(key, terms));
    match key {
        SearchKey::And(keys) => has_any(keys),
        SearchKey::Or(keys) => has_any(keys.as_slice()),
        SearchKey::Not(key) => has_key_in_summary(key, terms),
        SearchKey::Sent(..) => true,
        SearchKey::Term(index) => terms.is_in_summary(*index),
        SearchKey::Constant(_)
        | SearchKey::Set(_)
        | SearchKey::Flag(_)
        | SearchKey::Keyword(_)
        | SearchKey::Larger(_)
        | SearchKey::Smaller(_)
        | SearchKey::Received(..) => false,
    }
}

fn contains(set: &[Range<usize>], position: usize) -> bool {
    let index = set.partition_point(|range| range.end <= position);
    set.get(index)
        .is_some_and(|range| range.contains(&position))
}

fn compare(day: Date, comparison: Comparison, key: Date) -> bool {
    match comparison {
        Comparison::Before => day < key,
        Comparison::On => day == key,
        Comparison::Since => day >= key,
    }
}
