//! The caller of a request, for access control and for the audit log.

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use cassmail_service::administration::administrators::Principal;
use tokio::net::UnixStream;

use crate::problem::Problem;

/// The origin of the request, as text for the audit log.
#[derive(Debug, Clone)]
pub(crate) struct Origin(pub(crate) String);

/// The process at the other end of a Unix socket.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SocketPeer {
    /// Its user ID, if it is known.
    user: Option<u32>,
    /// The ID of the user who has logged in to the machine; `sudo` does not change it.
    login_user: Option<u32>,
}

/// The problem for a request without a login.
pub(super) fn login_required() -> Problem {
    Problem::new(
        StatusCode::UNAUTHORIZED,
        "login required: expected the name and password of an administrator, or an API token",
    )
}

impl SocketPeer {
    /// Asks the operating system.
    pub(crate) fn of(stream: &UnixStream) -> Self {
        let peer = stream.peer_cred().ok();
        Self {
            user: peer.map(|peer| peer.uid()),
            login_user: peer.and_then(|peer| login_user(peer.pid()?)),
        }
    }
}

/// The login user of a process; none if it has none, or if the system hides it.
fn login_user(process: impl std::fmt::Display) -> Option<u32> {
    let text = std::fs::read_to_string(format!("/proc/{process}/loginuid")).ok()?;
    // The highest number stands for processes that no login has started.
    text.trim().parse().ok().filter(|&user| user != u32::MAX)
}

/// The origin of a request of the owner; `own_login` is the login user of this process.
fn owner_origin(peer: Option<SocketPeer>, own_login: impl FnOnce() -> Option<u32>) -> String {
    let (place, login) = match peer {
        Some(SocketPeer {
            user: Some(user),
            login_user,
        }) => (
            format!("the socket, user {user}"),
            login_user.filter(|&login| login != user),
        ),
        Some(_) => ("the socket".to_owned(), None),
        None => ("the command line".to_owned(), own_login()),
    };
    match login {
        Some(login) => format!("{place}, logged in as user {login}"),
        None => place,
    }
}

/// Gives all requests to this router the permissions of the service's owner.
pub(crate) fn as_owner(router: Router) -> Router {
    router.layer(from_fn(grant_owner_permissions))
}

async fn grant_owner_permissions(mut request: Request, next: Next) -> Response {
    let peer = request.extensions().get::<SocketPeer>().copied();
    let origin = owner_origin(peer, || login_user("self"));
    let extensions = request.extensions_mut();
    extensions.insert(Origin(origin));
    extensions.insert(Principal::owner());
    next.run(request).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_origin_names_the_login_user_behind_sudo() {
        let of = |login_user| {
            owner_origin(
                Some(SocketPeer {
                    user: Some(0),
                    login_user,
                }),
                || Some(7),
            )
        };
        assert_eq!(of(Some(1000)), "the socket, user 0, logged in as user 1000");
        assert_eq!([of(Some(0)), of(None)], ["the socket, user 0"; 2]);
        assert_eq!(
            owner_origin(None, || Some(7)),
            "the command line, logged in as user 7"
        );
    }
}
