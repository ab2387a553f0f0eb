//! rspamd with Debian's settings, and ClamAV with one signature.

use cassmail_testbed::{EnclosedProgram, ManualStep, manual_steps};

use super::scene::Scene;

/// What the signature finds. It is harmless, and no real scanner knows it.
pub(super) const VIRUS: &str = "the virus of the tests of cassmail";

const SETTINGS: &str = "/etc/rspamd/local.d/antivirus.conf";

/// Starts ClamAV, and rspamd when that has its socket.
const WITH_SCANNER: &str = "
install -d -o clamav /run/clamav
clamd --foreground &
timeout 60 sh -c 'until [ -S /run/clamav/clamd.ctl ]; do sleep 0.1; done'
";

const START: &str = "exec rspamd --no-fork --user _rspamd --group _rspamd";

/// The text that the manual has for a file.
pub(super) fn from_manual(name: &str) -> Vec<String> {
    let steps = manual_steps("manual/incoming-mail.md").into_iter();
    let texts = steps.filter_map(|step| match step {
        ManualStep::Write { file, text } if file == name => Some(text),
        _ => None,
    });
    texts.collect()
}

/// Starts both, connected as the manual says.
pub(super) fn start_with_scanner(scene: &Scene) -> EnclosedProgram {
    let pattern: Vec<_> = VIRUS.bytes().map(|byte| format!("{byte:02x}")).collect();
    let signature = format!("Test.Virus:0:*:{}\n", pattern.concat());
    let files = [
        (SETTINGS, from_manual(SETTINGS).concat()),
        ("/run/test.ndb", signature),
    ];
    let script = format!("cp /run/test.ndb /var/lib/clamav\n{WITH_SCANNER}{START}");

    let enclosure = scene.machine("rspamd", "rspamd");
    for (path, text) in &files {
        enclosure.write(path, text);
    }
    enclosure.serve(&["sh", "-euc", &script], 11333)
}
