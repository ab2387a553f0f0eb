//! All replies of the SMTP server, with their codes and texts.
//!
//! Each constructor is named after its event; a reply cannot be created in another way.

use cassmail_mail::{Address, Domain, RejectReason, Stored};
use cassmail_wire::{ConnectionRefusal, TextFault};

use super::{Class, Reply, WireText};
use crate::path::PathError;
use crate::server::{AuthOffer, AuthorRefusal, Options, Role};

/// The confirmation of a stored message.
impl Reply {
    /// The message is durable. No other reply says so, and this one needs the receipt of a store.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the receipt is used up: one receipt, one 250"
    )]
    pub fn stored(receipt: Stored) -> Self {
        Self::done(50, (0, 0), "").with_text(format!("OK: stored as {}", receipt.id()))
    }
}

/// 2yz and 3yz: the session continues.
impl Reply {
    /// RFC 5321 3.1; the version is not revealed (RFC 5321 7.5).
    pub(crate) fn greeting(hostname: &Domain, protocol: &str) -> Self {
        Self::new(Class::Done, 20, None, "").with_text(format!("{hostname} {protocol} cassmail"))
    }

    pub(crate) fn hello(hostname: &Domain) -> Self {
        Self::new(Class::Done, 50, None, "").with_text(hostname.to_string())
    }

    pub(crate) fn extended_hello(hostname: &Domain, extensions: Vec<WireText>) -> Self {
        Self {
            more: extensions,
            ..Self::hello(hostname)
        }
    }

    pub(crate) fn sender_accepted() -> Self {
        Self::done(50, (1, 0), "OK")
    }

    pub(crate) fn recipient_accepted() -> Self {
        Self::done(50, (1, 5), "OK")
    }

    pub(crate) fn begin_text() -> Self {
        Self::new(Class::Continue, 54, None, "End data with <CR><LF>.<CR><LF>")
    }

    pub(crate) fn chunk_taken(octets: u64) -> Self {
        Self::done(50, (0, 0), "").with_text(format!("OK: {octets} bytes received"))
    }

    pub(crate) fn reset() -> Self {
        Self::done(50, (0, 0), "OK")
    }

    pub(crate) fn noop() -> Self {
        Self::done(50, (0, 0), "OK")
    }

    pub(crate) fn help() -> Self {
        Self::done(14, (0, 0), "See RFC 5321")
    }

    pub(crate) fn cannot_verify() -> Self {
        Self::done(
            52,
            (0, 0),
            "Cannot VRFY user, but will accept message and attempt delivery",
        )
    }

    pub(crate) fn goodbye() -> Self {
        Self::done(21, (0, 0), "Bye")
    }

    pub(crate) fn start_tls() -> Self {
        Self::done(20, (0, 0), "Ready to start TLS")
    }

    pub(crate) fn challenge(encoded: String) -> Self {
        Self::new(Class::Continue, 34, None, "").with_text(encoded)
    }

    pub(crate) fn logged_in() -> Self {
        Self::done(35, (7, 0), "Authentication successful")
    }
}

/// 4yz: temporary errors.
impl Reply {
    /// The reply to a refused connection, instead of the greeting.
    pub fn connection_refused(why: ConnectionRefusal) -> Self {
        match why {
            ConnectionRefusal::TooManyConnections => {
                Self::try_later(21, (3, 2), "Too many connections, try again later")
            }
            ConnectionRefusal::TooManyFromSource => Self::try_later(
                21,
                (7, 0),
                "Too many connections from your address, try again later",
            ),
            ConnectionRefusal::Stopping => Self::stopping(),
        }
    }

    pub(crate) fn timed_out() -> Self {
        Self::try_later(21, (4, 2), "Timeout exceeded, closing connection")
    }

    /// RFC 5321 4.1.1.4.
    pub(crate) fn text_has_no_end() -> Self {
        Self::try_later(
            21,
            (4, 2),
            "Timeout exceeded: message ends with bare <LF> instead of <CR><LF>.<CR><LF>, closing \
             connection",
        )
    }

    /// RFC 5321 3.8.
    pub(crate) fn stopping() -> Self {
        Self::try_later(21, (3, 2), "Service shutting down, closing connection")
    }

