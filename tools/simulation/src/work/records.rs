//! Changes and reads the small records that all nodes share: paused providers and signing keys.

use cassmail_store::StoreResult;
use cassmail_store::sets::{sending_stops, signing_keys};

use super::{DOMAIN, outcome};
use crate::server::Server;

/// Pauses a provider that gets no mail, and looks at all records.
pub(super) async fn pause_a_provider(server: &Server) {
    let run = server.run();
    let provider = format!("p{}.example", run.next_number());
    let paused = server.queue().set_paused(&provider, true).await;
    run.history
        .note(format_args!("pauses {provider}: {}", outcome(&paused)));
    if let Ok(provider) = paused {
        run.checker().records.acknowledged(name_of_pause(&provider));
    }
    if let Ok(records) = read(server).await {
        run.checker()
            .records
            .seen(server.launch.data_center, records);
    }
}

/// The names of the records that the data center of a server has.
pub(crate) async fn read(server: &Server) -> StoreResult<Vec<String>> {
    let stops = sending_stops(&server.store).await?;
    let keys = signing_keys(&server.store, &DOMAIN.parse().expect("a valid name")).await?;
    let pauses = stops
        .paused_providers
        .iter()
        // Other providers are also resumed, and checked as settings.
        .filter(|provider| provider.starts_with('p'))
        .map(|provider| name_of_pause(provider));
    let keys = keys
        .iter()
        .map(|key| format!("signing key of {}", key.created_at));
    Ok(pauses.chain(keys).collect())
}

fn name_of_pause(provider: &str) -> String {
    format!("pause of {provider}")
}
