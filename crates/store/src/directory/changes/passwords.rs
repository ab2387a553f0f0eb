//! Changes credentials so that a withdrawn password gains nothing on the other side of a cut.
//!
//! Each password has an epoch. An app password that a user creates records the current epoch, and a
//! new password lists the app passwords that it keeps. So an app password that was created
//! concurrently with the old password is void once the two edits are merged.
//!
//! Ending all sessions is a setting of its own, since it must not bring back a password. Sessions
//! compare the sum of `session_epoch` and `sessions_ended`, so either edit ends them.

use cassmail_mail::UnixTime;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Author, Change, Changeable as _, Edit};
use crate::ErrorKind;
use crate::directory::record::decode;
use crate::directory::{AppPassword, Credentials, LDAP_MARKER, RecordError};

/// The stored fields that resolve concurrent edits. A record that is written whole needs only the
/// epoch, since [`Credentials`] holds the resolved state.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Epochs {
    /// The epoch of the password.
    session_epoch: u64,
    sessions_ended: u64,
    /// The digests of the app passwords of earlier epochs that stay valid.
    kept_app_passwords: Vec<String>,
    app_passwords: Vec<AppEpoch>,
}

#[derive(Deserialize)]
struct AppEpoch {
    sha_256: String,
    /// The password's epoch when the user created this app password; `None` if an administrator
    /// created it.
    epoch: Option<u64>,
}

impl Epochs {
    fn of(row: &[u8]) -> Result<Self, ErrorKind> {
        serde_json::from_slice(row).map_err(|_| ErrorKind::Corrupt)
    }

    fn is_void(&self, app: &AppEpoch) -> bool {
        app.epoch.is_some_and(|epoch| epoch != self.session_epoch)
            && !self.kept_app_passwords.contains(&app.sha_256)
    }
}

/// Decodes credentials, without the app passwords that are void.
pub(crate) fn decode_credentials(row: &[u8]) -> Result<Credentials, RecordError> {
    let mut credentials: Credentials = decode("credentials", row)?;
    let epochs: Epochs = decode("credentials", row)?;
    credentials.session_epoch = epochs.session_epoch.wrapping_add(epochs.sessions_ended);

    let void_apps = epochs
        .app_passwords
        .iter()
        .filter(|app| epochs.is_void(app));
    for void in void_apps {
        credentials
            .app_passwords
            .retain(|app| app.sha_256 != void.sha_256);
    }
    Ok(credentials)
}

impl Change<Credentials> {
    /// Sets the hash and the SCRAM keys of `new`, and ends all sessions. `epoch` is a new random
    /// number.
    pub fn set_password(new: Credentials, epoch: u64, now: UnixTime) -> Self {
        Self::derived(move |row, _| {
            let old = Credentials::from_row(row)?;
            let epochs = Epochs::of(row)?;

            let (void, kept): (Vec<_>, Vec<_>) = epochs
                .app_passwords
                .iter()
                .filter(|app| app.epoch.is_some())
                .partition(|app| epochs.is_void(app));
            let kept: Vec<_> = kept.iter().map(|app| app.sha_256.clone()).collect();

            let mut edits = vec![password_edit(&new, epoch, &kept)];
            edits.extend(
                void.iter()
                    .map(|app| app_password_edit(&app.sha_256, Value::Null)),
            );
            // With a local password, the account still remembers whose it was in LDAP.
            let former_entry = old.stored_ldap_entry().filter(|_| !new.uses_ldap());
            edits.extend(
                new.ldap_entry
                    .as_deref()
                    .or(former_entry)
                    .map(ldap_entry_edit),
            );
            edits.extend(former_password_edit(old.scram_sha_256.clone(), old, now));
            Ok(edits)
        })
    }

