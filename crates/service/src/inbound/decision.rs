//! Decides what is done with a message for one mailbox or forward.
//!
//! Entries and correspondents decide alone. Of the other rules, the most severe result counts, so
//! more evidence against a message never helps it.

use cassmail_dns::DnsFailure;
use cassmail_mail::Domain;
use cassmail_sender_auth::{AuthResults, AuthorResult, Policy, SpfResult};
use cassmail_store::sets::Access;
use cassmail_telemetry::InboundRule as Rule;

use super::InboundMode;

/// What is done, from the mildest to the most severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Accept,
    /// Deferred for a while, then accepted.
    Greylist,
    Mark,
    /// Deferred while the DNS may recover, then marked.
    AwaitDns,
    Refuse,
}

/// What the content filter has found in a message that it does not reject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Clean,
    Spam,
    /// To be quarantined or discarded, such as a virus. A known sender is no excuse for that.
    Dangerous,
}

/// What is known about a message.
#[derive(Debug, Clone, Copy)]
pub(super) struct MessageFacts<'a> {
    pub(super) results: &'a AuthResults,
    /// The domains of its unconfirmed authors that are served here.
    pub(super) own_domains: &'a [Domain],
    pub(super) content: Content,
    /// Whether the client is on a block list.
    pub(super) is_listed: bool,
    pub(super) has_list_id: bool,
}

/// What is known about one of its mailboxes or forwards.
#[derive(Debug, Clone, Copy)]
pub(super) struct TargetFacts {
    /// The first entry that fits.
    pub(super) entry: Option<Access>,
    /// Whether it has written to the confirmed author.
    pub(super) is_correspondent: bool,
    /// Whether the recipient is `postmaster` or `abuse`.
    pub(super) is_role: bool,
    /// Whether the recipient is an alias or an account that keeps no copy here.
    pub(super) is_only_forwarded: bool,
    /// Whether the client is an MX of the recipient's domain.
    pub(super) is_from_backup: Result<bool, DnsFailure>,
}

impl Action {
    /// What is done instead if the message is stored.
    pub(super) fn when_stored(self) -> Self {
        match self {
            Self::Accept | Self::Greylist => Self::Accept,
            Self::AwaitDns | Self::Mark | Self::Refuse => Self::Mark,
        }
    }

    /// What is left of the action of `enforce` in a mode.
    pub(super) fn in_mode(self, rule: Rule, mode: InboundMode) -> Self {
        match mode {
            InboundMode::Observe => Self::Accept,
            InboundMode::Mark if rule != Rule::Blocked => self.when_stored(),
            InboundMode::Mark | InboundMode::Enforce => self,
        }
    }
}

/// Whether a rule depends on the client, so that a backup MX is spared it.
pub(super) fn is_about_client(rule: Rule) -> bool {
    matches!(
        rule,
        Rule::OwnDomain | Rule::Dmarc | Rule::BlockList | Rule::Anonymous
    )
}

/// The rule that fits, and what `enforce` does. The content filter has not rejected the message.
pub(super) fn decide(message: &MessageFacts<'_>, target: TargetFacts) -> (Rule, Action) {
    let is_correspondent = target.is_correspondent && message.results.is_confirmed();
    let is_known = target.entry.is_some() || is_correspondent;
    let (rule, action) = match target.entry {
        Some(Access::Block) => (Rule::Blocked, Action::Refuse),
        _ if is_known && message.content == Content::Dangerous => (Rule::Spam, Action::Mark),
        Some(Access::Allow) => (Rule::Allowed, Action::Accept),
        None if is_correspondent => (Rule::Correspondent, Action::Accept),
        None => judge_stranger(message, target),
    };
    (
        rule,
        if target.is_role {
            action.when_stored()
        } else {
            action
        },
    )
}

