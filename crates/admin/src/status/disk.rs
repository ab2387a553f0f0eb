//! Warns before the disk of the embedded store is full.

use super::attention::item;
use crate::api::status::{AttentionItem, AttentionKind, Urgency};
use crate::control::Machine;

/// From this usage on, the disk needs attention. `CassmailDiskFills` has the same threshold.
const WARNING_PERCENT: u64 = 70;

/// From this usage on, the disk needs attention now.
const URGENT_PERCENT: u64 = 85;

/// `None` if there is enough space, or the mail is not on this machine.
pub(super) fn filling_item(machine: &Machine) -> Option<AttentionItem> {
    let percent = machine.used_disk_percent?;
    let urgency = match percent {
        ..WARNING_PERCENT => return None,
        WARNING_PERCENT..URGENT_PERCENT => Urgency::Soon,
        URGENT_PERCENT.. => Urgency::Now,
    };

    let sentence = format!("The disk of the data folder is {percent} % full.");
    let remedy = "Free some space, or enlarge the disk: at 100 %, new mail is deferred.";
    Some(AttentionItem {
        urgency,
        remedy: Some(remedy.to_owned()),
        ..item(AttentionKind::FillingDisks, sentence)
    })
}
