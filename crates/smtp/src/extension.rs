//! The extensions that EHLO announces. Each is supported completely.
//!
//! These sections define the keywords: RFC 1870 3, RFC 2034 3, RFC 3030 2, RFC 3207 2 and 3, RFC
//! 4954 3, RFC 6152 2 and 3, RFC 6531 3.1, 3.2 and 3.6; PIPELINING is RFC 2920 3.2.

use cassmail_wire::sasl::{Channel, Mechanism};

use crate::reply::WireText;
use crate::server::{AuthOffer, FutureRelease, Options, Role, StartTlsOffer};

/// The lines behind the first one of the reply to EHLO (RFC 5321 4.1.1.1) and LHLO. For LHLO,
/// PIPELINING and ENHANCEDSTATUSCODES are required and 8BITMIME is recommended (RFC 2033 5).
pub(crate) fn announced(
    options: &Options,
    future_release: Option<&FutureRelease>,
    channel: Channel<'_>,
) -> Vec<WireText> {
    let limits = &options.limits;
    let fixed = [
        "PIPELINING".to_owned(),                         // RFC 2920
        format!("SIZE {}", limits.message_octets),       // RFC 1870
        "8BITMIME".to_owned(),                           // RFC 6152
        "SMTPUTF8".to_owned(),                           // RFC 6531
        "CHUNKING".to_owned(),                           // RFC 3030
        "ENHANCEDSTATUSCODES".to_owned(),                // RFC 2034
        format!("LIMITS RCPTMAX={}", limits.recipients), // RFC 9422 3, RFC 9422 4
    ];
    let mut lines = Vec::from(fixed);
    if offers_sender_options(options) {
        lines.push("DSN".to_owned()); // RFC 3461
        lines.push("DELIVERBY".to_owned()); // RFC 2852
        lines.push("MT-PRIORITY".to_owned()); // RFC 6710
    }
    if let Some(offer) = future_release {
        let (max_interval, latest) = (offer.max_interval.as_secs(), &offer.latest);
        lines.push(format!("FUTURERELEASE {max_interval} {latest}")); // RFC 4865
    }
    if offers_starttls(options, channel) {
        lines.push("STARTTLS".to_owned()); // RFC 3207
    }
    if offers_require_tls(channel) {
        lines.push("REQUIRETLS".to_owned()); // RFC 8689
    }
    if offers_auth(options, channel) {
        let mechanisms = options.sasl.mechanisms(channel).into_iter();
        let names: Vec<_> = mechanisms.map(Mechanism::as_str).collect();
        lines.push(format!("AUTH {}", names.join(" "))); // RFC 4954
    }
    lines.into_iter().map(WireText::new).collect()
}

/// Whether senders can ask for more than the delivery: only users can, whose own mailbox gets the
/// reports (RFC 3461 3). The sender of other mail may be forged, and would get reports that someone
/// else has asked for. Its server does not find DSN here, and reports itself that it has sent the
/// message on (RFC 3461 5.2.2).
pub(crate) fn offers_sender_options(options: &Options) -> bool {
    options.role == Role::Submission
}

/// Whether the client may start TLS now.
pub(crate) fn offers_starttls(options: &Options, channel: Channel<'_>) -> bool {
    options.starttls != StartTlsOffer::NotOffered && channel == Channel::Clear
}

/// Whether a message may require TLS: only if it was received under TLS (RFC 8689 2).
pub(crate) fn offers_require_tls(channel: Channel<'_>) -> bool {
    matches!(channel, Channel::Tls(_))
}

/// Whether the client may log in now.
pub(crate) fn offers_auth(options: &Options, channel: Channel<'_>) -> bool {
    match options.auth {
        AuthOffer::Never => false,
        AuthOffer::UnderTls => matches!(channel, Channel::Tls(_)),
        AuthOffer::Always => true,
    }
}
