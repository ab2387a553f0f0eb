//! Connects receiving with the sending of mail to other servers.

use std::sync::Arc;

use cassmail_directory::Receiver;
use cassmail_outbound::{
    EndReservation, MailboxQuotas, Outbound, OutboundContext, OutboundSetup, TraceSink,
};
use cassmail_store::StoreResult;
use futures_util::future::BoxFuture;

use super::SmtpService;
use crate::policy::quota::{IncomingCopy, Quotas};

impl SmtpService {
    /// Creates the sender for the queue, and from now on tells it of each accepted message. `seed`
    /// is any random number. Nothing is sent before [`Outbound::run`].
    pub fn create_outbound(&self, setup: OutboundSetup, seed: u64) -> Arc<Outbound> {
        let outbound = Arc::new(Outbound::new(self.outbound_context(), setup, seed));
        // There is one for each process.
        let _ = self.outbound.set(outbound.clone());
        outbound
    }

    pub(crate) fn outbound_context(&self) -> OutboundContext {
        let trusted_clock = self.trusted_clock.clone();
        let recorder = self.events.recorder.clone();
        OutboundContext {
            store: self.store.clone(),
            clock: self.clock.clone(),
            trusted_time: Box::new(move || trusted_clock.time()),
            directory: self.directory.clone(),
            forwarder: self.forwarder.clone(),
            signer: self.signer.clone(),
            quotas: self.quotas.clone(),
            metrics: self.events.metrics.clone(),
            trace: recorder.map(|recorder| -> TraceSink {
                Box::new(move |event| recorder.record(None, event))
            }),
        }
    }
}

impl MailboxQuotas for Quotas {
    fn reserve_room(
        self: Arc<Self>,
        receivers: &[Receiver],
        octets: u64,
    ) -> BoxFuture<'_, Option<EndReservation>> {
        Box::pin(async move {
            let copy = |&receiver| IncomingCopy { receiver, octets };
            let copies: Vec<_> = receivers.iter().map(copy).collect();
            let reservation = self.reserve(&copies).await.ok()?;
            let end = |stored: &StoreResult<()>| reservation.settle(stored);
            Some(Box::new(end) as EndReservation)
        })
    }
}
