//! mutt, controlled by keys in its own terminal.

use std::process::Command;

use cassmail_testbed::{ImapClient, PASSWORD, deliver_to_bob, message_about};

use super::{at_both_ports, at_port, overview, whole_copies};
use crate::endpoint::{ClientRun, IMAPS, run_successfully, with_lf};

/// A command for mutt that opens the INBOX, which is also `!`, and presses these keys.
pub(super) fn mutt(client: &ClientRun<'_>, keys: &str) -> Command {
    // The last line only removes pauses, and keeps the order of messages of the same second.
    client.mutt_command(&format!(
        "set spoolfile = \"{}://localhost:{}/INBOX\"\nset folder = \"{}\"\n\
         set imap_user = \"{}\"\nset imap_pass = \"{PASSWORD}\"\nset certificate_file = \"{}\"\n\
         push \"{keys}\"\n\
         set wait_key = no sleep_time = 0 sort = mailbox-order\n",
        client.endpoint.scheme("imap"),
        client.port(),
        client.home.display(),
        client.endpoint.address(),
        client.certificate().display(),
    ))
}

#[test]
fn mutt_reads_searches_flags_uploads_and_deletes() {
    at_both_ports("mutt", |client, other_node| {
        deliver_to_bob(other_node, &["first", "second", "large"]);
        let (folder, collect) = client.collector();
        let draft = with_lf(message_about("draft").as_bytes());
        let separator = b"From bob@example.org Sat Feb  1 12:00:00 2020\n".as_slice();
        client.write("drafts", &[separator, &draft].concat());

        let keys = [
            "<first-entry><flag-message>",
            "<last-entry><display-message><exit>",
            &format!("<pipe-message>{collect}<enter>"),
            // A pattern with = is searched by the server.
            "<delete-pattern>=b 'end of second'<enter><sync-mailbox>y",
            "<change-folder><kill-line>=drafts<enter><copy-message><kill-line>!<enter>y",
            "<exit>",
        ];
        run_successfully(&mut mutt(client, &keys.concat()), b"");

        assert_eq!(whole_copies(&folder), ["large"]);
        // mutt marks unread mail that it has listed with the keyword Old.
        assert_eq!(
            overview(other_node),
            ["first Old \\Flagged", "large \\Seen", "draft"]
        );
    });
}

#[test]
fn mutt_creates_renames_and_deletes_folders_and_files_its_mail() {
    at_port(IMAPS, "mutt", |client, other_node| {
        deliver_to_bob(other_node, &["first", "second"]);
        let settings = format!(
            "folder=imaps://localhost:{} record=+Sent postponed=+Drafts editor=true sendmail=true \
             fast_reply=yes abort_unmodified=no recall=no confirmappend=no delete=yes",
            client.port()
        );
        let create = |name| format!("<create-mailbox><kill-line>{name}<enter>");
        let find = |name| format!("<first-entry><search><kill-line>{name}<enter>");
        let compose = |subject| format!("<mail>ann@example.org<enter>{subject}<enter>");

        let keys = [
            &format!("<enter-command>set {settings}<enter>"),
            "<change-folder>?",
            &create("Work"),
            &create("Old"),
            &find("Work"),
            "<rename-mailbox><kill-line>Entw\u{fc}rfe<enter>",
            &find("Old"),
            "<delete-mailbox>y<exit>",
            "<first-entry><save-message><kill-line>+Entw\u{fc}rfe<enter><sync-mailbox>",
            &compose("draft"),
            "<postpone-message>",
            &compose("sent"),
            "<send-message><exit>",
        ];
        run_successfully(&mut mutt(client, &keys.concat()), b"");

        let mut phone = ImapClient::open(other_node, client.endpoint.account);
        let own = |name: &String| ["Work", "Old"].contains(&name.as_str());
        assert!(!phone.folders().iter().any(own));
        let expected = [
            "Drafts: draft \\Draft",
            "Entw&APw-rfe: first",
            "INBOX: second",
            "Sent: sent \\Seen",
        ];
        assert_eq!(phone.overview_of_all(), expected);
    });
}
