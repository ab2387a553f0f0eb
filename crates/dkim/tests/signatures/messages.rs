//! The messages that are signed.

use std::path::Path;

use cassmail_mail::Random;

/// A message and its name.
pub(crate) struct Message {
    pub(crate) name: String,
    pub(crate) text: Vec<u8>,
}

/// The messages of `tests/messages`, as they are after submission.
pub(crate) fn written() -> Vec<Message> {
    let files = Path::new("../../tests/messages").read_dir().unwrap();
    let paths = files.map(|file| file.unwrap().path());
    let messages = paths.filter(|path| path.extension().is_some_and(|ending| ending == "eml"));
    messages.map(|path| message(&path)).collect()
}

fn message(path: &Path) -> Message {
    let text = std::fs::read(path).unwrap();
    let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
    let added: &[u8] = if has_from(&text) {
        b""
    } else {
        b"From: Alice <alice@sender.example>\r\n"
    };
    let received = b"Received: from a by b; Fri, 27 Nov 2026 02:00:00 +0000\r\n";
    let text = [received, added, &text].concat();
    Message { name, text }
}

fn has_from(message: &[u8]) -> bool {
    let mut lines = message.split_inclusive(|&byte| byte == b'\n');
    let mut header = lines.by_ref().take_while(|line| *line != b"\r\n");
    header.any(|line| line.to_ascii_lowercase().starts_with(b"from:"))
}

/// Messages that consist mostly of white space and line ends.
pub(crate) fn random() -> Vec<Message> {
    let mut random = Random::new(7);
    let mut text = |words: &[&str]| -> String {
        let length = random.below(30);
        (0..length)
            .map(|_| words[random.below(words.len())])
            .collect()
    };
    let message = |number| {
        let header = ["x", "\u{fc}", ":", " ", "  ", "\t", "\r\n ", "\r\n\t"];
        let body = ["x", "\u{fc}", ".", " ", "  ", "\t", "\r\n", "\r\n"];
        let (subject, to) = (text(&header), text(&header));
        let text = format!(
            "Received: x\r\nFrom: <a@sender.example>\r\nSUBJECT:{subject}\r\nTo: b{to}\r\n\
             To:\t\r\n\r\n{}\r\n",
            text(&body)
        );
        Message {
            name: format!("random-{number}"),
            text: text.into_bytes(),
        }
    };
    (0..100).map(message).collect()
}
