//! Honest mail that does not come straight from its sender, and the reply of an absent user.

use std::fs;
use std::process::Command;

use super::postfix::PostfixHost;
use super::scene::{
    ANN, BACKUP, BANK, BOB, ENFORCE, LIST, SCHOOL, Scene, WAIT, assert_has, assert_unmarked,
    in_scene, message, output,
};

/// An alias with an owner is a mailing list. This one changes the subject, as most lists do.
const AS_LIST: [&str; 2] = [
    "alias_maps=inline:{talk=bob@here.example, owner-talk=root}",
    "smtp_header_checks=regexp:{ {/^Subject: (.*)/ REPLACE Subject: [talk] $$1}, \
     {/^To: talk/ PREPEND List-Id: <talk.list.example>} }",
];

/// It keeps the sender, so that SPF fails.
const AS_FORWARDER: [&str; 1] = ["alias_maps=inline:{bob=bob@here.example}"];

const AS_BACKUP: [&str; 1] = ["relay_domains=here.example"];

#[test]
fn mail_through_a_list_a_forwarder_and_a_backup_arrives_with_default_settings() {
    in_scene(&["postfix"], "", |scene| all_detours_arrive(scene));
}

#[test]
fn mail_through_a_list_a_forwarder_and_a_backup_arrives_under_enforce() {
    in_scene(&["postfix"], ENFORCE, |scene| all_detours_arrive(scene));
}

/// The bank has `-all` and `p=reject`.
fn all_detours_arrive(scene: &Scene) {
    let through = |server: &PostfixHost, to, message: &[u8]| {
        server.receive(BANK, [ANN, to], message);
        scene.take_message()
    };
    let signed_for = |to| scene.signed(&message(ANN, to, "Hello", "Text"));

    let forwarder = PostfixHost::start(scene, "school.example", SCHOOL, &AS_FORWARDER);
    let to = "bob@school.example";
    let forwarded = through(&forwarder, to, &signed_for(to));
    assert_has(&forwarded, &["spf=fail", "dkim=pass", "dmarc=pass"]);
    assert_unmarked(&forwarded);

    // Even without a signature, and from an address without a name.
    let backup = PostfixHost::start(scene, "backup.example", BACKUP, &AS_BACKUP);
    let relayed = through(&backup, BOB, &message(ANN, BOB, "Hello", "Text"));
    assert_has(&relayed, &["spf=fail", "dmarc=fail"]);
    assert_unmarked(&relayed);

    let list = PostfixHost::start(scene, "list.example", LIST, &AS_LIST);
    let to = "talk@list.example";
    let marked = through(&list, to, &signed_for(to));
    let subject = "Subject: [Unverified sender] [talk] Hello";
    assert_has(&marked, &["spf=pass", "dkim=fail", "dmarc=fail", subject]);
    let allow = ["inbound", "allow", "list.example", "--for", BOB];
    scene.server.administer(&allow, "");
    assert_unmarked(&through(&list, to, &signed_for(to)));
}

/// RFC 3834 3.
#[test]
fn a_vacation_reply_reaches_postfix_and_dkimpy_verifies_it() {
    in_scene(&["postfix"], "", |scene| {
        let bank = PostfixHost::start(scene, "bank.example", BANK, &[]);
        WAIT.until_some("DKIM record", || {
            let records = ["domain", "records", "here.example"];
            let records = scene.server.command(&records, "").stdout;
            let is_key = |line: &str| line.starts_with("present") && line.contains("_domainkey");
            String::from_utf8_lossy(&records)
                .lines()
                .any(is_key)
                .then_some(())
        });
        let absent = ["account", "vacation", BOB, "--until", "2099-01-10"];
        scene.server.administer(&absent, "I am in Z\u{fc}rich.\n");
        let sender = "inbox@bank.example";
        scene.delivered(BANK, sender, &message(sender, BOB, "Hello", "A secret"));

        let reply = bank.first_message();
        let text = String::from_utf8_lossy(&reply);
        let fields = [
            "Return-Path: <>",
            "Auto-Submitted: auto-replied",
            "In-Reply-To: <",
        ];
        assert_has(&text, &fields);
        assert!(!text.contains("secret"), "{text}");
        let (folder, keys) = (scene.path("replies"), scene.path("keys"));
        fs::create_dir(&folder).expect("a temporary folder");
        fs::write(folder.join("reply"), &reply).expect("free disk space");
        fs::write(&keys, scene.own_key.join(" ")).expect("free disk space");
        let mut python = Command::new("/usr/bin/python3");
        python.arg("../../crates/dkim/tests/signatures/verify.py");
        assert_eq!(
            output(python.args([folder, keys]), b""),
            b"reply\n",
            "{text}"
        );
    });
}
