//! Sends the mail in the queue to other servers: schedules, routes, delivers, defers and bounces.
//!
//! # From the 250 to the result
//!
//! 1. **Enqueue** (`enqueue/`). While the SMTP service receives a message, [`queue_parts`] groups
//!    its remote recipients into queue entries, and [`MailSigner::sign`] adds DKIM. The service
//!    commits message and entries, calls [`Outbound::accepted`], and answers 250.
//! 2. **Schedule** (`queue/`). `Outbound::accepted` gives new entries to the scheduler;
//!    `Outbound::read_queue` loads those that become due later. `Scheduler::next` chooses entries
//!    and a connection, and `Outbound::dispatch` hands them to an idle connection or to a task.
//! 3. **Route** (`route/`). The task, `Outbound::open` in `deliver/tasks.rs`, reads the entries.
//!    `Router::find` returns the MX hosts or the smarthost, each with its `TlsRule`. Mail for a
//!    domain that is now served here goes to `deliver/loopback.rs` instead.
//! 4. **Deliver** (`deliver/`). `OutboundHandler::connect_next` requests a connection, and the
//!    [`OutboundHandler`] gives the SMTP client session its envelope and text. `Refusal::judge`
//!    says what a refusal means, and `OpenAttempt::next_host` chooses the next MX.
//! 5. **Decide** (`deliver/`). `Outbound::finish_attempt` does steps 5 to 7.
//!    `AttemptOutcome::new` says for each recipient whether it is sent, deferred or bounced.
//! 6. **Bounce** (`dsn/`). `Outbound::bounce_failed` handles what was rejected or has expired.
//!    `Outbound::send_dsn` stores the DSN for the sender, also one about a delay or a success.
//! 7. **Record or defer** (`deliver/`, `queue/`). `Outbound::record_outcome` writes the results. A
//!    deferred entry returns to step 2 at the time that `RetryRule::next` gives. Mail for paused or
//!    dead servers is deferred without an attempt, by `Outbound::run_deferrals`.
//!
//! # What keeps the promise of the 250
//!
//! A message is in the store's queue from its acceptance on. So all that is in memory here can be
//! lost: the queue is read again.
//!
//! 1. An entry is with at most one connection at a time (`Scheduler`).
//! 2. The final dot needs a permission, which a process that may have been replaced does not get
//!    (`Outbound::may_send_final_dot`).
//! 3. A result is recorded before the next transaction. Until the store has confirmed it, the entry
//!    is not tried again: that would be a duplicate.
//! 4. A DSN is in the sender's mailbox, or queued for them, before the failure is recorded. Its ID
//!    follows from the entry and its due time, so a repetition adds nothing (`dsn_id`).
//!
//! Next to this path, `abuse/` holds senders and suppresses dead addresses, `control/` and
//! `dns_check/` serve administrators, and `tls_reports/` sends TLS reports.
//!
//! Not here, on purpose: the SMTP dialogue (`cassmail-smtp`), sockets and TLS (`cassmail-net`), who
//! may send (`cassmail-service`), and how the queue is stored and taken over from a dead node
//! (`cassmail-store` and its engines).
//!
//! Read first: [`Outbound::run`] in `outbound.rs`, then `queue/scheduler.rs` and
//! `deliver/verdict.rs`.

mod abuse;
mod backoff;
mod certificate_probe;
mod context;
mod control;
mod cpu_work;
mod deliver;
mod dns_check;
mod dsn;
mod enqueue;
mod events;
mod options;
mod outbound;
mod own_sts_policy;
mod queue;
mod route;
mod smarthost_login;
#[cfg(test)]
mod testing;
mod tls_reports;

pub use certificate_probe::CertificateProbe;
pub use context::{EndReservation, MailboxQuotas, OutboundContext, OutboundSetup, TraceSink};
pub use control::counts::WaitingByAge;
pub use control::queue_control::{QueueAction, hint_is_held_or_cancelled, hint_may_match_domain};
pub use control::queue_view::{DestinationState, DestinationSummary, QueueView};
pub use cpu_work::CpuWork;
pub use deliver::handler::OutboundHandler;
pub use deliver::notices::{NoticeResult, is_notice, mark_as_notice};
pub use dns_check::{
    DnsCheck, DnsRecord, MxHost, PolicyHosting, RecipientRoute, RecordState, RouteHost, SrvPorts,
};
pub use dsn::message::{Dsn, DsnKind, HeaderCopy, ReturnedContent};
pub use dsn::sending::{dsn_for_accounts, store_generated_message};
pub use enqueue::forwarding::{ForwardedMessage, Forwarder, forwarded_by_value};
pub use enqueue::line_folder::LineFolder;
pub use enqueue::recipient_check::{RECIPIENT_CHECK_TIMEOUT, RecipientCheck};
pub use enqueue::remote_recipients::queue_parts;
pub use enqueue::return_address::{is_return_address, original_sender};
pub use enqueue::signing::{MailSigner, SigningOptions, TextToSign};
pub use enqueue::text_scan::{OutgoingText, TextScan};
pub use events::ResultKind;
pub use options::{DomainRoute, OutboundMode, OutboundOptions, Smarthost, SmarthostTls};
pub use outbound::Outbound;
pub use own_sts_policy::OwnStsPolicy;
pub use route::mta_sts::{StsPolicy, StsPolicyError};
pub use smarthost_login::{SmarthostLogin, TokenSource, scram_nonce};
pub use tls_reports::{TlsReportRecord, TlsReportRecordError};
