//! The user to whom a store belongs, and how root runs this program as that user.
//!
//! Root must not open the store of the service itself: the service could not use the files that
//! root creates.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;

use crate::exit::{Failure, Outcome};

/// The user of the service, as the package creates it and the unit names it.
pub const SERVICE_USER: &str = "cassmail";

/// The user to whom a data folder belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOwner {
    id: u32,
    group: u32,
    /// None if the user is not in `/etc/passwd`, as is usual in containers.
    name: Option<String>,
}

impl StoreOwner {
    /// The user that root has to become for this data folder. None if this process is not root, or
    /// if the folder belongs to root. A missing folder is for the user of the service if that user
    /// owns the nearest folder above it.
    pub fn to_become(folder: &Path) -> Option<Self> {
        if !rustix::process::geteuid().is_root() {
            return None;
        }
        let owner = match folder.metadata() {
            Ok(found) => Self::of(&found),
            Err(_) => {
                let folder = std::path::absolute(folder).ok()?;
                let above = folder.ancestors().find_map(|path| path.metadata().ok())?;
                Some(Self::of(&above)).filter(Self::is_service_user)?
            }
        };
        (owner.id != 0).then_some(owner)
    }

    /// The user of the service, if there is one and this process is root.
    pub fn service_user() -> Option<Self> {
        find_user(Self::is_service_user).filter(|_| rustix::process::geteuid().is_root())
    }

    /// The owner of a file.
    pub fn of(file: &Metadata) -> Self {
        find_user(|user| user.id == file.uid()).unwrap_or_else(|| Self {
            id: file.uid(),
            group: file.gid(),
            name: None,
        })
    }

    fn is_service_user(&self) -> bool {
        self.name.as_deref() == Some(SERVICE_USER)
    }

    /// The name of the user, or the user ID in the form that sudo accepts.
    pub fn name(&self) -> String {
        self.name.clone().unwrap_or_else(|| as_number(self.id))
    }

    /// A command that runs cassmail as this user, with all groups that systemd would give it, such
    /// as `ssl-cert`. The standard library cannot set groups, so setpriv of util-linux does.
    pub fn command(&self) -> Outcome<Command> {
        let program = std::env::current_exe().context("failed to find this program");
        let mut command = Command::new("setpriv");
        command.arg(format!("--reuid={}", self.id));
        command.arg(format!("--regid={}", self.group));
        command.arg(match self.name {
            Some(_) => "--init-groups",
            None => "--clear-groups",
        });
        command.arg("--").arg(program.map_err(Failure::software)?);
        Ok(command)
    }

    /// The failure if [`StoreOwner::command`] could not be started.
    pub fn not_started(&self, error: &io::Error) -> Failure {
        let name = self.name();
        Failure::no_permission(format!(
            "failed to start setpriv to become user {name}: {error}; install util-linux, or run \
             the command as that user: sudo -u {name} cassmail ..."
        ))
    }
}

/// Starts the whole command again as the owner of the data folder, if root has to become that user.
/// Only for commands that work on the files of a store, not through the admin API.
pub fn become_owner(folder: &Path) -> Outcome {
    let Some(owner) = StoreOwner::to_become(folder) else {
        return Ok(());
    };
    let error = owner.command()?.args(std::env::args_os().skip(1)).exec();
    Err(owner.not_started(&error))
}

/// The name of the user of this process, or the user ID in the form that sudo accepts.
pub fn own_name() -> String {
    let id = rustix::process::geteuid().as_raw();
    find_user(|user| user.id == id).map_or_else(|| as_number(id), |user| user.name())
}

fn as_number(id: u32) -> String {
    format!("'#{id}'")
}

fn find_user(is_wanted: impl Fn(&StoreOwner) -> bool) -> Option<StoreOwner> {
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    let user = |line: &str| {
        let mut fields = line.split(':');
        Some(StoreOwner {
            name: Some(fields.next()?.to_owned()),
            id: fields.nth(1)?.parse().ok()?,
            group: fields.next()?.parse().ok()?,
        })
    };
    users.lines().filter_map(user).find(is_wanted)
}
