//! Transfers files from and to web servers, requests to a certificate authority, and messages to a
//! content filter.

use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use cassmail_wire::{
    BufferedText, CertificateCheck, FilterClient, HttpsClient, HttpsError, HttpsExchange,
    HttpsFile, HttpsRequest, ServerIdentity, TlsFailure,
};
use futures_util::stream;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited, StreamBody};
use hyper::body::{Body, Frame, Incoming};
use hyper::client::conn::http1;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::clock::{ProcessClock, Timer};
use crate::outgoing::{connect, not_connected};
use crate::tls::{TlsClient, tls_failure};

/// How long one address may take to answer, if there are others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Larger headers are refused.
const MAX_HEADER_SIZE: usize = 16 * 1024;

/// Transfers files over HTTPS, each on a connection of its own: they are few.
#[derive(Clone)]
pub struct WebClient {
    tls: TlsClient,
    plain: HttpClient,
}

/// Speaks HTTP without TLS, with a connection for each request.
#[derive(Clone)]
pub struct HttpClient {
    clock: ProcessClock,
}

impl WebClient {
    /// Servers have to prove their names to the authorities of `tls`.
    pub fn new(tls: TlsClient, clock: ProcessClock) -> Self {
        let plain = HttpClient::new(clock);
        Self { tls, plain }
    }

    /// Sends a file, if there is one, and returns the answer.
    async fn exchange(
        &self,
        request: HttpsRequest,
        sent: Option<HttpsFile>,
    ) -> Result<HttpsFile, HttpsError> {
        let exchange = Box::pin(self.exchange_without_limit(&request, sent));
        self.plain.within(request.timeout, exchange).await
    }

    async fn exchange_without_limit(
        &self,
        request: &HttpsRequest,
        sent: Option<HttpsFile>,
    ) -> Result<HttpsFile, HttpsError> {
        exchange(self.connect(request).await?, request, sent).await
    }

    /// Sends any request to the server of `to`, and returns the answer, whatever its status is.
    pub async fn request(
        &self,
        to: &HttpsRequest,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, HttpsError> {
        let exchange = Box::pin(async {
            let stream = self.connect(to).await?;
            let answered = |answer| read(answer, to.max_size);
            converse(stream, request.map(Full::new), answered).await
        });
        self.plain.within(to.timeout, exchange).await
    }

    async fn connect(
        &self,
        request: &HttpsRequest,
    ) -> Result<impl AsyncRead + AsyncWrite + Unpin + use<>, HttpsError> {
        let server = ServerIdentity {
            name: request.host.clone(),
            certificate: CertificateCheck::Authorities,
            client_certificate: None,
        };
        let stream = self.plain.connect(&request.to).await?;
        let secured = self.tls.connect(stream, &server).await;
        let (stream, _) = secured.map_err(|error| match tls_failure(&error) {
            TlsFailure::Handshake => HttpsError::NotConnected(error.to_string()),
            _ => HttpsError::Certificate(error.to_string()),
        })?;
        Ok(stream)
    }
}

impl HttpsClient for WebClient {
    fn get(&self, request: HttpsRequest) -> HttpsExchange<'_, HttpsFile> {
        Box::pin(self.exchange(request, None))
    }

    fn post(&self, request: HttpsRequest, file: HttpsFile) -> HttpsExchange<'_, ()> {
        Box::pin(async move { self.exchange(request, Some(file)).await.map(drop) })
    }
}

impl HttpClient {
    /// A client whose timeouts follow this clock.
    pub fn new(clock: ProcessClock) -> Self {
        Self { clock }
    }

    async fn within<T>(
        &self,
        timeout: Duration,
        exchange: impl Future<Output = Result<T, HttpsError>>,
    ) -> Result<T, HttpsError> {
        let deadline = self.clock.now().after(timeout);
        let mut timer = Timer::new(self.clock.clone());
        let answered = timer.within(deadline, exchange).await;
        answered.unwrap_or(Err(HttpsError::TimedOut))
    }

    /// Connects to the first address that answers.
    async fn connect(&self, addresses: &[SocketAddr]) -> Result<TcpStream, HttpsError> {
        let mut failure = "the web server has no address".to_owned();
        for &address in addresses {
            let deadline = self.clock.now().after(CONNECT_TIMEOUT);
            let mut timer = Timer::new(self.clock.clone());
            match timer.within(deadline, connect(address, None)).await {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => failure = not_connected(&error).1,
                None => "connection timed out".clone_into(&mut failure),
            }
        }
        Err(HttpsError::NotConnected(failure))
    }
}

