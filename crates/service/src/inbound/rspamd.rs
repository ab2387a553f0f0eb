//! Asks rspamd about the content of a message.
//!
//! It gets each message when that is complete, since it closes a request 60 seconds after its
//! start, even while data flows.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::Resolver;
use cassmail_mail::{Clock, Moment};
use cassmail_sender_auth::{AuthResults, Iprev};
use cassmail_telemetry::InboundPart;
use cassmail_wire::{BufferedText, FilterClient, HttpsRequest};
use parking_lot::Mutex;

use super::alerts::Alerts;
use super::filter_answer::FilterAnswer;
use super::judge::Arrival;

const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// Time between two probes while all works. Mail without attachments says nothing about the virus
/// scanner.
const IDLE_PROBE_INTERVAL: Duration = Duration::from_mins(1);

const PROBE_HEADER: &str = "Subject: cassmail tests its filter\r\nMIME-Version: 1.0\r\n\
    Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: quoted-printable\r\n\
    Content-Disposition: attachment; filename=probe.dat\r\n";

/// rspamd resets the connection of a larger message, without an answer.
pub(super) const MAX_MESSAGE_SIZE: u64 = 50 << 20;

const MAX_ANSWER_SIZE: usize = 4 << 20;

/// Where rspamd is.
#[derive(Clone)]
pub struct RspamdOptions {
    /// Its name or address.
    pub host: String,
    /// The port of its normal worker.
    pub port: u16,
    /// Finds the addresses of `host`.
    pub resolver: Arc<dyn Resolver>,
    /// Connects to it.
    pub client: Arc<dyn FilterClient>,
}

/// The content filter, and its state.
pub(super) struct Rspamd {
    options: RspamdOptions,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    probed_at: Option<Moment>,
    down_since: Option<Moment>,
    scanner_down_since: Option<Moment>,
}

/// The result of a check.
pub(super) struct FilterResult {
    /// None if rspamd has not answered.
    pub(super) answer: Option<FilterAnswer>,
    /// If the message is not fully checked: for how long the part that has failed has been down.
    pub(super) outage: Option<Duration>,
}

impl Rspamd {
    pub(super) fn new(options: RspamdOptions, clock: Arc<dyn Clock>) -> Self {
        let state = Mutex::default();
        Self {
            options,
            clock,
            state,
        }
    }

