//! What a back-end implements, with the promises of each operation.

pub(crate) mod accounts;
pub(crate) mod audit;
pub(crate) mod features;
pub(crate) mod health;
pub(crate) mod item_sets;
pub(crate) mod lookup;
pub(crate) mod maildrops;
pub(crate) mod seen;
pub(crate) mod small_records;
pub(crate) mod usage_records;
pub(crate) mod usages;
