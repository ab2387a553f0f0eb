//! Damages mail in the files of the embedded store.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use crate::{Conversation, Port, Server};

/// A byte of a stored message.
#[derive(Debug)]
pub struct StoredByte {
    path: PathBuf,
    offset: u64,
}

impl StoredByte {
    /// Finds the first byte of a text that is stored in clear.
    pub fn of(server: &Server, text: &str) -> Self {
        let segments = fs::read_dir(server.folder().join("data/bodies"));
        let find_in = |path: PathBuf| {
            let bytes = fs::read(&path).ok()?;
            let mut windows = bytes.windows(text.len());
            let offset = windows.position(|window| window == text.as_bytes())? as u64;
            Some(Self { path, offset })
        };
        segments
            .expect("the store is embedded")
            .map(|entry| entry.expect("the folder can be listed").path())
            .find_map(find_in)
            .expect("the text is stored in clear")
    }

    /// Changes a bit of the byte. A second call repairs it.
    pub fn flip(&self) {
        let file = OpenOptions::new().read(true).write(true).open(&self.path);
        let file = file.expect("the segment is there");

        let mut byte = [0];
        let read = file.read_exact_at(&mut byte, self.offset);
        read.expect("the byte is there");
        let written = file.write_all_at(&[byte[0] ^ 1], self.offset);
        written.expect("the segment can be written");
    }
}

/// A message with this subject and a [`last_line`]. With the subject `large` it has 1 MB, so that a
/// server has begun to send it when damage in its last line shows.
pub fn message_about(subject: &str) -> String {
    let lines = if subject == "large" { 20_000 } else { 1 };
    let text = format!("{}\r\n", "x".repeat(50)).repeat(lines);
    format!("Subject: {subject}\r\n\r\n{text}{}\r\n", last_line(subject))
}

/// The last line of a [`message_about`] this subject: a copy that has it is whole.
pub fn last_line(subject: &str) -> String {
    format!("end of {subject}")
}

/// Delivers a [`message_about`] each subject to bob.
pub fn deliver_to_bob(server: &Server, subjects: &[&str]) {
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    for subject in subjects {
        let reply = conversation.offer("bob", message_about(subject).as_bytes());
        let reply = reply.expect("answers");
        assert!(reply.starts_with("250"), "{reply}");
    }
}
