//! Finds the keys for a store that has encrypted mail already: after a purge of the package, or
//! when a server joins others.

use std::path::PathBuf;
use std::process::Stdio;

use anyhow::{Context as _, anyhow};
use cassmail_admin::api::encryption::EncryptionInfo;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::encryption::MissingKeys;

use super::{Setup, stopped};

impl Setup<'_> {
    /// The path that the manual gives the key file.
    fn key_file(&self) -> PathBuf {
        self.folder().join("mail-keys")
    }

    /// Lets the service read the key file, and returns its line for `[store]`. The line is empty if
    /// there is no such file.
    pub(super) fn adopt_key_file(&self) -> Outcome<String> {
        let file = self.key_file();
        if !file.exists() {
            return Ok(String::new());
        }

        self.user.restrict(&file)?;
        print::remark(format!("store.mail_key_file: {}", file.display()));
        // A JSON string is also a valid TOML string.
        Ok(format!("mail_key_file = {}\n", serde_json::json!(file)))
    }

    /// Fails if the existing store needs a key that the service would not have.
    pub(super) fn check_keys(&self) -> Outcome {
        let output = self
            .user
            .cassmail(&self.draft, &["encryption", "status", "--json"])?
            .stderr(Stdio::inherit())
            .output()
            .context("failed to list the keys for mail")
            .map_err(Failure::software)?;
        let info: EncryptionInfo = serde_json::from_slice(&output.stdout).map_err(|_| stopped())?;

        let missing = info.required_keys().filter(|key| key.line.is_none());
        let missing = MissingKeys(missing.map(|key| key.id).collect());
        if missing.0.is_empty() {
            return Ok(());
        }
        Err(Failure::configuration(anyhow!(
            "{missing}; copy the file of store.mail_key_file to {}, and run setup again. If it is \
             lost: cassmail --config {} encryption retire ID",
            self.key_file().display(),
            self.draft.display()
        )))
    }
}