impl FilterClient for HttpClient {
    fn check(
        &self,
        request: HttpsRequest,
        fields: Vec<(&'static str, String)>,
        message: BufferedText,
    ) -> HttpsExchange<'_, HttpsFile> {
        Box::pin(self.within(request.timeout, async move {
            let mut asked = Request::post(&request.path)
                .header(HOST, &request.host)
                .header(CONTENT_LENGTH, message.size);
            for (name, value) in fields {
                asked = asked.header(name, value.into_bytes());
            }
            let pieces = stream::try_unfold((message, 0), |(message, offset)| async move {
                let piece = message.piece_at(offset).await;
                piece.map(|piece| {
                    let end = offset + piece.as_ref()?.len() as u64;
                    Some((Frame::data(piece?), (message, end)))
                })
            });
            let asked = asked.body(StreamBody::new(pieces)).map_err(invalid)?;
            send(self.connect(&request.to).await?, asked, request.max_size).await
        }))
    }
}

async fn exchange<IO>(
    stream: IO,
    request: &HttpsRequest,
    sent: Option<HttpsFile>,
) -> Result<HttpsFile, HttpsError>
where
    IO: AsyncRead + AsyncWrite + Unpin,
{
    let asked = asked(request, sent).map_err(invalid)?;
    send(stream, asked, request.max_size).await
}

async fn send<IO, B>(
    stream: IO,
    asked: Request<B>,
    max_size: usize,
) -> Result<HttpsFile, HttpsError>
where
    IO: AsyncRead + AsyncWrite + Unpin,
    B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + 'static,
{
    let is_sent = asked.method() == Method::POST;
    let answered = |answer: Response<Incoming>| async move {
        let status = answer.status();
        if status != StatusCode::OK && !(is_sent && status.is_success()) {
            return Err(HttpsError::Status(status.as_u16()));
        }
        read(answer, max_size).await.map(file)
    };
    converse(stream, asked, answered).await
}

/// Sends one request on a new connection, and lets `answered` read the answer.
async fn converse<IO, B, F, T>(
    stream: IO,
    asked: Request<B>,
    answered: impl FnOnce(Response<Incoming>) -> F,
) -> Result<T, HttpsError>
where
    IO: AsyncRead + AsyncWrite + Unpin,
    B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + 'static,
    F: Future<Output = Result<T, HttpsError>>,
{
    let mut options = http1::Builder::new();
    options.max_buf_size(MAX_HEADER_SIZE);
    let begun = options.handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = begun.map_err(invalid)?;
    let answered = async { answered(sender.send_request(asked).await.map_err(invalid)?).await };
    // The connection moves the bytes until the answer has been read, and may end a little earlier.
    let moving = async {
        // What has failed is also the result of the request.
        let _ = connection.await;
        pending::<Infallible>().await
    };
    tokio::select! {
        answer = answered => answer,
        never = moving => match never {},
    }
}

fn asked(
    request: &HttpsRequest,
    sent: Option<HttpsFile>,
) -> hyper::http::Result<Request<Full<Bytes>>> {
    let path = request.path.as_str();
    match sent {
        None => Request::get(path)
            .header(HOST, &request.host)
            .body(Full::default()),
        Some(file) => Request::post(path)
            .header(HOST, &request.host)
            .header(CONTENT_TYPE, file.media_type)
            .body(Full::new(file.content)),
    }
}

async fn read(answer: Response<Incoming>, max_size: usize) -> Result<Response<Bytes>, HttpsError> {
    let (head, body) = answer.into_parts();
    let content = Limited::new(body, max_size).collect().await;
    let content = content.map_err(|error| {
        if error.is::<LengthLimitError>() {
            HttpsError::TooLarge
        } else {
            invalid(error)
        }
    })?;
    Ok(Response::from_parts(head, content.to_bytes()))
}

fn file(answer: Response<Bytes>) -> HttpsFile {
    let media_type = answer.headers().get(CONTENT_TYPE);
    let media_type = media_type.and_then(|value| value.to_str().ok());
    HttpsFile {
        media_type: media_type.unwrap_or_default().to_owned(),
        content: answer.into_body(),
    }
}

