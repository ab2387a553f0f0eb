//! curl, with the URLs of IMAP.

use cassmail_testbed::{Port, delivery, message_about};

use super::{at_both_ports, overview};
use crate::endpoint::{ClientRun, login, run_successfully};

const MESSAGE: &[u8] = b"From: alice@example.org\r\nSubject: sent\r\n\r\n.\r\nK\xc3\xbchl\r\n";

/// Runs curl on a path of the server, and returns what it prints.
fn curl(client: &ClientRun<'_>, path: &str, arguments: &[&str]) -> Vec<u8> {
    let scheme = client.endpoint.scheme("imap");
    let mut command = client.command("curl");
    command.args(["--silent", "--show-error", "--ssl-reqd", "--cacert"]);
    command.arg(client.certificate());
    command.args(["--user", &login(client.endpoint.account)]);
    command.arg(format!("{scheme}://127.0.0.1:{}/{path}", client.port()));
    run_successfully(command.args(arguments), b"").stdout
}

fn send(client: &ClientRun<'_>) {
    let mut command = client.command("curl");
    command.arg(format!("smtp://127.0.0.1:{}", client.server.port(Port::Mx)));
    command.args(["--mail-from", "alice@example.org"]);
    command.args(["--mail-rcpt", &client.endpoint.address()]);
    command
        .arg("--upload-file")
        .arg(client.write("sent", MESSAGE));
    run_successfully(&mut command, b"");
}

#[test]
fn mail_that_curl_has_sent_is_read_by_curl() {
    at_both_ports("curl", |client, other_node| {
        send(client);
        assert!(String::from_utf8_lossy(&curl(client, "", &[])).contains(" INBOX\r\n"));
        assert_eq!(curl(client, "INBOX?UNSEEN", &[]), b"* SEARCH 1\r\n");

        let fetched = curl(client, "INBOX;UID=1", &[]);
        delivery::unchanged(MESSAGE, &fetched).unwrap();
        assert_eq!(overview(other_node), ["sent \\Seen"]);

        let part = curl(client, "INBOX;UID=1;SECTION=TEXT;PARTIAL=3.5", &[]);
        assert_eq!(part, b"K\xc3\xbchl");
    });
}

#[test]
fn curl_uploads_flags_and_deletes() {
    at_both_ports("curl", |client, other_node| {
        for subject in ["first", "large"] {
            client.write("upload", message_about(subject).as_bytes());
            curl(client, "INBOX", &["--upload-file", "upload"]);
        }
        assert!(curl(client, "INBOX;UID=2", &[]) == message_about("large").as_bytes());

        for command in [
            "STORE 1 +FLAGS \\Deleted",
            "STORE 2 +FLAGS \\Flagged",
            "EXPUNGE",
        ] {
            curl(client, "INBOX", &["--request", command]);
        }
        assert_eq!(overview(other_node), ["large \\Flagged \\Seen"]);
    });
}
