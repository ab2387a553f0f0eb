//! The text that tells the user of the demo what to type.

use std::path::Path;

use super::options::Options;
use super::server::{Addresses, DOMAIN, PASSWORD, USERS};

/// The instructions for a cluster whose cassmail nodes have their files in `folder`.
pub(super) fn text(options: &Options, folder: &Path) -> String {
    let [dc1, dc2] = [1, 2].map(|center| Addresses::of(options.net, center));
    let [sender, recipient] = USERS;
    format!(
        "
Two data centers are running, with the accounts {sender}@{DOMAIN} and {recipient}@{DOMAIN}.

  dc1  SMTP {}  POP3 {}
  dc2  SMTP {}  POP3 {}

In another terminal, send a message in dc1:

{}

Fetch message 1 in dc2; without the 1, curl lists the mailbox:

{}

Commands here:

  cut          cut the link between the data centers; both continue
  slow MS MBIT give the link a round trip in ms and a rate in Mbit/s; alone: slow 200 20
  kill NAME    kill a data center (dc2) or one process (cassmail1, cassandra2) with SIGKILL
  heal         repair the link, restart what was killed, and wait until both sides have all mail
  status       show all processes
  help, quit   quit removes the cluster and its mail, and so does Ctrl-C

The logs and configurations of cassmail are in {}.
",
        dc1.smtp,
        dc1.pop3,
        dc2.smtp,
        dc2.pop3,
        send_line(dc1),
        fetch_line(dc2),
        folder.display()
    )
}

fn send_line(node: Addresses) -> String {
    let [sender, recipient] = USERS;
    format!(
        "    printf 'Subject: hello\\r\\n\\r\\nIt works.\\r\\n' | curl -sS smtp://{} \\\n        \
         --mail-from {sender}@{DOMAIN} --mail-rcpt {recipient}@{DOMAIN} --upload-file -",
        node.smtp
    )
}

fn fetch_line(node: Addresses) -> String {
    let [_, recipient] = USERS;
    let pop3 = node.pop3;
    format!("    curl -sS --user {recipient}:{PASSWORD} pop3://{pop3}/1")
}

#[cfg(test)]
mod tests {
    use xtask::command::root;

    use super::*;

    #[test]
    fn the_readme_has_the_lines_that_the_demo_prints() {
        let readme = std::fs::read_to_string(root().join("README.md")).unwrap();
        let net = crate::demo::options::DEFAULT_NET;
        assert!(readme.contains(&send_line(Addresses::of(net, 1))));
        assert!(readme.contains(&fetch_line(Addresses::of(net, 2))));
    }
}
