//! Errors of loading certificates and keys.

use std::io;
use std::path::{Path, PathBuf};

use rustls::Error;
use thiserror::Error as ThisError;

/// Why TLS cannot be offered. The texts name the file and what was expected in it.
#[derive(Debug, ThisError)]
pub enum TlsError {
    /// A file could not be read.
    #[error("read {what} from {path}: {hint}", path = path.display(), hint = hint(source))]
    Read {
        /// What the file should contain.
        what: &'static str,
        /// Where.
        path: PathBuf,
        /// Why it failed.
        source: io::Error,
    },
    /// The file does not contain it.
    #[error(
        "find {what} in {path}: expected PEM text with a line '-----BEGIN {label}-----'",
        path = path.display()
    )]
    Absent {
        /// What the file should contain.
        what: &'static str,
        /// The label of its PEM block.
        label: &'static str,
        /// Where.
        path: PathBuf,
    },
    /// The file is no valid PEM, or truncated.
    #[error("read {what} from {path}: the PEM text is damaged: {reason}", path = path.display())]
    Damaged {
        /// What the file should contain.
        what: &'static str,
        /// Where.
        path: PathBuf,
        /// What is wrong with the text. Never the parser's error, which can quote a private key.
        reason: &'static str,
    },
    /// The file has another format.
    #[error("read {what} from {path}: {form}", path = path.display())]
    OtherForm {
        /// What the file should contain.
        what: &'static str,
        /// Where.
        path: PathBuf,
        /// Which format it has, and how to convert it.
        form: String,
    },
    /// The key has an unsupported type.
    #[error(
        "use the private key in {path}: expected RSA of 2048 to 8192 bits, ECDSA P-256, P-384 \
         or P-521, or Ed25519",
        path = path.display()
    )]
    Unusable {
        /// Where the key is.
        path: PathBuf,
        /// What is wrong with it.
        source: Error,
    },
    /// The key does not belong to the certificate.
    #[error(
        "use the private key in {key}: it does not belong to the first certificate in {chain}",
        key = key.display(), chain = chain.display()
    )]
    Mismatch {
        /// Where the key is.
        key: PathBuf,
        /// Where the certificate is.
        chain: PathBuf,
    },
    /// The certificate cannot be parsed.
    #[error("use the certificate in {path}", path = path.display())]
    Strange {
        /// Where the certificate is.
        path: PathBuf,
        /// What is wrong with it.
        source: Error,
    },
    /// The file has the right format, but its content does not suit its purpose.
    #[error("use {path}: {reason}", path = path.display())]
    Unsuitable {
        /// Where.
        path: PathBuf,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// TLS itself could not be configured.
    #[error("set up TLS")]
    Configure {
        /// What is wrong.
        source: Error,
    },
}

pub(super) fn unsuitable(path: &Path, reason: impl Into<String>) -> TlsError {
    let (path, reason) = (path.to_owned(), reason.into());
    TlsError::Unsuitable { path, reason }
}

fn hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::NotFound => "the file does not exist",
        io::ErrorKind::PermissionDenied => "permission denied for the user that runs cassmail",
        io::ErrorKind::IsADirectory => "it is a folder",
        _ => "the file cannot be read",
    }
}
