//! `/v1/queue`: the mail that waits for other servers.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, EntryId};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Endpoint, List};

pub const SHOW: Endpoint<(), (), Json<QueueInfo>> = Endpoint::get("/v1/queue", Scope::QueueRead)
    .summary("Shows how much mail waits on all nodes, for which servers, and why.");

pub const LIST_ENTRIES: Endpoint<(), Query<QueueQuery>, Json<QueuePage>> =
    Endpoint::get("/v1/queue/entries", Scope::QueueRead)
        .summary(
            "Lists the entries of this node. Each has the recipients of a message in one domain.",
        )
        .checked_by_handler();

pub const SHOW_ENTRY: Endpoint<EntryId, (), Json<QueueEntryInfo>> =
    Endpoint::get("/v1/queue/entries/{id}", Scope::QueueRead)
        .summary("Shows an entry of the queue with its attempts.")
        .checked_by_handler();

pub const CHANGE: Endpoint<(), Json<QueueChangeRequest>, Json<QueueChangeResult>> =
    Endpoint::post("/v1/queue/actions", Scope::QueueWrite)
        .summary("Holds, releases, retries or cancels entries of the queue.")
        .audited("changed entries of the queue")
        .checked_by_handler();

pub const CHANGE_PROVIDER: Endpoint<String, Json<ProviderChange>, Json<ProviderInfo>> =
    Endpoint::post("/v1/queue/providers/{name}", Scope::QueueWrite)
        .summary("Pauses the mail to a provider, or resumes it.")
        .audited("changed the sending to {1}");

pub const LIST_SENDERS: Endpoint<(), (), List<HeldSenderInfo>> =
    Endpoint::get("/v1/queue/senders", Scope::QueueRead)
        .summary("Lists the accounts that may not send, since other servers rejected their mail.")
        .checked_by_handler();

pub const RELEASE_SENDER: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/queue/senders/{address}", Scope::QueueWrite)
        .summary("Lets an account send again. What is held of its mail stays held.")
        .audited("let {0} send again")
        .domain_in_path();

pub const LIST_SUPPRESSED: Endpoint<(), (), List<SuppressedInfo>> =
    Endpoint::get("/v1/queue/suppressed", Scope::QueueRead)
        .summary("Lists addresses at other servers that do not exist. Users cannot write to them.");

pub const END_SUPPRESSION: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/queue/suppressed/{address}", Scope::QueueWrite)
        .summary("Lets users write to an address at another server again.")
        .audited("let users write to {1} again");

/// The queue by destination.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Queue)]
pub struct QueueInfo {
    /// When it was counted, in seconds since 1970.
    pub counted_at: u64,
    /// The destinations with most entries.
    pub destinations: Vec<DestinationInfo>,
    /// The entries of all others.
    pub others: WaitingInfo,
    /// Entries that are held.
    pub held: WaitingInfo,
    /// Nodes whose mail is not included, since they have not reported lately what waits there.
    pub missing_nodes: usize,
}

/// Entries by the age of their messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = QueueWaiting)]
pub struct WaitingInfo {
    /// Less than an hour.
    pub hour: u64,
    /// Less than four hours.
    pub four_hours: u64,
    /// Less than a day.
    pub day: u64,
    pub older: u64,
}

impl QueueInfo {
    /// The entries by age, with those that are held.
    pub fn all_waiting(&self) -> impl Iterator<Item = &WaitingInfo> {
        let named = self.destinations.iter().map(|one| &one.waiting);
        named.chain([&self.others, &self.held])
    }

    /// The number of all entries.
    pub fn total(&self) -> u64 {
        self.all_waiting().map(WaitingInfo::total).sum()
    }
}

impl WaitingInfo {
    /// Their number.
    pub fn total(&self) -> u64 {
        [self.hour, self.four_hours, self.day, self.older]
            .iter()
            .sum()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        [self.hour, self.four_hours, self.day, self.older] == [0; 4]
    }
}

/// The entries for the servers of one provider.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueueDestination)]
pub struct DestinationInfo {
    /// The provider, or the domain if its servers are not known.
    pub to: String,
    pub waiting: WaitingInfo,
    pub state: DestinationWord,
    /// Connections to it.
    pub connections: usize,
    /// When it is tried next, in seconds since 1970; omitted while mail is sent, and if an
    /// administrator has paused it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_at: Option<u64>,
    /// Its last reply, if it has not accepted mail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// What happens to the entries for a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = QueueDestinationState)]
pub enum DestinationWord {
    /// They are being sent.
    Sending,
    /// The provider wants no mail for a while, or an administrator has paused it.
    Paused,
    /// They wait for the next attempt.
    Waiting,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = QueueProviderChange)]
