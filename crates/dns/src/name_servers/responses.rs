//! Chooses among the responses of several name servers to one question.

use std::collections::BTreeSet;
use std::pin::pin;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use hickory_resolver::net::NetError;
use hickory_resolver::proto::op::DnsResponse;

use super::convert::{Response, response_of};
use crate::answer::DnsFailure;

/// The place of a name server in the order in which they are asked.
type Rank = usize;

/// The requests for one question that are running.
#[derive(Default)]
pub(super) struct Responses {
    requests: FuturesUnordered<BoxFuture<'static, (Rank, Result<DnsResponse, NetError>)>>,
    /// The servers that have not responded yet.
    pending: BTreeSet<Rank>,
    next_rank: Rank,
    first_failure: Option<DnsFailure>,
}

/// A response, and which server gave it.
pub(super) struct RankedResponse {
    rank: Rank,
    response: Response,
}

impl Responses {
    /// Adds the request to the next server.
    pub(super) fn push(
        &mut self,
        request: impl Future<Output = Result<DnsResponse, NetError>> + Send + 'static,
    ) {
        let rank = self.next_rank;
        self.next_rank = rank.saturating_add(1);
        self.pending.insert(rank);
        let ranked = async move { (rank, request.await) };
        self.requests.push(Box::pin(ranked));
    }

    /// The next response that is no failure; the first failure if none is left. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<RankedResponse, DnsFailure> {
        while !self.pending.is_empty() {
            if let Some(response) = self.next_of_any_kind().await {
                return Ok(response);
            }
        }
        Err(self.first_failure.unwrap_or(DnsFailure::Unreachable))
    }

    /// Waits for one request. None if it has failed.
    async fn next_of_any_kind(&mut self) -> Option<RankedResponse> {
        let (rank, result) = self.requests.next().await?;
        self.pending.remove(&rank);
        match response_of(result) {
            Ok(response) => Some(RankedResponse { rank, response }),
            Err(failure) => {
                self.first_failure.get_or_insert(failure);
                None
            }
        }
    }

    /// The response that counts. One without records waits for the earlier servers until
    /// `deadline`: they may know internal names, and "no such domain" returns mail.
    pub(super) async fn confirm(
        mut self,
        mut best: RankedResponse,
        deadline: impl Future<Output = ()>,
    ) -> Response {
        let mut deadline = pin!(deadline);
        while best.is_denial() && self.pending.first().is_some_and(|rank| *rank < best.rank) {
            let next = tokio::select! {
                biased;
                next = self.next_of_any_kind() => next,
                () = &mut deadline => break,
            };
            if let Some(earlier) = next.filter(|next| next.rank < best.rank) {
                best = earlier;
            }
        }
        best.response
    }
}

impl RankedResponse {
    fn is_denial(&self) -> bool {
        let records = self.response.as_ref().map(|found| found.answers.len());
        records.unwrap_or(0) == 0
    }
}
