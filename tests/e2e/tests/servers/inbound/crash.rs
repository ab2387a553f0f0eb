//! A server that is killed while a large message waits for its checks.

use std::fs;

use cassmail_testbed::{Conversation, Maildrop, Port, letter, stuffed};

use super::scene::{ANN, BANK, BOB, WAIT, assert_has, in_scene};

#[test]
fn a_kill_leaves_no_buffer_file_and_no_part_of_a_message() {
    in_scene(&[], "", |scene| {
        let message = scene.signed(&letter(ANN, "large", 2 << 20, 1));
        let names = |scene: &super::scene::Scene| {
            let files = fs::read_dir(scene.server.folder().join("data")).expect("a store");
            let mut names: Vec<_> = files.flatten().map(|file| file.file_name()).collect();
            names.sort();
            names
        };
        let before = names(scene);
        let mut sender =
            Conversation::open_from(BANK, scene.server.port(Port::Mx)).expect("a hello");
        for line in [
            &format!("MAIL FROM:<{ANN}>"),
            &format!("RCPT TO:<{BOB}>"),
            "DATA",
        ] {
            sender.say(line).expect("a reply");
        }
        sender.write(&stuffed(&message)).expect("the server reads");
        WAIT.until_some("buffer file", || {
            let open = fs::read_dir(format!("/proc/{}/fd", scene.server.process().id())).ok()?;
            let mut files = open
                .flatten()
                .filter_map(|file| fs::read_link(file.path()).ok());
            files.find(|file| file.to_string_lossy().ends_with("(deleted)"))
        });
        scene.server.kill();
        scene.server.start_again();
        assert_eq!(names(scene), before);
        let mut maildrop = Maildrop::open(scene.server.port(Port::Pop3), BOB).expect("a login");
        assert!(maildrop.sizes().expect("a list").is_empty());
        maildrop.quit().expect("a reply");

        assert_has(&scene.send(BANK, ANN, &message), &["250 2.0.0"]);
        scene.server.kill();
        scene.server.start_again();
        assert!(
            scene
                .take_message()
                .ends_with(&*String::from_utf8_lossy(&message))
        );
    });
}
