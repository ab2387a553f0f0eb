//! Tells systemd how far the start has come (sd_notify(3)). Without a unit of `Type=notify`,
//! nothing is sent.

use cassmail_telemetry::event;
use sd_notify::NotifyState;

/// Sets the line that `systemctl status` shows.
pub(super) fn set_status(line: &str) {
    notify(&[NotifyState::Status(line)]);
}

/// Ends `systemctl start` with success. Call it when all ports are open.
pub(super) fn report_ready() {
    notify(&[NotifyState::Ready, NotifyState::Status("")]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        let text = "systemd not notified, systemctl may wait for the start without end";
        tracing::warn!(event = event::SERVICE_ADVICE, %error, "{text}");
    }
}
