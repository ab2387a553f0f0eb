//! Decides about mail: who may log in, who receives a message, and what administrators may change.
//!
//! [`Services`] composes everything, and [`BackgroundTasks`] run next to the sessions. Two handlers
//! answer the questions of the protocol sessions: [`SmtpHandler`] and [`Pop3Handler`]. That of IMAP
//! is in `cassmail-imap-service`, and reaches mail through [`MailboxAccess`].
//!
//! | question | file |
//! |---|---|
//! | who may send to other servers, and as whom? | `smtp/remote.rs`, `smtp/sender_rules.rs` |
//! | who sends without a login? | `relays/`, `smtp/without_login.rs` |
//! | where are forwards and their bounces accepted? | `smtp/forwards.rs` |
//! | which mail is marked, greylisted or refused? | `inbound/decision.rs` |
//! | who gets a vacation reply? | `smtp/vacation.rs`, `inbound/vacation_reply.rs` |
//! | where do notices to administrators go? | `notices.rs` |
//! | what becomes of mail from `sendmail`? | `pickup/` |
//! | where is mail removed? | `mailbox/listing.rs` |
//! | which messages does POP3 leave out? | `mailbox/unreadable.rs` |
//! | who gets a surrogate? | `surrogate.rs` |
//! | where does a session log in? | `login/session_login.rs` |
//! | which password hashes are accepted? | `login/password/schemes.rs`, `login/upgrades.rs` |
//! | when is LDAP asked? | `login/by_ldap.rs`, `login/ldap/cache.rs` |
//! | what ends a session whose login was revoked? | `login/open_logins.rs` |
//! | how full may a mailbox be? | `policy/quota/` |
//! | what removes old mail? | `policy/retention/` |
//! | what is kept of removed mail? | `policy/trash.rs`, `administration/mail/trash.rs` |
//! | where is an event counted, logged and traced? | `events.rs`, `trace_recorder.rs` |
//! | what changes domains, accounts and aliases? | `administration/` |
//! | what happens in a rename? | `administration/domains/renaming.rs` |
//! | how does `alias import --check` know the result? | `administration/dry_run.rs` |
//! | who is an administrator? | `administration/administrators/admin_login.rs` |
//! | who may open the users' page, and forward? | `user_page/` |
//! | what is imported or restored? | `import/` |
//! | what if only an old server knows a password? | `old_server/` |
//!
//! Not here, on purpose: the lookup of addresses (`cassmail-directory`), mail to other servers
//! after its 250 (`cassmail-outbound`), sockets, storage engines, file formats. Time comes from a
//! `Clock`, bodies stream to and from a `Store`, and nothing here keeps a large message in memory.
//!
//! Read first: [`SmtpHandler`] for what is done before a 250, [`Pop3Handler`] for QUIT.

mod activity;
pub mod administration;
mod background_tasks;
mod downtime;
mod events;
mod import;
mod inbound;
mod login;
mod mailbox;
mod notices;
mod old_server;
mod pickup;
mod policy;
mod pop3;
mod readable_size;
mod received_header;
mod relays;
mod services;
mod smtp;
mod submission;
mod surrogate;
mod trace_recorder;
mod trial_read;
mod user_page;

pub use administration::{Administration, AdministrationError};
pub use background_tasks::BackgroundTasks;
pub use downtime::Downtime;
pub use events::Events;
pub use import::{
    BackupMessage, FolderListPlan, ImportOrder, ImportPlan, ImportReport, ImportSink, ImportState,
    ImportWriter, Importer, OldFolder, OldFolderList, OldMailbox, OldMessage, Opening,
    PlannedFolder, RestoreOutcome, RestoreRequest, ReusedIds, ServerDigests, ServerImport,
    TrashRestore, TrashRestoreReport, Vanished, Verification, may_be_counter, server_source,
    unique_ids,
};
pub use inbound::{
    COUNTED_DAYS, FilterAnswer, InboundMode, InboundOptions, RspamdOptions, VacationReply,
};
pub use login::last_logins::LastLogins;
pub use login::ldap::{
    LdapAnswer, LdapError, LdapFuture, LdapLockout, LdapOptions, LdapQuery, LdapResult, LdapServer,
    LdapUser, LdapUserState, OTHER_ENTRY, WRONG_PASSWORD,
};
pub use login::oauth::{JwksError, OAuthOptions, OAuthTokens};
pub use login::password::{
    HashError, PasswordError, PasswordOptions, Passwords, ScramOptions, imported_scheme,
    james_hash, marked_password, usual_spelling,
};
pub use login::salt::SaltSecret;
pub use login::throttle::ThrottleOptions;
pub use login::{
    LoggedIn, LoginFailure, LoginOptions, Logins, NameLookup, SessionLogin, login_services,
};
pub use mailbox::{
    MailboxAccess, MailboxSession, MailboxUnavailable, OwnerQuota, OwnerRemoval, UnreadableReport,
};
pub use notices::{NoticeMailer, NoticeRoute, NoticeRoutes};
pub use old_server::{
    FetchHandler, FetchedMail, OldMailboxes, OldServerError, OldServerSession, OldServers,
};
pub use pickup::{Pickup, PickupOptions};
pub use policy::quota::{
    FullForLong, Fullness, QuotaLimits, QuotaOptions, QuotaUsage, Quotas, RecountMode,
    RecountReport, Reservation, recount,
};
pub use policy::rate_limits::RateOptions;
pub use policy::retention::{
    ClockCheck, ClockDoubt, Days, DueMessages, PassProgress, PassReport, ProposedRule,
    RetentionLimits, RetentionMode, RetentionOptions, RetentionRule, RetentionWorker, Today,
    TrustedClock,
};
pub use policy::session_count::SessionGuard;
pub use policy::trash::MAX_TRASH_DAYS;
pub use pop3::{MaildropLock, Pop3Handler, Pop3Options, Pop3Service};
pub use relays::{LocalUser, Proxies, RelayClient, RelayClientError, RelayNetwork};
pub use services::{ServiceOptions, Services};
pub use smtp::{HeaderEnd, Letter, SmtpHandler, SmtpOptions, SmtpService};
pub use submission::HeaderCompletion;
pub use trace_recorder::{TraceRecorder, TraceRecorderOptions};
pub use user_page::{
    FilteredMail, MAX_CODES_PER_DAY, PendingForward, UserPageError, UserPageService, UserSession,
    WebClient,
};

/// Recognizes an imported message.
pub use cassmail_formats::MessageDigest;
/// The address of an old server, and sessions there.
pub use cassmail_pop3::client::ServerUrl;
/// The network of a peer.
pub use cassmail_wire::Source;