pub struct ProviderChange {
    pub paused: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueueProvider)]
pub struct ProviderInfo {
    /// Its name. The path may have that of a domain whose mail it gets.
    pub name: String,
    pub paused: bool,
}

/// An account that may not send.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = HeldSender)]
pub struct HeldSenderInfo {
    pub address: String,
    /// In seconds since 1970.
    pub since: u64,
    pub reason: String,
}

/// An address at another server that does not exist.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = SuppressedRecipient)]
pub struct SuppressedInfo {
    pub address: String,
    /// When its server is asked again, in seconds since 1970.
    pub until: u64,
    /// The last reply of its server.
    pub reply: String,
}

/// An entry must match all given filters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams, ToSchema)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
#[schema(as = QueueFilter)]
pub struct QueueQuery {
    /// A recipient, or the domain of one.
    pub to: Option<String>,
    /// A destination, as `/v1/queue` names it.
    pub provider: Option<String>,
    /// The sender or their domain, or the account that has logged in to send.
    pub from: Option<String>,
    /// The time since the message was accepted, in seconds, at least.
    pub older_than: Option<u64>,
    /// Only entries that are held.
    pub held: Option<bool>,
    /// The ID of the message.
    pub message: Option<String>,
    /// The value of `next` from the previous page.
    pub after: Option<String>,
    pub limit: Option<usize>,
}

/// A page of entries.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueuePage)]
pub struct QueuePage {
    /// Those that are tried next come first.
    pub entries: Vec<QueueEntryInfo>,
    /// The value of `after` for the next page; omitted on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// The recipients of a message in one domain.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueueEntry)]
pub struct QueueEntryInfo {
    pub id: String,
    /// The ID of the message.
    pub message: String,
    /// Empty for delivery reports (`<>`).
    pub from: String,
    /// The address here that forwards the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forwarded_by: Option<String>,
    /// The sender for whom `from` stands, if that is an SRS address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_sender: Option<String>,
    pub recipients: Vec<QueuedRecipientInfo>,
    pub size: u64,
    /// In seconds since 1970.
    pub accepted_at: u64,
    pub state: EntryWord,
    /// The next attempt, in seconds since 1970; omitted if the entry is not sent now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_at: Option<u64>,
    /// What it waits for besides that time, such as a greeting or the end of a pause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// When it fails if it was not sent until then, in seconds since 1970.
    pub expires_at: u64,
    /// The number of attempts.
    pub attempts: u32,
    /// The first attempt and the last ones.
    pub history: Vec<AttemptInfo>,
}

/// Whether an entry is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = QueueEntryState)]
pub enum EntryWord {
    /// It is, at the time of its next attempt.
    Waiting,
    /// It waits until it is released.
    Held,
    /// It was given up, and is removed soon.
    Cancelled,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueuedRecipient)]
pub struct QueuedRecipientInfo {
    pub address: String,
    pub state: RecipientWord,
    /// The last reply about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply: Option<String>,
}

/// The result for a recipient so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = QueuedRecipientState)]
pub enum RecipientWord {
    /// It waits for the next attempt.
    Waiting,
    /// Its server has the message.
    Sent,
    /// It has failed, and the sender was told.
    Failed,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueueAttempt)]
pub struct AttemptInfo {
    /// In seconds since 1970.
    pub at: u64,
    /// The server with its address; omitted if none was asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    pub reply: String,
}

/// What to do, and with which entries: either `ids` or `matching`.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = QueueChange)]
pub struct QueueChangeRequest {
    pub action: ActionWord,
    /// The entries, at most 1000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ids: Option<Vec<String>>,
    /// Those that match; at most `limit` (1000) of them, and `next` of the result has the rest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub matching: Option<QueueQuery>,
    /// Whether the senders of cancelled mail get a report. Omitted: yes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = QueueAction)]
pub enum ActionWord {
    /// Hold entries back until they are released. They still expire.
    Hold,
    /// Send entries that are held.
    Release,
    /// Send entries now that would be tried again later.
    Retry,
    /// Give entries up.
    Cancel,
}

/// What was changed.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QueueChanged)]
pub struct QueueChangeResult {
    /// The number of entries that were changed.
    pub changed: usize,
    /// The number of those whose state did not allow it, such as a retry of one that is held.
    pub unchanged: usize,
    /// The IDs that are not in the queue.
    pub missing: Vec<String>,
    /// The value of `after` for the rest of what matches; omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}
