//! A strict IMAP client, which returns parsed values and unchanged bytes.

mod value;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};

pub use self::value::ImapValue;
use crate::{PASSWORD, Port, Server, Wire};

/// The items of one message in a response to FETCH, by their names.
pub type FetchedItems = BTreeMap<String, ImapValue>;

/// A session that has selected the INBOX. Each command has to end with OK.
#[derive(Debug)]
pub struct ImapClient {
    stream: BufReader<Wire>,
}

impl ImapClient {
    /// Logs in to cassmail under TLS, with [`PASSWORD`].
    #[track_caller]
    pub fn open(server: &Server, user: &str) -> Self {
        let wire = Wire::connect(server.port(Port::Imaps)).and_then(Wire::into_tls);
        Self::over(wire.expect("a connection"), user, PASSWORD)
    }

    /// Logs in on a new connection.
    #[track_caller]
    pub fn over(wire: Wire, user: &str, password: &str) -> Self {
        let mut client = Self {
            stream: BufReader::new(wire),
        };
        assert!(client.response().starts_with(b"* OK "), "no greeting");

        client.command(format!("LOGIN {user} \"{password}\""));
        client.command("SELECT INBOX");
        client
    }

    /// Runs a command, and returns its untagged responses with their literals.
    #[track_caller]
    pub fn command(&mut self, command: impl AsRef<[u8]>) -> Vec<Vec<u8>> {
        let command = command.as_ref();
        let line = [b"tag ", command, b"\r\n"].concat();
        let wire = self.stream.get_mut();
        let written = wire.write_all(&line).and_then(|()| wire.flush());
        written.expect("the server reads");

        let mut responses = Vec::new();
        loop {
            let response = self.response();
            if let Some(completion) = response.strip_prefix(b"tag ") {
                let beginning = command[..command.len().min(200)].escape_ascii();
                let is_ok = completion.starts_with(b"OK ");
                assert!(is_ok, "{beginning}: {}", completion.escape_ascii());
                return responses;
            }
            responses.push(response);
        }
    }

    /// Uploads a message. `attributes` are its flags and its date as APPEND takes them.
    #[track_caller]
    pub fn append(&mut self, attributes: &str, message: &[u8]) {
        let line = format!("APPEND INBOX {attributes} {{{}+}}\r\n", message.len());
        self.command([line.as_bytes(), message].concat());
    }

    /// Fetches items of the messages in a set of UIDs.
    #[track_caller]
    pub fn fetch(&mut self, uids: &str, items: &str) -> Vec<FetchedItems> {
        let responses = self.command(format!("UID FETCH {uids} ({items})"));
        let is_fetch = |response: &&Vec<u8>| word(response, 2) == Some(b"FETCH");
        let named_items = |response: &Vec<u8>| {
            let values = ImapValue::parse_line(response);
            let pairs = values[3].list().chunks(2);
            pairs
                .map(|pair| (pair[0].text(), pair[1].clone()))
                .collect()
        };
        responses.iter().filter(is_fetch).map(named_items).collect()
    }

    /// The numbers of the messages that match the keys.
    #[track_caller]
    pub fn search(&mut self, keys: &str) -> Vec<usize> {
        let responses = self.command(format!("SEARCH {keys}"));
        let is_search = |response: &&Vec<u8>| word(response, 1) == Some(b"SEARCH");
        let response = responses.iter().find(is_search).expect("a result");

        let values = ImapValue::parse_line(response);
        values[2..].iter().map(ImapValue::number).collect()
    }

    /// The subject of each message, followed by its flags in the order of ASCII.
    #[track_caller]
    pub fn overview(&mut self) -> Vec<String> {
        let describe = |items: &FetchedItems| {
            let mut words: Vec<_> = items["FLAGS"].list().iter().map(ImapValue::text).collect();
            words.sort();
            words.insert(0, items["ENVELOPE"].list()[1].text());
            words.join(" ")
        };
        let messages = self.fetch("1:*", "FLAGS ENVELOPE");
        messages.iter().map(describe).collect()
    }

    /// Reads a line, and the literals and lines that continue it.
    #[track_caller]
    fn response(&mut self) -> Vec<u8> {
        let mut response = Vec::new();
        loop {
            let mut line = Vec::new();
            let read = self.stream.read_until(b'\n', &mut line);
            read.expect("a response");
            assert!(line.ends_with(b"\r\n"), "cut off: {}", line.escape_ascii());
            response.extend(&line);

            let Some(size) = literal_size(&line) else {
                return response;
            };
            let mut literal = vec![0; size];
            let read = self.stream.read_exact(&mut literal);
            read.expect("a whole literal");
            response.extend(literal);
        }
    }
}

fn word(response: &[u8], index: usize) -> Option<&[u8]> {
    response.split(u8::is_ascii_whitespace).nth(index)
}

/// The size of the literal that follows a line, if one does.
fn literal_size(line: &[u8]) -> Option<usize> {
    let mut pieces = line.strip_suffix(b"}\r\n")?.rsplit(|&byte| byte == b'{');
    str::from_utf8(pieces.next()?).ok()?.parse().ok()
}
