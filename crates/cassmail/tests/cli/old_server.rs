//! The POP3 server of another program. Tests fill it, and let it fail.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use parking_lot::{Condvar, Mutex};

/// A server with one mailbox, which any name opens with the right password.
pub(crate) struct OldServer {
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<OldServerState>,
    /// A command has arrived, or the server has recovered.
    has_changed: Condvar,
}

#[derive(Default)]
struct OldServerState {
    /// Unique IDs and messages.
    messages: Vec<(String, String)>,
    faults: HashMap<&'static str, Fault>,
    /// All commands, without their arguments.
    commands: Vec<String>,
}

/// What the old server does instead of the right answer to a command.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    /// Does not answer before [`OldServer::recover`].
    Hang,
    /// Sends this text and closes the connection.
    Cut(&'static str),
    /// Sends this text.
    Say(&'static str),
}

/// The password of all users of the old server.
pub(crate) const OLD_PASSWORD: &str = "blue tram";

impl OldServer {
    /// Starts a server with these messages. Each has its unique ID as its subject.
    pub(crate) fn start(unique_ids: &[&str]) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let server = Self {
            address: listener.local_addr().unwrap(),
            shared: Arc::default(),
        };
        for unique_id in unique_ids {
            server.add(unique_id);
        }
        let shared = Arc::clone(&server.shared);
        // Both end with the process of the test, or with their connection.
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let shared = Arc::clone(&shared);
                thread::spawn(move || serve(&client, &shared));
            }
        });
        server
    }

    /// Its address as commands take it.
    pub(crate) fn url(&self) -> String {
        format!("pop3://{}", self.address)
    }

    /// Lets a message arrive.
    pub(crate) fn add(&self, unique_id: &str) {
        let mut state = self.shared.state.lock();
        // One minute after the other.
        let minute = state.messages.len();
        let text = format!(
            "Received: by old.example; Mon, 2 Nov 2026 08:{minute:02}:00 +0000\r\n\
             Subject: {unique_id}\r\n\r\n..A line with a dot.\r\n"
        );
        state.messages.push((unique_id.to_owned(), text));
    }

    /// Replaces all messages, each with its unique ID and its text.
    pub(crate) fn set(&self, messages: Vec<(String, String)>) {
        self.shared.state.lock().messages = messages;
    }

    /// Lets it fail at this command until [`OldServer::recover`].
    pub(crate) fn fail_at(&self, command: &'static str, fault: Fault) {
        self.shared.state.lock().faults.insert(command, fault);
    }

    /// Lets it answer correctly again.
    pub(crate) fn recover(&self) {
        self.shared.state.lock().faults.clear();
        self.shared.has_changed.notify_all();
    }

    /// Waits until it has got this command.
    pub(crate) fn wait_for(&self, command: &str) {
        let has_none =
            |state: &mut OldServerState| !state.commands.iter().any(|one| one == command);
        let mut state = self.shared.state.lock();
        self.shared.has_changed.wait_while(&mut state, has_none);
    }

    /// How often it got this command.
    pub(crate) fn count(&self, command: &str) -> usize {
        let state = self.shared.state.lock();
        state
            .commands
            .iter()
            .filter(|one| one.split(' ').next() == Some(command))
            .count()
    }

    /// The names with which clients have logged in.
    pub(crate) fn users(&self) -> Vec<String> {
        let state = self.shared.state.lock();
        let users = state
            .commands
            .iter()
            .filter_map(|one| one.strip_prefix("USER "));
        users.map(str::to_owned).collect()
    }
}

/// Answers one client until it leaves.
fn serve(client: &TcpStream, shared: &Shared) {
    let mut output = client;
    let mut send = |text: &str| output.write_all(text.as_bytes()).is_ok();
    send("+OK ready\r\n");
    for line in BufReader::new(client).lines().map_while(Result::ok) {
        let (command, argument) = line.split_once(' ').unwrap_or((&line, ""));
        let mut state = shared.state.lock();
        state
            .commands
            .push(if command == "USER" { &line } else { command }.to_owned());
        shared.has_changed.notify_all();
        while matches!(state.faults.get(command), Some(Fault::Hang)) {
            shared.has_changed.wait(&mut state);
        }
        let fault = state.faults.get(command).copied();
        let answer = answer(&state.messages, command, argument);
        drop(state);
        match fault {
            Some(Fault::Cut(text)) => {
                send(text);
                return;
            }
            Some(Fault::Say(text)) => send(text),
            Some(Fault::Hang) | None => send(&answer),
        };
    }
}

fn answer(messages: &[(String, String)], command: &str, argument: &str) -> String {
    match command {
        "CAPA" => "+OK\r\nUIDL\r\nPIPELINING\r\n.\r\n".to_owned(),
        "USER" => "+OK\r\n".to_owned(),
        "PASS" if argument == OLD_PASSWORD => "+OK logged in\r\n".to_owned(),
        "PASS" => "-ERR [AUTH] wrong password\r\n".to_owned(),
        "UIDL" => {
            let ids = messages.iter().enumerate();
            let lines = ids.map(|(at, (unique_id, _))| format!("{} {unique_id}\r\n", at + 1));
            format!("+OK\r\n{}.\r\n", lines.collect::<String>())
        }
        "RETR" => {
            let at = argument.parse::<usize>().ok();
            match at.and_then(|at| messages.get(at.checked_sub(1)?)) {
                Some((_, text)) => format!("+OK\r\n{text}.\r\n"),
                None => "-ERR no such message\r\n".to_owned(),
            }
        }
        _ => "-ERR unknown command\r\n".to_owned(),
    }
}
