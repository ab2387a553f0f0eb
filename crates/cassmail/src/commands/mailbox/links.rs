//! Which symbolic links an import follows. Root may run it, and the owner of a mailbox may have
//! made a link to the files of others.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Component, Path, PathBuf};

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

/// Fails if the way to a file has a link that is of another user than its target, and not of root.
pub(super) fn check_owners(file: &Path) -> io::Result<()> {
    // A slash at the end would hide a link.
    let file: PathBuf = path::absolute(file)?.components().collect();

    // The kernel makes the links to which /dev/stdin leads.
    let is_link = |path: &&Path| !path.starts_with("/proc") && path.is_symlink();
    for link in file.ancestors().filter(is_link) {
        // The import reports a path that it cannot read, such as a loop of links.
        let (Some(parent), Ok(target)) = (link.parent(), link.metadata()) else {
            continue;
        };
        let owner = link.symlink_metadata()?.uid();
        if owner != 0 && owner != target.uid() {
            return Err(io::Error::other(format!(
                "{} is a symbolic link to the files of another user; if that is intended, give it \
                 to root with chown -h",
                link.display()
            )));
        }
        check_owners(&parent.canonicalize()?.join(link.read_link()?))?;
    }
    Ok(())
}

/// Fails if a Maildir is a link, or is below one in the part of its path that variables have
/// filled. In a copy, the owner of a link proves nothing.
pub(super) fn check_is_no_link(maildir: &Path, template: &Path) -> anyhow::Result<()> {
    let is_fixed = |part: &Component<'_>| !part.as_os_str().as_encoded_bytes().contains(&b'%');
    let filled_levels = template.components().skip_while(is_fixed).count();

    let maildir: PathBuf = maildir.components().collect();
    let mut directories = maildir.ancestors().take(filled_levels.max(1));
    if let Some(link) = directories.find(|directory| directory.is_symlink()) {
        anyhow::bail!(
            "{} is a symbolic link; if it leads to the mail of this account, name its target",
            link.display()
        );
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
        assert!(check_owners(&foreign.join("")).is_err());

        let indirect = home.path().join("indirect");
        symlink("foreign", &indirect).unwrap();
        assert!(check_owners(&indirect).is_err());
    }

    #[test]
    fn with_folders_only_the_fixed_part_of_a_path_may_have_links() {
        let root = tempfile::tempdir().unwrap();
        let link = root.path().join("link");
        symlink(root.path(), &link).unwrap();

        assert!(check_is_no_link(&link.join("ann"), &link.join("%n")).is_ok());
        assert!(check_is_no_link(&link.join("Maildir"), &root.path().join("%n/Maildir")).is_err());
        assert!(check_is_no_link(&link.join(""), &link).is_err());
    }
}
