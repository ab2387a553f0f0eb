//! The promises about settings: after healing, each has a value that the five rules allow.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::precedence::{Command, Cuts, Fate};
use super::{Verdict, require};
use crate::history::Timestamp;
use crate::work::settings::{Setting, Subject};

/// A setting, and the name of a member if it is a set.
pub(crate) type Key = (Setting, String);

/// The settings of a subject. An empty or missing value is that of a new subject.
pub(crate) type Values = BTreeMap<Key, String>;

/// An observed value that fits all: nobody can try the password of an account that is locked.
pub(crate) const UNKNOWN: &str = "?";

/// A command, and what it asks for.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub(crate) command: Command,
    pub(crate) subject: Subject,
    /// With [`Setting::Life`], the others are the first values of a new subject.
    pub(crate) values: Values,
    /// Settings of which it may reset all members that its node has seen. A second factor may be
    /// reset only if it has not seen it.
    pub(crate) may_reset: Vec<Setting>,
    /// Whether it replaces the targets of the alias. Such a command has a second change, which adds
    /// the alias, and happens only if that is missing.
    pub(crate) is_replacement: bool,
    /// The password of the user's session.
    pub(crate) session: Option<String>,
}

/// All changes of settings in a run.
#[derive(Default)]
pub(crate) struct SettingsLedger {
    pub(crate) cuts: Cuts,
    changes: Vec<Change>,
    /// What commands have handed out: app passwords, tokens, recovery codes.
    pub(crate) secrets: BTreeMap<Key, String>,
    /// The logins to the users' page, with their tokens.
    pub(crate) sessions: Vec<(Change, String)>,
}

pub(crate) fn key(setting: Setting) -> Key {
    (setting, String::new())
}

impl Change {
    fn is_removal(&self) -> bool {
        self.values
            .get(&key(Setting::Life))
            .is_some_and(String::is_empty)
    }

    /// Whether it adds or removes its subject.
    fn is_life(&self) -> bool {
        self.values.contains_key(&key(Setting::Life))
    }
}

fn commands<'a>(changes: &[&'a Change]) -> Vec<&'a Command> {
    changes.iter().map(|change| &change.command).collect()
}

impl SettingsLedger {
    /// Returns the number by which the change is ended.
    pub(crate) fn begun(&mut self, change: Change) -> usize {
        self.changes.push(change);
        self.changes.len() - 1
    }

    pub(crate) fn ended(&mut self, number: usize, command: Command) {
        self.changes[number].command = command;
    }

    /// Ends the addition of an alias by a command that may have changed an existing one instead.
    pub(crate) fn may_have_added(&mut self, number: usize, command: Command) {
        let is_in_cut = self.is_in_cut(&command);
        self.ended(number, command);
        let addition = &self.changes[number];
        let mut lives = self.changes_with(addition.subject, &key(Setting::Life));
        lives.retain(|it| !std::ptr::eq(*it, addition));
        if is_in_cut
            || lives
                .iter()
                .any(|it| !it.is_removal() && self.is_in(addition, it, &lives))
        {
            self.changes[number].command.fate = Fate::Refused;
        }
    }

    /// Rule 5, for a command that gives out or ends the name of an account, or adds an alias.
    pub(crate) fn check_needs_all(&self, command: &Command) -> Verdict {
        let rule = "names of accounts and new aliases are refused during a cut";
        let is_wrong = self.is_in_cut(command) && command.is_acknowledged();
        require(!is_wrong, rule, || format!("{command:?}"))
    }

    fn is_in_cut(&self, command: &Command) -> bool {
        self.cuts.during(command, command).next().is_some()
    }

    fn changes_of(&self, subject: Subject) -> impl DoubleEndedIterator<Item = &Change> {
        let changes = self.changes.iter();
        changes.filter(move |it| it.subject == subject && it.command.fate != Fate::Refused)
    }

    fn changes_with(&self, subject: Subject, key: &Key) -> Vec<&Change> {
        let changes = self.changes_of(subject);
        changes.filter(|it| it.values.contains_key(key)).collect()
    }