fn invalid(error: impl std::fmt::Display) -> HttpsError {
    HttpsError::Invalid(error.to_string())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use cassmail_mail::ManualClock;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;
    use crate::tls::Authorities;
    use crate::toy::{Pem, pem, service};

    /// A web server for `mx.example`, and a client that knows its certificate.
    struct WebTest {
        pem: Pem,
        listener: TcpListener,
        client: WebClient,
        time: ManualClock,
    }

    impl WebTest {
        async fn new() -> Self {
            let (clock, time) = ProcessClock::manual();
            let pem = pem();
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join("authorities.pem");
            std::fs::write(&file, &pem.chain).unwrap();
            let tls = TlsClient::new(&Authorities::File(file), &clock).unwrap();
            Self {
                pem,
                listener: TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap(),
                client: WebClient::new(tls, clock),
                time,
            }
        }

        fn request(&self, host: &str) -> HttpsRequest {
            HttpsRequest {
                to: vec![self.listener.local_addr().unwrap()],
                host: host.to_owned(),
                path: "/policy.txt".to_owned(),
                max_size: 10,
                timeout: Duration::from_mins(1),
            }
        }

        /// Answers one request like this, and closes the connection. Returns the request, up to
        /// its `end`.
        async fn serve(&self, answer: &str, end: &str) -> String {
            let tls = service(&self.pem);
            let (stream, _) = self.listener.accept().await.unwrap();
            let (mut stream, _) = tls.accept(stream).await.unwrap();
            let mut request = Vec::new();
            while !request.ends_with(end.as_bytes()) {
                stream.read_buf(&mut request).await.unwrap();
            }
            // The client may have enough before the end.
            let _ = stream.write_all(answer.as_bytes()).await;
            let _ = stream.shutdown().await;
            String::from_utf8(request).unwrap()
        }

        /// Fetches a file while the server answers like this.
        async fn answer(&self, answer: &str) -> Result<HttpsFile, HttpsError> {
            let fetching = self.client.get(self.request("mx.example"));
            let (request, fetched) = tokio::join!(self.serve(answer, "\r\n\r\n"), fetching);
            assert!(request.starts_with("GET /policy.txt HTTP/1.1\r\n"));
            assert!(request.contains("host: mx.example\r\n"), "{request}");
            fetched
        }
    }

    #[tokio::test]
    async fn a_file_is_fetched_with_its_media_type() {
        let web = WebTest::new().await;
        let expected = HttpsFile {
            media_type: "text/plain; charset=utf-8".to_owned(),
            content: Bytes::from_static(b"0123456789"),
        };
        let header = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\n";
        for rest in [
            "Content-Length: 10\r\n\r\n0123456789",
            "Transfer-Encoding: chunked\r\n\r\n3\r\n012\r\n7\r\n3456789\r\n0\r\n\r\n",
            "Connection: close\r\n\r\n0123456789",
        ] {
            let fetched = web.answer(&format!("{header}{rest}")).await;
            assert_eq!(fetched.as_ref(), Ok(&expected), "{rest}");
        }
    }

    #[tokio::test]
    async fn a_file_is_sent_if_the_server_says_that_it_has_it() {
        let web = WebTest::new().await;
        for (answer, expected) in [
            ("HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n", Ok(())),
            ("HTTP/1.1 204 No Content\r\n\r\n", Ok(())),
            (
                "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n",
                Err(HttpsError::Status(503)),
            ),
        ] {
            let file = HttpsFile {
                media_type: "application/json".to_owned(),
                content: Bytes::from_static(b"{}"),
            };
            let sending = web.client.post(web.request("mx.example"), file);
            let (request, sent) = tokio::join!(web.serve(answer, "{}"), sending);
            assert_eq!(sent, expected);
            assert!(request.starts_with("POST /policy.txt HTTP/1.1\r\n"));
            assert!(request.contains("content-type: application/json\r\n"));
            assert!(request.contains("content-length: 2\r\n"), "{request}");
        }
    }

    #[tokio::test]
    async fn redirections_large_files_and_damaged_answers_are_errors() {
        let web = WebTest::new().await;
        let moved = "HTTP/1.1 301 Moved\r\nLocation: https://x.example/\r\n\r\n";
        assert_eq!(web.answer(moved).await, Err(HttpsError::Status(301)));
        for large in [
            "Content-Length: 11\r\n\r\n0123456789a",
            "Connection: close\r\n\r\n0123456789a",
        ] {
            let fetched = web.answer(&format!("HTTP/1.1 200 OK\r\n{large}")).await;
            assert_eq!(fetched, Err(HttpsError::TooLarge), "{large}");
        }
        let endless = format!("HTTP/1.1 200 OK\r\nX: {}", "x".repeat(2 * MAX_HEADER_SIZE));
        for damaged in [
            "",
            "hello\r\n\r\n",
            "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n012",
            &endless,
        ] {
            let fetched = web.answer(damaged).await;
            assert!(
                matches!(fetched, Err(HttpsError::Invalid(_))),
                "{fetched:?}"
            );
        }
    }

    #[tokio::test]
    async fn a_server_without_the_right_certificate_gets_no_request() {
        let web = WebTest::new().await;
        let tls = service(&web.pem);
        let accepting = async {
            let (stream, _) = web.listener.accept().await.unwrap();
            tls.accept(stream).await.is_err()
        };
        let fetching = web.client.get(web.request("other.example"));
        let (is_refused, fetched) = tokio::join!(accepting, fetching);
        assert!(is_refused);
        let Err(HttpsError::Certificate(reason)) = fetched else {
            panic!("{fetched:?}");
        };
        assert!(reason.contains("not for other.example"), "{reason}");
    }

    #[tokio::test]
    async fn a_server_that_does_not_answer_costs_limited_time() {
        let web = WebTest::new().await;
        let request = web.request("mx.example");
        let client = web.client.clone();
        let fetching = tokio::spawn(async move { client.get(request).await });
        let _connected = web.listener.accept().await.unwrap();
        web.time.advance(Duration::from_mins(1));
        assert_eq!(fetching.await.unwrap(), Err(HttpsError::TimedOut));
        let nowhere = HttpsRequest {
            to: Vec::new(),
            ..web.request("mx.example")
        };
        let fetched = web.client.get(nowhere).await;
        assert!(matches!(fetched, Err(HttpsError::NotConnected(_))));
    }
}
