//! The commands that list and change folders (RFC 3501 6.3.3 to 6.3.9). An account has one folder,
//! the INBOX, which is always subscribed.

use crate::command::{FolderName, ListRequest};
use crate::job::{Context, Next};
use crate::response::Completion;

const INBOX: &str = "INBOX";

/// Separates the levels of a folder's name.
const SEPARATOR: u8 = b'/';

pub(super) fn create(name: &FolderName) -> Next {
    Next::Done(if name.is_inbox() {
        Completion::no("ALREADYEXISTS", "the folder exists")
    } else {
        Completion::no("CANNOT", "this server has only the INBOX")
    })
}

/// Refuses a change of a folder; `why` is the reason for the INBOX.
pub(super) fn refuse(name: &FolderName, why: &'static str) -> Next {
    Next::Done(if name.is_inbox() {
        Completion::no("CANNOT", why)
    } else {
        Completion::no_such_folder()
    })
}

/// RFC 3501 6.3.6.
pub(super) fn subscribe(name: &FolderName) -> Next {
    Next::Done(if name.is_inbox() {
        Completion::ok("subscribed")
    } else {
        Completion::no_such_folder()
    })
}

/// RFC 3501 6.3.8, 7.2.2. Whether a folder has children is always said (RFC 5258 4).
pub(super) fn list(request: &ListRequest, context: &mut Context<'_>) -> Next {
    let output = &mut context.output;
    if matches!(request.patterns.as_slice(), [pattern] if pattern.is_empty()) {
        // An empty pattern asks for the separator.
        output.line("* LIST (\\Noselect) \"/\" \"\"");
    } else if selects_inbox(request) {
        let subscribed = if request.returns_subscribed {
            " \\Subscribed"
        } else {
            ""
        };
        output.line(format_args!(
            "* LIST (\\HasNoChildren{subscribed}) \"/\" {INBOX}"
        ));
    }
    Next::ok("folders listed")
}

/// RFC 3501 6.3.9, 7.2.3.
pub(super) fn lsub(request: &ListRequest, context: &mut Context<'_>) -> Next {
    if selects_inbox(request) {
        context.output.line(format_args!("* LSUB () \"/\" {INBOX}"));
    }
    Next::ok("subscriptions listed")
}

/// RFC 2342 5: one personal namespace without a prefix.
pub(super) fn namespace(context: &mut Context<'_>) -> Next {
    context.output.line("* NAMESPACE ((\"\" \"/\")) NIL NIL");
    Next::ok("namespaces listed")
}

/// The name INBOX matches in any case, and has no special use.
fn selects_inbox(request: &ListRequest) -> bool {
    let name = INBOX.as_bytes();
    let mut start = vec![false; name.len()];
    start.insert(0, true);

    let after_reference = advance(start, &request.reference.to_ascii_uppercase(), name);
    let is_match = |pattern: &Vec<u8>| {
        let matched = advance(after_reference.clone(), &pattern.to_ascii_uppercase(), name);
        matched.last() == Some(&true)
    };
    !request.selects_special_use && request.patterns.iter().any(is_match)
}

/// `matched[n]` says whether a pattern matches the first `n` bytes of a name. Returns that for the
/// pattern with `more` at its end. No choice is ever taken back, so wildcards cost nothing extra.
fn advance(mut matched: Vec<bool>, more: &[u8], name: &[u8]) -> Vec<bool> {
    for &wanted in more {
        let is_wildcard = wanted == b'*' || wanted == b'%';
        let mut prefixes = matched.iter_mut();
        let Some(empty) = prefixes.next() else {
            break;
        };

        // Whether the prefix that is one byte shorter matches, without and with `wanted`.
        let mut shorter_before = *empty;
        *empty &= is_wildcard;
        let mut shorter_after = *empty;

        for (prefix, &byte) in prefixes.zip(name) {
            let before = *prefix;
            *prefix = match wanted {
                b'*' => before || shorter_after,
                b'%' => before || (shorter_after && byte != SEPARATOR),
                _ => shorter_before && byte == wanted,
            };
            shorter_before = before;
            shorter_after = *prefix;
        }
    }
    matched
}
