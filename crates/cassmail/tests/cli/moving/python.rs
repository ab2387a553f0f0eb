//! Compares the reading and writing of mbox files with Python's module `mailbox`.

use std::process::Command;

use cassmail_mail::Random;

use super::{Move, SEPARATOR};
use crate::directory::IN_MEMORY;
use crate::run::run_with;

const READER: &str = "import json, mailbox, sys
box = mailbox.mbox(sys.argv[1], create=False)
print(json.dumps([box.get_bytes(key).decode() for key in box.keys()]))";

fn read_by_python(path: &str) -> Vec<String> {
    let result = run_with(Command::new("python3").args(["-c", READER, path]), b"");
    let texts: Vec<String> = serde_json::from_str(result.done()).unwrap();
    texts
        .iter()
        .map(|text| text.replace('\n', "\r\n"))
        .collect()
}

/// Python takes each line with `From ` for a separator, so texts have only quoted ones.
#[test]
#[ignore = "needs Python"]
fn python_finds_the_same_messages_in_a_file_and_in_its_export() {
    let separators = [SEPARATOR, "From - \n", "From \n", "From 18443477@xxx\n"];
    let lines = [
        "\n",
        "text\n",
        ">From here\n",
        "From: x\n",
        " From x\n",
        "Fromage\n",
    ];
    let (ann, mut random, mut file) = (Move::new(IN_MEMORY), Random::new(1), String::new());
    for number in 0..60 {
        file.extend([
            separators[random.below(4)],
            &format!("Subject: {number}\n\nx\n"),
        ]);
        file.extend((0..random.below(6)).map(|_| lines[random.below(lines.len())]));
    }
    let path = ann.write("in", file);
    ann.import(&["--mbox", &path]).done();
    let texts = ann.texts();
    assert_eq!((texts.len(), &texts), (60, &read_by_python(&path)));

    ann.mailbox("export", &["--mbox", &ann.path("out")]).done();
    let exported = ann.field("uidl").into_iter().zip(texts);
    let exported =
        exported.map(|(id, text)| format!("X-UIDL: {id}\r\n{}", text.replace(">From", ">>From")));
    assert_eq!(
        read_by_python(&ann.path("out")),
        exported.collect::<Vec<_>>()
    );
}
