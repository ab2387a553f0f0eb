//! LIST and LSUB (RFC 3501 6.3.8, 6.3.9), with the options of RFC 5258 and the attributes of
//! RFC 6154, and the counts of RFC 5819 2. Whether a folder has children is always said
//! (RFC 5258 4).

mod patterns;

use std::collections::BTreeMap;

use cassmail_mail::{FolderName, StandardFolder};

use self::patterns::{MAX_PATTERNS_SIZE, Patterns};
use super::select::write_status;
use crate::command::ListRequest;
use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question, Refusal};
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
    special_use: Option<StandardFolder>,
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

    let listing = Listing {
        verb,
        request,
        patterns,
        unseen: BTreeMap::new(),
        chosen: Vec::new(),
    };
    listing.add_folders()
}

impl Listing {
    fn add_folders(mut self) -> Next {
        ask!(Question::Folders, |Answer::Folders(folders), _| {
            let folders = match folders {
                Ok(folders) => folders,
                Err(refusal) => return Next::refused(refusal),
            };
            for (name, special_use) in folders {
                self.mark_superiors(&name, |above| &mut above.has_children);
                let state = self.unseen.entry(name).or_default();
                state.is_folder = true;
                state.special_use = special_use;
            }
            self.add_subscriptions()
        })
    }

    fn add_subscriptions(mut self) -> Next {
        if !self.request.selects_subscribed && !self.request.returns_subscribed {
            return self.choose_portion();
        }

        ask!(Question::Subscriptions, |Answer::Names(names), _| {
            let names = match names {
                Ok(names) => names,
                Err(refusal) => return Next::refused(refusal),
            };
            for name in names {
                self.mark_superiors(&name, |above| &mut above.has_subscribed_children);
                self.unseen.entry(name).or_default().is_subscribed = true;
            }
            self.choose_portion()
        })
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
                if self.selects(&state) {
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

    fn selects(&self, state: &NameState) -> bool {
        let request = &self.request;
        if request.selects_special_use && state.special_use.is_none() {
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

            // A name that is listed only for those below it gets no STATUS.
            let is_selected = state.is_subscribed || !self.request.selects_subscribed;
            if state.is_folder && is_selected && !self.request.status_items.is_empty() {
                return self.send_status(name);
            }
        }
        Next::pause(|context| self.send(context))
    }

    /// A folder that was just deleted, or has too many sessions, gets no STATUS.
    fn send_status(self, name: FolderName) -> Next {
        ask!(
            Question::Status(name.clone()),
            |Answer::View(view), context| {
                match view {
                    Ok(view) => write_status(&name, &self.request.status_items, &view, context),
                    Err(refusal @ (Refusal::TryLater | Refusal::AccountGone)) => {
                        return Next::refused(refusal);
                    }
                    Err(_) => {}
                }
                Next::pause(|context| self.send(context))
            }
        )
    }

    /// RFC 3501 7.2.2, 7.2.3.
    fn write(&self, name: &FolderName, state: &NameState, output: &mut Output<'_>) {
        let (verb, mut attributes) = match self.verb {
            Verb::List => ("LIST", self.list_attributes(state)),
            Verb::Lsub if state.is_subscribed => ("LSUB", Vec::new()),
            Verb::Lsub => ("LSUB", vec!["Noselect"]),
        };
        // Apple Mail and Outlook do not ask for them.
        attributes.extend(state.special_use.map(StandardFolder::as_str));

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