    pub(crate) fn login_revoked() -> Self {
        Self::try_later(21, (7, 0), "Login no longer valid, closing connection")
    }

    pub(crate) fn too_many_errors() -> Self {
        Self::try_later(21, (7, 0), "Too many errors, closing connection")
    }

    pub(crate) fn another_protocol() -> Self {
        Self::try_later(21, (7, 0), "This port speaks SMTP, closing connection")
    }

    pub(crate) fn internal_error() -> Self {
        Self::try_later(21, (3, 0), "Internal error, closing connection")
            .because(RejectReason::Fault)
    }

    pub(crate) fn fault() -> Self {
        Self::try_later(51, (3, 0), "Temporary server error, try again later")
            .because(RejectReason::Fault)
    }

    /// RFC 5321 4.5.3.1.9.
    pub(crate) fn full() -> Self {
        Self::try_later(52, (3, 1), "Insufficient system storage").because(RejectReason::StoreFull)
    }

    /// Not final: the address may belong to an alias or a catch-all by now, which the next RCPT
    /// finds out.
    pub(crate) fn mailbox_removed() -> Self {
        Self::try_later(
            50,
            (1, 1),
            "Recipient address rejected: Mailbox was just removed, try again later",
        )
        .because(RejectReason::UnknownRecipient)
    }

    /// RFC 3463 3.3: the owner can remove messages.
    pub(crate) fn mailbox_full() -> Self {
        Self::try_later(52, (2, 2), "Mailbox full, try again later")
            .because(RejectReason::MailboxFull)
    }

    pub(crate) fn too_many_recipients() -> Self {
        Self::try_later(52, (5, 3), "Too many recipients")
    }

    pub(crate) fn login_later() -> Self {
        Self::try_later(54, (7, 0), "Temporary authentication failure").because(RejectReason::Fault)
    }

    pub(crate) fn too_many_logins() -> Self {
        Self::try_later(54, (7, 0), "Too many failed logins, try again later")
            .because(RejectReason::TooMany)
    }

    pub(crate) fn too_many_sessions() -> Self {
        Self::try_later(
            54,
            (7, 0),
            "Too many open sessions of this account, use fewer connections at once",
        )
        .because(RejectReason::TooMany)
    }

    pub(crate) fn too_many_messages() -> Self {
        Self::try_later(
            50,
            (7, 1),
            "Too much mail from your address, try again later",
        )
        .because(RejectReason::TooMany)
    }

    /// Mostly, the password was stolen, and the owner has to learn of it.
    pub(crate) fn sender_held() -> Self {
        Self::try_later(
            50,
            (7, 1),
            "Your mail is held, since other servers rejected much of it; ask your administrator",
        )
        .because(RejectReason::TooMany)
    }

    pub(crate) fn too_many_recipients_from_you() -> Self {
        Self::try_later(
            50,
            (7, 1),
            "Too many recipients from your address, try again later",
        )
        .because(RejectReason::TooMany)
    }

    pub(crate) fn too_many_remote_recipients() -> Self {
        Self::try_later(
            50,
            (7, 1),
            "Daily limit of recipients at other servers reached, try again later",
        )
        .because(RejectReason::TooMany)
    }

    /// RFC 3463 3.4.
    pub(crate) fn upgrading() -> Self {
        Self::try_later(
            51,
            (3, 2),
            "Mail to other servers is not accepted during an upgrade, try again later",
        )
        .because(RejectReason::Fault)
    }

    pub(crate) fn too_busy() -> Self {
        Self::try_later(21, (3, 2), "Server too busy, closing connection")
    }
}

/// 5yz: commands that are wrong, or not allowed at this point.
impl Reply {
    pub(crate) fn unknown_verb() -> Self {
        Self::never(0, (5, 2), "Command not recognized")
    }

    /// RFC 2033 4.1: a client that uses SMTP on this port has to notice.
    pub(crate) fn lmtp_is_spoken() -> Self {
        Self::never(0, (5, 1), "This port speaks LMTP, send LHLO")
    }

    pub(crate) fn line_too_long() -> Self {
        Self::never(0, (5, 2), "Line too long")
    }

