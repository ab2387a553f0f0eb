//! The drop folder, in which the mail of local users waits for the server.
//!
//! ```text
//! drwx-ws-wt  cassmail  cassmail-drop  /var/spool/cassmail
//! drwxrws---  www-data  cassmail-drop      33/
//! -rw-rw----  www-data  cassmail-drop          0006564a1f3c2b10-8c1f0a9e55d2c7b4
//! ```
//!
//! Each user creates a folder, which inherits the group. Only the server is in that group, so only
//! they two can enter it, and no program needs a privilege. A message gets its name, which begins
//! with its time, when it is complete and on the disk.
//!
//! Users can put anything there, and change it at any time. So names prove nothing: the server
//! opens each folder and file without following links, and checks what it has opened.

mod draft;
mod scan;
mod waiting;

use std::ffi::{OsStr, OsString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use cassmail_mail::UnixTime;
use rustix::fs::{Dir, Mode, OFlags, openat};

pub use scan::{Entry, Scan};
pub use waiting::WaitingMessage;

/// Maximum number of waiting messages of one user: a script in a loop must not fill the disk.
pub const MAX_WAITING_MESSAGES: usize = 1000;

/// Maximum size of the waiting messages of one user, in bytes.
pub const MAX_WAITING_BYTES: u64 = 256 << 20;

/// At most this number of names is read from the folders of one user, whatever they have put there.
const MAX_LISTED_NAMES: usize = 4 * MAX_WAITING_MESSAGES;

/// Number of predictable names for the folder of a user. Only folders with such a name are found
/// again by `sendmail` and `mailq`, since users cannot list the drop folder.
const FOLDER_NAME_COUNT: usize = 4;

/// The permissions of the folder of a user, and of a message.
const FOLDER_MODE: u32 = 0o770;
const FILE_MODE: u32 = 0o660;

/// The end of the name of a message that is still being written.
const DRAFT_SUFFIX: &str = ".tmp";

/// The drop folder, opened by a user or by the server.
#[derive(Debug)]
pub struct DropFolder {
    path: PathBuf,
    /// Opened as a path only, since users may not read it.
    handle: File,
    metadata: Metadata,
    /// Maximum size of a new message in bytes, if it is known.
    max_message_size: Option<u64>,
}

/// The folder of one user, which has been checked.
#[derive(Debug)]
struct UserFolder {
    handle: File,
    metadata: Metadata,
}

impl DropFolder {
    /// Opens an existing folder.
    pub fn open(path: &Path) -> io::Result<Self> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let handle = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        Ok(Self {
            path: path.to_owned(),
            metadata: handle.metadata()?,
            handle,
            max_message_size: None,
        })
    }

    /// Refuses new messages of more than `bytes`, which the server would reject.
    #[must_use]
    pub fn with_max_message_size(mut self, bytes: Option<u64>) -> Self {
        self.max_message_size = bytes;
        self
    }

    /// Whether it belongs to the user of this process. Only then may a server take its mail.
    pub fn is_own(&self) -> bool {
        self.metadata.uid() == this_user()
    }

    fn user_folder(&self, name: &OsStr) -> io::Result<UserFolder> {
        let handle = open_in(&self.handle, name, OFlags::RDONLY | OFlags::DIRECTORY)?;
        let metadata = handle.metadata()?;
        if metadata.mode() & 0o777 != FOLDER_MODE || metadata.gid() != self.metadata.gid() {
            return Err(foreign(
                "a folder with other permissions than sendmail gives it",
            ));
        }
        Ok(UserFolder { handle, metadata })
    }
}

impl UserFolder {
    /// Checks that only the owner of this folder, and the server, can have written a file.
    fn check_file(&self, file: &Metadata) -> io::Result<()> {
        if !file.is_file() || file.nlink() != 1 {
            return Err(foreign("not a regular file with one link"));
        }
        let owners = |of: &Metadata| (of.uid(), of.gid());
        if owners(file) != owners(&self.metadata) || file.mode() & 0o777 != FILE_MODE {
            return Err(foreign(
                "a file with another owner or other permissions than its folder",
            ));
        }
        Ok(())
    }
}

/// Opens an entry of a folder. It follows no link, and waits for no FIFO or lease.
fn open_in(folder: &File, name: &OsStr, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    Ok(openat(folder, name, flags, Mode::from_raw_mode(FILE_MODE))?.into())
}

/// The metadata of an entry of a folder; those of a link itself.
fn metadata_in(folder: &File, name: &OsStr) -> io::Result<Metadata> {
    open_in(folder, name, OFlags::PATH)?.metadata()
}

/// The names in a folder.
fn names_in(folder: &File) -> io::Result<impl Iterator<Item = OsString> + use<>> {
    let listing = open_in(folder, ".".as_ref(), OFlags::RDONLY | OFlags::DIRECTORY)?;
    let entries = Dir::new(listing)?.map_while(Result::ok);
    let names = entries.map(|entry| OsStr::from_bytes(entry.file_name().to_bytes()).to_owned());
    Ok(names.filter(|name| name != "." && name != ".."))
}

/// The names that a user tries for their folder: `33`, then `33.1` and so on.
fn folder_names(user: u32) -> impl Iterator<Item = String> {
    let others = (1..FOLDER_NAME_COUNT).map(move |number| format!("{user}.{number}"));
    std::iter::once(user.to_string()).chain(others)
}

/// A name for a spare folder of a user, which no other user can predict.
fn spare_name(user: u32, now: UnixTime) -> io::Result<String> {
    Ok(format!("{user}.{}", new_name(now)?))
}

/// A new name that begins with the time, so that names sort in the order of their creation.
fn new_name(now: UnixTime) -> io::Result<String> {
    let random = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
    Ok(format!("{:016x}-{random:016x}", now.as_micros()))
}

/// The time in a name of [`new_name`]; none for any other name.
fn time_in(name: &str) -> Option<UnixTime> {
    let number = |text: &str| {
        u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16)
    };
    let (time, random) = name.split_once('-')?;
    number(random).and(number(time)).map(UnixTime::from_micros)
}

fn this_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// The error for something that `sendmail` has not created.
fn foreign(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
