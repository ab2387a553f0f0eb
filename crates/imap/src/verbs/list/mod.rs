//! LIST and LSUB (RFC 3501 6.3.8, 6.3.9), with the options of RFC 5258 and the attributes of
//! RFC 6154. Whether a folder has children is always said (RFC 5258 4).

mod patterns;

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{FolderName, StandardFolder};

use self::patterns::{MAX_PATTERNS_SIZE, Patterns};
use crate::command::ListRequest;
use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question};
use crate::response::{Completion, Output};

/// Names that are compared with the patterns before other sessions run.
const PORTION_SIZE: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    List,
    Lsub,
}

/// What is known of a name.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent attributes")]
struct NameState {
    is_folder: bool,
    has_children: bool,
    is_subscribed: bool,
    /// Whether a name below it is subscribed.
    has_subscribed_children: bool,
    /// Whether no pattern matches one of those subscribed names.
    has_unmatched_subscriptions: bool,
}

/// A running LIST or LSUB.
struct Listing {
    verb: Verb,
    request: ListRequest,
    patterns: Patterns,
    /// The names that were not compared with the patterns yet.
    unseen: BTreeMap<FolderName, NameState>,
    /// The names that will be sent, the last one first.
    chosen: Vec<(FolderName, NameState)>,
}

pub(super) fn list(verb: Verb, request: ListRequest, context: &mut Context<'_>) -> Next {
    if verb == Verb::List && matches!(request.patterns.as_slice(), [pattern] if pattern.is_empty())
    {
        // An empty pattern asks for the separator.
        context.output.line("* LIST (\\Noselect) \"/\" \"\"");
        return Next::ok("folders listed");
    }
    let Some(patterns) = Patterns::of(&request) else {
        let text = format!("the patterns of a command can have at most {MAX_PATTERNS_SIZE} bytes");
        return Next::Done(Completion::no("LIMIT", text));
    };

    let needs_subscriptions = request.selects_subscribed || request.returns_subscribed;
    let mut listing = Listing {
        verb,
        request,
        patterns,
        unseen: BTreeMap::new(),
        chosen: Vec::new(),
    };
    ask_for_names(Question::Folders, move |folders| {
        listing.add(
            folders,
            |own| &mut own.is_folder,
            |above| &mut above.has_children,
        );
        if !needs_subscriptions {
            return listing.choose_portion();
        }

        ask_for_names(Question::Subscriptions, |names| {
            listing.add(
                names,
                |own| &mut own.is_subscribed,
                |above| &mut above.has_subscribed_children,
            );
            listing.choose_portion()
        })
    })
}

fn ask_for_names(
    question: Question,
    then: impl FnOnce(BTreeSet<FolderName>) -> Next + Send + 'static,
) -> Next {
    ask!(question, |Answer::Names(names), _| names
        .map_or_else(Next::refused, then))
}

impl Listing {
    /// Sets an attribute of these names, and another one of the names above them.
    fn add(
        &mut self,
        names: BTreeSet<FolderName>,
        own: fn(&mut NameState) -> &mut bool,
        above: fn(&mut NameState) -> &mut bool,
    ) {
        for name in names {
            self.mark_superiors(&name, above);
            *own(self.unseen.entry(name).or_default()) = true;
        }
    }

    fn mark_superiors(&mut self, name: &FolderName, attribute: fn(&mut NameState) -> &mut bool) {
        for superior in name.superiors() {
            let is_marked = attribute(self.unseen.entry(superior).or_default());
            if std::mem::replace(is_marked, true) {
                break;
            }
        }
    }

    /// Goes from the last name to the first, so that each comes after the names below it.
    fn choose_portion(mut self) -> Next {
        for _ in 0..PORTION_SIZE {
            let Some((name, state)) = self.unseen.pop_last() else {
                self.chosen.sort_by_key(|(name, _)| name.is_inbox());
                return Next::pause(|context| self.send(context));
            };

            if self.patterns.matches(&name) {
                if self.selects(&name, &state) {
                    self.chosen.push((name, state));
                }
            } else if state.is_subscribed {
                self.mark_superiors(&name, |above| &mut above.has_unmatched_subscriptions);
            }
        }

        // The view is not needed, and there may be none.
        ask!(Question::NextPortion, |Answer::View(_), _| self
            .choose_portion())
    }

    fn selects(&self, name: &FolderName, state: &NameState) -> bool {
        let request = &self.request;
        if request.selects_special_use && StandardFolder::named(name).is_none() {
            return false;
        }
        if request.selects_subscribed {
            return state.is_subscribed
                || (request.is_recursive && state.has_unmatched_subscriptions);
        }
        state.is_folder || state.has_children
    }

    fn send(mut self, context: &mut Context<'_>) -> Next {
        while !context.output.is_full() {
            let Some((name, state)) = self.chosen.pop() else {
                return Next::ok(match self.verb {
                    Verb::List => "folders listed",
                    Verb::Lsub => "subscriptions listed",
                });
            };
            self.write(&name, &state, &mut context.output);
        }
        Next::pause(|context| self.send(context))
    }

    /// RFC 3501 7.2.2, 7.2.3.
    fn write(&self, name: &FolderName, state: &NameState, output: &mut Output<'_>) {
        let (verb, mut attributes) = match self.verb {
            Verb::List => ("LIST", self.list_attributes(state)),
            Verb::Lsub if state.is_subscribed => ("LSUB", Vec::new()),
            Verb::Lsub => ("LSUB", vec!["Noselect"]),
        };
        // Apple Mail and Outlook do not ask for them.
        attributes.extend(StandardFolder::named(name).map(StandardFolder::as_str));

        let attributes: Vec<_> = attributes.iter().map(|name| format!("\\{name}")).collect();
        let attributes = attributes.join(" ");
        output
            .text(format_args!("* {verb} ({attributes}) \"/\" "))
            .folder_name(name);

        // RFC 5258 3.5.
        if self.verb == Verb::List && self.request.is_recursive && state.has_subscribed_children {
            output.text(" (\"CHILDINFO\" (\"SUBSCRIBED\"))");
        }
        output.end_line();
    }

    fn list_attributes(&self, state: &NameState) -> Vec<&'static str> {
        let existence = match (state.is_folder, self.request.is_extended) {
            (true, _) => None,
            (false, true) => Some("NonExistent"),
            (false, false) => Some("Noselect"),
        };
        let children = if state.has_children {
            "HasChildren"
        } else {
            "HasNoChildren"
        };
        let subscription = state.is_subscribed.then_some("Subscribed");
        existence
            .into_iter()
            .chain([children])
            .chain(subscription)
            .collect()
    }
}
