//! The settings as types. Their meaning is documented in `default.toml` only.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use cassmail_mail::{Address, Domain};

use crate::ldap::Ldap;
use crate::lists::{LDAP, LISTENERS, ROUTES};
use crate::raw_value::RawValue;
use crate::reader::{EntryReader, Reader};
use crate::value::{ByteSize, FileMode, FilePairs, HttpUrl, Interval, Replicas, Value};

/// Declares a table of settings: the struct, reading it, the bounds of its values.
macro_rules! table {
    ($(#[doc = $doc:literal])+ $table:ident at $path:literal {
        $($field:ident: $type:ty $([$low:expr, $high:expr])?,)+
    }) => {
        $(#[doc = $doc])+
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $table {
            $(
                #[doc = concat!("`", stringify!($field), "`; see `default.toml`.")]
                pub $field: $type,
            )+
        }

        impl $table {
            pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
                $(let $field = field!(
                    reader, concat!($path, stringify!($field)) $(, &($low..=$high))?
                );)+
                Some(Self { $($field: $field?,)+ })
            }
        }
    };
}

/// Reads one field, with or without bounds.
macro_rules! field {
    ($reader:ident, $key:expr) => {
        $reader.value($key)
    };
    ($reader:ident, $key:expr, $bounds:expr) => {
        $reader.measure($key, $bounds)
    };
}

