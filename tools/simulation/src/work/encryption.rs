//! An administrator changes the key for new mail, and the stored bytes show what the nodes do.

use std::sync::LazyLock;
use std::time::Duration;

use cassmail_mail::{Clock as _, MessageId};
use cassmail_store::encryption::{Keyring, retire_key, use_key};

use super::outcome;
use crate::cassandra::{Cluster, CqlValue};
use crate::checker::require;
use crate::random::Random;
use crate::run::Run;
use crate::server::Server;

/// The keys of all servers in a run that changes keys.
pub(crate) static KEYRING: LazyLock<Keyring> = LazyLock::new(|| {
    let file = ["1", "2", "3"].map(|digit| digit.repeat(64)).join("\n");
    Keyring::parse(file.as_bytes()).expect("a valid file")
});

/// Uses a key, or sometimes none. Sometimes retires a key, which stays in the file.
pub(super) async fn change_key(server: &Server, random: &mut Random) {
    let run = server.run();
    let now = server.launch.clock.wall();
    let id = random.pick(&Vec::from_iter(KEYRING.ids()));
    if random.percent(10) {
        let result = retire_key(&server.store, id, now).await;
        return run
            .history
            .note(format_args!("retires key {id}: {}", outcome(&result)));
    }

    let key = random.percent(90).then_some(id);
    let began_at = run.now();
    run.checker().keys.begin_change(key);
    let result = use_key(&server.store, key, now).await;
    run.history
        .note(format_args!("uses key {key:?}: {}", outcome(&result)));

    let period = began_at..=run.now();
    run.check(|checker| {
        let is_cut = run.cluster.layout().data_centers > 1 && checker.settings.cuts.cover(&period);
        checker
            .keys
            .end_change(key, &period, is_cut, result.is_ok())
    });
}

/// Checks the stored bytes of a message whose session began at this time, and got this 250.
pub(super) fn check_stored(run: &Run, began_at: Duration, reply: &str) {
    if !run.checker().keys.promises_encryption(began_at) {
        return;
    }

    let id = reply.split_whitespace().find_map(|word| word.parse().ok());
    let id = id.expect("the reply names the message");
    let is_encrypted = !has_clear_frame(&run.cluster, id);
    run.check(|_| {
        require(
            is_encrypted,
            "ten seconds after encryption use, no mail is stored in clear",
            || format!("message {id}"),
        )
    });
}

fn has_clear_frame(cluster: &Cluster, id: MessageId) -> bool {
    const ENCRYPTED: u8 = 0x80;
    let id = CqlValue::Timeuuid(id.to_uuid().into());
    ["mbox_body", "outbound_body", "blob"]
        .iter()
        .flat_map(|table| cluster.query(&format!("SELECT id, d FROM {table}"), &[]))
        .any(|row| match &row[..] {
            [Some(found), Some(CqlValue::Blob(frames))] => {
                *found == id && frames[0] & ENCRYPTED == 0
            }
            _ => false,
        })
}
