//! The names of log events. They are stable, so that logs can be searched for them.

macro_rules! events {
    ($($(#[doc = $doc:literal])+ $constant:ident = $name:literal;)+) => {
        $($(#[doc = $doc])+ pub const $constant: &str = $name;)+

        /// Every event with its explanation, for the documentation.
        pub(crate) const ALL: &[(&str, &str)] = &[$(($name, concat!($($doc),+))),+];
    };
}

events! {
    /// The server has started; with its version and its store.
    SERVICE_STARTED = "service.started";
    /// The configuration was reloaded: what has changed, what needs a restart, or why nothing
    /// changed.
    SERVICE_RELOADED = "service.reloaded";
    /// The server is shutting down, step by step.
    SERVICE_STOPPING = "service.stopping";
    /// A setting or a state that an administrator should change.
    SERVICE_ADVICE = "service.advice";
    /// A listener is ready.
    LISTENER_READY = "net.listener.ready";
    /// A connection was refused before its session began: a limit, or a shutdown.
    CONNECTION_TURNED_AWAY = "net.connection.turned-away";
    /// An IMAP connection was closed, since it held much memory while IMAP had none left.
    CONNECTION_EVICTED = "net.connection.evicted";
    /// The load of the server has reached a limit, or is below it again.
    LOAD_CHANGED = "net.load.changed";
    /// A connection from an address in proxy_protocol_from did not begin with a PROXY header.
    PROXY_REFUSED = "net.proxy.refused";
    /// A TLS handshake failed.
    TLS_FAILED = "net.tls.failed";
    /// The client certificate of a session, at its end: common name, serial number, fingerprint.
    TLS_CLIENT_CERTIFICATE = "net.tls.client-certificate";
    /// Certificates were reloaded, or could not be.
    TLS_RELOADED = "net.tls.reloaded";
    /// A certificate was ordered from an authority, or why that failed.
    ACME_ORDER = "acme.order";
    /// Ordered certificates could not be read or saved; those in use stay.
    ACME_STORE = "acme.store";
    /// A task panicked; the line has the place in the source. Please report it.
    PANICKED = "service.panicked";
    /// One line per SMTP session, at its end.
    SMTP_SESSION_CLOSED = "smtp.session.closed";
    /// One line per accepted message: envelope, size, ID.
    SMTP_MESSAGE_STORED = "smtp.message.stored";
    /// One line per refusal: client, envelope, rule, reply (RFC 6409 5.2).
    SMTP_REFUSED = "smtp.refused";
    /// Something that the checks of incoming mail need has begun to fail, or works again.
    INBOUND_CHANGED = "inbound.changed";
    /// An absent account has replied to a message.
    VACATION_REPLIED = "vacation.replied";
    /// A message of `sendmail` stays in the drop folder; it will be tried again.
    PICKUP_DEFERRED = "pickup.deferred";
    /// A message of `sendmail` was rejected for some or all of its recipients.
    PICKUP_REJECTED = "pickup.rejected";
    /// The drop folder or something in it is not picked up, or a sender is not the user's own.
    PICKUP_IGNORED = "pickup.ignored";
    /// One line per POP3 session, at its end.
    POP3_SESSION_CLOSED = "pop3.session.closed";
    /// One line per IMAP session, at its end.
    IMAP_SESSION_CLOSED = "imap.session.closed";
    /// Another server has accepted a message.
    OUTBOUND_SENT = "outbound.sent";
    /// An attempt to send a message failed for now; it will be tried again.
    OUTBOUND_DEFERRED = "outbound.deferred";
    /// A message failed for good.
    OUTBOUND_FAILED = "outbound.failed";
    /// The sender of a message got a report: it failed, still waits, or has arrived.
    OUTBOUND_NOTIFIED = "outbound.notified";
    /// A forwarded message failed and cannot be reported, so the postmaster gets it.
    OUTBOUND_KEPT = "outbound.kept";
    /// A message without a sender, mostly a report, failed, and no one is told.
    OUTBOUND_GIVEN_UP = "outbound.given_up";
    /// A connection to another server did not go as usual.
    OUTBOUND_CONNECTION = "outbound.connection";
    /// No other server can be reached, or some can be again.
    OUTBOUND_UNREACHABLE = "outbound.unreachable";
    /// An account may not send any more, since other servers reject its mail. Its password was
    /// probably stolen.
    OUTBOUND_SENDER_HELD = "outbound.sender.held";
    /// The queue for other servers could not be read or changed; cassmail will try again.
    OUTBOUND_QUEUE_FAILED = "outbound.queue.failed";
    /// No node has run for so long that waiting mail may have expired without a report.
    OUTBOUND_QUEUE_EXPIRED = "outbound.queue.expired";
    /// A message to another server was not signed, or a signing key cannot be used.
    OUTBOUND_SIGNING_FAILED = "outbound.signing.failed";
    /// A domain says that it requires TLS, but does not show its policy (MTA-STS).
    OUTBOUND_POLICY_FAILED = "outbound.policy.failed";
    /// Whether the certificates that domains name in the DNS can be verified (DANE).
    OUTBOUND_DANE = "outbound.dane";
    /// A domain that asks for it has got a report about TLS with its servers (TLSRPT), or could not
    /// get it.
    OUTBOUND_TLS_REPORT = "outbound.tls_report";
    /// Messages of an account are due for removal by retention, which removes or only logs them.
    RETENTION_DUE = "retention.due";
    /// A retention pass over all accounts has ended.
    RETENTION_PASSED = "retention.passed";
    /// Retention failed; it will try again.
    RETENTION_FAILED = "retention.failed";
    /// The clock contradicts the time in the store, or agrees with it again.
    CLOCK_CHECKED = "clock.checked";
    /// A notice to an administrator was stored, or could not be.
    NOTICE_WRITTEN = "notice.written";
    /// A mailbox has got a warning that it is nearly full, or could not get it.
    QUOTA_WARNED = "quota.warned";
    /// The usage of a mailbox is unknown, so its mail is accepted.
    QUOTA_UNKNOWN = "quota.unknown";
    /// The message trace could not be written; cassmail will try again.
    TRACE_FAILED = "trace.failed";
    /// One line per refusal of POP3.
    POP3_REFUSED = "pop3.refused";
    /// One line per refusal of IMAP; of its invalid commands, only the first ones of a session.
    IMAP_REFUSED = "imap.refused";
    /// A login failed; only the log has the reason.
    LOGIN_REFUSED = "login.refused";
    /// The keys of the token issuer were reloaded.
    LOGIN_KEYS_RELOADED = "login.keys.reloaded";
    /// A login of an administrator or a token failed; only the log has the reason.
    ADMIN_LOGIN_REFUSED = "admin.login.refused";
    /// One line per change that was requested through the admin API: who, from where, what.
    ADMIN_CHANGED = "admin.changed";
    /// An administrator has read a message in a mailbox, or exported all of them.
    MAILBOX_READ = "mailbox.read";
    /// An administrator has removed messages from a mailbox.
    MAILBOX_REMOVED = "mailbox.removed";
    /// Mail was fetched from the old server of a domain at a login, or could not be.
    MAILBOX_FETCHED = "mailbox.fetched";
    /// An operation of the store failed; the line has the chain of causes.
    STORE_OPERATION_FAILED = "store.operation.failed";
    /// A data center stopped responding, or all respond again, or none does.
    STORE_REACH = "store.reach.changed";
    /// A Cassandra node acknowledges mail before it is on its disk.
    STORE_COMMIT_LOG_PERIODIC = "store.commit-log.periodic";
    /// A Cassandra node does not show how it syncs its commit log.
    STORE_COMMIT_LOG_UNKNOWN = "store.commit-log.unknown";
    /// The store found or fixed something when it was opened or later.
    STORE_MAINTAINED = "store.maintained";
}
