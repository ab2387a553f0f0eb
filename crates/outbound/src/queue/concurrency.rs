//! Adapts the number of connections to a provider to its replies, and pauses a provider that defers
//! everything.

use std::time::Duration;

use cassmail_mail::{Moment, RemoteReply};
use cassmail_store::queue::DuePosition;

use crate::backoff::Backoff;

/// The number of connections to a provider that has not accepted anything yet.
const INITIAL_CONNECTIONS: usize = 2;

/// After this many refusals in a row, the provider is paused. One refusal may come from a single
/// busy host, so it has to be several.
const MAX_REFUSALS: usize = 5;

/// How long a node avoids a provider only because other nodes were refused. Then it tries itself:
/// the provider may block only their addresses.
const MAX_AVOIDANCE_TIME: Duration = Duration::from_hours(1);

/// How much mail a provider accepts at the moment: its concurrency limit and its pause.
#[derive(Debug)]
pub(crate) struct ProviderWindow {
    /// The number of connections that the provider can serve, judged by its last replies.
    window: usize,
    /// Accepted messages since the window has changed.
    accepted: usize,
    /// Refusals since the last accepted message.
    refused: usize,
    pause: Backoff,
    /// The reply or error of the last failure.
    reason: Option<RemoteReply>,
    /// Whether the last reply to this node accepted mail. Then failures of other nodes do not
    /// count.
    accepts: bool,
    elsewhere: Option<PauseElsewhere>,
    /// Since when this node avoids the provider only because of other nodes.
    avoided_since: Option<Moment>,
    /// The first entry that is due and had no room in memory.
    no_room: Option<DuePosition>,
    /// The entries that were deferred while the provider was paused or unreachable.
    deferred: Option<NotLoaded>,
    /// The name of the provider, for administrators.
    pub(crate) name: Box<str>,
}

/// The pause of a provider that has refused the mail of another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PauseElsewhere {
    pub(crate) until: Moment,
    pub(crate) reason: RemoteReply,
}

/// Entries of a provider that are in the store, although they could be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NotLoaded {
    /// A lower bound for their positions in the queue.
    pub(crate) from: DuePosition,
    pub(crate) why: NotLoadedReason,
}

/// Why entries are in the store only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NotLoadedReason {
    /// There was no room in memory. They are due.
    NoRoom,
    /// The entries were deferred while the provider did not answer, and it now answers again.
    AnswersAgain,
    /// The entries were deferred, and the provider still does not answer.
    NoAnswer,
}

impl Default for ProviderWindow {
    fn default() -> Self {
        Self {
            window: INITIAL_CONNECTIONS,
            accepted: 0,
            refused: 0,
            pause: Backoff::default(),
            reason: None,
            accepts: false,
            elsewhere: None,
            avoided_since: None,
            no_room: None,
            deferred: None,
            name: Box::default(),
        }
    }
}

impl ProviderWindow {
    /// The number of connections that the provider may have now. After a pause, a single connection
    /// probes whether it accepts mail again.
    pub(crate) fn connections(&self, max_connections: usize) -> usize {
        if self.pause.has_failed() {
            1
        } else {
            self.window.min(max_connections)
        }
    }

    /// Counts an accepted message. After as many as it has connections, the provider gets one more.
    pub(crate) fn accept(&mut self, max_connections: usize) {
        self.end_pause();
        self.accepts = true;
        self.accepted = self.accepted.saturating_add(1);
        if self.accepted >= self.window {
            self.accepted = 0;
            self.window = self.window.saturating_add(1).min(max_connections.max(1));
        }
        self.answer_again();
    }

    /// Allows the deferred entries to be loaded before they are due.
    fn answer_again(&mut self) {
        if let Some(deferred) = &mut self.deferred {
            deferred.why = NotLoadedReason::AnswersAgain;
        }
    }

    /// Counts a refusal: the provider gets one connection less, and is paused after
    /// [`MAX_REFUSALS`].
    pub(crate) fn refuse(&mut self, reply: &RemoteReply, now: Moment) {
        self.refused = self.refused.saturating_add(1);
        self.accepts = false;
        self.avoided_since = None;
        self.accepted = 0;
        self.window = self.window.saturating_sub(1).max(1);
        if self.refused >= MAX_REFUSALS || self.pause.has_failed() {
            self.pause.fail(now);
            self.reason = Some(reply.clone());
        }
    }

    /// Records why some servers of the provider do not answer. It is not paused, since its other
    /// servers may answer.
    pub(crate) fn fail(&mut self, reply: &RemoteReply) {
        self.reason = Some(reply.clone());
    }

    /// The reply or error of the last failure; none after a success.
    pub(crate) fn last_failure(&self) -> Option<&RemoteReply> {
        self.reason.as_ref()
    }

