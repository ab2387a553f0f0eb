//! A random order that can be reproduced.

use cassmail_mail::Random;

/// Puts items into an order that `random` determines (Fisher and Yates).
pub(crate) fn shuffle<T>(items: &mut [T], mut random: u64) {
    for last in (1..items.len()).rev() {
        random = Random::new(random).next_u64();
        let count = u64::try_from(last).unwrap_or(u64::MAX).saturating_add(1);
        let other = random.checked_rem(count).unwrap_or(0);
        items.swap(last, usize::try_from(other).unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn every_order_is_about_equally_frequent() {
        let mut orders = BTreeMap::new();
        for random in 0..6000 {
            let mut items = [1, 2, 3];
            shuffle(&mut items, random);
            *orders.entry(items).or_insert(0) += 1;
        }
        assert_eq!(orders.len(), 6);
        assert!(orders.values().all(|count| (800..1200).contains(count)));
    }
}
