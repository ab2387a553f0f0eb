//! What the server, a domain or an account wants done with incoming mail: allow and block entries,
//! the style of marks, and a vacation reply.
//!
//! Each is an item of its owner's set, so changes on several nodes never undo each other.

use cassmail_mail::{AccountId, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::Author;
use crate::directory::record::encode;
use crate::sets::{ItemSet, SenderPattern, SetOwner};
use crate::{ItemSets, Items, ReadScope, StoreResult};

const ENTRY: &str = "entry/";
const MARK_STYLE: &str = "marked";
const VACATION: &str = "vacation";
const NODE: &str = "node/";

/// What an entry does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Access {
    /// The mail is accepted without a mark.
    Allow,
    /// The mail is refused.
    Block,
}

/// How users see that a message is marked. It always has `X-Spam-Flag`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MarkStyle {
    /// Its subject has a tag.
    Subject,
    /// It has only the field. Stores of earlier versions have this style.
    #[default]
    Header,
    /// It goes to the folder Junk; like `Subject` for an account that does not use IMAP.
    Junk,
    /// Its subject has a tag, and it goes to this account.
    Account(AccountId),
}

/// The automatic reply of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vacation {
    /// The body, with LF as line end.
    pub text: String,
    /// When it was set.
    pub set_at: UnixTime,
    /// Mail that arrives before this time gets no reply.
    pub from: Option<UnixTime>,
    /// Mail that arrives from this time on gets no reply.
    pub until: Option<UnixTime>,
}

/// All rules of one owner.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InboundRules {
    /// The entries of administrators, in the order of their texts.
    pub entries: Vec<(SenderPattern, Access)>,
    /// Only of an account: the entries of its user, for other senders than those in `entries`.
    pub user_entries: Vec<(SenderPattern, Access)>,
    /// None: as the level above says.
    pub mark_style: Option<MarkStyle>,
    /// Only of an account.
    pub vacation: Option<Vacation>,
    /// Only of the server: the names in which its nodes write `Authentication-Results`.
    pub nodes: Vec<String>,
}

/// A change of one rule; `None` removes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleChange {
    /// The entry of an administrator. `None` also removes that of a user.
    Entry(SenderPattern, Option<Access>),
    /// The entry of a user.
    UserEntry(SenderPattern, Access),
    /// The style of marks.
    MarkStyle(Option<MarkStyle>),
    /// The vacation reply.
    Vacation(Option<Vacation>),
    /// Adds the name of a node.
    Node(String),
}

/// Older nodes leave the entry of a user out: they would let it go before an administrator's block.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum EntryJson {
    OfAdministrator(Access),
    OfUser { user: Access },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum MarkStyleJson {
    Subject,
    Header,
    Junk,
    Account([u8; 16]),
}

/// A reply with a first day has another form, which older nodes leave out: they would send it too
/// early.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum VacationJson {
    AtOnce(ReplyJson),
    Planned { from: u64, reply: ReplyJson },
}

#[derive(Serialize, Deserialize)]
struct ReplyJson {
    text: String,
    set_at: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
}

impl InboundRules {
    /// Items that are damaged, or of a later version, are left out: an error would stop all mail.
    pub fn of(items: &Items) -> Self {
        let mut rules = Self::default();
        for (key, value) in items {
            if let Some(pattern) = key.strip_prefix(ENTRY) {
                let (entries, access) = match serde_json::from_slice(value) {
                    Ok(EntryJson::OfAdministrator(access)) => (&mut rules.entries, access),
                    Ok(EntryJson::OfUser { user }) => (&mut rules.user_entries, user),
                    Err(_) => continue,
                };
                entries.extend(pattern.parse().ok().map(|pattern| (pattern, access)));
            } else if let Some(name) = key.strip_prefix(NODE) {
                rules.nodes.push(name.to_owned());
            }
        }
        let value = |key: &str| items.get(key).map_or(&[][..], Vec::as_slice);
        let style = serde_json::from_slice(value(MARK_STYLE)).ok();
        rules.mark_style = style.map(|style| match style {
            MarkStyleJson::Subject => MarkStyle::Subject,
            MarkStyleJson::Header => MarkStyle::Header,
            MarkStyleJson::Junk => MarkStyle::Junk,
            MarkStyleJson::Account(id) => MarkStyle::Account(AccountId::from_key(id)),
        });
        let vacation = serde_json::from_slice(value(VACATION)).ok();
        rules.vacation = vacation.map(Vacation::of_json);
        rules
    }
}

impl Vacation {
    /// Whether mail that arrives now gets the reply.
    pub fn is_active(&self, now: UnixTime) -> bool {
        self.from.is_none_or(|from| from <= now) && !self.has_ended(now)
    }

    /// Whether its last day is over.
    pub fn has_ended(&self, now: UnixTime) -> bool {
        self.until.is_some_and(|until| until <= now)
    }

    fn of_json(json: VacationJson) -> Self {
        let (from, reply) = match json {
            VacationJson::AtOnce(reply) => (None, reply),
            VacationJson::Planned { from, reply } => (Some(from), reply),
        };
        Self {
            text: reply.text,
            set_at: UnixTime::from_micros(reply.set_at),
            from: from.map(UnixTime::from_micros),
            until: reply.until.map(UnixTime::from_micros),
        }
    }