    /// Replaces the hash and the SCRAM keys of an unchanged password; `Conflict` if the stored
    /// credentials no longer match `old`. Sessions continue.
    pub fn upgrade_hash(old: Credentials, new: Credentials) -> Self {
        let upgrade = Self::derived(move |row, _| {
            let epochs = Epochs::of(row)?;
            Ok(vec![password_edit(
                &new,
                epochs.session_epoch,
                &epochs.kept_app_passwords,
            )])
        });

        upgrade.by(Author::Server).only_if(move |stored| {
            stored.password_hash == old.password_hash
                && stored.scram_sha_256 == old.scram_sha_256
                && stored.session_epoch == old.session_epoch
        })
    }

    /// Notes that the account belongs to the LDAP entry whose ID it has; `Conflict` if it has
    /// another ID by then. No password and no session changes.
    pub fn enforce_ldap_entry(id: String) -> Self {
        Self::of(ldap_entry_edit(&id))
            .by(Author::Server)
            .only_if(move |stored| stored.stored_ldap_entry() == Some(&id))
    }

    /// Gives an account with a password in LDAP the ID of its entry. Sessions and app passwords
    /// continue. `Conflict` if the stored credentials no longer match `old`.
    pub fn set_ldap_entry(old: Credentials, id: &str) -> Self {
        let new = Credentials::of_hash([LDAP_MARKER, id].concat());
        Self::upgrade_hash(old, new).and(Self::of(ldap_entry_edit(id)))
    }

    /// Removes all app passwords. With a new password, also those that a user creates meanwhile.
    pub fn remove_app_passwords() -> Self {
        Self::derived(|row, _| {
            let apps = Epochs::of(row)?.app_passwords;
            Ok(apps
                .iter()
                .map(|app| app_password_edit(&app.sha_256, Value::Null))
                .collect())
        })
    }

    /// Ends all sessions. `epoch` is a new random number.
    pub fn end_sessions(epoch: u64) -> Self {
        Self::of(Edit::field("sessions_ended", epoch.into()))
    }

    /// Adds an app password.
    pub fn add_app_password(app: AppPassword) -> Self {
        Self::derived(move |row, author| {
            let mut value = json!(app);
            if author == Author::User {
                value["epoch"] = Epochs::of(row)?.session_epoch.into();
            }
            Ok(vec![app_password_edit(&app.sha_256, value)])
        })
    }

    /// Removes an app password.
    pub fn remove_app_password(app: AppPassword, now: UnixTime) -> Self {
        Self::derived(move |row, _| {
            let mut edits = vec![app_password_edit(&app.sha_256, Value::Null)];
            edits.extend(former_password_edit(
                app.scram_sha_256.clone(),
                Credentials::from_row(row)?,
                now,
            ));
            Ok(edits)
        })
    }
}

fn password_edit(new: &Credentials, epoch: u64, kept_app_passwords: &[String]) -> Edit {
    let values = [
        ("password_hash", json!(new.password_hash)),
        ("scram_sha_256", json!(new.scram_sha_256)),
        ("session_epoch", json!(epoch)),
        ("kept_app_passwords", json!(kept_app_passwords)),
    ];
    Edit::Fields {
        name: "password".to_owned(),
        values: values.map(|(path, value)| (path.to_owned(), value)).into(),
    }
}

fn ldap_entry_edit(id: &str) -> Edit {
    Edit::field("ldap_entry", id.into())
}

/// Both sides of a cut can use the same name, so the digest identifies an app password.
fn app_password_edit(sha_256: &str, value: Value) -> Edit {
    Edit::Member {
        list: "app_passwords".to_owned(),
        id_field: "sha_256".to_owned(),
        id: sha_256.to_owned(),
        value,
    }
}

/// Adds SCRAM keys to the former passwords. A conflict can lose this edit, which is harmless:
/// former passwords allow no login.
fn former_password_edit(
    keys: Option<String>,
    mut credentials: Credentials,
    now: UnixTime,
) -> Option<Edit> {
    credentials.note_former(Some(keys?), now);
    Some(Edit::field("former", json!(credentials.former)))
}