    /// Ends the pause, and resets the count of refusals.
    pub(crate) fn end_pause(&mut self) {
        self.refused = 0;
        self.pause = Backoff::default();
        self.reason = None;
        self.elsewhere = None;
        self.avoided_since = None;
    }

    /// Sets or clears the pause that another node has published. Returns whether that pause has
    /// ended early, which means that the provider has accepted mail of the other node.
    pub(crate) fn pause_elsewhere(&mut self, pause: Option<PauseElsewhere>, now: Moment) -> bool {
        let before = std::mem::replace(&mut self.elsewhere, pause);
        if self.elsewhere.is_some() {
            self.avoided_since.get_or_insert(now);
            return false;
        }
        let has_accepted = before.is_some_and(|before| now < before.until);
        if has_accepted {
            self.answer_again();
        }
        has_accepted
    }

    /// Ends a pause that an administrator has set. The entries that were deferred meanwhile are due
    /// after `from`.
    pub(crate) fn resume(&mut self, from: DuePosition) {
        self.end_pause();
        let before = self.deferred.map_or(from, |deferred| deferred.from);
        self.deferred = Some(NotLoaded {
            from: before.min(from),
            why: NotLoadedReason::AnswersAgain,
        });
    }

    /// The remaining time of the pause, and its reason; none if the provider gets mail.
    pub(crate) fn paused(&self, now: Moment) -> Option<(Duration, &RemoteReply)> {
        self.paused_here(now).or_else(|| self.avoided(now))
    }

    /// The pause that follows from refusals to this node.
    pub(crate) fn paused_here(&self, now: Moment) -> Option<(Duration, &RemoteReply)> {
        let reason = self.reason.as_ref()?;
        let remaining = self.pause.remaining(now);
        self.pause.is_pausing(now).then_some((remaining, reason))
    }

    /// The pause that follows from refusals to other nodes.
    fn avoided(&self, now: Moment) -> Option<(Duration, &RemoteReply)> {
        let PauseElsewhere { until, reason } = self.elsewhere.as_ref()?;
        let since = self.avoided_since.unwrap_or(now);
        let is_avoided = !self.accepts && now.since(since) < MAX_AVOIDANCE_TIME && now < *until;
        is_avoided.then(|| (until.since(now), reason))
    }

    /// Remembers that an entry of the provider is in the store only.
    pub(crate) fn note_not_loaded(&mut self, at: DuePosition, why: NotLoadedReason) {
        if why == NotLoadedReason::NoRoom {
            self.no_room = Some(self.no_room.map_or(at, |before| before.min(at)));
            return;
        }
        let before = self.deferred.unwrap_or(NotLoaded { from: at, why });
        self.deferred = Some(NotLoaded {
            from: before.from.min(at),
            why: before.why.max(why),
        });
    }

    /// Whether entries have to be loaded from the store now. Due entries are loaded even during a
    /// pause, since their senders may need a DSN.
    pub(crate) fn has_not_loaded(&self, is_paused: bool) -> bool {
        self.no_room.is_some() || self.answers_again(is_paused).is_some()
    }

    /// Takes the position from which entries have to be loaded. Entries that are still not loaded
    /// afterwards have to be noted again.
    pub(crate) fn take_not_loaded(&mut self, is_paused: bool) -> Option<NotLoaded> {
        let no_room = self.no_room.take();
        let Some(deferred) = self.answers_again(is_paused) else {
            let why = NotLoadedReason::NoRoom;
            return no_room.map(|from| NotLoaded { from, why });
        };
        self.deferred = None;
        Some(NotLoaded {
            from: no_room.map_or(deferred.from, |from| from.min(deferred.from)),
            ..deferred
        })
    }

    /// The deferred entries that could be sent now.
    fn answers_again(&self, is_paused: bool) -> Option<NotLoaded> {
        let deferred = self.deferred.filter(|_| !is_paused);
        deferred.filter(|deferred| deferred.why == NotLoadedReason::AnswersAgain)
    }

