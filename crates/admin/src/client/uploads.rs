//! Sends messages one after the other on one connection. Opening one for each would take longer
//! than storing a small message.

use axum::Router;
use axum::body::Body;
use axum::http::{Request, header};
use futures_util::future::BoxFuture;
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use tokio::net::UnixStream;

use super::{CallTarget, Client, ClientError, collect, in_process, invalid_answer, refusal};
use crate::api::{Endpoint, Input, PathVariables, Upload};

/// A connection for messages.
pub struct Uploads(Target);

enum Target {
    Socket(SendRequest<Body>),
    InProcess(Router),
}

impl Client {
    /// Opens a connection for messages.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn uploads(&self) -> Result<Uploads, ClientError> {
        let stream = match self.target().await? {
            CallTarget::Socket(stream) => stream,
            CallTarget::InProcess(router) => return Ok(Uploads(Target::InProcess(router))),
        };
        Ok(Uploads(Target::Socket(start_http(stream).await?)))
    }
}

/// The future is boxed, so that HTTP is compiled here, and not in the unoptimized command line.
fn start_http(stream: UnixStream) -> BoxFuture<'static, Result<SendRequest<Body>, ClientError>> {
    Box::pin(async move {
        let connected = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (sender, connection) = connected.map_err(invalid_answer)?;
        // The connection ends with the sender, which gets its errors.
        tokio::spawn(connection);
        Ok(sender)
    })
}

impl Uploads {
    /// Whether it can still be used. The server closes connections that are idle for long.
    pub fn is_open(&self) -> bool {
        match &self.0 {
            Target::Socket(sender) => !sender.is_closed(),
            Target::InProcess(_) => true,
        }
    }

    /// Sends a message. After an error of the connection, open another one.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn send<At: PathVariables, T>(
        &mut self,
        endpoint: &Endpoint<At, Upload<T>, ()>,
        at: At::Texts<'_>,
        parameters: T,
        message: Body,
    ) -> Result<(), ClientError>
    where
        Upload<T>: Input,
    {
        let request = endpoint.request(at, &Upload::of(parameters));
        let request = Request::builder()
            .method(request.method)
            .uri(request.uri)
            .header(header::HOST, "cassmail")
            .header(header::CONTENT_TYPE, "message/rfc822");
        let request = request.body(message).map_err(invalid_answer)?;
        let (status, body) = match &mut self.0 {
            Target::Socket(sender) => {
                sender.ready().await.map_err(invalid_answer)?;
                let answer = sender.send_request(request).await;
                collect(answer.map_err(invalid_answer)?).await?
            }
            Target::InProcess(router) => collect(in_process(router.clone(), request).await).await?,
        };
        if status.is_success() {
            return Ok(());
        }
        Err(refusal(status, &body))
    }
}
