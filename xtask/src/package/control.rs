//! The control file: what dpkg knows about the package.

use anyhow::{Context as _, Result};
use xtask::command::{command, output};

use super::linked::Linked;

/// The version that is packaged, with the author and the time of its commit.
pub(super) struct Release {
    version: &'static str,
    architecture: String,
    /// Name and address.
    maintainer: String,
    /// As in headers of mail.
    date: String,
    /// The date in seconds since 1970.
    pub(super) seconds: String,
}

impl Release {
    /// The workspace has one version, so it is that of this program.
    pub(super) fn of_this_commit() -> Result<Self> {
        let commit = output(command(
            "git",
            &["log", "-1", "--format=%cn <%ce>%n%cD%n%ct"],
        ))?;
        let mut lines = commit.lines().map(str::to_owned);
        let mut line = || lines.next().context("git does not describe the commit");
        Ok(Self {
            version: env!("CARGO_PKG_VERSION"),
            architecture: output(command("dpkg", &["--print-architecture"]))?
                .trim()
                .to_owned(),
            maintainer: line()?,
            date: line()?,
            seconds: line()?,
        })
    }

    /// The usual name of the file of a package.
    pub(super) fn file_name(&self, package: &str) -> String {
        format!("{package}_{}_{}.deb", self.version, self.architecture)
    }

    /// `size` is that of all files in KiB.
    pub(super) fn control(&self, linked: &Linked, size: u64) -> String {
        let depends = linked.packages.join(", ");
        format!(
            "{}Section: mail\n\
             Depends: {depends}, adduser, init-system-helpers (>= 1.54~)\n\
             Recommends: ca-certificates\n\
             Suggests: cassmail-sendmail, certbot\n\
             Description: mail server with SMTP, IMAP and POP3, on one machine or a cluster\n \
             A message that was accepted is on disk, and stays until its owner removes it.\n \
             .\n \
             To set up the server after the installation: cassmail setup\n",
            self.common("cassmail", size)
        )
    }

    /// No package depends on this one or recommends it: it removes Exim or Postfix.
    pub(super) fn control_of_sendmail(&self, size: u64) -> String {
        format!(
            "{}Section: mail\n\
             Depends: cassmail (>= {})\n\
             Provides: mail-transport-agent\n\
             Conflicts: mail-transport-agent\n\
             Replaces: mail-transport-agent\n\
             Description: sendmail command of the mail server cassmail\n \
             It lets cron, PHP and other programs send mail through cassmail, and takes\n \
             the place of another mail transport agent such as Exim.\n",
            self.common("cassmail-sendmail", size),
            self.version
        )
    }

    pub(super) fn control_of_debug_data(&self, size: u64) -> String {
        format!(
            "{}Section: debug\n\
             Depends: cassmail (= {})\n\
             Description: debug data for cassmail\n \
             Debuggers need it to show functions and lines of the program.\n",
            self.common("cassmail-dbgsym", size),
            self.version
        )
    }

    fn common(&self, package: &str, size: u64) -> String {
        format!(
            "Package: {package}\n\
             Version: {}\n\
             Architecture: {}\n\
             Maintainer: {}\n\
             Installed-Size: {size}\n\
             Priority: optional\n",
            self.version, self.architecture, self.maintainer
        )
    }

    /// The changelog that Debian requires.
    pub(super) fn changelog(&self) -> String {
        format!(
            "cassmail ({}) unstable; urgency=medium\n\n  \
             * The changes are in /usr/share/doc/cassmail/CHANGELOG.md.gz.\n\n \
             -- {}  {}\n",
            self.version, self.maintainer, self.date
        )
    }
}