    /// Takes all positions of entries that are not loaded, to move them to another provider.
    pub(crate) fn take_all_not_loaded(&mut self) -> impl Iterator<Item = NotLoaded> + use<> {
        let why = NotLoadedReason::NoRoom;
        let no_room = self.no_room.take().map(|from| NotLoaded { from, why });
        no_room.into_iter().chain(self.deferred.take())
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::UnixTime;

    use super::*;
    use crate::testing::entry;

    fn busy() -> RemoteReply {
        RemoteReply::new(421, None, "busy")
    }

    fn position(at: u64) -> DuePosition {
        DuePosition {
            at: UnixTime::from_micros(at),
            id: entry("a@x.example").id,
        }
    }

    #[test]
    fn connections_grow_with_accepted_messages_and_shrink_with_refusals() {
        let mut window = ProviderWindow::default();
        let mut sizes = Vec::new();
        for _ in 0..2 + 3 + 4 + 100 {
            sizes.push(window.connections(5));
            window.accept(5);
        }
        assert_eq!(sizes[..10], [2, 2, 3, 3, 3, 4, 4, 4, 4, 5]);
        assert_eq!(window.connections(5), 5);
        window.refuse(&busy(), Moment::default());
        assert_eq!(window.connections(5), 4);
        assert_eq!(window.paused(Moment::default()), None);
    }

    #[test]
    fn a_provider_that_refuses_everything_pauses_and_is_then_tried_once() {
        let mut window = ProviderWindow::default();
        let mut now = Moment::default();
        for _ in 0..MAX_REFUSALS {
            assert_eq!(window.paused(now), None);
            window.refuse(&busy(), now);
        }
        for minutes in [1, 2, 5] {
            let remaining = Duration::from_mins(minutes);
            assert_eq!(window.paused(now), Some((remaining, &busy())));
            now = now.after(remaining);
            assert_eq!((window.paused(now), window.connections(10)), (None, 1));
            window.refuse(&busy(), now);
        }
        window.accept(10);
        assert_eq!(window.paused(now), None);
    }

    #[test]
    fn failures_of_other_nodes_count_unless_the_last_reply_here_accepted_mail() {
        let (mut window, now) = (ProviderWindow::default(), Moment::default());
        let pause = |minutes: u64| {
            let until = now.after(Duration::from_mins(minutes));
            let reason = busy();
            Some(PauseElsewhere { until, reason })
        };
        let ten_minutes = Some((Duration::from_mins(10), &busy()));
        window.pause_elsewhere(pause(10), now);
        assert_eq!(
            (window.paused(now), window.paused_here(now)),
            (ten_minutes, None)
        );
        assert_eq!(window.paused(now.after(Duration::from_mins(10))), None);
        window.accept(10);
        window.pause_elsewhere(pause(10), now);
        assert_eq!(window.paused(now), None, "it accepts mail of this node");
        window.refuse(&busy(), now);
        assert_eq!(window.paused(now), ten_minutes, "one refusal is enough");
    }

    #[test]
    fn a_node_tries_a_provider_itself_after_an_hour_of_pauses_elsewhere() {
        let (mut window, start) = (ProviderWindow::default(), Moment::default());
        let mut now = start;
        let mut avoided = Vec::new();
        for _ in 0..5 {
            let until = now.after(Duration::from_mins(30));
            let reason = busy();
            window.pause_elsewhere(Some(PauseElsewhere { until, reason }), now);
            avoided.push(window.paused(now).is_some());
            now = until;
            window.pause_elsewhere(None, now);
        }
        assert_eq!(avoided, [true, true, false, false, false]);
    }

    #[test]
    fn entries_are_fetched_when_another_node_ends_its_pause_early() {
        let start = Moment::default();
        let (until, reason) = (start.after(Duration::from_mins(10)), busy());
        for (now, is_early) in [(start, true), (until, false)] {
            let mut window = ProviderWindow::default();
            let pause = PauseElsewhere {
                until,
                reason: reason.clone(),
            };
            window.pause_elsewhere(Some(pause), start);
            window.note_not_loaded(position(7), NotLoadedReason::NoAnswer);
            assert!(!window.has_not_loaded(false));
            assert_eq!(window.pause_elsewhere(None, now), is_early);
            assert_eq!(window.has_not_loaded(false), is_early);
        }
    }

    #[test]
    fn entries_of_a_silent_provider_are_fetched_when_it_answers() {
        let mut window = ProviderWindow::default();
        window.note_not_loaded(position(7), NotLoadedReason::NoAnswer);
        assert!(!window.has_not_loaded(false));
        window.accept(10);
        assert!(window.has_not_loaded(false) && !window.has_not_loaded(true));
        let (from, why) = (position(7), NotLoadedReason::AnswersAgain);
        assert_eq!(window.take_not_loaded(false), Some(NotLoaded { from, why }));
        assert!(!window.has_not_loaded(false));
    }

    #[test]
    fn entries_that_are_due_are_read_even_if_others_were_deferred() {
        let mut window = ProviderWindow::default();
        window.note_not_loaded(position(7), NotLoadedReason::NoRoom);
        window.note_not_loaded(position(3), NotLoadedReason::NoAnswer);
        let (from, why) = (position(7), NotLoadedReason::NoRoom);
        assert_eq!(window.take_not_loaded(true), Some(NotLoaded { from, why }));
        assert_eq!(window.take_not_loaded(true), None);
        window.note_not_loaded(position(7), NotLoadedReason::NoRoom);
        window.accept(10);
        let (from, why) = (position(3), NotLoadedReason::AnswersAgain);
        assert_eq!(window.take_not_loaded(false), Some(NotLoaded { from, why }));
        assert_eq!(window.take_not_loaded(false), None);
    }
}