    pub(crate) fn auth_line_too_long() -> Self {
        Self::never(0, (5, 6), "Line too long")
    }

    pub(crate) fn control_character() -> Self {
        Self::never(1, (5, 2), "Bad syntax: control character")
    }

    pub(crate) fn not_utf8() -> Self {
        Self::never(1, (5, 2), "Bad syntax: invalid UTF-8")
    }

    pub(crate) fn name_missing() -> Self {
        Self::never(1, (5, 4), "Syntax error: missing hostname")
    }

    pub(crate) fn argument_missing() -> Self {
        Self::never(1, (5, 4), "Syntax error: missing argument")
    }

    pub(crate) fn argument_unexpected() -> Self {
        Self::never(1, (5, 4), "Syntax error: unexpected argument")
    }

    pub(crate) fn bad_sender(why: PathError) -> Self {
        let text = match why {
            PathError::Missing => "Syntax: MAIL FROM:<address>".to_owned(),
            why => format!("Bad sender address syntax: {why}"),
        };
        Self::never(1, (1, 7), "").with_text(text)
    }

    pub(crate) fn bad_recipient(why: PathError) -> Self {
        let text = match why {
            PathError::Missing => "Syntax: RCPT TO:<address>".to_owned(),
            why => format!("Bad recipient address syntax: {why}"),
        };
        Self::never(1, (1, 3), "").with_text(text)
    }

    pub(crate) fn bad_parameter() -> Self {
        Self::never(1, (5, 4), "Syntax error: malformed or repeated parameter")
    }

    /// RFC 5321 4.1.1.11.
    pub(crate) fn unknown_parameter() -> Self {
        Self::never(55, (5, 4), "Unsupported parameter")
    }

    pub(crate) fn bad_chunk() -> Self {
        Self::never(1, (5, 4), "Syntax: BDAT size [LAST], closing connection")
    }

    /// 502 for known commands that are not offered (RFC 5321 4.2.4).
    pub(crate) fn not_offered() -> Self {
        Self::never(2, (5, 1), "Command not implemented")
    }

    pub(crate) fn say_hello_first(role: Role) -> Self {
        let text = match role {
            Role::Mx | Role::Submission => "Send HELO/EHLO first",
            Role::Lmtp => "Send LHLO first",
        };
        Self::never(3, (5, 1), text)
    }

    /// HELO has no extensions (RFC 5321 2.2.1).
    pub(crate) fn say_ehlo() -> Self {
        Self::never(3, (5, 1), "Send EHLO first, HELO has no extensions")
    }

    pub(crate) fn sender_first() -> Self {
        Self::never(3, (5, 1), "Need MAIL command")
    }

    pub(crate) fn recipient_first() -> Self {
        Self::never(3, (5, 1), "Need RCPT command")
    }

    /// RFC 2033 4.2: without accepted recipients, DATA is out of order in LMTP.
    pub(crate) fn no_recipient_accepted() -> Self {
        Self::never(3, (5, 1), "No valid recipients")
    }

    pub(crate) fn transaction_open() -> Self {
        Self::never(3, (5, 1), "MAIL transaction in progress, send RSET first")
    }

    pub(crate) fn chunk_was_refused() -> Self {
        Self::never(3, (5, 1), "BDAT failed, send RSET")
    }

    pub(crate) fn tls_is_on() -> Self {
        Self::never(3, (5, 1), "TLS already active")
    }

    pub(crate) fn already_logged_in() -> Self {
        Self::never(3, (5, 1), "Already authenticated")
    }

    pub(crate) fn utf8_not_announced() -> Self {
        Self::never(53, (6, 7), "Address requires SMTPUTF8")
    }
}

/// 5yz: logins (RFC 4954 6).
impl Reply {
    pub(crate) fn tls_first() -> Self {
        Self::never(30, (7, 0), "Must issue a STARTTLS command first")
    }

    /// For AUTH on a listener without logins; `ports` are those of submission.
    pub(crate) fn login_not_offered(ports: &[u16]) -> Self {
        match port_list(ports) {
            Some(ports) => Self::not_offered()
                .with_text(format!("Authentication not enabled here, use port {ports}")),
            None => Self::not_offered(),
        }
    }

