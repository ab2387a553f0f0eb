//! Describes the records of the audit log in sentences. They are made when a record is read, so
//! records of older versions get them, too.

use serde::Deserialize as _;
use serde_json::Value;

use super::ROUTES;
use super::routes::Operation;
use crate::api::account_changes::{self, AccountAction};
use crate::api::audit::{AuditEntry, AuditSubject, SubjectKind};
use crate::api::{Definition, Size};

/// Maximum number of values of a list that a sentence names.
const MAX_NAMED_VALUES: usize = 3;

/// The paths whose next part names a thing; without that part, a field of the request does.
const SUBJECTS: [(&str, &str, SubjectKind); 9] = [
    ("/v1/accounts", "address", SubjectKind::Account),
    ("/v1/aliases", "address", SubjectKind::Alias),
    ("/v1/domains", "name", SubjectKind::Domain),
    ("/v1/mailboxes", "address", SubjectKind::Mailbox),
    ("/v1/administrators", "name", SubjectKind::Administrator),
    ("/v1/tokens", "id", SubjectKind::Token),
    ("/v1/limits/accounts", "address", SubjectKind::Account),
    (
        "/v1/limits/administrators",
        "name",
        SubjectKind::Administrator,
    ),
    ("/v1/queue/senders", "address", SubjectKind::Account),
];

/// The call of a record, with the values of the variables of its path.
struct RecordedCall<'a> {
    definition: &'static Definition,
    variables: Vec<&'a str>,
}

/// Adds the sentence, the actor and the subject to a record.
pub(super) fn described(mut entry: AuditEntry) -> AuditEntry {
    let call = RecordedCall::of(&entry.action, &entry.resource);
    entry.subject = call
        .as_ref()
        .and_then(|call| call.subject(entry.new.as_ref()));
    entry.actor = actor(&entry.who, &entry.from);
    let (phrase, values) = of_many_accounts(&entry).unwrap_or_else(|| {
        let phrase = call.and_then(|call| call.phrase(entry.subject.as_ref()));
        let request = || format!("made the request {} {}", entry.action, entry.resource);
        (phrase.unwrap_or_else(request), values(&entry))
    });
    let comma = if entry.actor.contains(',') { "," } else { "" };
    let values = values.map_or_default(|text| format!(": {text}"));
    let outcome = match entry.status {
        None => " (result unknown)",
        Some(400..) => " (failed)",
        Some(_) if entry.problem.is_some() => " (with failures)",
        Some(_) if entry.new.as_ref().is_some_and(|new| new["dry_run"] == true) => {
            " (nothing changed)"
        }
        Some(_) => "",
    };
    entry.sentence = format!("{}{comma} {phrase}{values}{outcome}", entry.actor);
    entry
}

/// The phrase and the values of one change for many accounts; none for other records.
fn of_many_accounts(entry: &AuditEntry) -> Option<(String, Option<String>)> {
    let is_it = entry.resource == account_changes::APPLY.definition.path;
    let new = entry.new.as_ref().filter(|_| is_it)?;
    let verb = match AccountAction::deserialize(&new["action"]).ok()? {
        AccountAction::Enable => "enabled",
        AccountAction::Disable => "disabled",
        AccountAction::Quota => "changed the quota of",
        AccountAction::Remove => "removed",
    };
    let count = new["addresses"].as_array()?.len();
    let noun = if count == 1 { "account" } else { "accounts" };
    let mut values = vec![text("addresses", &new["addresses"])];
    let quota = new["quota"].as_object().into_iter().flatten();
    let quota = quota.filter(|(_, value)| !value.is_null());
    values.extend(quota.map(|(name, value)| change("quota", name, None, value)));
    Some((format!("{verb} {count} {noun}"), Some(values.join("; "))))
}

fn actor(who: &str, from: &str) -> String {
    let is_local = from.starts_with("the socket") || from == "the command line";
    if who != "owner" || !is_local {
        return who.to_owned();
    }
    let user = match from.strip_prefix("the socket, ") {
        Some("user 0") => "root",
        Some(user) => user,
        None => "the owner",
    };
    format!("{user}, on the command line")
}

impl<'a> RecordedCall<'a> {
    /// None for a call that this version does not have.
    fn of(method: &str, resource: &'a str) -> Option<Self> {
        let all = ROUTES.all().map(Operation::definition);
        let all = all.filter(|definition| definition.method.method() == method);
        let found = all.filter_map(|definition| {
            let variables = variables(definition.path, resource)?;
            Some(Self {
                definition,
                variables,
            })
        });
        // A variable can contain slashes, so the path that leaves the least to variables fits best.
        found.min_by_key(|call| call.variables.iter().map(|text| text.len()).sum::<usize>())
    }

    fn subject(&self, new: Option<&Value>) -> Option<AuditSubject> {
        SUBJECTS.iter().find_map(|&(start, field, kind)| {
            let name = match self.definition.path.strip_prefix(start)? {
                "" => new?[field].as_str()?,
                rest if rest.starts_with("/{") => self.variables.first()?,
                _ => return None,
            };
            let name = name.to_owned();
            Some(AuditSubject { kind, name })
        })
    }

    fn phrase(&self, subject: Option<&AuditSubject>) -> Option<String> {
        let subject = subject.map_or("(no name)", |subject| &subject.name);
        let last = self.variables.last().copied().unwrap_or_default();
        let parts = self.definition.audit_phrase?.split("{0}");
        let parts: Vec<_> = parts.map(|part| part.replace("{1}", last)).collect();
        Some(parts.join(subject))
    }
}

