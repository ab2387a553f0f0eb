//! Users who notice each bounce, each refused password, each short listing, and each repeated UID.
//!
//! A read repairs the rows that it touches, so busy mailboxes hide empty replicas. Most mailboxes
//! therefore get their mail at the start, and are read only once more.

use std::ops::Range;

use super::site::Site;

/// The number of mailboxes under constant load, and of those in each visit.
const GROUP_SIZE: u32 = 8;

/// The time after an impatient change in which the manual allows wrong answers.
const SPARED_SECONDS: u32 = 5;

/// A server of the site, by the number that is added to its ports.
#[derive(Debug, Clone, Copy)]
pub(super) enum Server {
    First = 0,
    Second = 2000,
}

pub(super) struct Judge<'a> {
    site: &'a Site,
    /// The mailboxes that nobody has read since the start.
    unread: Range<u32>,
    /// The period of [`SPARED_SECONDS`], in seconds since 1970.
    spared: Range<f64>,
}

impl<'a> Judge<'a> {
    /// Creates and fills enough mailboxes for this many visits, and starts the load.
    pub(super) fn start(site: &'a Site, visits: u32) -> Self {
        let count = GROUP_SIZE * (visits + 1);
        std::fs::write(site.file("/run/judge.py"), include_str!("judge.py")).unwrap();
        site.typed(&format!(
            "{{ echo address,password; seq -f 'user%g@clinic.example,three blue trams' 0 {}; }} |
                cassmail account import -",
            count - 1
        ));

        let judge = Self {
            site,
            unread: GROUP_SIZE..count,
            spared: 0.0..0.0,
        };
        assert_eq!(judge.visit_mailboxes(Server::First, 0..count), "");
        judge.start_load(Server::First);
        judge
    }

    pub(super) fn start_load(&self, server: Server) {
        let load = format!("python3 /run/judge.py load {} {GROUP_SIZE}", server as u32);
        self.site.typed(&format!(
            "rm -f /run/stop; setsid {load} > /run/load 2>&1 < /dev/null & sleep 1"
        ));
    }

    /// Ends the load and judges its answers. Returns its log.
    pub(super) fn stop_load(&self) -> String {
        let log = self
            .site
            .wait_for("touch /run/stop; cat /run/load", "stopped");
        self.assert_nothing_wrong(&log);
        log
    }

    /// Runs a change, and waits until its [`SPARED_SECONDS`] are over.
    pub(super) fn spare(&mut self, change: impl FnOnce()) {
        let now = || self.site.typed("date +%s.%N").trim().parse().unwrap();
        let began_at = now();
        change();
        self.site.typed(&format!("sleep {SPARED_SECONDS}"));
        self.spared = began_at..now();
    }

    /// Sends mail to unread mailboxes, and polls them. Returns the temporary errors.
    #[track_caller]
    pub(super) fn visit(&mut self, server: Server) -> String {
        let first = self.unread.start;
        self.unread.start += GROUP_SIZE;
        assert!(self.unread.start <= self.unread.end, "too many visits");
        self.visit_mailboxes(server, first..self.unread.start)
    }

    /// Checks all mailboxes, after the load has ended. No temporary error may hide a loss.
    pub(super) fn visit_all(&self, server: Server) {
        assert_eq!(self.visit_mailboxes(server, 0..self.unread.end), "");
    }

    #[track_caller]
    fn visit_mailboxes(&self, server: Server, Range { start, end }: Range<u32>) -> String {
        let log = self.site.typed(&format!(
            "python3 /run/judge.py visit {} {start} {end}",
            server as u32
        ));
        self.assert_nothing_wrong(&log);
        log
    }

    #[track_caller]
    fn assert_nothing_wrong(&self, log: &str) {
        for line in log.lines().filter_map(|line| line.strip_prefix("wrong ")) {
            let (time, _) = line.split_once(' ').unwrap();
            assert!(self.spared.contains(&time.parse::<f64>().unwrap()), "{log}");
        }
    }
}
