//! The files of the package `cassmail-sendmail`: the commands that Debian Policy 11.6 demands of a
//! mail transport agent. They are links, and the program knows by which name it is called.

use anyhow::Result;

use super::contents;
use super::control::Release;
use super::tree::Tree;

/// The manual page of all commands, from the folders `man1` and `man8`.
const MANUAL: &str = "../man1/cassmail-sendmail.1.gz";

/// Each link with its target.
const LINKS: [(&str, &str); 7] = [
    ("usr/sbin/sendmail", "../bin/cassmail"),
    ("usr/lib/sendmail", "../bin/cassmail"),
    ("usr/bin/mailq", "cassmail"),
    ("usr/bin/newaliases", "cassmail"),
    ("usr/share/man/man8/sendmail.8.gz", MANUAL),
    ("usr/share/man/man1/mailq.1.gz", "cassmail-sendmail.1.gz"),
    ("usr/share/man/man8/newaliases.8.gz", MANUAL),
];

/// Adds everything but the control file.
pub(super) fn add(tree: &mut Tree, release: &Release) -> Result<()> {
    for (path, target) in LINKS {
        std::os::unix::fs::symlink(target, tree.place(path)?)?;
    }
    let script = contents::read("deploy/debian/sendmail.postinst")?;
    tree.add("DEBIAN/postinst", 0o755, &script)?;
    contents::add_notices(tree, "cassmail-sendmail", release)
}