    pub(crate) fn login_first() -> Self {
        Self::never(30, (7, 0), "Authentication required")
    }

    pub(crate) fn login_needs_tls() -> Self {
        Self::never(
            38,
            (7, 11),
            "Encryption required for requested authentication mechanism",
        )
    }

    pub(crate) fn unknown_mechanism() -> Self {
        Self::never(4, (5, 4), "Unrecognized authentication type")
    }

    pub(crate) fn bad_response() -> Self {
        Self::never(1, (5, 2), "Cannot decode response")
    }

    pub(crate) fn login_cancelled() -> Self {
        Self::never(1, (7, 0), "Authentication cancelled")
    }

    pub(crate) fn wrong_credentials() -> Self {
        Self::never(35, (7, 8), "Authentication failed").because(RejectReason::Login)
    }
}

/// 5yz: refused senders, recipients and messages.
impl Reply {
    /// RFC 6409 3.2, 4.1.
    pub(crate) fn not_your_address() -> Self {
        Self::never(
            53,
            (7, 1),
            "Sender address rejected: not owned by user, use the address of your account or one of \
             its aliases",
        )
        .because(RejectReason::NotYours)
    }

    pub(crate) fn unknown_recipient() -> Self {
        Self::never(50, (1, 1), "Recipient address rejected: User unknown")
            .because(RejectReason::UnknownRecipient)
    }

    pub(crate) fn not_local() -> Self {
        Self::never(50, (7, 1), "Relay access denied").because(RejectReason::NotLocal)
    }

    /// Refuses relaying to a user whose client has found no AUTH, and has continued without it.
    pub(crate) fn relay_needs_login(options: &Options) -> Self {
        let advice = match (options.auth, port_list(&options.submission_ports)) {
            (AuthOffer::Never, None) => return Self::not_local(),
            (AuthOffer::Never, Some(ports)) => format!("log in on port {ports}"),
            (AuthOffer::UnderTls, _) => "log in first, after STARTTLS".to_owned(),
            (AuthOffer::Always, _) => "log in first".to_owned(),
        };
        Self::not_local().with_text(format!("Relay access denied: {advice}"))
    }

    /// RFC 3463 3.4: the system is not configured to accept this message.
    pub(crate) fn no_domains() -> Self {
        Self::try_later(
            51,
            (3, 5),
            "This server has no domains yet, try again later",
        )
        .because(RejectReason::NotLocal)
    }

    /// RFC 3463 3.8: the sender may not write to this list.
    pub(crate) fn login_required_for_recipient() -> Self {
        Self::never(
            50,
            (7, 2),
            "Recipient address rejected: Only for users who have logged in",
        )
        .because(RejectReason::Restricted)
    }

    /// Refuses relaying, in words for users who chose the wrong server.
    pub(crate) fn cannot_send_there() -> Self {
        Self::never(
            50,
            (7, 1),
            "Relay access denied: this server does not send mail to other domains",
        )
        .because(RejectReason::NotLocal)
    }

    pub(crate) fn suppressed_recipient() -> Self {
        Self::never(
            50,
            (1, 1),
            "Recipient address rejected: Its server has said several times that it does not exist",
        )
        .because(RejectReason::UnknownRecipient)
    }

    /// RFC 3463 3.2. The author reads it while the message is still open.
    pub(crate) fn unknown_domain() -> Self {
        Self::never(
            50,
            (1, 2),
            "Recipient address rejected: Domain not found, check its spelling",
        )
        .because(RejectReason::UnknownRecipient)
    }

    /// RFC 7504 4.
    pub(crate) fn domain_without_mail() -> Self {
        Self::never(
            56,
            (1, 10),
            "Recipient address rejected: Domain does not accept mail (null MX), check its spelling",
        )
        .because(RejectReason::UnknownRecipient)
    }

    pub(crate) fn address_literal() -> Self {
        Self::never(
            50,
            (1, 2),
            "Recipient address rejected: This server sends mail to domains, not to IP addresses",
        )
        .because(RejectReason::UnknownRecipient)
    }

    /// RFC 8689 4.2.
    pub(crate) fn tls_not_guaranteed() -> Self {
        Self::never(
            50,
            (7, 30),
            "REQUIRETLS is not supported for mail to other servers, send without it",
        )
    }

