//! rspamd as the content filter, set up as the manual says.

use std::thread;
use std::time::Duration;

use cassmail_testbed::{Conversation, Port, stuffed};

use super::names::signal_all;
use super::rspamd::{VIRUS, from_manual, start_with_scanner};
use super::scene::{
    ANN, BANK, BOB, NAMELESS, Scene, WAIT, assert_has, assert_unmarked, in_scene, message,
};

/// The public pattern that each spam filter rejects.
const GTUBE: &str = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X";

const ALERT: &str = "does not check mail";

fn setting() -> String {
    let mut texts = from_manual("/etc/cassmail/cassmail.toml").into_iter();
    texts
        .find(|text| text.contains("rspamd"))
        .expect("the manual has it")
}

fn wait_for_filter(scene: &Scene) {
    WAIT.until("filter", || !scene.status().contains(ALERT));
}

/// A message with an attachment.
fn with_file(content: &str) -> Vec<u8> {
    let body = format!(
        "--b\nContent-Type: text/plain\n\nSee the file.\n--b\n\
         Content-Type: application/octet-stream\n\
         Content-Disposition: attachment; filename=a.dat\n\n{content}\n--b--"
    );
    let text = String::from_utf8(message(ANN, BOB, "A file", &body)).expect("it is text");
    text.replacen("text/plain", "multipart/mixed; boundary=b", 1)
        .into_bytes()
}

#[test]
fn spam_is_marked_or_refused_and_so_is_a_virus() {
    in_scene(&["rspamd"], &setting(), |scene| {
        let _rspamd = start_with_scanner(scene);
        wait_for_filter(scene);
        for lines in [1, 100_000] {
            let honest = with_file(&"nothing but text\n".repeat(lines));
            assert_unmarked(&scene.delivered(BANK, ANN, &scene.signed(&honest)));
        }
        let spam = b"From: eve@unknown.example\r\nSubject: WIN MONEY NOW!\r\n\r\nWin\r\n";
        let marked = scene.delivered(NAMELESS, "eve@unknown.example", spam);
        assert_has(&marked, &["X-Spam-Flag: YES", "Subject: [Spam] WIN"]);
        let rejected = scene.send(BANK, ANN, &message(ANN, BOB, "Test", GTUBE));
        assert_has(&rejected, &["550 5.7.1"]);
        let infected = with_file(VIRUS);
        assert_has(
            &scene.send(BANK, ANN, &infected),
            &["550 5.7.1", "Test.Virus"],
        );

        let user = Conversation::log_in(scene.server.port(Port::Submissions), BOB);
        let infected = String::from_utf8_lossy(&infected).replacen(ANN, BOB, 1);
        let (own, text) = (format!("<{BOB}>"), stuffed(infected.as_bytes()));
        let reply = user.and_then(|mut user| user.hand_over(&own, &own, &text));
        assert_has(&reply.expect("a reply"), &["550 5.7.1", "Test.Virus"]);
    });
}

#[test]
fn mail_is_deferred_while_the_filter_is_stopped_or_hangs() {
    in_scene(&["rspamd"], &setting(), |scene| {
        let honest = scene.signed(&message(ANN, BOB, "Hello", "Text"));
        assert_has(&scene.send(BANK, ANN, &honest), &["451 4."]);
        assert_has(&scene.status(), &[ALERT]);
        let rspamd = start_with_scanner(scene);
        wait_for_filter(scene);
        signal_all(&rspamd, "STOP");
        assert_has(&scene.send(BANK, ANN, &honest), &["451 4."]);
        signal_all(&rspamd, "CONT");
        let checked = scene.delivered(BANK, ANN, &honest);
        assert!(!checked.contains("X-Spam"), "{checked}");
    });
}

/// rspamd closes a request after 60 seconds.
#[test]
fn the_mail_of_a_sender_that_takes_70_seconds_is_checked() {
    in_scene(&["rspamd"], &setting(), |scene| {
        let _rspamd = start_with_scanner(scene);
        let mut slow = Conversation::open_from(BANK, scene.server.port(Port::Mx)).expect("a hello");
        for line in [
            &format!("MAIL FROM:<{ANN}>"),
            &format!("RCPT TO:<{BOB}>"),
            "DATA",
        ] {
            slow.say(line).expect("a reply");
        }
        let text = message(ANN, BOB, "Slow", "Text");
        for tenth in text.chunks(text.len().div_ceil(10)) {
            slow.write(tenth).expect("the server waits");
            thread::sleep(Duration::from_secs(7));
        }
        assert_has(&slow.say(".").expect("a reply"), &["250 2.0.0"]);
        let checked = scene.take_message();
        assert!(!checked.contains("X-Spam"), "{checked}");
    });
}
