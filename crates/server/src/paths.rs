//! Resolves the relative paths of a configuration file from the folder of that file, so that a
//! command means the same store in every working directory.
//!
//! Older versions resolved them from the working directory, and services run that way today. If a
//! path exists there and not below the folder of the file, it is used: an upgrade must never begin
//! an empty store.

use std::path::{Path, PathBuf};

use cassmail_config::{Loaded, Settings};

use crate::exit::{Failure, Outcome};

/// The configuration of the service that the Debian package installs. Commands use it if no other
/// one is named.
pub const INSTALLED_CONFIGURATION: &str = "/etc/cassmail/cassmail.toml";

/// Makes the paths from a configuration file absolute. Returns a warning for each one that exists
/// only below the working directory.
pub(crate) fn make_absolute(loaded: &mut Loaded, file: &Path) -> Outcome<Vec<String>> {
    let folder = file.parent().unwrap_or(Path::new(""));
    let mut warnings = Vec::new();
    for key in PATH_SETTINGS {
        let place = loaded.place(key);
        if !loaded.is_of_file(key) {
            continue;
        }
        let Some(path) = path_of(&mut loaded.settings, key) else {
            continue;
        };
        if path.starts_with("~") {
            let text = format!(
                "{place}: {key}: expected an absolute path, got {}; ~ works only in shells",
                path.display()
            );
            return Err(Failure::configuration(anyhow::anyhow!(text)));
        }
        let found = resolve(path, folder);
        if found.is_in_working_directory {
            let path = found.path.display();
            warnings.push(format!(
                "{place}: {key} is relative to the folder of this file, but exists only in the \
                 current folder; write: {path}"
            ));
        }
        *path = found.path;
    }
    if loaded.is_of_file("tls.additional_certificates") {
        let pairs = &mut loaded.settings.tls.additional_certificates.0;
        let whole = |(chain, key): (PathBuf, PathBuf)| {
            (resolve(&chain, folder).path, resolve(&key, folder).path)
        };
        *pairs = std::mem::take(pairs).into_iter().map(whole).collect();
    }
    for list in ["outbound.route", "listener", "login.ldap"] {
        if loaded.is_of_file(list) {
            for path in paths_in(&mut loaded.settings, list).into_iter().flatten() {
                *path = resolve(path, folder).path;
            }
        }
    }
    Ok(warnings)
}

/// The paths in all tables of a list.
fn paths_in<'a>(settings: &'a mut Settings, list: &str) -> Vec<&'a mut Option<PathBuf>> {
    let servers = settings.routes.iter_mut().map(|route| &mut route.server);
    let (listeners, ldap) = (settings.listeners.iter_mut(), settings.ldap.iter_mut());
    match list {
        "outbound.route" => servers
            .flat_map(|one| {
                [
                    &mut one.password_file,
                    &mut one.token_file,
                    &mut one.client_certificate,
                    &mut one.client_key,
                ]
            })
            .collect(),
        "listener" => listeners
            .flat_map(|one| [&mut one.client_ca, &mut one.client_crl])
            .collect(),
        "login.ldap" => ldap.map(|one| &mut one.password_file).collect(),
        _ => Vec::new(),
    }
}

/// Fails if a relative `data_dir` has a store both below the folder of the file and below the
/// working directory: a command in another directory may have created the first, and using it would
/// hide all mail of the second.
pub(crate) fn check_one_store(loaded: &Loaded, file: &Path) -> Outcome {
    const KEY: &str = "data_dir";
    let folder = file.parent().unwrap_or(Path::new(""));
    let [new, old] = candidates(&loaded.settings.identity.data_dir, folder);
    if !loaded.is_of_file(KEY) || new == old || !is_store(&new) || !is_store(&old) {
        return Ok(());
    }
    let text = format!(
        "{}: {KEY}: found two stores, in {} and in {}; write the absolute path of the right one",
        loaded.place(KEY),
        new.display(),
        old.display()
    );
    Err(Failure::configuration(anyhow::anyhow!(text)))
}

/// Whether a folder has an embedded store, or a complete backup of one: the file `FORMAT` is
/// written last.
pub fn is_store(folder: &Path) -> bool {
    folder.join("FORMAT").exists()
}

/// The settings that are a single path.
const PATH_SETTINGS: [&str; 18] = [
    "data_dir",
    "run_dir",
    "drop_dir",
    "tls.certificate",
    "tls.key",
    "tls.ca_certificates",
    "outbound.smarthost.password_file",
    "outbound.smarthost.token_file",
    "outbound.smarthost.client_certificate",
    "outbound.smarthost.client_key",
    "login.salt_secret_file",
    "login.oauth.jwks_file",
    "store.secret_file",
    "store.mail_key_file",
    "store.cassandra.password_file",
    "store.cassandra.ca_certificate",
    "store.cassandra.certificate",
    "store.cassandra.key",
];