/// The values of the variables of a path in a resource; none if the resource has another path.
fn variables<'a>(path: &str, resource: &'a str) -> Option<Vec<&'a str>> {
    let mut literals = path.split(['{', '}']).step_by(2);
    let mut rest = resource.strip_prefix(literals.next()?)?;
    let mut values = Vec::new();
    for literal in literals {
        let (value, after) = match literal {
            "" => (rest, ""),
            _ => rest.rsplit_once(literal)?,
        };
        values.push(value);
        rest = after;
    }
    rest.is_empty().then_some(values)
}

/// The requested values, each after the previous one if that is known and differs.
fn values(entry: &AuditEntry) -> Option<String> {
    let new = entry.new.as_ref()?;
    let Some(fields) = new.as_object() else {
        return Some(text("", new));
    };
    // The old state is that of a whole account or domain, with a field for each setting.
    let setting = entry
        .resource
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .replace('-', "_");
    let old = entry.old.as_ref().unwrap_or(&Value::Null);
    let old = old
        .get(&setting)
        .filter(|part| part.is_object())
        .unwrap_or(old);
    let subject = entry.subject.as_ref().map(|subject| subject.name.as_str());
    let is_shown = |(name, value): &(&String, &Value)| {
        let is_name = ["address", "name"].contains(&name.as_str()) && value.as_str() == subject;
        let is_omitted = value.is_null() && !(entry.action == "PUT" && is_grant(name));
        !(is_name || is_omitted || **value == "(not shown)")
    };
    let changes = fields.iter().filter(is_shown);
    let changes = changes.map(|(name, value)| change(&setting, name, old.get(name), value));
    let changes: Vec<_> = changes.collect();
    (!changes.is_empty()).then(|| changes.join("; "))
}

/// The change of one field of a setting in words.
fn change(setting: &str, name: &str, old: Option<&Value>, new: &Value) -> String {
    let (before, after) = (old.map(|old| text(name, old)), text(name, new));
    let before = before.filter(|before| *before != after);
    let change = before.map_or_else(|| after.clone(), |before| format!("{before} to {after}"));
    match name {
        "messages" if after.parse::<u64>().is_ok() => format!("{change} messages"),
        "octets" if setting == "caps" => format!("total size {change}"),
        "octets" => format!("size {change}"),
        _ if name == setting => change,
        _ => format!("{} {change}", name.replace('_', " ")),
    }
}

/// Whether a field has permissions, for which null means all.
fn is_grant(name: &str) -> bool {
    ["domains", "scopes"].contains(&name)
}

/// A value in words. Long lists are cut.
fn text(name: &str, value: &Value) -> String {
    let read = |text: &str| match name {
        "octets" => text.parse().ok().map(|Size(bytes)| bytes),
        _ => text.parse().ok(),
    };
    let number = value.as_u64().or_else(|| read(value.as_str()?));
    match (value, number) {
        (_, Some(0)) if ["octets", "messages", "accounts", "aliases"].contains(&name) => {
            "unlimited".to_owned()
        }
        (Value::Null, _) if is_grant(name) => "all".to_owned(),
        (_, Some(bytes)) if name == "octets" => Size(bytes).to_string(),
        (_, Some(time)) if ["since", "before"].contains(&name) => {
            let read = jiff::Timestamp::from_second(time.cast_signed());
            read.map_or_else(|_| time.to_string(), |time| time.to_string())
        }
        (Value::Bool(is), _) => if *is { "yes" } else { "no" }.to_owned(),
        (Value::String(text), _) => shortened(text),
        (Value::Array(all), _) if !all.is_empty() => {
            let named: Vec<_> = all
                .iter()
                .take(MAX_NAMED_VALUES)
                .map(|one| text(name, one))
                .collect();
            match all.len() - named.len() {
                0 => named.join(", "),
                more => format!("{} and {more} more", named.join(", ")),
            }
        }
        (Value::Object(fields), _) => {
            let field = |(name, value): (&String, _)| format!("{name} {}", text(name, value));
            let fields: Vec<_> = fields.iter().map(field).collect();
            format!("({})", shortened(&fields.join(", ")))
        }
        (Value::Null | Value::Array(_), _) => "none".to_owned(),
        (Value::Number(number), _) => number.to_string(),
    }
}

fn shortened(text: &str) -> String {
    const MAX_CHARS: usize = 100;
    let text = text.replace(char::is_control, " ");
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Verb;

    #[test]
    fn every_recorded_call_has_a_phrase() {
        for call in ROUTES.all().map(Operation::definition) {
            let is_private = call.records_reader || !call.private_parameters.is_empty();
            let only_makes_calls = call.makes_calls && call.audit_phrase.is_none();
            let is_exempt = only_makes_calls || call.is_streamed || call.changes_nothing;
            let is_recorded = (call.method != Verb::Get || is_private) && !is_exempt;
            assert_eq!(call.audit_phrase.is_some(), is_recorded, "{call:?}");
        }
    }

    #[test]
    fn variables_may_contain_slashes() {
        let call = RecordedCall::of("PUT", "/v1/domains/x.example/inbound/entries/192.0.2.0/24");
        assert_eq!(call.unwrap().variables, ["x.example", "192.0.2.0/24"]);
    }

    #[test]
    fn the_owner_is_named_by_the_local_user() {
        assert_eq!(
            actor("owner", "the socket, user 0"),
            "root, on the command line"
        );
        assert_eq!(actor("owner", "192.0.2.7"), "owner");
    }
}