    fn into_json(self) -> VacationJson {
        let reply = ReplyJson {
            text: self.text,
            set_at: self.set_at.as_micros(),
            until: self.until.map(UnixTime::as_micros),
        };
        match self.from.map(UnixTime::as_micros) {
            None => VacationJson::AtOnce(reply),
            Some(from) => VacationJson::Planned { from, reply },
        }
    }
}

impl RuleChange {
    /// Whether it removes a rule.
    pub fn is_removal(&self) -> bool {
        matches!(
            self,
            Self::Entry(_, None) | Self::MarkStyle(None) | Self::Vacation(None)
        )
    }

    fn into_item(self) -> (String, Vec<u8>) {
        fn value(json: Option<impl Serialize>) -> Vec<u8> {
            json.map_or_default(|json| encode(&json))
        }
        match self {
            Self::Entry(pattern, access) => (format!("{ENTRY}{pattern}"), value(access)),
            Self::UserEntry(pattern, user) => (
                format!("{ENTRY}{pattern}"),
                encode(&EntryJson::OfUser { user }),
            ),
            Self::MarkStyle(style) => {
                let json = style.map(|style| match style {
                    MarkStyle::Subject => MarkStyleJson::Subject,
                    MarkStyle::Header => MarkStyleJson::Header,
                    MarkStyle::Junk => MarkStyleJson::Junk,
                    MarkStyle::Account(id) => MarkStyleJson::Account(id.to_key()),
                });
                (MARK_STYLE.to_owned(), value(json))
            }
            Self::Vacation(vacation) => {
                let json = vacation.map(Vacation::into_json);
                (VACATION.to_owned(), value(json))
            }
            Self::Node(name) => (format!("{NODE}{name}"), value(Some(true))),
        }
    }
}

impl SetOwner {
    /// The set with its rules for incoming mail.
    pub fn rules(self) -> ItemSet {
        match self {
            Self::Server => ItemSet::ServerRules,
            Self::Domain(domain) => ItemSet::DomainRules(domain),
            Self::Account(id) => ItemSet::AccountRules(id),
        }
    }
}

/// The rules of an owner.
pub async fn inbound_rules(
    store: &(impl ItemSets + ?Sized),
    owner: SetOwner,
) -> StoreResult<InboundRules> {
    let items = store.items(owner.rules(), ReadScope::Local);
    Ok(InboundRules::of(&items.await?))
}

/// Changes rules. Durable with the answer, and harmless to repeat.
pub async fn change_inbound_rules(
    store: &(impl ItemSets + ?Sized),
    owner: SetOwner,
    changes: Vec<RuleChange>,
    author: Author,
) -> StoreResult<()> {
    let changes = changes.into_iter().map(RuleChange::into_item).collect();
    store.put_items_by(author, owner.rules(), changes).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_stays_and_unknown_items_are_left_out() {
        let vacation = Vacation {
            text: "Away\n".to_owned(),
            set_at: UnixTime::from_micros(1),
            from: None,
            until: Some(UnixTime::from_micros(2)),
        };
        let pattern: SenderPattern = "192.0.2.0/24".parse().unwrap();
        let of_user: SenderPattern = "b.example".parse().unwrap();
        let changes = [
            RuleChange::UserEntry(of_user.clone(), Access::Allow),
            RuleChange::Entry(pattern.clone(), Some(Access::Block)),
            RuleChange::MarkStyle(Some(MarkStyle::Subject)),
            RuleChange::Vacation(Some(vacation.clone())),
            RuleChange::Node("mx.example".to_owned()),
        ];
        let item = |(key, value): (&str, &str)| (key.to_owned(), value.as_bytes().to_vec());
        let stored = [
            ("entry/b.example", r#"{"user":"allow"}"#),
            ("entry/192.0.2.0/24", r#""block""#),
            ("marked", r#""subject""#),
            ("vacation", r#"{"text":"Away\n","set_at":1,"until":2}"#),
            ("node/mx.example", "true"),
        ];
        assert_eq!(changes.map(RuleChange::into_item), stored.map(item));

        let unknown = [("entry/a.example", r#""hold""#), ("later", "1")];
        let items = stored.into_iter().chain(unknown).map(item).collect();
        let expected = InboundRules {
            entries: vec![(pattern, Access::Block)],
            user_entries: vec![(of_user, Access::Allow)],
            mark_style: Some(MarkStyle::Subject),
            vacation: Some(vacation),
            nodes: vec!["mx.example".to_owned()],
        };
        assert_eq!(InboundRules::of(&items), expected);
    }

    #[test]
    fn a_reply_with_a_first_day_is_active_from_then_on_and_unknown_to_older_nodes() {
        let vacation = Vacation {
            text: "Away".to_owned(),
            set_at: UnixTime::from_micros(1),
            from: Some(UnixTime::from_micros(3)),
            until: Some(UnixTime::from_micros(5)),
        };
        let is_active = [2, 3, 4, 5].map(|now| vacation.is_active(UnixTime::from_micros(now)));
        assert_eq!(is_active, [false, true, true, false]);
        let item = RuleChange::Vacation(Some(vacation.clone())).into_item();
        let stored = br#"{"from":3,"reply":{"text":"Away","set_at":1,"until":5}}"#;
        assert_eq!(item.1, stored);
        assert!(serde_json::from_slice::<ReplyJson>(stored).is_err());
        assert_eq!(InboundRules::of(&[item].into()).vacation, Some(vacation));
    }
}
