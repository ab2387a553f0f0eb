//! Writes into the folder of an export without following the symbolic links of other users.
//!
//! Root may export into folders of users, who can put links there at any time. So all names are
//! relative to an open folder, and no link of another user is followed.

use std::ffi::{OsStr, OsString};
use std::fs::{File, TryLockError};
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rustix::fs::{self, AtFlags, CWD, Dir, FileType, Mode, OFlags};
use rustix::io::Errno;

/// Maximum depth of nested symbolic links, so that a loop ends.
const MAX_LINK_DEPTH: usize = 8;

/// An open folder.
pub(super) struct ExportFolder(File);

impl ExportFolder {
    /// Opens a folder, and creates what is missing of its path.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Self::open(walk(CWD, path, MAX_LINK_DEPTH)?.as_fd(), ".")
    }

    /// Opens a folder in this one, and creates it if it is missing.
    pub(super) fn create_folder(&self, name: &str) -> io::Result<Self> {
        make_folder(self.0.as_fd(), name.as_ref())?;
        self.open_folder(name)
    }

    /// Opens a folder in this one.
    pub(super) fn open_folder(&self, name: &str) -> io::Result<Self> {
        Self::open(self.0.as_fd(), name)
            .map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))
    }

    fn open(parent: BorrowedFd<'_>, name: &str) -> io::Result<Self> {
        let folder = open_at(parent, name.as_ref(), OFlags::DIRECTORY)?;
        Ok(Self(folder.into()))
    }

    /// Locks the folder against other exports until it is closed.
    pub(super) fn lock(&self) -> io::Result<()> {
        lock(&self.0)
    }

    pub(super) fn has(&self, name: &OsStr) -> bool {
        fs::statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW).is_ok()
    }

    /// Creates a file that only its owner can read. An existing one is not replaced.
    pub(super) fn create_file(&self, name: &OsStr) -> io::Result<File> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        Ok(open_at(self.0.as_fd(), name, flags)?.into())
    }

    /// Creates a file in place of one that an interrupted export has left, and keeps other exports
    /// from doing the same until it is closed.
    pub(super) fn replace_file(&self, name: &OsStr) -> io::Result<File> {
        match open_at(self.0.as_fd(), name, OFlags::RDWR | OFlags::NONBLOCK) {
            Ok(left) => {
                let _locked = self.locked(left.into(), name)?;
                self.remove_file(name)?;
            }
            Err(Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
        self.locked(self.create_file(name)?, name)
    }

    /// Locks a file. Fails if another export has replaced it before the lock was taken.
    fn locked(&self, file: File, name: &OsStr) -> io::Result<File> {
        lock(&file)?;
        let named = fs::statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?;
        if named.st_ino != fs::fstat(&file)?.st_ino {
            return Err(busy());
        }
        Ok(file)
    }

    pub(super) fn remove_file(&self, name: &OsStr) -> io::Result<()> {
        Ok(fs::unlinkat(&self.0, name, AtFlags::empty())?)
    }

    /// Removes an empty folder.
    pub(super) fn remove_folder(&self, name: &str) -> io::Result<()> {
        Ok(fs::unlinkat(&self.0, name, AtFlags::REMOVEDIR)?)
    }

    pub(super) fn remove_all_files(&self) -> io::Result<()> {
        self.names()?
            .iter()
            .try_for_each(|name| self.remove_file(name))
    }

    /// The names of all entries.
    pub(super) fn names(&self) -> io::Result<Vec<OsString>> {
        let mut names = Vec::new();
        for entry in Dir::read_from(&self.0)? {
            let entry = entry?;
            let name = OsStr::from_bytes(entry.file_name().to_bytes());
            if name != "." && name != ".." {
                names.push(name.to_owned());
            }
        }
        Ok(names)
    }

    /// Makes all files durable at once: a sync for each would take far longer.
    pub(super) fn sync_file_system(&self) -> io::Result<()> {
        Ok(fs::syncfs(&self.0)?)
    }

    /// Renames an entry, durably.
    pub(super) fn rename(&self, from: &OsStr, to: &OsStr) -> io::Result<()> {
        fs::renameat(&self.0, from, &self.0, to)?;
        self.0.sync_all()
    }
}

/// Follows a path, and creates its missing folders. Fails at a link that belongs neither to root
/// nor to this user.
fn walk(start: BorrowedFd<'_>, path: &Path, depth: usize) -> io::Result<OwnedFd> {
    let first = if path.has_root() { "/" } else { "." };
    let mut folder = open_at(start, first.as_ref(), OFlags::PATH)?;
    for name in path {
        let next = match open_at(folder.as_fd(), name, OFlags::PATH) {
            Err(Errno::NOENT) => {
                make_folder(folder.as_fd(), name)?;
                open_at(folder.as_fd(), name, OFlags::PATH)?
            }
            next => next?,
        };
        let found = fs::fstat(&next)?;
        folder = if FileType::from_raw_mode(found.st_mode) != FileType::Symlink {
            next
        } else if [0, rustix::process::geteuid().as_raw()].contains(&found.st_uid) {
            let target = fs::readlinkat(&next, "", Vec::new())?;
            let target = Path::new(OsStr::from_bytes(target.as_bytes()));
            let depth = depth.checked_sub(1).ok_or(Errno::LOOP)?;
            walk(folder.as_fd(), target, depth)?
        } else {
            return Err(io::Error::other(format!(
                "{} is a link of another user; name a path without it",
                name.display()
            )));
        };
    }
    Ok(folder)
}

fn open_at(folder: BorrowedFd<'_>, name: &OsStr, flags: OFlags) -> Result<OwnedFd, Errno> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    fs::openat(folder, name, flags, Mode::RUSR | Mode::WUSR)
}

fn make_folder(parent: BorrowedFd<'_>, name: &OsStr) -> Result<(), Errno> {
    match fs::mkdirat(parent, name, Mode::RWXU) {
        Err(Errno::EXIST) => Ok(()),
        made => made,
    }
}

fn lock(file: &File) -> io::Result<()> {
    file.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => busy(),
        TryLockError::Error(error) => error,
    })
}

fn busy() -> io::Error {
    io::Error::other("another export is writing there")
}
