//! A name server on the loopback whose answers a test defines.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use hickory_resolver::proto::op::{Message, OpCode, ResponseCode};
use hickory_resolver::proto::rr::rdata::SOA;
use hickory_resolver::proto::rr::{Name, RData, Record};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;

/// The transport of a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

/// Receives a question as `name type`, and an empty response to it. Returns what to send, in order.
type Script = dyn Fn(&str, Transport, Message) -> Vec<Message> + Send + Sync;

/// The server. It ends when it is dropped.
pub(super) struct ScriptedServer {
    pub(super) address: SocketAddr,
    asked: Arc<Mutex<BTreeSet<String>>>,
    _tasks: JoinSet<()>,
}

impl ScriptedServer {
    pub(super) async fn start(
        script: impl Fn(&str, Transport, Message) -> Vec<Message> + Send + Sync + 'static,
    ) -> Self {
        let (udp, tcp) = sockets().await;
        let address = udp.local_addr().unwrap();
        let script: Arc<Script> = Arc::new(script);
        let asked = Arc::default();
        let mut tasks = JoinSet::new();
        tasks.spawn(serve_udp(udp, Arc::clone(&script), Arc::clone(&asked)));
        tasks.spawn(serve_tcp(tcp, script, Arc::clone(&asked)));
        Self {
            address,
            asked,
            _tasks: tasks,
        }
    }

    /// Answers with these records. Other names do not exist.
    pub(super) async fn with_records(records: Vec<Record>) -> Self {
        Self::start(move |_, _, response| vec![from_records(&records, response)]).await
    }

    /// The questions so far, as `name type`. A slow machine may ask repeatedly.
    pub(super) fn asked(&self) -> BTreeSet<String> {
        self.asked.lock().clone()
    }
}

/// A port that is free for both protocols.
async fn sockets() -> (UdpSocket, TcpListener) {
    loop {
        let tcp = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()).await {
            return (udp, tcp);
        }
    }
}

async fn serve_udp(socket: UdpSocket, script: Arc<Script>, asked: Arc<Mutex<BTreeSet<String>>>) {
    let mut buffer = [0; 1500];
    loop {
        let (size, peer) = socket.recv_from(&mut buffer).await.unwrap();
        for response in respond(&buffer[..size], Transport::Udp, &script, &asked) {
            socket.send_to(&response, peer).await.unwrap();
        }
    }
}

async fn serve_tcp(
    listener: TcpListener,
    script: Arc<Script>,
    asked: Arc<Mutex<BTreeSet<String>>>,
) {
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        while let Ok(size) = stream.read_u16().await {
            let mut question = vec![0; size.into()];
            stream.read_exact(&mut question).await.unwrap();
            for response in respond(&question, Transport::Tcp, &script, &asked) {
                stream
                    .write_u16(response.len().try_into().unwrap())
                    .await
                    .unwrap();
                stream.write_all(&response).await.unwrap();
            }
        }
    }
}

fn respond(
    question: &[u8],
    transport: Transport,
    script: &Arc<Script>,
    asked: &Mutex<BTreeSet<String>>,
) -> Vec<Vec<u8>> {
    let question = Message::from_vec(question).unwrap();
    let query = question.queries[0].clone();
    let text = format!("{} {}", query.name(), query.query_type());
    asked.lock().insert(text.clone());
    let mut response = Message::response(question.id, OpCode::Query);
    response.metadata.recursion_available = true;
    response.add_query(query);
    let responses = script(&text, transport, response).into_iter();
    responses
        .map(|response| response.to_vec().unwrap())
        .collect()
}

/// Fills a response as a name server that follows no aliases.
pub(super) fn from_records(records: &[Record], mut response: Message) -> Message {
    let query = response.queries[0].clone();
    let of_name: Vec<_> = records.iter().filter(|r| &r.name == query.name()).collect();
    let fits = |record: &&&Record| {
        [
            query.query_type(),
            hickory_resolver::proto::rr::RecordType::CNAME,
        ]
        .contains(&record.record_type())
    };
    let fitting: Vec<Record> = of_name.iter().filter(fits).map(|r| (**r).clone()).collect();
    if of_name.is_empty() {
        response.metadata.response_code = ResponseCode::NXDomain;
    }
    if fitting.is_empty() {
        response.add_authority(record("example.", 600, soa(42)));
    }
    response.add_answers(fitting);
    response
}

pub(super) fn name(name: &str) -> Name {
    Name::from_ascii(name).unwrap()
}

pub(super) fn record(owner: &str, seconds: u32, data: RData) -> Record {
    Record::from_rdata(name(owner), seconds, data)
}

/// The record of a zone in which missing names are missing for `seconds`.
pub(super) fn soa(seconds: u32) -> RData {
    RData::SOA(SOA::new(
        name("ns.example."),
        name("x.example."),
        1,
        2,
        3,
        4,
        seconds,
    ))
}