fn path_of<'s>(settings: &'s mut Settings, key: &str) -> Option<&'s mut PathBuf> {
    let cassandra = &mut settings.cassandra;
    match key {
        "data_dir" => Some(&mut settings.identity.data_dir),
        "run_dir" => settings.identity.run_dir.as_mut(),
        "drop_dir" => settings.identity.drop_dir.as_mut(),
        "tls.certificate" => settings.tls.certificate.as_mut(),
        "tls.key" => settings.tls.key.as_mut(),
        "tls.ca_certificates" => settings.tls.ca_certificates.as_mut(),
        "outbound.smarthost.password_file" => settings.smarthost.password_file.as_mut(),
        "outbound.smarthost.token_file" => settings.smarthost.token_file.as_mut(),
        "outbound.smarthost.client_certificate" => settings.smarthost.client_certificate.as_mut(),
        "outbound.smarthost.client_key" => settings.smarthost.client_key.as_mut(),
        "login.salt_secret_file" => settings.login.salt_secret_file.as_mut(),
        "login.oauth.jwks_file" => settings.oauth.jwks_file.as_mut(),
        "store.secret_file" => settings.store.secret_file.as_mut(),
        "store.mail_key_file" => settings.store.mail_key_file.as_mut(),
        "store.cassandra.password_file" => cassandra.password_file.as_mut(),
        "store.cassandra.ca_certificate" => cassandra.ca_certificate.as_mut(),
        "store.cassandra.certificate" => cassandra.certificate.as_mut(),
        "store.cassandra.key" => cassandra.key.as_mut(),
        _ => None,
    }
}

#[derive(Debug, PartialEq, Eq)]
struct ResolvedPath {
    path: PathBuf,
    /// Whether the path exists below the working directory, and not below the folder of the file.
    is_in_working_directory: bool,
}

/// The absolute path from the folder of the file, and the one from the working directory.
fn candidates(path: &Path, folder: &Path) -> [PathBuf; 2] {
    let whole = |path: PathBuf| std::path::absolute(&path).unwrap_or(path);
    [folder.join(path), path.to_owned()].map(whole)
}

fn resolve(path: &Path, folder: &Path) -> ResolvedPath {
    let [new, old] = candidates(path, folder);
    let is_in_working_directory = new != old && !new.exists() && old.exists();
    ResolvedPath {
        path: if is_in_working_directory { old } else { new },
        is_in_working_directory,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relative_path_begins_at_the_folder_of_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let found = resolve(Path::new("data"), folder.path());
        let expected = ResolvedPath {
            path: folder.path().join("data"),
            is_in_working_directory: false,
        };
        assert_eq!(found, expected);
        let absolute = resolve(Path::new("/srv/mail"), folder.path());
        assert_eq!(absolute.path, Path::new("/srv/mail"));
    }

    #[test]
    fn the_passwords_of_routes_are_beside_their_file_too() {
        let text = "[[outbound.route]]\ndomains = [\"far.example\"]\nhost = \"mx.example\"\n\
                    user = \"me\"\npassword_file = \"secret\"\n";
        let mut loaded = cassmail_config::load(Some(("a.toml", text)), []).unwrap();
        make_absolute(&mut loaded, Path::new("/etc/cassmail/a.toml")).unwrap();
        let file = loaded.settings.routes[0].server.password_file.as_deref();
        assert_eq!(file, Some(Path::new("/etc/cassmail/secret")));
    }

    #[test]
    fn existing_paths_from_the_working_directory_are_still_used() {
        let folder = tempfile::tempdir().unwrap();
        // The tests run in the folder of their package.
        let found = resolve(Path::new("src"), folder.path());
        assert!(
            found.is_in_working_directory && found.path.ends_with("crates/server/src"),
            "{found:?}"
        );
        std::fs::create_dir(folder.path().join("src")).unwrap();
        assert!(!resolve(Path::new("src"), folder.path()).is_in_working_directory);
    }

    #[test]
    fn with_two_possible_stores_none_is_served() {
        let folder = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir_in(".").unwrap();
        let name = other.path().file_name().unwrap().to_str().unwrap();
        let text = format!("data_dir = \"{name}\"\n");
        let loaded = cassmail_config::load(Some(("a.toml", &text)), []).unwrap();
        let file = folder.path().join("a.toml");
        let begin = |store: &Path| {
            std::fs::create_dir_all(store).unwrap();
            std::fs::write(store.join("FORMAT"), "1").unwrap();
        };
        begin(other.path());
        assert!(check_one_store(&loaded, &file).is_ok());
        begin(&folder.path().join(name));
        let refused = check_one_store(&loaded, &file).unwrap_err();
        assert!(refused.reason().contains("write the absolute path"));
    }
}