    /// Scans a message.
    pub(super) async fn check(
        &self,
        (arrival, results): (&Arrival<'_>, Option<&AuthResults>),
        text: &BufferedText,
        alerts: &Alerts,
    ) -> FilterResult {
        let answer = self
            .ask(envelope(arrival, results), text.clone(), alerts)
            .await;
        let failing_since = match &answer {
            None => self.state.lock().down_since.or(Some(self.clock.now())),
            Some(answer) if answer.has_scanner_failed || answer.is_late => {
                // The cause may be this message, so only a probe tells whether there is an outage.
                if self.state.lock().scanner_down_since.is_none() {
                    self.send_probe(alerts).await;
                }
                let of_message = answer.has_scanner_failed.then(|| self.clock.now());
                self.state.lock().scanner_down_since.or(of_message)
            }
            Some(_) => None,
        };
        let outage = failing_since.map(|since| self.clock.now().since(since));
        // A check that was cut short for this message alone would be so at each attempt.
        let is_late = answer.as_ref().is_some_and(|answer| answer.is_late);
        let outage = outage.or(is_late.then_some(Duration::MAX));
        FilterResult { answer, outage }
    }

    /// Finds out whether it works, unless it has recently. `/ping` also answers while scans fail.
    pub(super) async fn probe(&self, alerts: &Alerts) {
        let is_due = |state: &State| {
            let is_old = |at| self.clock.now().since(at) >= IDLE_PROBE_INTERVAL;
            state.down_since.or(state.scanner_down_since).is_some()
                || state.probed_at.is_none_or(is_old)
        };
        if is_due(&self.state.lock()) {
            self.send_probe(alerts).await;
        }
    }

    async fn send_probe(&self, alerts: &Alerts) {
        // New content each time, since rspamd caches the results of scans.
        let text = format!(
            "{PROBE_HEADER}\r\n=00=FF{}\r\n",
            self.clock.wall().as_micros()
        );
        let text = BufferedText {
            size: text.len() as u64,
            start: text.into(),
            file: None,
        };
        let fields = [("IP", "127.0.0.1"), ("Flags", "groups,no_log,no_stat")];
        let fields = fields.map(|(name, value)| (name, value.to_owned()));
        let Some(answer) = self.ask(fields.into(), text, alerts).await else {
            return;
        };
        let is_down = answer.has_scanner_failed || answer.is_late;
        let text = "the virus scanner of rspamd, such as clamd, fails or hangs";
        alerts.set(InboundPart::VirusScanner, is_down.then(|| text.to_owned()));
        let (mut state, now) = (self.state.lock(), self.clock.now());
        state.probed_at = Some(now);
        state.scanner_down_since = is_down.then_some(state.scanner_down_since.unwrap_or(now));
    }

    /// Scans a text, and notes whether rspamd has answered.
    async fn ask(
        &self,
        fields: Vec<(&'static str, String)>,
        text: BufferedText,
        alerts: &Alerts,
    ) -> Option<FilterAnswer> {
        let answer = self.scan(fields, text).await;
        let RspamdOptions { host, port, .. } = &self.options;
        let text = |why| format!("rspamd at {host} port {port} does not check mail: {why}");
        alerts.set(InboundPart::Filter, answer.as_ref().err().map(text));
        let (mut state, now) = (self.state.lock(), self.clock.now());
        state.down_since = answer.is_err().then_some(state.down_since.unwrap_or(now));
        answer.ok()
    }

    async fn scan(
        &self,
        fields: Vec<(&'static str, String)>,
        text: BufferedText,
    ) -> Result<FilterAnswer, String> {
        let RspamdOptions {
            host,
            port,
            resolver,
            client,
        } = &self.options;
        let found = resolver.configured_host(host, 0).await.result;
        let addresses = found.map_err(|error| error.to_string())?.into_iter();
        let request = HttpsRequest {
            to: addresses
                .map(|address| SocketAddr::new(address, *port))
                .collect(),
            host: if host.contains(':') {
                format!("[{host}]")
            } else {
                host.clone()
            },
            path: "/checkv2".to_owned(),
            max_size: MAX_ANSWER_SIZE,
            timeout: CHECK_TIMEOUT,
        };
        let answer = client.check(request, fields, text).await;
        let json = answer.map_err(|error| error.to_string())?.content;
        let no_action = || "its answer has no action; is this the port of rspamd?".to_owned();
        FilterAnswer::parse(&json).ok_or_else(no_action)
    }
}

/// The header fields of a request.
fn envelope(arrival: &Arrival<'_>, results: Option<&AuthResults>) -> Vec<(&'static str, String)> {
    let mut fields = vec![
        ("IP", arrival.client.to_string()),
        ("Helo", arrival.helo.to_owned()),
        ("From", arrival.reverse_path.to_string()),
        ("Queue-Id", arrival.id.to_string()),
        ("Flags", "groups".to_owned()),
    ];
    // Without this field, rspamd adds points for a client without a name.
    match results
        .and_then(|known| known.client.as_ref())
        .map(|client| &client.iprev)
    {
        Some(Iprev::Pass(name)) => fields.push(("Hostname", name.clone())),
        Some(Iprev::TempError) | None => fields.push(("Hostname", "unknown".to_owned())),
        Some(Iprev::Fail | Iprev::PermError) => {}
    }
    fields.extend(arrival.user.map(|user| ("User", user.to_string())));
    let recipients = arrival.recipients.iter().filter_map(|one| one.named);
    fields.extend(recipients.map(|to| ("Rcpt", format!("<{to}>"))));
    for (_, value) in &mut fields {
        value.retain(|c| !c.is_control());
    }
    fields
}
