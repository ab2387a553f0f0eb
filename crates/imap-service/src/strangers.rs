//! Counts the connections of each source that have not logged in. A source may have many more IMAP
//! sessions than other connections, but a few addresses without a password must not take them all.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::Arc;

use cassmail_wire::Source;
use parking_lot::Mutex;

/// The connections before their login, by their sources. Clones are the same table.
#[derive(Clone, Default)]
pub(crate) struct Strangers(Arc<Mutex<HashMap<IpAddr, usize>>>);

/// One connection that has not logged in, until it is dropped.
pub(crate) struct Stranger {
    table: Strangers,
    network: IpAddr,
    /// The number of such connections of its source when it came, with itself.
    pub(crate) rank: usize,
}

impl Strangers {
    /// Counts a connection, unless its source is exempt from limits.
    pub(crate) fn count(&self, source: Source) -> Option<Stranger> {
        if source.is_exempt() {
            return None;
        }

        let mut table = self.0.lock();
        let count = table.entry(source.network).or_default();
        *count += 1;
        Some(Stranger {
            table: self.clone(),
            network: source.network,
            rank: *count,
        })
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) = self.table.0.lock().entry(self.network) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
