//! A name server on the loopback with a few records (RFC 1035).

use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

/// The data of a record.
#[derive(Debug, Clone, Copy)]
pub enum Record {
    /// The IPv4 address of a host.
    Address(Ipv4Addr),
    /// The IPv6 address of a host.
    Ipv6Address(Ipv6Addr),
    /// The name for which this one is an alias. The client has to ask for that name itself.
    Alias(&'static str),
    /// A host that receives mail, and its preference.
    MailHost(u16, &'static str),
    /// A text.
    Text(&'static str),
    /// No record: each question for the name gets SERVFAIL.
    Failure,
}

/// RFC 1035 3.2.2.
const A: u16 = 1;
const CNAME: u16 = 5;
const MX: u16 = 15;
const TXT: u16 = 16;
const AAAA: u16 = 28;

/// Bytes of the header of a message, and of the type and class after the name of a question.
const HEADER_SIZE: usize = 12;
const TYPE_AND_CLASS_SIZE: usize = 4;

/// An answer with authority; recursion is available. The last four bits are the result.
const ANSWER_FLAGS: u16 = 0x8580;
const SERVER_FAILURE: u16 = 2;
const NO_SUCH_NAME: u16 = 3;

/// Answers questions about these names until the tests end; other names do not exist. Returns its
/// port.
///
/// # Panics
///
/// If no port is free.
pub fn serve_names(records: Vec<(&'static str, Record)>) -> u16 {
    NameServer::start(0, records).port
}

/// A running name server, which ends with the tests.
#[derive(Debug)]
pub struct NameServer {
    port: u16,
    records: Arc<Mutex<Vec<(&'static str, Record)>>>,
}

impl NameServer {
    /// Answers questions at this port of the loopback, or at any port for 0.
    ///
    /// # Panics
    ///
    /// If the port is not free.
    pub fn start(port: u16, records: Vec<(&'static str, Record)>) -> Self {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).expect("the port is free");
        let server = Self {
            port: socket.local_addr().expect("it has an address").port(),
            records: Arc::new(Mutex::new(records)),
        };
        let records = Arc::clone(&server.records);
        thread::spawn(move || {
            let mut question = [0; 512];
            while let Ok((length, peer)) = socket.recv_from(&mut question) {
                let records = records.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(answer) = answer(&question[..length], &records) {
                    drop(socket.send_to(&answer, peer));
                }
            }
        });
        server
    }

    /// Its port on the loopback.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Removes all records of a name.
    pub fn remove(&self, name: &str) {
        let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
        records.retain(|(owner, _)| *owner != name);
    }

    /// Publishes another record.
    pub fn add(&self, name: &'static str, record: Record) {
        let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
        records.push((name, record));
    }
}

/// The answer to one question; none if it cannot be read.
fn answer(message: &[u8], records: &[(&str, Record)]) -> Option<Vec<u8>> {
    let (name, length) = read_name(message.get(HEADER_SIZE..)?)?;
    let question = message.get(HEADER_SIZE..HEADER_SIZE + length + TYPE_AND_CLASS_SIZE)?;
    let kind = u16::from_be_bytes([question[length], question[length + 1]]);
    let known: Vec<_> = records.iter().filter(|(owner, _)| *owner == name).collect();
    let result = match known.first() {
        None => ANSWER_FLAGS | NO_SUCH_NAME,
        Some((_, Record::Failure)) => ANSWER_FLAGS | SERVER_FAILURE,
        Some(_) => ANSWER_FLAGS,
    };
    let found: Vec<_> = known.iter().filter_map(|(_, of)| data(*of, kind)).collect();
    let count = u16::try_from(found.len()).ok()?;
    let mut answer = message[..2].to_vec();
    for number in [result, 1, count, 0, 0] {
        answer.extend(number.to_be_bytes());
    }
    answer.extend(question);
    for (kind, data) in found {
        // The name of the question, this type, the class IN, and a minute to live.
        answer.extend([0xc0, 12, 0, u8::try_from(kind).ok()?, 0, 1, 0, 0, 0, 60]);
        answer.extend(u16::try_from(data.len()).ok()?.to_be_bytes());
        answer.extend(data);
    }
    Some(answer)
}

/// The type and the data of a record, if it answers a question for this type.
fn data(record: Record, asked: u16) -> Option<(u16, Vec<u8>)> {
    let data = match (record, asked) {
        (Record::Alias(target), _) => return Some((CNAME, encode_name(target)?)),
        (Record::Address(address), A) => address.octets().to_vec(),
        (Record::Ipv6Address(address), AAAA) => address.octets().to_vec(),
        (Record::MailHost(preference, host), MX) => {
            [preference.to_be_bytes().to_vec(), encode_name(host)?].concat()
        }
        (Record::Text(text), TXT) => with_lengths(text.as_bytes().chunks(255))?,
        _ => return None,
    };
    Some((asked, data))
}

/// The labels of a name, and the empty one of the root.
fn encode_name(name: &str) -> Option<Vec<u8>> {
    with_lengths(name.split_terminator('.').chain([""]).map(str::as_bytes))
}

/// Each piece after a byte with its length.
fn with_lengths<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> Option<Vec<u8>> {
    let mut data = Vec::new();
    for piece in pieces {
        data.push(u8::try_from(piece.len()).ok()?);
        data.extend(piece);
    }
    Some(data)
}

/// A name in lower case, and its length in the message.
fn read_name(mut rest: &[u8]) -> Option<(String, usize)> {
    let mut labels = Vec::new();
    let mut length = 1;
    loop {
        let (&size, behind) = rest.split_first()?;
        let size = usize::from(size);
        if size == 0 {
            return Some((labels.join("."), length));
        }
        let label = std::str::from_utf8(behind.get(..size)?).ok()?;
        labels.push(label.to_lowercase());
        length += size + 1;
        rest = &behind[size..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_for_a_mail_host_gets_its_record() {
        let question = b"\x12\x34\x01\0\0\x01\0\0\0\0\0\0\x03Far\x07example\0\0\x0f\0\x01";
        let records = [
            ("far.example", Record::MailHost(10, "mx.far.example")),
            ("far.example", Record::Address(Ipv4Addr::LOCALHOST)),
        ];
        let answer = answer(question, &records).unwrap();
        assert_eq!(&answer[..12], b"\x12\x34\x85\x80\0\x01\0\x01\0\0\0\0");
        assert!(answer.ends_with(b"\0\x12\0\x0a\x02mx\x03far\x07example\0"));
        let unknown = super::answer(question, &records[..0]).unwrap();
        assert_eq!(&unknown[..8], b"\x12\x34\x85\x83\0\x01\0\0");
    }
}