fn judge_stranger(message: &MessageFacts<'_>, target: TargetFacts) -> (Rule, Action) {
    let results = message.results;
    let is_judged = results.client.is_some() && target.is_from_backup != Ok(true);
    let of_client = [
        results
            .is_anonymous()
            .then_some((Rule::Anonymous, Action::Greylist)),
        message
            .is_listed
            .then(|| (Rule::BlockList, judge_listed(results))),
        worst_author(message),
    ];
    let may_be_backup = target.is_from_backup.is_err();
    let of_client = of_client.into_iter().flatten().filter(|_| is_judged);
    let of_client = of_client.map(|(rule, action)| match action {
        Action::Refuse if may_be_backup => (rule, Action::AwaitDns),
        Action::Greylist if may_be_backup => (rule, Action::Accept),
        _ => (rule, action),
    });
    let of_content = match message.content {
        Content::Clean => None,
        // Forwarding it would harm the reputation of this server.
        _ if target.is_only_forwarded && !may_be_honest(message) => Some(Action::Refuse),
        _ => Some(Action::Mark),
    };
    let findings = of_client.chain(of_content.map(|action| (Rule::Spam, action)));
    // Of equal ones, this is the last.
    match findings.max_by_key(|&(_, action)| action) {
        Some(worst) => worst,
        None if results.is_confirmed() => (Rule::Confirmed, Action::Accept),
        None => (Rule::None, Action::Accept),
    }
}

fn judge_listed(results: &AuthResults) -> Action {
    if results.is_confirmed() {
        Action::Mark
    } else if may_be_confirmed(results) {
        Action::AwaitDns
    } else {
        Action::Refuse
    }
}

/// Whether marked mail is of a confirmed author, or of a mailing list that proves its own domain. A
/// list unsubscribes those who refuse its mail.
fn may_be_honest(message: &MessageFacts<'_>) -> bool {
    let results = message.results;
    let is_from_list = message.has_list_id && results.proved_domains().next().is_some();
    results.is_confirmed() || is_from_list
}

/// Whether only failed look-ups keep the authors from being confirmed.
fn may_be_confirmed(results: &AuthResults) -> bool {
    let is_open = |author: &AuthorResult| author.is_confirmed != Ok(false);
    !results.has_unknown_authors
        && !results.authors.is_empty()
        && results.authors.iter().all(is_open)
}

/// The decision about the most doubtful author; none if no author is doubtful.
fn worst_author(message: &MessageFacts<'_>) -> Option<(Rule, Action)> {
    let results = message.results;
    let unknown = results
        .has_unknown_authors
        .then_some((Rule::Dmarc, Action::Mark));
    let known = results
        .authors
        .iter()
        .filter_map(|author| judge_author(message, author));
    known
        .chain(unknown)
        .max_by_key(|&(rule, action)| (action, rule == Rule::OwnDomain))
}

fn judge_author(message: &MessageFacts<'_>, author: &AuthorResult) -> Option<(Rule, Action)> {
    if author.is_confirmed == Ok(true) {
        return None;
    }
    let is_own = message.own_domains.contains(&author.domain);
    let client = message.results.client.as_ref();
    let has_dns = client.is_some_and(|client| client.spf != SpfResult::TempError);
    let policy = match author.policy {
        Ok(policy) => policy,
        // A forger can cause this failure.
        Err(DnsFailure::TooManyQueries) => return Some((Rule::Dmarc, Action::AwaitDns)),
        Err(_) if is_own && has_dns && author.is_confirmed.is_ok() => None,
        // Without the DNS, nothing is marked.
        Err(_) => return None,
    };
    let (rule, may_refuse) = if is_own {
        (Rule::OwnDomain, !message.has_list_id)
    } else if policy >= Some(Policy::Quarantine) {
        // RFC 9989 7.4: `p=reject` alone never refuses, since mailing lists break signatures.
        (
            Rule::Dmarc,
            message.is_listed || message.results.is_anonymous(),
        )
    } else {
        return None;
    };
    // An honest mistake of web forms: `ann@clinic.example via Forms <mail@forms.example>`.
    let may_refuse = may_refuse && !message.results.domains_in_names.contains(&author.domain);
    let action = match author.is_confirmed {
        Err(_) => Action::AwaitDns,
        Ok(_) if may_refuse && policy == Some(Policy::Reject) => Action::Refuse,
        Ok(_) => Action::Mark,
    };
    Some((rule, action))
}
