//! `/v1/status`, `/v1/attention`: whether mail flows, and what needs an administrator.

use axum::Json;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cluster::DiskInfo;
use super::encryption::NewMailInfo;
use super::jobs::JobRun;
use super::trash::TrashSize;
use super::{Endpoint, List, Verb};

pub const SHOW: Endpoint<(), (), Json<StatusInfo>> =
    Endpoint::get("/v1/status", Scope::ServiceRead)
        .summary("Shows whether mail flows, and figures about the server.");

pub const LIST_ATTENTION: Endpoint<(), (), List<AttentionItem>> =
    Endpoint::for_every_login(Verb::Get, "/v1/attention").summary(
        "Lists what needs an administrator, the worst first, as far as the login may see.",
    );

/// The state of the server. Times are in seconds since 1970.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Status)]
pub struct StatusInfo {
    /// "Mail is flowing.", the worst that is true, or that no mail was seen.
    pub sentence: String,
    /// How bad that is; null if nothing is known to be wrong.
    pub urgency: Option<Urgency>,
    #[serde(default)]
    #[schema(value_type = MailFlow)]
    pub flow: Option<MailFlow>,
    /// The hostname of this node.
    pub name: String,
    pub version: String,
    /// Whether `imap.enabled` is set on this node.
    #[serde(default)]
    pub serves_imap: bool,
    /// Null if the server is not running.
    pub started_at: Option<u64>,
    /// Null until a large server has counted its accounts after a start.
    pub counts: Option<ServerCounts>,
    /// Free bytes on the disk of the data folder; null if the mail is not stored there.
    pub free_disk_bytes: Option<u64>,
    /// For how long removed messages are kept; absent if the trash was never on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trash_days: Option<u16>,
    /// If `trash_days` is 0: the number of domains that still keep removed mail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domains_with_trash: Option<u64>,
    /// Whether new mail is encrypted; null if the store cannot be read.
    #[serde(default)]
    pub encryption: Option<NewMailInfo>,
    /// Bytes that the keyspace takes on all Cassandra nodes that have answered, with all replicas;
    /// null on one machine.
    #[serde(default)]
    pub keyspace_bytes: Option<u64>,
    /// The fullest disk of a Cassandra node; null on one machine.
    #[serde(default)]
    pub fullest_disk: Option<DiskInfo>,
    /// Milliseconds that a write waits for the other data centers; null if it does not.
    #[serde(default)]
    pub link_wait_ms: Option<u64>,
    /// Queue entries of all nodes; null without a queue, or if it cannot be read.
    pub queued: Option<u64>,
    /// Settings that the last reload has found changed, and that need a restart.
    pub needs_restart: Vec<String>,
    /// The last check or scrub of the store.
    pub last_check: Option<JobRun>,
    pub last_backup: Option<JobRun>,
}

/// What has happened to the mail of the last 24 hours on the nodes, since their start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MailFlow {
    pub receiving: FlowInfo,
    pub sending: FlowInfo,
    pub fetching: FlowInfo,
}

/// The mail in one direction.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
pub struct FlowInfo {
    pub state: FlowState,
    /// The last reply or error, if it is failing.
    pub reason: Option<String>,
}

/// Whether mail passes.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum FlowState {
    // The numbers order the states, since serde needs the case for other words last.
    Working = 1,
    /// Nearly all recent mail has failed on a node.
    Failing = 2,
    /// Too little mail was seen.
    #[default]
    #[serde(other)]
    Unknown = 0,
}

/// What the server holds. A large one is counted in the background.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServerCounts {
    /// When the oldest of these figures was counted, in seconds since 1970.
    pub counted_at: u64,
    pub domains: u64,
    pub accounts: u64,
    /// Messages in mailboxes; null on Cassandra, which would have to list every mailbox.
    pub messages: Option<u64>,
    /// The size of these messages.
    pub bytes: Option<u64>,
    /// What is in the trash; absent if that was never on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trash: Option<TrashSize>,
}

