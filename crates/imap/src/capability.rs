//! The capabilities that a session announces (RFC 3501 6.1.1, 7.2.1).

use cassmail_wire::TlsOffer;
use cassmail_wire::sasl::Channel;

use crate::job::Context;

/// What is announced in every state: some clients never ask again after their login.
const EXTENSIONS: [&str; 16] = [
    "IMAP4rev1",
    "LITERAL+",      // RFC 7888
    "SASL-IR",       // RFC 4959
    "ID",            // RFC 2971
    "IDLE",          // RFC 2177
    "NAMESPACE",     // RFC 2342 4
    "UNSELECT",      // RFC 3691
    "CHILDREN",      // RFC 3348 3
    "UIDPLUS",       // RFC 4315
    "MOVE",          // RFC 6851
    "LIST-EXTENDED", // RFC 5258
    "SPECIAL-USE",   // RFC 6154
    "QUOTA",         // RFC 2087
    "ESEARCH",       // RFC 4731
    "LIST-STATUS",   // RFC 5819
    "SORT",          // RFC 5256
];

/// The word `CAPABILITY` and what the session offers now.
pub(crate) fn capabilities(context: &Context<'_>) -> String {
    let options = context.options;
    let mut words = Vec::from(EXTENSIONS.map(String::from));
    // RFC 7889 2.
    words.push(format!("APPENDLIMIT={}", options.max_message_size));

    if !context.state.is_logged_in {
        if context.channel == Channel::Clear && options.tls == TlsOffer::Offered {
            words.push("STARTTLS".to_owned());
        }
        if context.may_log_in() {
            let mechanisms = options.sasl.mechanisms(context.channel).into_iter();
            words.extend(mechanisms.map(|mechanism| format!("AUTH={}", mechanism.as_str())));
        } else {
            words.push("LOGINDISABLED".to_owned());
        }
    }
    format!("CAPABILITY {}", words.join(" "))
}
