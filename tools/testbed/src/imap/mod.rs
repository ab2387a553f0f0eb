//! A strict IMAP client, which returns parsed values and unchanged bytes.

mod connection;
mod value;

use std::collections::BTreeMap;

pub use self::connection::{ImapConnection, Responses};
pub use self::value::ImapValue;
use crate::{PASSWORD, Port, Server, Wire};

/// The items of one message in a response to FETCH, by their names.
pub type FetchedItems = BTreeMap<String, ImapValue>;

/// A session that has selected the INBOX. Each command has to end with OK, unless a method
/// returns the refusal.
#[derive(Debug)]
pub struct ImapClient {
    connection: ImapConnection,
}

impl ImapClient {
    /// Logs in to cassmail under TLS, with [`PASSWORD`].
    #[track_caller]
    pub fn open(server: &Server, user: &str) -> Self {
        Self::try_open(server, user).expect("a session")
    }

    /// Like [`Self::open`].
    ///
    /// # Errors
    ///
    /// The completion of LOGIN or SELECT, unless it is OK.
    #[track_caller]
    pub fn try_open(server: &Server, user: &str) -> Result<Self, String> {
        let wire = Wire::connect(server.port(Port::Imaps)).and_then(Wire::into_tls);
        Self::log_in(wire.expect("a connection"), user, PASSWORD)
    }

    /// Logs in on a new connection.
    #[track_caller]
    pub fn over(wire: Wire, user: &str, password: &str) -> Self {
        Self::log_in(wire, user, password).expect("a session")
    }

    #[track_caller]
    fn log_in(wire: Wire, user: &str, password: &str) -> Result<Self, String> {
        let mut client = Self {
            connection: ImapConnection::greeted(wire).expect("a greeting"),
        };

        client.try_command(format!("LOGIN {user} \"{password}\""))?;
        client.try_command("SELECT INBOX")?;
        Ok(client)
    }

    /// Runs a command, and returns its untagged responses with their literals.
    #[track_caller]
    pub fn command(&mut self, command: impl AsRef<[u8]>) -> Vec<Vec<u8>> {
        let command = command.as_ref();
        let beginning = command[..command.len().min(200)].escape_ascii();
        match self.try_command(command) {
            Ok(responses) => responses,
            Err(completion) => panic!("{beginning}: {completion}"),
        }
    }

    /// Like [`Self::command`].
    ///
    /// # Errors
    ///
    /// The completion without its tag, unless it is OK; or the BYE that comes instead of one.
    #[track_caller]
    pub fn try_command(&mut self, command: impl AsRef<[u8]>) -> Result<Vec<Vec<u8>>, String> {
        self.connection.try_command(command).expect("a completion")
    }

    /// Begins IDLE, runs `change`, and waits for a response that ends with this word.
    #[track_caller]
    pub fn idle_until(&mut self, ending: &str, change: impl FnOnce()) {
        self.connection.begin_idle().expect("the beginning of IDLE");

        change();
        let mut response = || self.connection.response().expect("a response");
        while !response().trim_ascii_end().ends_with(ending.as_bytes()) {}

        self.connection.end_idle().expect("the end of IDLE");
    }

    /// The UIDVALIDITY of the INBOX, which is selected again for that.
    #[track_caller]
    pub fn uid_validity(&mut self) -> u32 {
        let responses = self.command("SELECT INBOX").concat();
        let responses = String::from_utf8_lossy(&responses);
        let (_, rest) = responses.split_once("[UIDVALIDITY ").expect("a code");
        let (number, _) = rest.split_once(']').expect("a code");
        number.parse().expect("a number")
    }

    /// Uploads a message. `attributes` are its flags and its date as APPEND takes them.
    #[track_caller]
    pub fn append(&mut self, attributes: &str, message: &[u8]) {
        self.append_to("INBOX", attributes, message);
    }

    /// Like [`Self::append`], to any folder.
    #[track_caller]
    pub fn append_to(&mut self, folder: &str, attributes: &str, message: &[u8]) {
        let line = format!(
            "APPEND \"{folder}\" {attributes} {{{}+}}\r\n",
            message.len()
        );
        self.command([line.as_bytes(), message].concat());
    }

    /// Fetches items of the messages in a set of UIDs.
    #[track_caller]
    pub fn fetch(&mut self, uids: &str, items: &str) -> Vec<FetchedItems> {
        fetched_items(&self.command(format!("UID FETCH {uids} ({items})")))
    }

    /// The subjects of the messages in a set of UIDs, by their UIDs.
    ///
    /// # Errors
    ///
    /// The completion of the FETCH, unless it is OK.
    #[track_caller]
    pub fn subjects(&mut self, uids: &str) -> Result<BTreeMap<usize, String>, String> {
        let messages = fetched_items(&self.try_command(format!("UID FETCH {uids} (ENVELOPE)"))?);
        // A response without an envelope reports the flags that another session has changed.
        let uid_and_subject = |items: &FetchedItems| {
            let subject = items.get("ENVELOPE")?.list()[1].text();
            Some((items["UID"].number(), subject))
        };
        Ok(messages.iter().filter_map(uid_and_subject).collect())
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

    /// The name of each folder that can be selected, in the order of ASCII.
    #[track_caller]
    pub fn folders(&mut self) -> Vec<String> {
        let name = |response: &Vec<u8>| {
            let values = ImapValue::parse_line(response);
            let is_level = |attribute: &ImapValue| attribute.text() == "\\Noselect";
            let is_folder = values[1].text() == "LIST" && !values[2].list().iter().any(is_level);
            is_folder.then(|| values[4].text())
        };
        let responses = self.command("LIST \"\" *");
        let mut names: Vec<_> = responses.iter().filter_map(name).collect();
        names.sort();
        names
    }

    /// The [overview](Self::overview) of all folders, each line behind the name of its folder. The
    /// INBOX is selected afterwards.
    #[track_caller]
    pub fn overview_of_all(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        for name in self.folders() {
            self.command(format!("EXAMINE \"{name}\""));
            lines.extend(self.overview().iter().map(|line| format!("{name}: {line}")));
        }
        self.command("SELECT INBOX");
        lines
    }
}

/// The items of each FETCH among these responses.
pub fn fetched_items(responses: &[Vec<u8>]) -> Vec<FetchedItems> {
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

fn word(response: &[u8], index: usize) -> Option<&[u8]> {
    response.split(u8::is_ascii_whitespace).nth(index)
}
