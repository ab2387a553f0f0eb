//! What users see of forged mail, and how an administrator gets it refused.

use std::fs;
use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{ManualStep, PASSWORD, Port, Server, is_alike, manual_steps, settings};

use super::scene::{ANN, BANK, BOB, NAMELESS, assert_has, in_scene, message, output};
use crate::skip::installed;
use crate::thunderbird::{PopAccount, Thunderbird, TlsMode};

const BOSS: &str = "boss@here.example";

#[test]
fn thunderbird_shows_the_mark_of_forged_mail_with_default_settings() {
    in_scene(&["thunderbird"], "", |scene| {
        let honest = scene.signed(&message(ANN, BOB, "Your statement", "Hello"));
        let forged = |subject| (NAMELESS, BOSS, message(BOSS, BOB, subject, "Hello"));
        let encoded = forged("=?UTF-8?Q?Caf=C3=A9?=");
        for (client, sender, text) in [(BANK, ANN, honest), forged("Please pay"), encoded] {
            assert_has(&scene.send(client, sender, &text), &["250 2.0.0"]);
        }
        let layers = installed("thunderbird").expect("the scene has it");
        let thunderbird = Thunderbird::new(layers, &scene.path(""));
        let account = PopAccount {
            host: "127.0.0.1",
            port: scene.server.port(Port::Pop3),
            tls: TlsMode::Clear,
            user: BOB,
            password: PASSWORD,
            certificate: Vec::new(),
        };
        thunderbird.works(&account, &["fetch", "list subjects"]);
        let expected = "Your statement\n[Unverified sender] Please pay\n\
                        [Unverified sender] Caf\u{e9}";
        assert_eq!(thunderbird.subjects(), expected);
    });
}

/// Of the settings on the page, only the first is written: the others need other programs.
#[test]
fn the_manual_leads_from_mark_to_enforce() {
    in_scene(&[], "", |scene| {
        let forged = message(BOSS, BOB, "Please pay", "Hello");
        let marked = scene.delivered(NAMELESS, BOSS, &forged);
        assert_has(
            &marked,
            &["dmarc=fail", "X-Spam-Flag: YES", "[Unverified sender]"],
        );
        let (server, mut is_enforced) = (&mut scene.server, false);
        server.administer(&["domain", "add", "clinic.example"], "");
        let account = format!("ann@clinic.example,{PASSWORD}\n");
        server.administer(&["account", "import", "-"], &account);
        for step in manual_steps("manual/incoming-mail.md") {
            match step {
                ManualStep::Run { command, output } => {
                    let printed = typed(server, &command);
                    assert!(is_alike(&output, &printed), "{command}\n{printed}");
                }
                ManualStep::Write { text, .. } if !is_enforced => {
                    let file = server.folder().join("cassmail.toml");
                    let before = fs::read_to_string(&file).expect("there is a configuration");
                    fs::write(file, before + &text).expect("free disk space");
                    server.start_again_after(Duration::ZERO);
                    is_enforced = true;
                }
                ManualStep::Write { .. } => {}
            }
        }
        assert_has(&scene.send(NAMELESS, BOSS, &forged), &["550 5.7.26"]);
        let honest = scene.signed(&message(ANN, BOB, "Your statement", "Hello"));
        let results = ["iprev=pass", "spf=pass", "dkim=pass", "dmarc=pass"];
        assert_has(&scene.delivered(BANK, ANN, &honest), &results);
    });
}

/// What a terminal shows for a line.
fn typed(server: &Server, line: &str) -> String {
    let script = format!("exec 2>&1\nalias cassmail='\"$0\" --config \"$1\"'\n{line}");
    let mut shell = settings::without_settings(Command::new("sh"));
    shell.args(["-c", &script]).arg(settings::binary());
    let printed = output(shell.arg(server.folder().join("cassmail.toml")), b"");
    String::from_utf8_lossy(&printed).into_owned()
}
