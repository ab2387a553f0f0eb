//! Remembers since when new mail has to be encrypted.

use std::ops::RangeInclusive;
use std::time::Duration;

use cassmail_store::encryption::KeyId;

use super::{Verdict, require};

/// The promise: after this time, all nodes follow `encryption use`.
const PROPAGATION_TIME: Duration = Duration::from_secs(10);

/// The `encryption use` commands of a run.
#[derive(Default)]
pub(crate) struct KeyLedger {
    encrypted_since: Option<Duration>,
    /// The number of `use none` commands without an acknowledgement. They may still take effect.
    pending_switch_offs: usize,
    /// When the last `use none` was acknowledged.
    switched_off_at: Option<Duration>,
    /// The number of commands that a cut has refused.
    pub(crate) refusals_in_cuts: usize,
    /// The number of acknowledged commands while encryption was on.
    pub(crate) rotations: usize,
}

impl KeyLedger {
    pub(crate) fn begin_change(&mut self, key: Option<KeyId>) {
        if key.is_none() {
            self.pending_switch_offs += 1;
            self.encrypted_since = None;
        }
    }

    pub(crate) fn end_change(
        &mut self,
        key: Option<KeyId>,
        period: &RangeInclusive<Duration>,
        is_cut: bool,
        is_acknowledged: bool,
    ) -> Verdict {
        if !is_acknowledged {
            self.refusals_in_cuts += usize::from(is_cut);
            return Ok(());
        }

        if key.is_none() {
            self.pending_switch_offs -= 1;
            self.switched_off_at = Some(*period.end());
        } else if self.encrypted_since.is_some() {
            self.rotations += 1;
        } else if self.pending_switch_offs == 0 && self.switched_off_at < Some(*period.start()) {
            self.encrypted_since = Some(*period.end());
        }
        require(!is_cut, "during a cut, encryption use is refused", || {
            format!("key {key:?}")
        })
    }

    /// Whether a message has to be encrypted that began at this time, and is accepted now.
    pub(crate) fn promises_encryption(&self, began_at: Duration) -> bool {
        self.encrypted_since
            .is_some_and(|since| since + PROPAGATION_TIME <= began_at)
    }
}
