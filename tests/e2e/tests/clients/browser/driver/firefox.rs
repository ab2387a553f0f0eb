//! Firefox, driven over Marionette: its own protocol, which has the commands of WebDriver.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;

use cassmail_testbed::{EnclosedProgram, Enclosure, Port, free_offset};
use serde_json::{Value, json};

use super::{REQUEST_TIMEOUT, Verb};

/// A browser with one window; dropping it ends the browser.
#[derive(Debug)]
pub(super) struct Firefox {
    stream: TcpStream,
    _program: EnclosedProgram,
    /// Its profile and its layer; removed with it.
    _folder: tempfile::TempDir,
}

impl Firefox {
    pub(super) fn start(layers: PathBuf) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let port = Port::Mx as u16 + free_offset();
        let enclosure = Enclosure::new(layers, folder.path().to_owned());
        // Without names, the browser can reach only the service under test.
        let preferences = format!(
            "user_pref('marionette.port', {port});\nuser_pref('network.dns.disabled', true);\n\
             user_pref('toolkit.legacyUserProfileCustomizations.stylesheets', true);\n"
        );
        // Otherwise its window cannot be as narrow as a phone.
        let style = ":root { min-width: 0 !important } #navigator-toolbox { display: none }";
        enclosure.write("/run/profile/chrome/userChrome.css", style);
        enclosure.write("/run/profile/user.js", &preferences);
        let words = "env HOME=/run TMPDIR=/run firefox-esr --headless --marionette --no-remote \
                     --profile /run/profile";
        let words: Vec<_> = words.split(' ').collect();
        let program = enclosure.serve(&words, port);
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("it listens");
        let limited = stream.set_read_timeout(Some(REQUEST_TIMEOUT));
        limited.expect("the connection is open");
        let firefox = Self {
            stream,
            _program: program,
            _folder: folder,
        };
        assert_eq!(firefox.read()["marionetteProtocol"], 3);
        // The certificate of the test has no known authority.
        let session = firefox.command("NewSession", &json!({ "acceptInsecureCerts": true }));
        session.expect("Firefox starts");
        firefox
    }

    /// Returns the value of the answer, or the text of its error.
    pub(super) fn send(&self, verb: Verb, parameters: &Value) -> Result<Value, String> {
        self.command(&format!("{verb:?}"), parameters)
    }

    pub(super) fn resize(&self, width: u32, height: u32) {
        let size = json!({ "width": width, "height": height });
        let resized = self.command("SetWindowRect", &size);
        resized.expect("the window can be resized");
    }

    fn command(&self, name: &str, parameters: &Value) -> Result<Value, String> {
        let message = json!([0, 1, format!("WebDriver:{name}"), parameters]).to_string();
        let framed = format!("{}:{message}", message.len());
        let written = (&self.stream).write_all(framed.as_bytes());
        written.expect("Firefox listens");
        let answer = self.read();
        match &answer[2] {
            Value::Null => Ok(answer[3]["value"].clone()),
            error => Err(error["message"].to_string()),
        }
    }

    /// Reads one message, which follows its length. Only one is ever on its way.
    fn read(&self) -> Value {
        let (mut reader, mut length) = (BufReader::new(&self.stream), Vec::new());
        let read = reader.read_until(b':', &mut length);
        read.expect("Firefox answers");
        let length = String::from_utf8_lossy(&length);
        let length = length.trim_end_matches(':').parse().expect("a length");
        let mut message = vec![0; length];
        reader.read_exact(&mut message).expect("a whole message");
        serde_json::from_slice(&message).expect("JSON")
    }
}