    /// RFC 6409 6.1. If an administrator can allow the address, it says how.
    pub(crate) fn author_refused(why: &AuthorRefusal) -> Self {
        let text = match why {
            AuthorRefusal::Malformed => "From header rejected: Missing or malformed".to_owned(),
            AuthorRefusal::NotYours(field) => format!(
                "{field} address rejected: not owned by user, use the address of your account or \
                 one of its aliases"
            ),
            AuthorRefusal::Redirected => String::from(
                "From address rejected: not owned by user. Forward the message of another author \
                 instead of redirecting it. If the address is yours, an administrator can allow \
                 it: cassmail account senders",
            ),
            AuthorRefusal::NotAllowed(foreign) => format!(
                "From address rejected: not owned by user. An administrator can allow it: \
                 cassmail account senders {} --add {}",
                typed(&foreign.account, "ACCOUNT"),
                typed(&foreign.author, "ADDRESS")
            ),
        };
        let refusal = Self::never(50, (7, 1), "").with_text(text);
        refusal.because(RejectReason::NotYours)
    }

    /// RFC 3463 3.3.
    pub(crate) fn disabled_recipient() -> Self {
        Self::never(50, (2, 1), "Mailbox disabled, not accepting messages")
            .because(RejectReason::Disabled)
    }

    /// RFC 3463 3.3.
    pub(crate) fn mailbox_full_for_long() -> Self {
        Self::never(52, (2, 2), "Mailbox full").because(RejectReason::MailboxFull)
    }

    /// RFC 3463 3.3: it would not fit into the empty mailbox either.
    pub(crate) fn larger_than_the_mailbox() -> Self {
        Self::never(52, (2, 3), "Message larger than the mailbox quota")
            .because(RejectReason::MailboxFull)
    }

    pub(crate) fn no_valid_recipients() -> Self {
        Self::never(54, (5, 1), "No valid recipients")
    }

    pub(crate) fn too_large() -> Self {
        Self::never(52, (3, 4), "Message size exceeds fixed limit")
    }

    pub(crate) fn bad_text(fault: TextFault) -> Self {
        let text = match fault {
            TextFault::BareCr => "Bare <CR> received",
            TextFault::BareLf => "Bare <LF> received",
            TextFault::Nul => "NUL byte received",
        };
        Self::never(50, (6, 0), text)
    }

    pub(crate) fn mail_loop() -> Self {
        Self::never(54, (4, 6), "Too many hops").because(RejectReason::Loop)
    }
}

/// Ports as a text such as `465 or 587`; `None` if there are none.
fn port_list(ports: &[u16]) -> Option<String> {
    let numbers: Vec<_> = ports.iter().map(u16::to_string).collect();
    (!numbers.is_empty()).then(|| numbers.join(" or "))
}

/// An address as a part of a command that people copy. Others than plain ones get a placeholder,
/// since a shell could run what is in them.
fn typed(address: &Address, placeholder: &str) -> String {
    let text = address.canonical().to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '@' | '.' | '-' | '_' | '+');
    if text.starts_with('-') || !text.chars().all(is_plain) {
        return placeholder.to_owned();
    }
    text
}

#[cfg(test)]
mod tests {
    use cassmail_mail::MessageId;

    use super::*;
    use crate::reply::tests::encoded;
    use crate::server::ForeignAuthor;

    #[test]
    fn a_receipt_becomes_the_only_250_for_a_message() {
        let id = MessageId::from_key([7; 16]);
        let reply = Reply::stored(Stored::asserted_durable(id));
        assert_eq!(encoded(&reply), format!("250 2.0.0 OK: stored as {id}\r\n"));
    }