/// Something that needs an administrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AttentionItem {
    pub kind: AttentionKind,
    pub urgency: Urgency,
    /// What is wrong, without the names.
    pub sentence: String,
    /// Up to three of those that it is about; the kind says what they are.
    pub names: Vec<String>,
    /// How many it is about, including those in `names`.
    pub total: u64,
    /// The cause, or what to do outside of cassmail, such as on the machines of Cassandra.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// False if only the users of single accounts are affected, as by a full mailbox. Such an item
    /// causes no notice. Absent before 0.6.0.
    #[serde(default)]
    #[schema(value_type = bool, required = true)]
    pub affects_server: Option<bool>,
    /// All that it is about, if that differs from `names`. A new subject causes a notice.
    #[serde(skip)]
    pub(crate) subjects: Option<Vec<String>>,
}

impl AttentionItem {
    /// Whether it is a problem of the server, and not of single users. A hoster always has some of
    /// the latter.
    pub fn is_of_server(&self) -> bool {
        self.affects_server
            .unwrap_or(!ACCOUNT_KINDS_BEFORE_0_6.contains(&self.kind))
    }
}

/// The kinds that affect only single users, for servers that do not say so in each item.
const ACCOUNT_KINDS_BEFORE_0_6: [AttentionKind; 6] = [
    AttentionKind::HeldSenders,
    AttentionKind::FullMailboxes,
    AttentionKind::BlockedAccounts,
    AttentionKind::FailingLogin,
    AttentionKind::AwaitedImports,
    AttentionKind::MissingScramKeys,
];

/// How soon an administrator is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Urgency {
    /// Something is broken now.
    Now,
    /// Something will break, or works less well.
    Soon,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// What is wrong; the worst first. Later versions may have more kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AttentionKind {
    StorageAway,
    StorageFull,
    /// A key for stored mail is missing, or there are keys and none is current.
    MailKeys,
    /// No other server can be reached.
    OutboundUnreachable,
    /// `outbound.mode` is `hold`.
    OutboundHeld,
    ReceivingFails,
    FetchingFails,
    SendingFails,
    StorageDegraded,
    /// Names: Cassandra nodes that are dead, or fail their requests.
    FailingCassandraNodes,
    /// Replicas may lack data, or the roles have too few. Names: data centers.
    IncompleteReplicas,
    /// Mail will soon be deferred. Names: Cassandra nodes; none on one machine.
    FillingDisks,
    /// Cassandra was not repaired in time.
    OverdueRepair,
    /// Names: Cassandra tables with an option that endangers mail.
    UnsafeTables,
    /// Names: nodes of cassmail and of Cassandra.
    WrongClocks,
    /// Names: nodes.
    SilentNodes,
    /// Fifty refusals in a row for existing addresses. Names: nodes.
    RefusedMail,
    /// Names: accounts that may not send.
    HeldSenders,
    /// Mail has waited for four hours. Names: destinations.
    DelayedMail,
    /// Queue entries are held. Names, for administrators of single domains: destinations.
    HeldMail,
    /// Names: accounts.
    FullMailboxes,
    /// Names: accounts.
    BlockedAccounts,
    /// The address of an account has gone to another LDAP entry.
    FailingLogin,
    /// Names: hosts that need a new certificate, and get none from the authority.
    FailedOrders,
    /// Names: the first host name of each certificate.
    ExpiringCertificates,
    /// Names: the first host name of each certificate.
    SelfSignedCertificates,
    /// POP3 leaves out messages that are damaged or lack their key. Names: accounts.
    UnreadableMail,
    /// The last check or scrub has found errors.
    StoreErrors,
    /// No node has run for so long that waiting mail may have expired.
    ExpiredMail,
    /// Incoming mail is not checked as configured.
    InboundChecks,
    /// A port for HTTP or the drop folder does not work.
    FailingPart,
    /// The condition of an alert for Prometheus holds that has no other kind. Names: the alert.
    Alert,
    /// Names: jobs.
    FailedJobs,
    /// A series of backups has got no new one for eight days. Names: folders.
    OverdueBackups,
    /// Records are missing or different. Names: domains.
    DnsRecords,
    /// Names: nodes.
    DrainedNodes,
    /// Names: domains.
    NoPostmaster,
    /// Names: accounts.
    AwaitedImports,
    /// SCRAM is announced, and accounts have no keys for it. Names: accounts.
    MissingScramKeys,
    /// A second factor is required, and not set up. Names: administrators.
    MissingSecondFactors,
    /// Names: settings.
    NeedsRestart,
    /// Names: addresses that should get notices, and do not.
    UndeliverableNotices,
    /// Something could not be checked, so this list may be incomplete.
    NotChecked,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}
