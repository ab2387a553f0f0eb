//! The status that a node publishes about its queue, and its stored format.
//!
//! Nodes of different versions read each other's statuses: unknown fields are ignored, and missing
//! ones have a default.

use cassmail_mail::{RemoteReply, UnixTime};
use cassmail_store::queue::OtherStatuses;
use serde::{Deserialize, Serialize};

use super::counts::WaitingByAge;
use super::queue_view::{DestinationState, DestinationSummary, QueueView};

/// What a node publishes for the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NodeStatus {
    /// The node's part of the queue.
    pub(crate) view: QueueView,
    /// The providers that have refused mail of the node.
    pub(crate) pauses: Vec<ProviderPause>,
}

/// A provider that is paused because of its refusals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProviderPause {
    pub(crate) provider: String,
    pub(crate) until: UnixTime,
    pub(crate) reason: RemoteReply,
}

/// The stored form of a [`NodeStatus`]. Times are in microseconds since 1970.
#[derive(Serialize, Deserialize)]
struct StatusJson {
    counted_at: u64,
    #[serde(default)]
    destinations: Vec<LineJson>,
    #[serde(default)]
    others: WaitingByAge,
    #[serde(default)]
    held: WaitingByAge,
    #[serde(default)]
    pauses: Vec<PauseJson>,
}

#[derive(Serialize, Deserialize)]
struct LineJson {
    to: String,
    waiting: WaitingByAge,
    state: StateJson,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum StateJson {
    Sending(usize),
    Paused(u64, ReplyJson),
    Waiting(u64, Option<ReplyJson>),
}

#[derive(Serialize, Deserialize)]
struct PauseJson {
    provider: String,
    until: u64,
    reason: ReplyJson,
}

/// The code, the enhanced status code and the text.
#[derive(Serialize, Deserialize)]
struct ReplyJson(Option<u16>, Option<String>, String);

impl NodeStatus {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let QueueView {
            counted_at,
            destinations,
            others,
            held,
            ..
        } = &self.view;
        let pauses = self.pauses.iter().map(|pause| PauseJson {
            provider: pause.provider.clone(),
            until: pause.until.as_micros(),
            reason: (&pause.reason).into(),
        });
        let json = StatusJson {
            counted_at: counted_at.as_micros(),
            destinations: destinations.iter().map(LineJson::from).collect(),
            others: *others,
            held: *held,
            pauses: pauses.collect(),
        };
        serde_json::to_vec(&json).unwrap_or_default()
    }

    /// Decodes a stored status; none if it is damaged.
    pub(crate) fn decode(status: &[u8]) -> Option<Self> {
        let json: StatusJson = serde_json::from_slice(status).ok()?;
        let destinations = json.destinations.into_iter().map(LineJson::read);
        let pauses = json.pauses.into_iter().map(|pause| {
            Some(ProviderPause {
                provider: pause.provider,
                until: UnixTime::from_micros(pause.until),
                reason: pause.reason.read()?,
            })
        });
        Some(Self {
            view: QueueView {
                counted_at: UnixTime::from_micros(json.counted_at),
                destinations: destinations.collect::<Option<_>>()?,
                others: json.others,
                held: json.held,
                missing_nodes: 0,
            },
            pauses: pauses.collect::<Option<_>>()?,
        })
    }
}

impl From<&DestinationSummary> for LineJson {
    fn from(line: &DestinationSummary) -> Self {
        Self {
            to: line.to.clone(),
            waiting: line.waiting,
            state: match &line.state {
                DestinationState::Sending(connections) => StateJson::Sending(*connections),
                DestinationState::Paused { until, reason } => {
                    StateJson::Paused(until.unwrap_or_default().as_micros(), reason.into())
                }
                DestinationState::Waiting { next_at, reason } => {
                    StateJson::Waiting(next_at.as_micros(), reason.as_ref().map(Into::into))
                }
            },
        }
    }
}

impl LineJson {
    fn read(self) -> Option<DestinationSummary> {
        Some(DestinationSummary {
            to: self.to,
            waiting: self.waiting,
            state: match self.state {
                StateJson::Sending(connections) => DestinationState::Sending(connections),
                StateJson::Paused(until, reason) => DestinationState::Paused {
                    until: Some(UnixTime::from_micros(until)),
                    reason: reason.read()?,
                },
                StateJson::Waiting(next_at, reason) => DestinationState::Waiting {
                    next_at: UnixTime::from_micros(next_at),
                    reason: match reason {
                        Some(reason) => Some(reason.read()?),
                        None => None,
                    },
                },
            },
        })
    }
}

