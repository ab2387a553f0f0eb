//! Looks up the users of the machine.

use std::process::{Command, Stdio};

/// How long a directory such as LDAP may take to find a user, in seconds.
const LOOKUP_TIMEOUT: &str = "5";

/// The name of the user with this ID; the ID itself if they have no name.
pub fn user_name(user: u32) -> String {
    let id = user.to_string();
    find(&id, 2).unwrap_or(id)
}

/// Whether the machine has a user with this name.
pub fn is_user(name: &str) -> bool {
    find(name, 0).is_some()
}

/// The name of the first user who has `key` in this column of passwd(5).
fn find(key: &str, column: usize) -> Option<String> {
    let name_in = |passwd: Vec<u8>| {
        let passwd = String::from_utf8_lossy(&passwd);
        let mut lines = passwd.lines();
        let line = lines.find(|line| line.split(':').nth(column) == Some(key))?;
        line.split(':').next().map(str::to_owned)
    };
    let local = std::fs::read("/etc/passwd").ok().and_then(name_in);
    // Asking the other sources of the C library directly would need unsafe code.
    local.or_else(|| {
        let mut getent = Command::new("timeout");
        getent.args([LOOKUP_TIMEOUT, "getent", "passwd", "--", key]);
        name_in(getent.stdin(Stdio::null()).output().ok()?.stdout)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_without_a_name_is_known_by_the_number() {
        assert_eq!([0, 987_654].map(user_name), ["root", "987654"]);
        assert_eq!(
            ["root", "0", "no-such-user"].map(is_user),
            [true, false, false]
        );
    }
}
