//! Why a request fails, and the error that the driver reports then.

use cassmail_store_cassandra::connection::ConsistencyProfile;
use scylla::errors::{DbError, ExecutionError, RequestAttemptError, WriteType};

/// Why a request does not succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    /// All nodes of the client's data center are down.
    NoNode,
    /// The coordinator believes that too few replicas are alive.
    Unavailable,
    /// The coordinator has lost its peers, so it cannot read the permissions of the client.
    UnreadableRoles,
    Overloaded,
    /// Too few replicas have acknowledged a write in time.
    WriteTimeout,
    /// Too few replicas have answered a read in time.
    ReadTimeout,
    /// The driver has stopped waiting.
    NoAnswer,
    ServerError,
    TooManyTombstones,
    /// The request breaks a rule or a guardrail.
    Invalid(&'static str),
}

/// What the sender of a request learns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// The request has succeeded.
    Done,
    /// Too few nodes are alive; nothing was written.
    Unavailable,
    /// A node has too much to do; nothing was written.
    Overloaded,
    /// There was no answer in time, or none that tells what happened; a write may take effect.
    TimedOut,
    /// The request breaks a rule or a guardrail of Cassandra; nothing was written.
    Invalid,
}

impl Refusal {
    pub(super) fn outcome(self) -> Outcome {
        match self {
            Self::NoNode | Self::Unavailable | Self::UnreadableRoles => Outcome::Unavailable,
            Self::Overloaded => Outcome::Overloaded,
            Self::WriteTimeout | Self::ReadTimeout | Self::NoAnswer | Self::ServerError => {
                Outcome::TimedOut
            }
            Self::TooManyTombstones | Self::Invalid(_) => Outcome::Invalid,
        }
    }

    /// The numbers of replicas in the error are not modelled: the store does not read them.
    pub(super) fn into_error(self, profile: ConsistencyProfile) -> ExecutionError {
        let (consistency, received, required) = (profile.consistency(), 0, 1);
        let error = match self {
            Self::NoNode => return ExecutionError::EmptyPlan,
            Self::NoAnswer => return ExecutionError::RequestTimeout(profile.timeout()),
            Self::Overloaded => DbError::Overloaded,
            Self::UnreadableRoles => DbError::Unauthorized,
            Self::ServerError => DbError::ServerError,
            Self::Invalid(_) => DbError::Invalid,
            Self::Unavailable => DbError::Unavailable {
                consistency,
                required,
                alive: 0,
            },
            Self::WriteTimeout => DbError::WriteTimeout {
                consistency,
                received,
                required,
                write_type: WriteType::Simple,
            },
            Self::ReadTimeout => DbError::ReadTimeout {
                consistency,
                received,
                required,
                data_present: false,
            },
            Self::TooManyTombstones => DbError::ReadFailure {
                consistency,
                received,
                required,
                numfailures: 1,
                data_present: false,
            },
        };
        let text = match self {
            Self::Invalid(why) => why.to_owned(),
            Self::UnreadableRoles => "Unable to perform authorization of permissions".to_owned(),
            _ => format!("{self:?}"),
        };
        ExecutionError::LastAttemptError(RequestAttemptError::DbError(error, text))
    }
}