impl From<&RemoteReply> for ReplyJson {
    fn from(reply: &RemoteReply) -> Self {
        let status = reply.status().map(|status| status.to_string());
        Self(reply.code(), status, reply.text().to_owned())
    }
}

impl ReplyJson {
    /// The reply; none if it has neither a code nor an enhanced status code.
    fn read(self) -> Option<RemoteReply> {
        let Self(code, status, text) = self;
        let status = status.and_then(|status| status.parse().ok());
        match code {
            Some(code) => Some(RemoteReply::new(code, status, &text)),
            None => Some(RemoteReply::missing(status?, &text)),
        }
    }
}

/// The latest statuses of the other nodes.
#[derive(Debug, Default)]
pub(crate) struct OtherNodes {
    pub(super) statuses: Vec<NodeStatus>,
    /// The number of nodes without a readable status.
    pub(super) missing: usize,
}

impl OtherNodes {
    pub(super) fn read(others: &OtherStatuses) -> Self {
        let statuses = others
            .statuses
            .iter()
            .filter_map(|status| NodeStatus::decode(status));
        let statuses: Vec<_> = statuses.collect();
        Self {
            missing: others.missing + others.statuses.len() - statuses.len(),
            statuses,
        }
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::EnhancedStatus;

    use super::*;

    #[test]
    fn a_status_keeps_its_format() {
        let at = UnixTime::from_micros;
        let busy = RemoteReply::new(421, "4.7.0".parse().ok(), "busy");
        let timeout = RemoteReply::missing(EnhancedStatus::new(4, 4, 1), "timeout");
        let line = |to: &str, state| DestinationSummary {
            to: to.to_owned(),
            waiting: [1, 2, 3, 4],
            state,
        };
        let paused = DestinationState::Paused {
            until: Some(at(9)),
            reason: busy.clone(),
        };
        let waiting = |reason| DestinationState::Waiting {
            next_at: at(8),
            reason,
        };
        let status = NodeStatus {
            view: QueueView {
                counted_at: at(7),
                destinations: vec![
                    line("a", DestinationState::Sending(2)),
                    line("b", paused),
                    line("c", waiting(Some(timeout))),
                    line("d", waiting(None)),
                ],
                others: [5, 0, 0, 0],
                held: [0, 6, 0, 0],
                missing_nodes: 0,
            },
            pauses: vec![ProviderPause {
                provider: "b".to_owned(),
                until: at(9),
                reason: busy,
            }],
        };
        let encoded = status.encode();
        let expected = "{\"counted_at\":7,\"destinations\":[\
            {\"to\":\"a\",\"waiting\":[1,2,3,4],\"state\":{\"sending\":2}},\
            {\"to\":\"b\",\"waiting\":[1,2,3,4],\
            \"state\":{\"paused\":[9,[421,\"4.7.0\",\"busy\"]]}},\
            {\"to\":\"c\",\"waiting\":[1,2,3,4],\
            \"state\":{\"waiting\":[8,[null,\"4.4.1\",\"timeout\"]]}},\
            {\"to\":\"d\",\"waiting\":[1,2,3,4],\"state\":{\"waiting\":[8,null]}}],\
            \"others\":[5,0,0,0],\"held\":[0,6,0,0],\
            \"pauses\":[{\"provider\":\"b\",\"until\":9,\"reason\":[421,\"4.7.0\",\"busy\"]}]}";
        assert_eq!(std::str::from_utf8(&encoded).unwrap(), expected);
        assert_eq!(NodeStatus::decode(&encoded), Some(status));
    }

    #[test]
    fn statuses_of_other_versions_are_read_and_damaged_ones_are_not() {
        let later = NodeStatus::decode(b"{\"counted_at\":7,\"new\":[1]}").unwrap();
        assert_eq!(later.view.counted_at, UnixTime::from_micros(7));
        assert!(later.view.destinations.is_empty() && later.pauses.is_empty());
        for damaged in ["", "{}", "{\"counted_at\":7,\"pauses\":[{}]}"] {
            assert_eq!(NodeStatus::decode(damaged.as_bytes()), None, "{damaged}");
        }
    }
}
