//! STLS: starts TLS.
//!
//! ```text
//! "STLS"        RFC 2595 4
//! ```

use cassmail_wire::TlsOffer;
use cassmail_wire::sasl::Channel;

use crate::reply::Reply;
use crate::state::{Authorization, Context, Encoding, State, Turn};

/// Begins the handshake. The user name and input so far are discarded, since an attacker in the
/// middle may have sent them. After UTF8, STLS is refused (RFC 6856 2.1).
pub(super) fn proceed(state: Authorization, context: &Context<'_>) -> Turn {
    if context.modes.encoding == Encoding::Utf8 {
        return Turn::reply(State::Authorization(state), Reply::tls_behind_utf8());
    }
    match (context.channel, context.options.tls) {
        (Channel::Clear, TlsOffer::Offered) => Turn::reply(State::StartingTls, Reply::begin_tls()),
        (Channel::Clear, TlsOffer::Absent) => {
            Turn::reply(State::Authorization(state), Reply::tls_absent())
        }
        (Channel::Tls(_), _) => Turn::reply(State::Authorization(state), Reply::tls_active()),
    }
}
