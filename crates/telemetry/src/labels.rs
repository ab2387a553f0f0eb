//! The labels of metrics. Their values are fixed lists, so that no text of a mail or a peer can
//! become a label.

use std::fmt;
use std::marker::PhantomData;

/// A label of metrics with all its values.
pub trait Label: Copy + PartialEq + fmt::Debug + Send + Sync + 'static {
    /// The name of the label.
    const NAME: &'static str;
    /// All values.
    const ALL: &'static [Self];

    /// The value as metrics show it.
    fn text(self) -> &'static str;

    /// The value with this text, in upper or lower case, if there is one.
    fn named(text: &str) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|value| value.text().eq_ignore_ascii_case(text))
    }
}

macro_rules! labels {
    ($($(#[doc = $doc:literal])+ $label:ident $name:literal {
        $($(#[doc = $value_doc:literal])+ $value:ident = $text:literal,)+
    })+) => {$(
        $(#[doc = $doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum $label { $($(#[doc = $value_doc])+ $value,)+ }

        impl Label for $label {
            const NAME: &'static str = $name;
            const ALL: &'static [Self] = &[$(Self::$value),+];

            fn text(self) -> &'static str {
                match self { $(Self::$value => $text),+ }
            }
        }
    )+};
}

labels! {
    /// The protocol.
    Protocol "protocol" {
        /// SMTP.
        Smtp = "smtp",
        /// POP3.
        Pop3 = "pop3",
        /// IMAP.
        Imap = "imap",
    }

    /// Whether something succeeded.
    Outcome "outcome" {
        /// The operation succeeded.
        Ok = "ok",
        /// The operation failed.
        Failed = "failed",
    }

    /// What was done with a message whose sender was checked.
    InboundAction "action" {
        /// It was stored without a mark.
        Accepted = "accepted",
        /// It was stored with a mark for at least one recipient.
        Marked = "marked",
        /// It was deferred.
        Deferred = "deferred",
        /// It was refused.
        Refused = "refused",
    }

    /// The rule that has decided about a message from another server.
    InboundRule "rule" {
        /// The content filter has rejected or deferred it.
        Filter = "filter",
        /// A block entry fits.
        Blocked = "blocked",
        /// An allow entry fits.
        Allowed = "allowed",
        /// The recipient has written to its confirmed author.
        Correspondent = "correspondent",
        /// The content filter calls it spam.
        Spam = "spam",
        /// Its author is confirmed.
        Confirmed = "confirmed",
        /// Its author is in a domain of this server, and not confirmed.
        OwnDomain = "own-domain",
        /// DMARC fails, and the policy is quarantine or reject.
        Dmarc = "dmarc",
        /// The client is on a block list.
        BlockList = "block-list",
        /// None of SPF, DKIM and iprev passes.
        Anonymous = "anonymous",
        /// No other rule fits.
        None = "none",
    }

    /// Something that the checks of incoming mail need.
    InboundPart "part" {
        /// The name servers.
        Dns = "dns",
        /// The DNS block lists.
        BlockList = "block-list",
        /// The content filter.
        Filter = "filter",
        /// The virus scanner of the content filter.
        VirusScanner = "virus-scanner",
        /// The files for large messages.
        Buffer = "buffer",
    }

    /// What happened to an event of the message trace.
    TraceFate "outcome" {
        /// The event was stored.
        Written = "written",
        /// The event was dropped, since the buffer or the store was full.
        Dropped = "dropped",
    }

    /// The party that has to act after a refusal.
    Duty "duty" {
        /// The peer or the owner of the mailbox, if anyone: errors, limits, full mailboxes,
        /// mailboxes in use.
        Peer = "peer",
        /// The administrator: errors in the server, a full store, a shutdown.
        Us = "us",
    }

    /// A limit that was reached.
    Limit "limit" {
        /// Connections of the process.
        Connections = "connections",
        /// Octets that the process holds for its peers.
        OctetsInFlight = "octets_in_flight",
        /// Connections of a listener.
        ConnectionsPerListener = "connections_per_listener",
        /// New connections of a listener.
        ConnectionRatePerListener = "connection_rate_per_listener",
        /// Connections of a source.
        ConnectionsPerSource = "connections_per_source",
        /// New connections of a source.
        ConnectionRatePerSource = "connection_rate_per_source",
        /// Messages of a source.
        MessagesPerSource = "messages_per_source",
        /// Recipients named by a source.
        RecipientsPerSource = "recipients_per_source",
        /// Messages of an account.
        MessagesPerAccount = "messages_per_account",
        /// Recipients named by an account.
        RecipientsPerAccount = "recipients_per_account",
        /// Recipients of an account at other servers.
        RemoteRecipientsPerAccount = "remote_recipients_per_account",
        /// Recipients at other servers to which the mail of a source is forwarded.
        ForwardsPerSource = "forwards_per_source",
        /// Messages to one return address of forwarded mail.
        MessagesPerReturnAddress = "messages_per_return_address",
        /// Sessions of an account.
        SessionsPerAccount = "sessions_per_account",
        /// Failed logins of a source.
        GuessesPerSource = "guesses_per_source",
        /// Failed logins for an account.
        GuessesPerAccount = "guesses_per_account",
        /// The time for which a peer did not read its replies.
        SlowReader = "slow_reader",
    }

    /// A command of SMTP.
    SmtpVerb "verb" {
        /// EHLO.
        Ehlo = "ehlo",
        /// HELO.
        Helo = "helo",
        /// LHLO.
        Lhlo = "lhlo",
        /// STARTTLS.
        StartTls = "starttls",
        /// AUTH.
        Auth = "auth",
        /// MAIL.
        Mail = "mail",
        /// RCPT.
        Rcpt = "rcpt",
        /// DATA.
        Data = "data",
        /// BDAT.
        Bdat = "bdat",
        /// RSET.
        Rset = "rset",
        /// NOOP.
        Noop = "noop",
        /// VRFY.
        Vrfy = "vrfy",
        /// EXPN.
        Expn = "expn",
        /// HELP.
        Help = "help",
        /// QUIT.
        Quit = "quit",
        /// Anything else.
        Other = "other",
    }

    /// The first digit of an SMTP reply.
    ReplyClass "class" {
        /// 2xx.
        Done = "2xx",
        /// 3xx.
        Continue = "3xx",
        /// 4xx.
        TryLater = "4xx",
        /// 5xx.
        Never = "5xx",
    }

    /// What happens to an entry of the queue for other servers.
    QueueState "state" {
        /// The entry is sent when it is due.
        Waiting = "waiting",
        /// An administrator or a limit holds it back.
        Held = "held",
    }

    /// The result of an attempt to send mail to a recipient at another server.
    DeliveryResult "outcome" {
        /// The other server has the message.
        Sent = "sent",
        /// The attempt failed for now.
        Deferred = "deferred",
        /// The attempt failed permanently.
        Rejected = "rejected",
    }

    /// How a connection to another server was protected.
    Protection "how" {
        /// With TLS.
        Tls = "tls",
        /// With TLS, as the DNS records of the domain require (DANE).
        Dane = "dane",
        /// With TLS and a verified certificate, as the domain requires (MTA-STS).
        MtaSts = "mta_sts",
        /// Not at all: the server offers no TLS, or it is on the same machine.
        Clear = "clear",
        /// Not at all, since the TLS of the server does not work.
        ClearAfterFailure = "clear_after_failure",
    }

    /// Why a listener has refused the certificate of a client.
    CertificateRefusal "reason" {
        /// The client has sent no certificate.
        NoneSent = "none_sent",
        /// No authority of the listener has issued the certificate.
        UnknownAuthority = "unknown_authority",
        /// The certificate has expired.
        Expired = "expired",
        /// The certificate is not yet valid.
        NotYetValid = "not_yet_valid",
        /// The certificate is in a revocation list.
        Revoked = "revoked",
        /// The listener has revocation lists, but no valid one of this issuer.
        NoRevocationList = "no_revocation_list",
        /// The certificate is for servers or authorities.
        NotForClients = "not_for_clients",
        /// Version, algorithm or an extension of the certificate is not supported.
        Unsupported = "unsupported",
    }

    /// A setting for client certificates whose file has to be renewed.
    ClientTlsSetting "setting" {
        /// The authorities of a listener.
        Authorities = "client_ca",
        /// The revocation lists of a listener.
        RevocationLists = "client_crl",
        /// The certificate for a smarthost or a route.
        Certificate = "client_certificate",
    }

    /// An operation of the store.
    StoreOperation "operation" {
        /// Store a message: its 250 depends on it.
        Commit = "commit",
        /// Remove messages: the +OK of QUIT depends on it.
        Remove = "remove",
        /// Anything else.
        Other = "other",
    }

    /// Why the store failed.
    StoreFault "fault" {
        /// The store is full.
        NoRoom = "no_room",
        /// Too many operations are waiting.
        Overloaded = "overloaded",
        /// The store is closing.
        Closing = "closing",
        /// The storage engine failed.
        Engine = "engine",
        /// The operation may have succeeded.
        Indeterminate = "indeterminate",
        /// A concurrent change came first.
        Conflict = "conflict",
        /// The requested data do not exist.
        Missing = "missing",
        /// The stored data are damaged.
        Corrupt = "corrupt",
    }
}

impl Protocol {
    /// Whether its clients fetch the mail of a mailbox.
    pub fn fetches_mail(self) -> bool {
        match self {
            Self::Smtp => false,
            Self::Pop3 | Self::Imap => true,
        }
    }
}

impl Outcome {
    /// Whether this result is a success.
    pub fn of<T, E>(result: &Result<T, E>) -> Self {
        match result {
            Ok(_) => Self::Ok,
            Err(_) => Self::Failed,
        }
    }
}

/// One metric for each value of a label, created in advance: counting is an addition, without a
/// look-up in a table.
#[derive(Debug)]
pub struct PerLabel<A, M> {
    metrics: Box<[M]>,
    labels: PhantomData<A>,
}

impl<A: Label, M> PerLabel<A, M> {
    pub(crate) fn new(metric: impl FnMut(A) -> M) -> Self {
        Self {
            metrics: A::ALL.iter().copied().map(metric).collect(),
            labels: PhantomData,
        }
    }

    /// The metric of one value.
    pub fn of(&self, label: A) -> &M {
        &self.metrics[position(label)]
    }
}

/// One metric for each pair of values of two labels; see [`PerLabel`].
#[derive(Debug)]
pub struct PerLabelPair<A, B, M> {
    metrics: PerLabel<A, PerLabel<B, M>>,
}

impl<A: Label, B: Label, M> PerLabelPair<A, B, M> {
    pub(crate) fn new(mut metric: impl FnMut(A, B) -> M) -> Self {
        Self {
            metrics: PerLabel::new(|a| PerLabel::new(|b| metric(a, b))),
        }
    }

    /// The metric of one pair.
    pub fn of(&self, first: A, second: B) -> &M {
        self.metrics.of(first).of(second)
    }
}

/// The lists are short, so this takes a few comparisons.
fn position<A: Label>(label: A) -> usize {
    let found = A::ALL.iter().position(|value| *value == label);
    found.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_has_a_metric_of_its_own() {
        let both = PerLabelPair::<Protocol, StoreFault, _>::new(|a, b| (a, b));
        for protocol in Protocol::ALL {
            for fault in StoreFault::ALL {
                assert_eq!(both.of(*protocol, *fault), &(*protocol, *fault));
            }
        }
    }

    #[test]
    fn label_values_are_parsed_from_their_names() {
        assert_eq!(SmtpVerb::named("STARTTLS"), Some(SmtpVerb::StartTls));
        assert_eq!(SmtpVerb::named("XYZZY"), None);
    }
}