    /// All passwords that a subject may have got, the latest first.
    pub(crate) fn passwords(&self, subject: Subject) -> Vec<String> {
        let changes = self.changes_of(subject).rev();
        let passwords = changes.filter_map(|it| it.values.get(&key(Setting::Password)));
        passwords.cloned().collect()
    }

    /// Checks what a data center shows of a subject when it is healed.
    pub(crate) fn check(&self, subject: Subject, found: &Values) -> Verdict {
        let lives = self.changes_with(subject, &key(Setting::Life));
        let is_last = |life: &&&Change| {
            let mut winners = lives.clone();
            winners.retain(|it| !it.is_replacement);
            !self.is_overridden(life, &winners, &lives)
        };
        let last_lives = lives.iter().filter(is_last);
        let mut candidates: Vec<_> = last_lives.map(|life| Some(*life)).collect();
        if lives.is_empty() {
            candidates.push(None);
        }
        let mut detail = format!("{subject:?}");
        for life in candidates {
            // If this life is the last one, no later replacement has added the alias.
            let is_later =
                |it: &Change| life.is_some_and(|life| self.is_overridden(life, &[it], &lives));
            let lives: Vec<_> = lives.iter().copied().filter(|it| !is_later(it)).collect();
            let Some(mismatch) = self.mismatch(subject, life, &lives, found) else {
                return Ok(());
            };
            let since = life.map(|life| *life.command.period.start());
            let _ = write!(
                detail,
                "; as of {}: {mismatch}",
                Timestamp(since.unwrap_or_default())
            );
        }
        require(false, "settings follow the five rules", || detail)
    }

    fn is_overridden(&self, change: &Change, winners: &[&Change], all: &[&Change]) -> bool {
        let all = commands(all);
        let mut winners = winners.iter();
        winners.any(|it| self.cuts.overrides(&it.command, &change.command, &all))
    }

    /// The first setting that rules out `life` as the last addition or removal of the subject.
    fn mismatch(
        &self,
        subject: Subject,
        life: Option<&Change>,
        lives: &[&Change],
        found: &Values,
    ) -> Option<String> {
        let value_in = |values: &Values, key: &Key| values.get(key).cloned().unwrap_or_default();
        // Rule 2: a change counts only for the life that its node has read.
        let is_removed = life.is_some_and(Change::is_removal);
        let may_count =
            |it: &&Change| !is_removed && life.is_none_or(|life| self.may_be_in(it, life, lives));
        let changes: Vec<_> = self.changes_of(subject).filter(may_count).collect();
        let named = self.changes_of(subject).flat_map(|it| it.values.keys());
        let keys: BTreeSet<_> = named.chain(found.keys()).collect();
        for key in keys {
            let mut all = changes.clone();
            all.retain(|it| !it.is_life() && it.values.contains_key(key));
            let is_certain = |it: &&Change| {
                it.command.is_acknowledged() && life.is_none_or(|life| self.is_in(it, life, lives))
            };
            let certain: Vec<_> = all.iter().copied().filter(is_certain).collect();
            let sources = || {
                all.iter()
                    .copied()
                    .chain(life)
                    .filter(|it| it.values.contains_key(key))
            };
            let mut resets = changes.clone();
            resets.retain(|it| it.may_reset.contains(&key.0) && !it.values.contains_key(key));
            resets.retain(|it| {
                sources().any(|from| match key.0 {
                    Setting::SecondFactor => !it.command.has_seen(&from.command),
                    _ => self.cuts.may_have_seen(&it.command, &from.command),
                })
            });
            // Rule 1: a new list removes what its node saw. An uncertain removal can hide a member.
            let is_replaced = |source: &Change| {
                let mut lists = resets
                    .iter()
                    .filter(|it| it.is_replacement && is_certain(it));
                all.iter()
                    .chain(&resets)
                    .all(|it| it.command.is_acknowledged())
                    && lists.any(|it| it.command.has_seen(&source.command))
            };
            let mut allowed = BTreeSet::from([UNKNOWN.to_owned()]);
            if certain.is_empty() && !life.is_some_and(is_replaced) {
                allowed.insert(life.map_or_else(String::new, |it| value_in(&it.values, key)));
            }
            let rivals = [&all[..], &resets].concat();
            let may_be_last =
                |it: &&&Change| !self.is_overridden(it, &certain, &rivals) && !is_replaced(it);
            for change in rivals.iter().filter(may_be_last) {
                let (may_stay, may_be_void) = self.voiding(change, key, found);
                allowed.extend(may_stay.then(|| value_in(&change.values, key)));
                allowed.extend(may_be_void.then(String::new));
            }
            let value = value_in(found, key);
            if !allowed.contains(&value) {
                allowed.remove(UNKNOWN);
                return Some(format!("{key:?} is {value:?}, expected one of {allowed:?}"));
            }
        }
        None
    }

