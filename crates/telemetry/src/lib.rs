//! Logs, the names of log events, and metrics.
//!
//! Every metric is declared once, in [`catalogue`](Metrics), with its type, unit, help and the
//! question that it answers; every event has a name in [`event`]. `docs/reference/metrics.md` is
//! generated from both.
//!
//! Not in this crate, on purpose: the contents of mail. Logs contain envelope addresses, never
//! subjects, bodies or passwords; metrics contain only labels from fixed lists, never an address, a
//! domain or an ID.
//!
//! Read first: [`Metrics`], [`event`], [`logs`].

mod catalogue;
mod chain;
mod documentation;
pub mod event;
mod failing_parts;
mod flow;
mod intake;
mod kind;
mod labels;
mod log_levels;
pub mod logs;
pub mod panics;
mod process;

pub use catalogue::{ClusterFigures, Metrics};
pub use chain::chain;
pub use documentation::documentation;
pub use failing_parts::FailingParts;
pub use flow::{Flow, FlowFailure, FlowVerdict};
pub use intake::Intake;
pub use kind::{Certificates, Counter, Gauge, ProcessorSeconds, Seconds};
pub use labels::{
    CertificateRefusal, ClientTlsSetting, DeliveryResult, Duty, InboundAction, InboundPart,
    InboundRule, Label, Limit, Outcome, PerLabel, PerLabelPair, Protection, Protocol, QueueState,
    ReplyClass, SmtpVerb, StoreFault, StoreOperation, TraceFate,
};
