//! Keeps the certificates of the configured names in files, too. So the first client after a start
//! gets the right one, whether the store answers or not.
//!
//! A file outlasts its setting, since mail programs go on using a former hostname.

use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use cassmail_mail::Domain;
use cassmail_store::sets::certificates::StoredCertificate;
use tempfile::NamedTempFile;

/// None if it is missing or damaged: the store has it, too.
pub(crate) fn read(folder: &Path, name: &Domain) -> Option<StoredCertificate> {
    serde_json::from_slice(&std::fs::read(path(folder, name)).ok()?).ok()
}

/// Replaces the file as a whole. Only its owner can read it, and the key is sealed as in the store.
pub(crate) fn write(
    folder: &Path,
    name: &Domain,
    certificate: &StoredCertificate,
) -> io::Result<()> {
    let mut folders = std::fs::DirBuilder::new();
    folders.recursive(true).mode(0o700).create(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(&serde_json::to_vec(certificate)?)?;
    file.as_file().sync_all()?;
    file.persist(path(folder, name))?;
    Ok(())
}

/// The names that have a copy.
pub(crate) fn names(folder: &Path) -> Vec<Domain> {
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    files
        .filter_map(|file| {
            file.file_name()
                .to_str()?
                .strip_suffix(".json")?
                .parse()
                .ok()
        })
        .collect()
}

pub(crate) fn exists(folder: &Path, name: &Domain) -> bool {
    path(folder, name).exists()
}

/// A copy that stays costs only questions to the DNS.
pub(crate) fn remove(folder: &Path, name: &Domain) {
    let _ = std::fs::remove_file(path(folder, name));
}

fn path(folder: &Path, name: &Domain) -> PathBuf {
    folder.join(format!("{name}.json"))
}
