//! Changes credentials so that a withdrawn password gains nothing on the other side of a cut.
//!
//! Each password has an epoch. An app password that a user creates names it, and a new password
//! lists those that it keeps. So one that it has not seen is void when the two edits meet.
//!
//! Ending all sessions is a setting of its own, since it must not bring back a password. Sessions
//! compare the sum of both values, which any of the two edits changes.

use cassmail_mail::UnixTime;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Author, Change, Changeable as _, Edit};
use crate::ErrorKind;
use crate::directory::record::decode;
use crate::directory::{AppPassword, Credentials, RecordError};

/// The fields that decide about edits that have met. A record that is written whole needs none of
/// them but the epoch: [`Credentials`] has the result.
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
    /// The epoch of the password with which its user had logged in; none for an administrator.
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
    for void in epochs
        .app_passwords
        .iter()
        .filter(|app| epochs.is_void(app))
    {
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
            let (old, epochs) = (Credentials::from_row(row)?, Epochs::of(row)?);
            let of_users = epochs
                .app_passwords
                .iter()
                .filter(|app| app.epoch.is_some());
            let (void, kept): (Vec<_>, Vec<_>) = of_users.partition(|app| epochs.is_void(app));
            let kept: Vec<_> = kept.iter().map(|app| app.sha_256.clone()).collect();
            let mut edits = vec![password(&new, epoch, &kept)];
            edits.extend(
                void.iter()
                    .map(|app| app_password(&app.sha_256, Value::Null)),
            );
            edits.extend(former(old.scram_sha_256.clone(), old, now));
            Ok(edits)
        })
    }

    /// Gives the password of `old` the hash and the SCRAM keys of `new`; `Conflict` if it was
    /// changed meanwhile. Sessions continue.
    pub fn upgrade_hash(old: Credentials, new: Credentials) -> Self {
        let upgrade = Self::derived(move |row, _| {
            let epochs = Epochs::of(row)?;
            Ok(vec![password(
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
            Ok(vec![app_password(&app.sha_256, value)])
        })
    }

    /// Removes an app password.
    pub fn remove_app_password(app: AppPassword, now: UnixTime) -> Self {
        Self::derived(move |row, _| {
            let mut edits = vec![app_password(&app.sha_256, Value::Null)];
            edits.extend(former(
                app.scram_sha_256.clone(),
                Credentials::from_row(row)?,
                now,
            ));
            Ok(edits)
        })
    }
}

fn password(new: &Credentials, epoch: u64, kept_app_passwords: &[String]) -> Edit {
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

/// Both sides of a cut can create one name, so the digest identifies an app password.
fn app_password(sha_256: &str, value: Value) -> Edit {
    Edit::Member {
        list: "app_passwords".to_owned(),
        id_field: "sha_256".to_owned(),
        id: sha_256.to_owned(),
        value,
    }
}

/// Adds keys to the former passwords. These allow no login, so it does no harm that a conflict can
/// lose one.
fn former(keys: Option<String>, mut credentials: Credentials, now: UnixTime) -> Option<Edit> {
    credentials.note_former(Some(keys?), now);
    Some(Edit::field("former", json!(credentials.former)))
}