/// Declares a setting that is one of several words.
macro_rules! choice {
    ($(#[doc = $doc:literal])+ $choice:ident, $expected:literal {
        $($(#[doc = $variant_doc:literal])+ $variant:ident = $word:literal,)+
    }) => {
        $(#[doc = $doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $choice { $($(#[doc = $variant_doc])+ $variant,)+ }

        impl Value for $choice {
            fn expected() -> String {
                $expected.to_owned()
            }

            fn read(raw: &RawValue) -> Option<Self> {
                match raw.text()? {
                    $($word => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

choice! {
    /// The purpose of a listener.
    Role, "\"mx\", \"submission\", \"submissions\", \"lmtp\", \"pop3\", \"pop3s\", \"imap\" or \
           \"imaps\"" {
        /// Receives mail for local domains from any server.
        Mx = "mx",
        /// Receives mail from users who log in after STARTTLS.
        Submission = "submission",
        /// Receives mail from users who log in, with TLS from the first byte.
        Submissions = "submissions",
        /// Receives mail from another server, with a reply for each recipient.
        Lmtp = "lmtp",
        /// Serves mailboxes by POP3, with STLS.
        Pop3 = "pop3",
        /// Serves mailboxes by POP3, with TLS from the first byte.
        Pop3s = "pop3s",
        /// Serves mailboxes by IMAP, with STARTTLS.
        Imap = "imap",
        /// Serves mailboxes by IMAP, with TLS from the first byte.
        Imaps = "imaps",
    }
}

impl Role {
    /// Whether its listeners speak TLS from the first byte (RFC 8314).
    pub fn starts_with_tls(self) -> bool {
        match self {
            Self::Submissions | Self::Pop3s | Self::Imaps => true,
            Self::Mx | Self::Submission | Self::Lmtp | Self::Pop3 | Self::Imap => false,
        }
    }

    /// Whether its listeners speak IMAP.
    pub fn is_imap(self) -> bool {
        matches!(self, Self::Imap | Self::Imaps)
    }
}

choice! {
    /// What happens to lines without CRLF.
    BareNewline, "\"refuse\" or \"convert\"" {
        /// The message is refused.
        Refuse = "refuse",
        /// The line end becomes CRLF.
        Convert = "convert",
    }
}

choice! {
    /// Whether mail is sent to other servers.
    OutboundMode, "\"on\", \"off\" or \"hold\"" {
        /// Mail is sent.
        On = "on",
        /// Recipients at other servers are refused.
        Off = "off",
        /// Mail is accepted, but not sent.
        Hold = "hold",
    }
}

choice! {
    /// Whether the smarthost must use TLS.
    SmarthostTls, "\"required\", \"implicit\" or \"off\"" {
        /// TLS is required, with a certificate for the name of the smarthost.
        Required = "required",
        /// TLS is required from the first byte, at every port.
        Implicit = "implicit",
        /// There is no TLS.
        Off = "off",
    }
}

choice! {
    /// Whether domains can require TLS by records in the DNS.
    Dane, "\"auto\" or \"off\"" {
        /// DANE is used if the name server validates DNSSEC.
        Auto = "auto",
        /// DANE is not used.
        Off = "off",
    }
}

choice! {
    /// Whether strangers have only a few guesses of a password in LDAP.
    GuessLimit, "\"auto\", \"on\" or \"off\"" {
        /// In a directory that may lock users out.
        Auto = "auto",
        /// In any directory.
        On = "on",
        /// Only the limits for all logins apply.
        Off = "off",
    }
}

choice! {
    /// Whether upper and lower case differ in local parts.
    LocalPartCase, "\"insensitive\" or \"sensitive\"" {
        /// Upper and lower case are equal.
        Insensitive = "insensitive",
        /// Upper and lower case differ.
        Sensitive = "sensitive",
    }
}

choice! {
    /// The store for mail.
    StoreKind, "\"embedded\", \"cassandra\" or \"memory\"" {
        /// A folder on this machine.
        Embedded = "embedded",
        /// A Cassandra cluster.
        Cassandra = "cassandra",
        /// Memory only: mail is lost at the end.
        Memory = "memory",
    }
}

choice! {
    /// How bodies are compressed.
    Codec, "\"zstd\", \"lz4\" or \"none\"" {
        /// Zstandard.
        Zstd = "zstd",
        /// LZ4.
        Lz4 = "lz4",
        /// Bodies are not compressed.
        None = "none",
    }
}

choice! {
    /// A language for replies.
    Language, "\"en\" or \"de\"" {
        /// English.
        English = "en",
        /// German.
        German = "de",
    }
}

choice! {
    /// What is done with mail from other servers.
    InboundMode, "\"off\", \"observe\", \"mark\" or \"enforce\"" {
        /// Nothing is checked.
        Off = "off",
        /// The results are only written into the header.
        Observe = "observe",
        /// Doubtful mail is marked.
        Mark = "mark",
        /// The most doubtful mail is also greylisted or refused.
        Enforce = "enforce",
    }
}

choice! {
    /// Whether retention removes old mail.
    RetentionMode, "\"off\", \"observe\" or \"remove\"" {
        /// Retention is off.
        Off = "off",
        /// Retention only logs which mail is due.
        Observe = "observe",
        /// Retention removes mail that is due.
        Remove = "remove",
    }
}

choice! {
    /// Whether administrators need a second factor.
    SecondFactorMode, "\"optional\" or \"required\"" {
        /// Each administrator decides.
        Optional = "optional",
        /// Administrators without one can only set it up.
        Required = "required",
    }
}

choice! {
    /// The format of log lines.
    LogFormat, "\"human\" or \"json\"" {
        /// For people.
        Human = "human",
        /// One JSON object each.
        Json = "json",
    }
}

/// All settings of a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The settings before the first table.
    pub identity: Identity,
    /// `[[listener]]`.
    pub listeners: Vec<Listener>,
    /// `[tls]`.
    pub tls: Tls,
    /// `[tls.acme]`.
    pub acme: Acme,
    /// `[smtp]`.
    pub smtp: Smtp,
    /// `[outbound]`.
    pub outbound: Outbound,
    /// `[outbound.smarthost]`.
    pub smarthost: Smarthost,
    /// `[[outbound.route]]`.
    pub routes: Vec<Route>,
    /// `[dns]`.
    pub dns: Dns,
    /// `[pop3]`.
    pub pop3: Pop3,
    /// `[imap]`.
    pub imap: Imap,
    /// `[retention]`.
    pub retention: Retention,
    /// `[inbound]`.
    pub inbound: Inbound,
    /// `[quota]`.
    pub quota: Quota,
    /// `[notices]`.
    pub notices: Notices,
    /// `[trace]`.
    pub trace: Trace,
    /// `[limits]`.
    pub limits: Limits,
    /// `[login]`.
    pub login: Login,
    /// `[login.oauth]`.
    pub oauth: OAuth,
    /// `[[login.ldap]]`.
    pub ldap: Vec<Ldap>,
    /// `[directory]`.
    pub directory: Directory,
    /// `[store]`.
    pub store: Store,
    /// `[store.embedded]`.
    pub embedded: Embedded,
    /// `[store.cassandra]`.
    pub cassandra: Cassandra,
    /// `[admin]`.
    pub admin: Admin,
    /// `[web]`.
    pub web: Web,
    /// `[log]`.
    pub log: Log,
    /// `[shutdown]`.
    pub shutdown: Shutdown,
}

impl Settings {
    /// Whether the server has a certificate: a configured one, or one that it orders.
    pub fn has_tls(&self) -> bool {
        self.tls.certificate.is_some() || self.acme.accept_terms
    }

    /// Whether the passwords of some domain are in LDAP.
    pub fn has_ldap(&self) -> bool {
        self.ldap.iter().any(|one| !one.domains.is_empty())
    }

    /// The listeners that the server opens: those for IMAP only with `imap.enabled`.
    pub fn enabled_listeners(&self) -> impl Iterator<Item = &Listener> {
        let listeners = self.listeners.iter();
        listeners.filter(|listener| self.imap.enabled || !listener.role.is_imap())
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let identity = Identity::read(reader);
        let listeners = reader.each(&LISTENERS, Listener::read);
        let tls = Tls::read(reader);
        let acme = Acme::read(reader);
        let smtp = Smtp::read(reader);
        let outbound = Outbound::read(reader);
        let smarthost = Smarthost::read(reader);
        let routes = reader.each(&ROUTES, Route::read);
        let dns = Dns::read(reader);
        let pop3 = Pop3::read(reader);
        let imap = Imap::read(reader);
        let retention = Retention::read(reader);
        let inbound = Inbound::read(reader);
        let quota = Quota::read(reader);
        let notices = Notices::read(reader);
        let trace = Trace::read(reader);
        let limits = Limits::read(reader);
        let login = Login::read(reader);
        let oauth = OAuth::read(reader);
        let ldap = reader.each(&LDAP, Ldap::read);
        let directory = Directory::read(reader);
        let store = Store::read(reader);
        let embedded = Embedded::read(reader);
        let cassandra = Cassandra::read(reader);
        let admin = Admin::read(reader);
        let web = Web::read(reader);
        let log = Log::read(reader);
        let shutdown = Shutdown::read(reader);
        Some(Self {
            identity: identity?,
            listeners: listeners?,
            tls: tls?,
            acme: acme?,
            smtp: smtp?,
            outbound: outbound?,
            smarthost: smarthost?,
            routes: routes?,
            dns: dns?,
            pop3: pop3?,
            imap: imap?,
            retention: retention?,
            inbound: inbound?,
            quota: quota?,
            notices: notices?,
            trace: trace?,
            limits: limits?,
            login: login?,
            oauth: oauth?,
            ldap: ldap?,
            directory: directory?,
            store: store?,
            embedded: embedded?,
            cassandra: cassandra?,
            admin: admin?,
            web: web?,
            log: log?,
            shutdown: shutdown?,
        })
    }
}

table! {
    /// The name of the server, and its folder for data.
    Identity at "" {
        hostname: Option<Domain>,
        default_domain: Option<Domain>,
        postmaster: Option<Address>,
        data_dir: PathBuf,
        run_dir: Option<PathBuf>,
        drop_dir: Option<PathBuf>,
    }
}

/// One `[[listener]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// Its name in logs and for sockets from systemd.
    pub name: String,
    /// Its purpose.
    pub role: Role,
    /// The addresses where it listens.
    pub addresses: Vec<SocketAddr>,
    /// A Unix socket on which it listens as well.
    pub socket: Option<PathBuf>,
    /// The mode of that socket.
    pub socket_mode: FileMode,
    /// Whether it may accept other machines although it has no logins; for LMTP only.
    pub beyond_loopback: bool,
    /// Networks whose connections begin with a PROXY header.
    pub proxy_protocol_from: Vec<String>,
    /// Maximum number of open connections.
    pub max_connections: u32,
    /// Maximum number of new connections per minute.
    pub max_connections_per_minute: u32,
    /// What happens to lines without CRLF; none for the default of the role.
    pub bare_newline: Option<BareNewline>,
    /// Whether STARTTLS or STLS is offered, if there is a certificate.
    pub starttls: bool,
    /// The authorities of which each client needs a certificate.
    pub client_ca: Option<PathBuf>,
    /// The revocation lists of the authorities in `client_ca`.
    pub client_crl: Option<PathBuf>,
}

impl Listener {
    fn read(reader: &mut EntryReader<'_, '_>) -> Option<Self> {
        let name = reader.value("name", None);
        let role = reader.value("role", None);
        let addresses = reader.value("addresses", None);
        let socket = reader.value("socket", Some(None));
        let socket_mode = reader.value("socket_mode", Some(FileMode(0o660)));
        let beyond_loopback = reader.value("beyond_loopback", Some(false));
        let proxies = reader.value("proxy_protocol_from", Some(Vec::new()));
        let max_connections = reader.value("max_connections", Some(5000));
        let per_minute = reader.value("max_connections_per_minute", Some(60_000));
        let bare_newline = reader.value("bare_newline", Some(None));
        let starttls = reader.value("starttls", Some(true));
        let client_ca = reader.value("client_ca", Some(None));
        let client_crl = reader.value("client_crl", Some(None));
        Some(Self {
            name: name?,
            role: role?,
            addresses: addresses?,
            socket: socket?,
            socket_mode: socket_mode?,
            beyond_loopback: beyond_loopback?,
            proxy_protocol_from: proxies?,
            max_connections: max_connections?,
            max_connections_per_minute: per_minute?,
            bare_newline: bare_newline?,
            starttls: starttls?,
            client_ca: client_ca?,
            client_crl: client_crl?,
        })
    }
}

table! {
    /// `[tls]`.
    Tls at "tls." {
        certificate: Option<PathBuf>,
        key: Option<PathBuf>,
        additional_certificates: FilePairs,
        ca_certificates: Option<PathBuf>,
        handshake_timeout: Interval [Interval::seconds(1), Interval::minutes(10)],
    }
}

table! {
    /// Certificates that the server orders itself.
    Acme at "tls.acme." {
        accept_terms: bool,
        directory: String,
        names: Vec<Domain>,
    }
}

table! {
    /// `[smtp]`.
    Smtp at "smtp." {
        login_on_mx: bool,
        // RFC 5321 4.5.3.1.7: at least 64 KiB.
        max_message_size: ByteSize [ByteSize::kib(64), ByteSize::gib(4)],
        // RFC 5321 4.5.3.1.8: at least 100.
        max_recipients: u32 [100, 100_000],
        max_errors: u32 [1, 10_000],
        // RFC 5321 6.3: at least 100; some sites have less on purpose.
        max_hops: u32 [30, 1000],
        idle_timeout: Interval [Interval::seconds(30), Interval::minutes(60)],
        stall_timeout: Interval [Interval::minutes(1), Interval::minutes(24 * 60)],
    }
}

table! {
    /// `[outbound]`.
    Outbound at "outbound." {
        mode: OutboundMode,
        // Bodies that no owner needs any more are removed after nine days.
        lifetime: Interval [Interval::minutes(1), Interval::minutes(7 * 24 * 60)],
        delay_notice: Interval [Interval::seconds(0), Interval::minutes(7 * 24 * 60)],
        connections: u32 [1, 10_000],
        per_provider: u32 [1, 1000],
        smtp_timeout: Interval [Interval::seconds(1), Interval::minutes(10)],
        take_over_after: Interval [Interval::minutes(2), Interval::minutes(7 * 24 * 60)],
        mta_sts: bool,
        dane: Dane,
        tls_reports: bool,
        source_addresses: Vec<IpAddr>,
        allowed_networks: Vec<String>,
    }
}

table! {
    /// `[outbound.smarthost]`.
    Smarthost at "outbound.smarthost." {
        host: Option<String>,
        user: Option<String>,
        password_file: Option<PathBuf>,
        token_file: Option<PathBuf>,
        tls: SmarthostTls,
        client_certificate: Option<PathBuf>,
        client_key: Option<PathBuf>,
        dkim: bool,
    }
}

/// One `[[outbound.route]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The domains; `.example.net` means all below it.
    pub domains: Vec<String>,
    /// The smarthost for these domains.
    pub server: Smarthost,
}

impl Route {
    fn read(reader: &mut EntryReader<'_, '_>) -> Option<Self> {
        let domains = reader.value("domains", None);
        let host = reader.value("host", None);
        let user = reader.value("user", Some(None));
        let password_file = reader.value("password_file", Some(None));
        let token_file = reader.value("token_file", Some(None));
        let tls = reader.value("tls", Some(SmarthostTls::Required));
        let client_certificate = reader.value("client_certificate", Some(None));
        let client_key = reader.value("client_key", Some(None));
        let dkim = reader.value("dkim", Some(true));
        Some(Self {
            domains: domains?,
            server: Smarthost {
                host: host?,
                user: user?,
                password_file: password_file?,
                token_file: token_file?,
                tls: tls?,
                client_certificate: client_certificate?,
                client_key: client_key?,
                dkim: dkim?,
            },
        })
    }
}

table! {
    /// `[dns]`.
    Dns at "dns." {
        name_servers: Vec<SocketAddr>,
    }
}

table! {
    /// `[pop3]`.
    Pop3 at "pop3." {
        idle_timeout: Interval [Interval::seconds(30), Interval::minutes(24 * 60)],
        clear_text_login: bool,
        exclusive: bool,
        max_errors: u32 [1, 10_000],
        login_delay: Interval [Interval::seconds(0), Interval::minutes(24 * 60)],
        language: Language,
        implementation: String,
    }
}

table! {
    /// `[imap]`.
    Imap at "imap." {
        enabled: bool,
        clear_text_login: bool,
        per_source: u32 [1, 1_000_000],
        sessions_per_account: u32 [1, 1_000_000],
        cache_size: ByteSize [ByteSize::mib(1), ByteSize::gib(1024)],
    }
}

table! {
    /// `[retention]`.
    Retention at "retention." {
        mode: RetentionMode,
        shortest_days: u32 [1, 36_500],
        days: Option<u32>,
        messages: Option<u32>,
        size: Option<ByteSize>,
        every: Interval [Interval::minutes(1), Interval::minutes(7 * 24 * 60)],
        accounts_per_second: u32 [1, 100_000],
    }
}

table! {
    /// `[inbound]`.
    Inbound at "inbound." {
        mode: InboundMode,
        block_lists: Vec<Domain>,
        rspamd: Option<HttpUrl>,
    }
}

table! {
    /// `[quota]`.
    Quota at "quota." {
        size: Option<ByteSize>,
        messages: Option<u32>,
        refused_for_good_after: Option<u32>,
        noted_every: Interval [Interval::seconds(1), Interval::minutes(60)],
    }
}

table! {
    /// `[notices]`.
    Notices at "notices." {
        to: Vec<Address>,
        quota_warning: bool,
    }
}

table! {
    /// `[trace]`.
    Trace at "trace." {
        keep_days: Option<u32>,
        size: ByteSize [ByteSize::mib(1), ByteSize::gib(1024)],
    }
}

table! {
    /// `[limits]`.
    Limits at "limits." {
        connections: u32 [1, 1_000_000],
        octets_in_flight: ByteSize [ByteSize::mib(1), ByteSize::gib(1024)],
        // A slow but honest client may need up to 30 seconds for a byte.
        patience_under_load: Interval [Interval::seconds(30), Interval::minutes(60)],
        ipv4_prefix: u32 [8, 32],
        ipv6_prefix: u32 [16, 128],
        per_source: u32 [1, 1_000_000],
        per_source_and_minute: u32 [1, 1_000_000],
        messages_per_source_and_minute: u32 [1, 1_000_000],
        recipients_per_source_and_minute: u32 [1, 100_000_000],
        messages_per_account_and_hour: u32 [1, 10_000_000],
        recipients_per_account_and_hour: u32 [1, 1_000_000_000],
        remote_recipients_per_account_and_day: u32 [1, 1_000_000_000],
        forwards_per_source_and_day: u32 [1, 1_000_000_000],
        sessions_per_account: u32 [1, 1_000_000],
        remembered: u32 [100, 100_000_000],
        exempt: Vec<String>,
        write_timeout: Interval [Interval::seconds(1), Interval::minutes(60)],
    }
}

table! {
    /// `[login]`.
    Login at "login." {
        memory: ByteSize [ByteSize::kib(8), ByteSize::gib(4)],
        iterations: u32 [1, 1000],
        parallelism: u32 [1, 64],
        workers: u32 [1, 256],
        queue: u32 [1, 100_000],
        min_password_length: Option<u32> [None, Some(64)],
        failure_delay: Interval [Interval::seconds(0), Interval::seconds(30)],
        longest_delay: Interval [Interval::seconds(0), Interval::seconds(30)],
        guesses_per_source_and_hour: u32 [1, 1_000_000],
        guesses_per_account_and_hour: u32 [1, 1_000_000],
        remembered_for: Interval [Interval::minutes(1), Interval::minutes(366 * 24 * 60)],
        remembered: u32 [1, 100_000_000],
        scram: bool,
        announce_scram: bool,
        scram_plus: bool,
        // RFC 7677 4: at least 4096.
        scram_iterations: u32 [4096, 10_000_000],
        salt_secret_file: Option<PathBuf>,
    }
}

table! {
    /// `[login.oauth]`.
    OAuth at "login.oauth." {
        jwks_file: Option<PathBuf>,
        issuer: Option<String>,
        audience: Option<String>,
        account_claim: String,
        scope: String,
        leeway: Interval [Interval::seconds(0), Interval::minutes(60)],
    }
}

table! {
    /// `[directory]`.
    Directory at "directory." {
        local_part_case: LocalPartCase,
        tag_separator: Option<char>,
    }
}

table! {
    /// `[store]`.
    Store at "store." {
        kind: StoreKind,
        secret_file: Option<PathBuf>,
        mail_key_file: Option<PathBuf>,
    }
}

table! {
    /// `[store.embedded]`.
    Embedded at "store.embedded." {
        segment_size: ByteSize [ByteSize::mib(1), ByteSize::gib(16)],
        low_water: ByteSize [ByteSize::mib(2), ByteSize::gib(1024 * 1024)],
        codec: Codec,
        listing_cache: ByteSize [ByteSize::mib(1), ByteSize::gib(1024)],
    }
}

table! {
    /// `[store.cassandra]`.
    Cassandra at "store.cassandra." {
        contact_points: Vec<String>,
        local_datacenter: String,
        keyspace: String,
        replication: Replicas,
        user: Option<String>,
        password_file: Option<PathBuf>,
        ca_certificate: Option<PathBuf>,
        certificate: Option<PathBuf>,
        key: Option<PathBuf>,
        allow_periodic_commit_log: bool,
        requests_in_flight: u32 [8, 16_384],
    }
}

table! {
    /// `[admin]`.
    Admin at "admin." {
        metrics_listen: Option<SocketAddr>,
        listen: Vec<SocketAddr>,
        listen_in_clear: Vec<SocketAddr>,
        tls_in_front: bool,
        max_connections: u32 [1, 10_000],
        health_without_login: bool,
        audit_days: u32 [1, 3650],
        second_factor: SecondFactorMode,
    }
}

table! {
    /// The public web port.
    Web at "web." {
        listen: Vec<SocketAddr>,
        listen_in_clear: Vec<SocketAddr>,
        tls_in_front: bool,
        trusted_proxies: Vec<String>,
        max_connections: u32 [1, 100_000],
    }
}

table! {
    /// `[log]`.
    Log at "log." {
        format: LogFormat,
        level: String,
    }
}

table! {
    /// `[shutdown]`.
    Shutdown at "shutdown." {
        deadline: Interval [Interval::seconds(0), Interval::minutes(60)],
    }
}
