//! A client of the admin API, over a Unix socket or in the same process.

mod uploads;

use std::future::Future;
use std::path::{Path, PathBuf};
use std::pin::Pin;

use axum::Router;
use axum::body::Body;
use axum::http::{Method, Request, Response, StatusCode, header, request};
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Full};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::UnixStream;
use tower_service::Service as _;

use crate::api::{Answer, ClientRequest, Endpoint, Input, PathVariables};
use crate::problem::Problem;

pub use uploads::Uploads;

/// Sends requests to the admin API.
pub enum Client {
    /// To a running service, on this socket.
    Socket(PathBuf),
    /// To a router in this process.
    InProcess(Router),
    /// To a running service on this socket; after it has ended, to its successor.
    SocketOrSuccessor(PathBuf, Box<dyn Successor>),
}

/// Finds out how to reach the store after a service has ended.
pub trait Successor: Send + Sync {
    /// A client for the store, or why there is none.
    fn client(&self) -> Succession<'_>;
}

/// A search for a successor in progress.
pub type Succession<'a> = Pin<Box<dyn Future<Output = Result<Client, String>> + Send + 'a>>;

/// What answers a call.
enum CallTarget {
    Socket(UnixStream),
    InProcess(Router),
}

/// Why a call gave no result.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The API refused, with its sentence.
    #[error("{}", .0.detail)]
    Refused(Problem),
    /// Nothing answers on the socket.
    #[error("failed to connect to the server on {path}")]
    Unreachable {
        /// The socket.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// The service has ended, and has no successor.
    #[error("the server has stopped, and the store cannot be opened: {0}")]
    Ended(String),
    /// The answer is not one of this API.
    #[error("unexpected response from the server, which may have another version: {0}")]
    Answer(String),
}

impl Client {
    /// Makes a call; returns the answer as the server sent it, or null if it is empty. The server
    /// may have another version, so fields can be missing or unknown.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn call<At: PathVariables, In: Input, Out>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> impl Future<Output = Result<Value, ClientError>> {
        self.send_for_json(endpoint.request(at, input))
    }

    async fn send_for_json(&self, request: ClientRequest) -> Result<Value, ClientError> {
        let answer = self.send(request).await?;
        if answer.is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&answer).map_err(invalid_answer)
    }

    /// Makes a call, and reads its answer as the type that it has in this version. That needs far
    /// less memory for a long list than [`Client::call`].
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn ask<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: In,
    ) -> Result<Out, ClientError> {
        let request = endpoint.request(at, &input);
        drop(input);
        Out::read(&self.send(request).await?).map_err(invalid_answer)
    }

    /// Makes a call whose answer is no JSON, and passes it on piece by piece.
    ///
    /// # Errors
    /// See [`ClientError`]; the answer may end early, after some pieces.
    pub async fn fetch<At: PathVariables, In: Input, Out>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
        take: impl FnMut(&[u8]),
    ) -> Result<(), ClientError> {
        let ClientRequest { method, uri, body } = endpoint.request(at, input);
        let request = json_request(method, uri);
        match self.target().await? {
            CallTarget::Socket(stream) => {
                let request = request.body(Full::from(body)).map_err(invalid_answer)?;
                let pass_on = |answer| pass_on(answer, take);
                over_socket(stream, request, pass_on).await
            }
            CallTarget::InProcess(router) => {
                let request = request.body(Body::from(body)).map_err(invalid_answer)?;
                pass_on(in_process(router, request).await, take).await
            }
        }
    }

    /// Connects for the next call. If the service cannot be reached, it has not seen the call, so
    /// the successor can get the same one.
    async fn target(&self) -> Result<CallTarget, ClientError> {
        let next = match self {
            Self::InProcess(router) => return Ok(CallTarget::InProcess(router.clone())),
            Self::Socket(path) => return connect(path).await.map(CallTarget::Socket),
            Self::SocketOrSuccessor(path, successor) => match connect(path).await {
                Ok(stream) => return Ok(CallTarget::Socket(stream)),
                Err(_) => successor.client().await.map_err(ClientError::Ended)?,
            },
        };
        Box::pin(next.target()).await
    }

    /// The future is boxed, so that the HTTP client is compiled here, and not with each caller.
    fn send(&self, request: ClientRequest) -> BoxFuture<'_, Result<Vec<u8>, ClientError>> {
        Box::pin(async move {
            let ClientRequest { method, uri, body } = request;
            let request = json_request(method, uri);
            let (status, body) = match self.target().await? {
                CallTarget::Socket(stream) => {
                    let request = request.body(Full::from(body)).map_err(invalid_answer)?;
                    over_socket(stream, request, collect).await?
                }
                CallTarget::InProcess(router) => {
                    let request = request.body(Body::from(body)).map_err(invalid_answer)?;
                    collect(in_process(router, request).await).await?
                }
            };
            if status.is_success() {
                return Ok(body);
            }
            Err(refusal(status, &body))
        })
    }
}

fn json_request(method: Method, uri: String) -> request::Builder {
    Request::builder()
        .method(method)
        .uri(uri)
        .header(header::HOST, "cassmail")
        .header(header::CONTENT_TYPE, "application/json")
}

async fn connect(path: &Path) -> Result<UnixStream, ClientError> {
    let unreachable = |source| ClientError::Unreachable {
        path: path.to_owned(),
        source,
    };
    UnixStream::connect(path).await.map_err(unreachable)
}

async fn in_process(mut router: Router, request: Request<Body>) -> Response<Body> {
    let answer = router.call(request).await;
    answer.unwrap_or_else(|never| match never {})
}

async fn over_socket<T>(
    stream: UnixStream,
    request: Request<Full<bytes::Bytes>>,
    read: impl AsyncFnOnce(Response<hyper::body::Incoming>) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let connected = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(invalid_answer)?;
    let exchange = async {
        let answer = sender.send_request(request).await.map_err(invalid_answer)?;
        drop(sender);
        read(answer).await
    };
    let (answer, _closed) = tokio::join!(exchange, connection);
    answer
}

async fn collect<B>(answer: Response<B>) -> Result<(StatusCode, Vec<u8>), ClientError>
where
    B: hyper::body::Body,
    B::Error: std::fmt::Display,
{
    let status = answer.status();
    crate::lagging::observe(answer.headers());
    let body = answer.into_body().collect().await.map_err(invalid_answer)?;
    Ok((status, body.to_bytes().to_vec()))
}

/// Passes on the octets of an answer, unless it is a problem.
async fn pass_on<B>(answer: Response<B>, mut take: impl FnMut(&[u8])) -> Result<(), ClientError>
where
    B: hyper::body::Body<Data = bytes::Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    if !answer.status().is_success() {
        let (status, body) = collect(answer).await?;
        return Err(refusal(status, &body));
    }
    let mut body = answer.into_body();
    while let Some(frame) = body.frame().await {
        if let Ok(piece) = frame.map_err(invalid_answer)?.into_data() {
            take(&piece);
        }
    }
    Ok(())
}

fn invalid_answer(error: impl std::fmt::Display) -> ClientError {
    ClientError::Answer(error.to_string())
}

/// What an answer that is no success says.
fn refusal(status: StatusCode, body: &[u8]) -> ClientError {
    let problem = serde_json::from_slice::<Problem>(body);
    problem.map_or_else(|_| unknown(status, body), ClientError::Refused)
}

fn unknown(status: StatusCode, body: &[u8]) -> ClientError {
    ClientError::Answer(format!(
        "{status}: {}",
        String::from_utf8_lossy(body).trim()
    ))
}
