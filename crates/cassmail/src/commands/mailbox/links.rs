//! Which symbolic links an import follows. Root may run it, and the owner of a mailbox may have
//! made a link to the files of others.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Resolves a path below `directory`, unless a link leads out of that, or to nothing. An import of
/// folders reads a copy, in which the owners may have changed.
pub(super) fn resolve_within(directory: &Path, path: &Path) -> io::Result<PathBuf> {
    let target = match path.canonicalize() {
        Err(_) if path.is_symlink() => None,
        target => Some(target?),
    };
    let directory = directory.canonicalize()?;
    let inside = target.filter(|target| target.starts_with(directory));
    inside.ok_or_else(|| {
        io::Error::other(
            "a symbolic link leads elsewhere; import a copy that rsync -a has made with --no-links \
             to leave that out, or with --copy-links to get it",
        )
    })
}

/// Fails if a link in a path is of another user than its target, and not of root.
pub(super) fn check_owners(whole_path: &Path) -> io::Result<()> {
    for path in whole_path.ancestors().filter(|path| path.is_symlink()) {
        // The import reports a path that it cannot read.
        let (Ok(link), Ok(target)) = (path.symlink_metadata(), path.metadata()) else {
            continue;
        };
        if link.uid() != 0 && link.uid() != target.uid() {
            return Err(io::Error::other(format!(
                "{} is a symbolic link to the files of another user; if that is intended, give it \
                 to root with chown -h",
                path.display()
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{lchown, symlink};

    use super::*;

    #[test]
    fn a_user_can_link_a_source_only_to_their_own_files() {
        let home = tempfile::tempdir().unwrap();
        let [own, foreign] = ["own", "foreign"].map(|name| home.path().join(name));
        symlink(home.path(), &own).unwrap();
        symlink("/", &foreign).unwrap();
        if foreign.symlink_metadata().unwrap().uid() == 0 {
            lchown(&foreign, Some(1), None).unwrap();
        }

        assert!(check_owners(&own.join("Maildir")).is_ok());
        assert!(check_owners(&foreign.join("Maildir")).is_err());
    }
}
