//! Chooses the server for each transcript, and counts the results.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{Read, Result, Write};
use std::path::Path;

use cassmail_testbed::{Configuration, Port, Server, Wire};
use cassmail_transcript::{Connection, Live, Transcript, transcripts_in};

/// Where a transcript can run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TranscriptServer {
    pub(crate) configuration: Configuration,
    pub(crate) port: Port,
}

/// The transcripts of a folder, by the server that they need.
pub(crate) struct Plan {
    pub(crate) servers: BTreeMap<Configuration, Vec<(Transcript, Port)>>,
    left_out: BTreeMap<String, Vec<String>>,
}

impl Plan {
    /// Reads a folder; `transcript_server` returns the server for the settings of a transcript, or
    /// why there is none.
    pub(crate) fn read(
        folder: &str,
        transcript_server: impl Fn(&[String]) -> std::result::Result<TranscriptServer, String>,
    ) -> Self {
        let folder = Path::new("../../tests/transcripts").join(folder);
        let mut plan = Self {
            servers: BTreeMap::new(),
            left_out: BTreeMap::new(),
        };
        for transcript in transcripts_in(&folder).expect("transcripts can be read") {
            let transcript_server = match transcript.not_live_because() {
                Some(why) => Err(why.to_owned()),
                None => transcript_server(transcript.settings()),
            };
            match transcript_server {
                Ok(TranscriptServer {
                    configuration,
                    port,
                }) => {
                    let there = plan.servers.entry(configuration).or_default();
                    there.push((transcript, port));
                }
                Err(why) => plan
                    .left_out
                    .entry(why)
                    .or_default()
                    .push(name(&transcript)),
            }
        }
        plan
    }

    /// Prints the number of transcripts that ran and were left out, past the test runner.
    pub(crate) fn tell(&self) {
        let ran: usize = self.servers.values().map(Vec::len).sum();
        let mut text = format!("{ran} transcripts over real sockets\n");
        for (why, names) in &self.left_out {
            let _ = writeln!(
                text,
                "left out: {}, {why}: {}",
                names.len(),
                names.join(" ")
            );
        }
        drop(std::io::stderr().write_all(text.as_bytes()));
    }

    /// The number of transcripts that run.
    pub(crate) fn count(&self) -> usize {
        self.servers.values().map(Vec::len).sum()
    }
}

/// The name of the file, without its ending.
fn name(transcript: &Transcript) -> String {
    let name = transcript.path().file_stem().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// A connection with the interface that transcripts need.
struct TranscriptConnection(Wire);

/// Connects to a port, with TLS if that port begins with it.
pub(crate) fn connect(server: &Server, port: Port) -> Result<Box<dyn Connection>> {
    let wire = Wire::connect(server.port(port))?;
    Ok(Box::new(TranscriptConnection(match port {
        Port::Submissions | Port::Pop3s => wire.into_tls()?,
        _ => wire,
    })))
}

impl Connection for TranscriptConnection {
    fn start_tls(self: Box<Self>) -> Result<Box<dyn Connection>> {
        Ok(Box::new(Self(self.0.into_tls()?)))
    }

    fn end(&mut self) -> Result<()> {
        self.0.end()
    }
}

impl Read for TranscriptConnection {
    fn read(&mut self, octets: &mut [u8]) -> Result<usize> {
        self.0.read(octets)
    }
}

impl Write for TranscriptConnection {
    fn write(&mut self, octets: &[u8]) -> Result<usize> {
        self.0.write(octets)
    }

    fn flush(&mut self) -> Result<()> {
        self.0.flush()
    }
}

/// A connection to a port, whose lines are converted to those of the transcripts.
pub(crate) struct LivePort<'a> {
    pub(crate) server: &'a Server,
    pub(crate) port: Port,
}

impl Live for LivePort<'_> {
    fn connect(&mut self) -> Result<Box<dyn Connection>> {
        connect(self.server, self.port)
    }
}
