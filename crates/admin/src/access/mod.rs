//! Access control: one gate for all requests.
//!
//! Each request has a `Principal`. It is set by [`as_owner`] for the socket, and by [`with_login`]
//! for TCP. The gate finds the [`Endpoint`](crate::api::Endpoint), checks its scope and the domains
//! that the request is about, compares `If-Match` with the present state, and writes changes to the
//! audit log before and after.

mod authenticate;
mod body;
mod caller;
mod etag;
mod gate;
mod permission;
mod resource_locks;
mod targets;

pub use authenticate::{HealthAccess, LoginAuthenticator, LoginPeer, LoginRefusal, RemoteAccess};
pub(crate) use authenticate::{add_security_headers, is_cross_site, with_login};
pub(crate) use caller::{Origin, SocketPeer, as_owner};
pub(crate) use gate::Gate;
