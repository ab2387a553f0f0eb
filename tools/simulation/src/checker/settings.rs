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
    /// Settings that it may reset besides, each with all its members.
    pub(crate) may_reset: Vec<Setting>,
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
        let has_not = self.is_in_cut(&command) || command.fate == Fate::Refused;
        let fate = if has_not {
            Fate::Refused
        } else {
            Fate::Uncertain
        };
        self.ended(number, Command { fate, ..command });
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
        let last_lives = lives
            .iter()
            .filter(|life| !self.is_overridden(life, &lives, &lives));
        let mut candidates: Vec<_> = last_lives.map(|life| Some(*life)).collect();
        if lives.is_empty() {
            candidates.push(None);
        }
        let mut detail = format!("{subject:?}");
        for life in candidates {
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
        let is_removed = life.is_some_and(|life| life.values[&key(Setting::Life)].is_empty());
        let may_count =
            |it: &&Change| !is_removed && life.is_none_or(|life| self.may_be_in(it, life, lives));
        let changes: Vec<_> = self.changes_of(subject).filter(may_count).collect();
        let named = self.changes_of(subject).flat_map(|it| it.values.keys());
        let keys: BTreeSet<_> = named.chain(found.keys()).collect();
        for key in keys {
            let mut all = changes.clone();
            all.retain(|it| !it.is_life() && it.values.contains_key(key));
            let mut certain = all.clone();
            certain.retain(|it| it.command.is_acknowledged());
            certain.retain(|it| life.is_none_or(|life| self.is_in(it, life, lives)));
            let mut allowed = BTreeSet::from([UNKNOWN.to_owned()]);
            if certain.is_empty() {
                allowed.insert(life.map_or_else(String::new, |it| value_in(&it.values, key)));
            }
            let resets = changes.iter().filter(|it| it.may_reset.contains(&key.0));
            let rivals: Vec<_> = all.iter().chain(resets).copied().collect();
            for change in rivals
                .iter()
                .filter(|it| !self.is_overridden(it, &certain, &rivals))
            {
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

    /// Rule 4 for app passwords: whether the value of a change may stay, and whether a new password
    /// may have made it void.
    fn voiding(&self, change: &Change, changed: &Key, found: &Values) -> (bool, bool) {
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
