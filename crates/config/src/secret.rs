//! Reads files that other users of the machine must not read.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The content of a secret file. Debug output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The secret itself. Never for logs, errors or replies.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(...)")
    }
}

/// Why a secret file is refused.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// Every user of this machine may read the file.
    #[error("{0} is readable by all users of this machine; fix it with: chmod o= {0}")]
    ReadableByAll(PathBuf),
    /// The file does not exist. Only the nearest folder that exists is named, since the rest of the
    /// path may be the secret itself.
    #[error("found no such file in {0}; expected the path of a file that contains the secret")]
    Missing(PathBuf),
    /// The file cannot be read.
    #[error("failed to read {path}")]
    Read {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
}

/// Reads a secret from its file, without the end of its last line. A file that every user may read
/// is refused.
///
/// # Errors
/// See [`SecretError`].
pub fn read_secret(path: &Path) -> Result<Secret, SecretError> {
    let failed = failed_to_read(path);
    let mut file = open(path)?;
    let mut text = String::new();
    file.read_to_string(&mut text).map_err(failed)?;
    let secret = text.strip_suffix('\n').unwrap_or(&text);
    let secret = secret.strip_suffix('\r').unwrap_or(secret);
    Ok(Secret(secret.to_owned()))
}

/// Reads at most `limit` bytes of a secret file, whatever their encoding. A file that every user
/// may read is refused.
///
/// # Errors
/// See [`SecretError`].
pub fn read_secret_bytes(path: &Path, limit: usize) -> Result<Vec<u8>, SecretError> {
    let mut bytes = Vec::new();
    open(path)?
        .take(limit as u64)
        .read_to_end(&mut bytes)
        .map_err(failed_to_read(path))?;
    Ok(bytes)
}

/// Refuses a file that every user may read. For secret files that other code reads.
///
/// # Errors
/// See [`SecretError`].
pub fn check_secret_file(path: &Path) -> Result<(), SecretError> {
    open(path).map(drop)
}

/// Checks the permissions of the open file, so replacing the path cannot bypass the check.
fn open(path: &Path) -> Result<File, SecretError> {
    let failed = failed_to_read(path);
    let file = File::open(path).map_err(&failed)?;
    let mode = file.metadata().map_err(failed)?.permissions().mode();
    if mode & 0o004 == 0 {
        Ok(file)
    } else {
        Err(SecretError::ReadableByAll(path.to_owned()))
    }
}

fn failed_to_read(path: &Path) -> impl Fn(io::Error) -> SecretError {
    |source| match source.kind() {
        // A key that was given in place of its path can be too long for a file name.
        io::ErrorKind::NotFound | io::ErrorKind::InvalidFilename => {
            let folder = path.ancestors().find(|folder| folder.is_dir());
            SecretError::Missing(folder.unwrap_or(Path::new(".")).to_owned())
        }
        _ => SecretError::Read {
            path: path.to_owned(),
            source,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, text: &str, mode: u32) -> PathBuf {
        let name = format!("cassmail-secret-{}-{name}", std::process::id());
        let path = std::env::temp_dir().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        path
    }

    #[test]
    fn a_secret_is_read_without_its_line_end_and_hidden_in_debug_output() {
        let path = file("own", "hush \n", 0o640);
        let secret = read_secret(&path).unwrap();
        std::fs::remove_file(&path).unwrap();
        assert_eq!(secret.expose(), "hush ");
        assert_eq!(format!("{secret:?}"), "Secret(...)");
    }

    #[test]
    fn a_world_readable_secret_file_is_refused() {
        let path = file("public", "hush", 0o644);
        let refused = read_secret(&path).unwrap_err().to_string();
        let checked = check_secret_file(&path).unwrap_err().to_string();
        std::fs::remove_file(&path).unwrap();
        let remedy = format!("fix it with: chmod o= {}", path.display());
        assert!(refused.ends_with(&remedy), "{refused}");
        assert_eq!(refused, checked);
    }

    #[test]
    fn the_folder_of_a_missing_secret_file_is_named() {
        let missing = check_secret_file(Path::new("/etc/nonexistent/key.pem")).unwrap_err();
        assert!(
            missing
                .to_string()
                .starts_with("found no such file in /etc;"),
            "{missing}"
        );
    }

    #[test]
    fn a_secret_in_place_of_its_path_is_not_quoted() {
        for secret in ["hush", "hush/hush", "/etc/hush", &"hush".repeat(100)] {
            let error = read_secret(Path::new(secret)).unwrap_err();
            assert!(!format!("{error} {error:?}").contains("hush"), "{error}");
        }
    }
}
