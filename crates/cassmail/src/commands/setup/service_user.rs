//! The user of the service: files that it may read, and commands that run as this user.
//!
//! Only that user can open the store. So `setup`, which runs as root, calls the program again for
//! everything that is stored, as an administrator would.

use std::fs::{self, DirBuilder, OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{
    DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _, chown, fchown,
};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use anyhow::Context as _;
use cassmail_server::exit::{Failure, Outcome};

/// The name of the user, as the package creates it and the unit names it.
pub(super) const NAME: &str = cassmail_server::store_owner::SERVICE_USER;

/// The IDs of the user and of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ServiceUser {
    id: u32,
    group: u32,
}

impl ServiceUser {
    /// Looks the user up in `/etc/passwd`.
    pub(super) fn find() -> Outcome<Self> {
        let users = fs::read_to_string("/etc/passwd").context("failed to read /etc/passwd");
        let users = users.map_err(Failure::unavailable)?;
        user_in(&users).ok_or_else(|| {
            Failure::unavailable(anyhow::anyhow!(
                "there is no user {NAME}, which the Debian package creates; without the package: \
                 adduser --system --group --no-create-home --home /var/lib/cassmail {NAME}"
            ))
        })
    }

    /// The user who runs this program.
    #[cfg(test)]
    pub(super) fn this() -> Self {
        Self {
            id: rustix::process::geteuid().as_raw(),
            group: rustix::process::getegid().as_raw(),
        }
    }

    /// Writes a file that belongs to root and to the group of the service, with this mode.
    pub(super) fn write(self, path: &Path, mode: u32, text: &[u8]) -> Outcome {
        let write = || {
            let mut file = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(path)?;
            fchown(&file, None, Some(self.group))?;
            file.set_permissions(Permissions::from_mode(mode))?;
            file.write_all(text)?;
            file.sync_all()
        };
        let failed = || format!("failed to write {}", path.display());
        write().with_context(failed).map_err(Failure::unavailable)
    }

    /// Lets the service read a secret file, and no other user but its owner.
    pub(super) fn restrict(self, path: &Path) -> Outcome {
        chown(path, None, Some(self.group))
            .and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o640)))
            .with_context(|| format!("failed to set the permissions of {}", path.display()))
            .map_err(Failure::unavailable)
    }

    /// Creates a folder that only the service can enter. One that exists stays as it is.
    pub(super) fn create_own_folder(self, path: &Path) -> Outcome {
        if path.is_dir() {
            return Ok(());
        }
        let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
        created
            .and_then(|()| chown(path, Some(self.id), Some(self.group)))
            .with_context(|| format!("failed to create {}", path.display()))
            .map_err(Failure::unavailable)
    }

    /// A command that runs cassmail with a configuration, as the user of the service.
    pub(super) fn cassmail(self, configuration: &Path, words: &[&str]) -> Outcome<Command> {
        let program = std::env::current_exe().context("failed to find this program");
        let program: PathBuf = program.map_err(Failure::software)?;
        let mut command = Command::new(program);
        command.arg("--config").arg(configuration).args(words);
        // The service may not be allowed to enter the working directory of the caller.
        command.current_dir("/").stdin(Stdio::null());
        if rustix::process::geteuid().is_root() {
            command.gid(self.group).uid(self.id);
        }
        Ok(command)
    }
}

/// Runs a command to its end, with a line of input.
pub(super) fn run_with_line(mut command: Command, line: &str) -> Outcome<ExitStatus> {
    let mut run = || {
        let mut child = command.stdin(Stdio::piped()).spawn()?;
        if let Some(mut input) = child.stdin.take() {
            // A command that fails early does not read it; its exit code says so.
            let _ = writeln!(input, "{line}");
        }
        child.wait()
    };
    run()
        .context("failed to start this program again")
        .map_err(Failure::software)
}

fn user_in(users: &str) -> Option<ServiceUser> {
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        if fields.next()? != NAME {
            return None;
        }
        Some(ServiceUser {
            id: fields.nth(1)?.parse().ok()?,
            group: fields.next()?.parse().ok()?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_is_found_by_its_whole_name() {
        let users = "root:x:0:0:root:/root:/bin/bash\n\
             cassmail-test:x:1:1::/:/bin/sh\n\
             cassmail:x:107:115::/var/lib/cassmail:/usr/sbin/nologin\n";
        let found = ServiceUser {
            id: 107,
            group: 115,
        };
        assert_eq!(user_in(users), Some(found));
        assert_eq!(user_in("root:x:0:0:root:/root:/bin/bash\n"), None);
    }

    #[test]
    fn a_written_file_has_its_mode_even_if_it_had_another() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key.pem");
        fs::write(&path, "an older and longer text").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        ServiceUser::this().write(&path, 0o640, b"a key").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"a key");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o640);
    }
}