    fn may_be_in(&self, change: &Change, life: &Change, lives: &[&Change]) -> bool {
        let mut seen = lives.to_vec();
        seen.retain(|other| change.command.has_seen(&other.command));
        self.cuts.may_have_seen(&change.command, &life.command)
            && !self.is_overridden(life, &seen, lives)
    }

    fn is_in(&self, change: &Change, life: &Change, lives: &[&Change]) -> bool {
        let is_no_rival = |other: &&Change| {
            std::ptr::eq(*other, life)
                || !self.cuts.may_have_seen(&change.command, &other.command)
                || self.is_overridden(other, &[life], lives)
        };
        change.command.has_seen(&life.command) && lives.iter().all(is_no_rival)
    }

    /// Rule 4 for app passwords and tokens: whether the value of a change may stay, and whether a
    /// new password may have made it void.
    fn voiding(&self, change: &Change, changed: &Key, found: &Values) -> (bool, bool) {
        let is_added = change.values.get(changed).is_some_and(|it| !it.is_empty());
        if is_added && (change.subject, changed.0) == (Subject::Administrator, Setting::Token) {
            return self.voiding_of_token(&change.command, found);
        }
        let (Setting::AppPassword, Some(session)) = (changed.0, &change.session) else {
            return (true, false);
        };
        let (password, made) = (key(Setting::Password), &change.command);
        if found[&password] == *session || change.values[changed].is_empty() {
            return (true, false);
        }
        let passwords = self.changes_with(change.subject, &password);
        let is_blind = |it: &&Change| {
            it.values[&password] == found[&password] && !self.cuts.may_have_seen(&it.command, made)
        };
        let is_concurrent =
            |it: &&Change| !it.command.has_seen(made) && !made.has_seen(&it.command);
        (
            !passwords.iter().any(is_blind),
            passwords.iter().any(is_concurrent),
        )
    }

    fn voiding_of_token(&self, made: &Command, found: &Values) -> (bool, bool) {
        let password = key(Setting::Password);
        let all = self.changes_with(Subject::Administrator, &password);
        let may_keep = |it: &&Change| {
            let is_last = it.values.get(&password) == found.get(&password);
            is_last
                && (self.cuts.may_have_seen(&it.command, made)
                    || self.cuts.may_have_seen(made, &it.command))
        };
        let is_unknown = found.get(&password).is_some_and(|it| it == UNKNOWN);
        let is_concurrent =
            |it: &&Change| !it.command.has_seen(made) && !made.has_seen(&it.command);
        (
            is_unknown || all.iter().any(may_keep),
            all.iter().any(is_concurrent),
        )
    }

    /// Rule 4 for a session of the users' page that still works.
    pub(crate) fn check_session(&self, login: &Change, found: &Values) -> Verdict {
        let ends = self.changes_with(login.subject, &key(Setting::Sessions));
        let is_valid = login.session.as_ref() == found.get(&key(Setting::Password))
            && !self.is_overridden(login, &ends, &ends);
        require(is_valid, "a session that was ended stays ended", || {
            format!("{login:?}")
        })
    }

    /// How many acknowledged changes were made without knowing an earlier one of their subject.
    pub(crate) fn conflicts(&self) -> usize {
        let has_missed = |change: &&Change| {
            self.changes_of(change.subject).any(|other| {
                other.command.period.end() < change.command.period.start()
                    && !self.cuts.may_have_seen(&change.command, &other.command)
            })
        };
        let acknowledged = self
            .changes
            .iter()
            .filter(|it| it.command.is_acknowledged());
        acknowledged.filter(has_missed).count()
    }
}