    /// As in Postfix. The texts of POP3 begin with a small letter.
    #[test]
    fn every_text_begins_with_a_capital_letter() {
        let constant: &[fn() -> Reply] = &[
            Reply::sender_accepted,
            Reply::recipient_accepted,
            Reply::begin_text,
            Reply::reset,
            Reply::noop,
            Reply::help,
            Reply::cannot_verify,
            Reply::goodbye,
            Reply::start_tls,
            Reply::logged_in,
            Reply::timed_out,
            Reply::text_has_no_end,
            Reply::stopping,
            Reply::too_many_errors,
            Reply::login_revoked,
            Reply::another_protocol,
            Reply::internal_error,
            Reply::fault,
            Reply::full,
            Reply::mailbox_full,
            Reply::too_many_recipients,
            Reply::login_later,
            Reply::too_many_logins,
            Reply::too_many_sessions,
            Reply::too_many_messages,
            Reply::too_many_recipients_from_you,
            Reply::too_many_remote_recipients,
            Reply::upgrading,
            Reply::too_busy,
            Reply::unknown_verb,
            Reply::lmtp_is_spoken,
            Reply::line_too_long,
            Reply::auth_line_too_long,
            Reply::control_character,
            Reply::name_missing,
            Reply::argument_missing,
            Reply::argument_unexpected,
            Reply::bad_parameter,
            Reply::unknown_parameter,
            Reply::bad_chunk,
            Reply::not_offered,
            Reply::say_ehlo,
            Reply::sender_first,
            Reply::recipient_first,
            Reply::no_recipient_accepted,
            Reply::transaction_open,
            Reply::chunk_was_refused,
            Reply::tls_is_on,
            Reply::already_logged_in,
            Reply::tls_first,
            Reply::login_first,
            Reply::login_needs_tls,
            Reply::unknown_mechanism,
            Reply::bad_response,
            Reply::login_cancelled,
            Reply::wrong_credentials,
            Reply::not_your_address,
            Reply::unknown_recipient,
            Reply::not_local,
            Reply::no_domains,
            Reply::cannot_send_there,
            Reply::unknown_domain,
            Reply::domain_without_mail,
            Reply::address_literal,
            Reply::tls_not_guaranteed,
            Reply::disabled_recipient,
            Reply::login_required_for_recipient,
            Reply::mailbox_full_for_long,
            Reply::larger_than_the_mailbox,
            Reply::no_valid_recipients,
            Reply::too_large,
            Reply::mail_loop,
        ];
        let mut replies: Vec<Reply> = constant.iter().map(|reply| reply()).collect();
        let receipt = Stored::asserted_durable(MessageId::from_key([7; 16]));
        replies.extend([Reply::stored(receipt), Reply::chunk_taken(5)]);
        replies.extend([Role::Mx, Role::Lmtp].map(Reply::say_hello_first));
        replies.extend(
            [
                ConnectionRefusal::TooManyConnections,
                ConnectionRefusal::TooManyFromSource,
            ]
            .map(Reply::connection_refused),
        );
        for why in [PathError::Missing, PathError::Brackets] {
            replies.extend([Reply::bad_sender(why), Reply::bad_recipient(why)]);
        }
        replies.extend([TextFault::BareCr, TextFault::BareLf, TextFault::Nul].map(Reply::bad_text));
        replies.extend(
            [AuthorRefusal::Malformed, AuthorRefusal::NotYours("From")]
                .map(|why| Reply::author_refused(&why)),
        );
        for reply in replies {
            let text = reply.text();
            assert!(text.starts_with(|c: char| c.is_ascii_uppercase()), "{text}");
        }
    }

    /// RFC 6409 6.1.
    #[test]
    fn a_foreign_author_gets_the_command_that_allows_it_unless_a_shell_could_run_it() {
        let command = |author: &str| {
            let foreign = ForeignAuthor {
                account: "bob@x.example".parse().unwrap(),
                author: author.parse().unwrap(),
            };
            let reply = Reply::author_refused(&AuthorRefusal::NotAllowed(Box::new(foreign)));
            let (_, command) = reply.text().split_once(": cassmail ").unwrap();
            command.to_owned()
        };
        for (author, shown) in [
            ("bob@old.example", "bob@old.example"),
            ("bob@b\u{fc}cher.example", "bob@xn--bcher-kva.example"),
            ("b\u{f6}b@old.example", "ADDRESS"),
            ("`reboot`@old.example", "ADDRESS"),
            ("\"a b\"@old.example", "ADDRESS"),
            ("--help@old.example", "ADDRESS"),
        ] {
            let expected = format!("account senders bob@x.example --add {shown}");
            assert_eq!(command(author), expected);
        }
    }
}
