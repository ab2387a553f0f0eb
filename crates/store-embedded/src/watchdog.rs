//! Notices a disk that neither answers nor fails: the writer does not finish its batch.

use std::time::Duration;

/// A batch that takes longer makes the store unhealthy. Disks that retry by themselves take some
/// seconds; peers wait for minutes, and are better served by another server.
const MAX_BATCH_DURATION: Duration = Duration::from_secs(30);

/// Checks the writer from time to time. It reads no clock: the caller says how long each pause was.
#[derive(Debug, Default)]
pub(crate) struct Watchdog {
    batch: Option<u64>,
    lasts: Duration,
}

impl Watchdog {
    /// Gets the number of the writer's batch after a pause; returns whether it takes too long.
    pub(crate) fn look(&mut self, batch: Option<u64>, pause: Duration) -> bool {
        self.lasts = match batch {
            Some(_) if batch == self.batch => self.lasts.saturating_add(pause),
            _ => Duration::ZERO,
        };
        self.batch = batch;
        self.lasts >= MAX_BATCH_DURATION
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use cassmail_store::{Health, Store as _};

    use super::*;
    use crate::Pace;
    use crate::testing::TestStore;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn only_a_single_batch_of_half_a_minute_is_too_long() {
        let mut watchdog = Watchdog::default();
        for batch in 0..100 {
            assert!(!watchdog.look(Some(batch), SECOND));
            assert!(!watchdog.look(None, 100 * SECOND));
        }
        assert!(!watchdog.look(Some(100), SECOND));
        for _ in 1..30 {
            assert!(!watchdog.look(Some(100), SECOND));
        }
        assert!(watchdog.look(Some(100), SECOND));
        assert!(!watchdog.look(Some(101), SECOND));
    }

    #[tokio::test]
    async fn a_store_whose_disk_hangs_is_unreachable_until_it_answers() {
        let never = Duration::from_hours(1);
        let pace = Pace {
            busy: never,
            idle: never,
        };
        let test = TestStore::open_with(|options| options.pace = pace).await;
        let shared = &test.store.shared;
        let (hangs, has_begun) = sync_channel(0);
        let (answers, disk) = sync_channel::<()>(0);
        let step = move |_: &mut crate::writer::Group<'_>| {
            hangs.send(()).expect("the test waits for it");
            disk.recv().expect("the test lets it go on");
            Ok(())
        };
        let changing = shared.change("hang", 0, step);
        let watching = async {
            tokio::task::spawn_blocking(move || has_begun.recv())
                .await
                .unwrap()
                .unwrap();
            let mut watchdog = Watchdog::default();
            shared.watch(&mut watchdog, SECOND);
            assert_eq!(test.store.health(), Health::Healthy);
            shared.watch(&mut watchdog, 30 * SECOND);
            let health = test.store.health();
            assert!(matches!(health, Health::Unreachable(_)), "{health:?}");
            answers.send(()).unwrap();
            watchdog
        };
        let (changed, mut watchdog) = tokio::join!(changing, watching);
        changed.unwrap();
        // Starts another batch, in case the writer has not finished the first one yet.
        test.deliver(b"Subject: hello\r\n\r\n").await;
        shared.watch(&mut watchdog, 30 * SECOND);
        assert_eq!(test.store.health(), Health::Healthy);
    }
}
