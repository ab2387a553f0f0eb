//! Checks who creates the values that prove something: only stores create the receipts that a 250
//! and a +OK to QUIT need, and only the SMTP client proves that a message was sent.

use anyhow::Result;
use xtask::sources::{Source, tracked};

/// A constructor of such a value, and who may call it.
struct Proof {
    constructor: &'static str,
    creators: &'static str,
    /// Where the creators are. The definition and tests may call it, too.
    allowed: &'static [&'static str],
}

const STORES: &[&str] = &[
    "crates/mail/src/receipt.rs",
    "crates/store/src/memory/",
    "crates/store-embedded/src/",
    "crates/store-cassandra/src/",
];

const PROOFS: [Proof; 3] = [
    Proof {
        constructor: "asserted_durable(",
        creators: "stores",
        allowed: STORES,
    },
    Proof {
        constructor: "asserted_removed(",
        creators: "stores",
        allowed: STORES,
    },
    Proof {
        constructor: "asserted_accepted(",
        creators: "the SMTP client",
        allowed: &[
            "crates/mail/src/remote.rs",
            "crates/smtp/src/client/recipients.rs",
        ],
    },
];

/// Tests; fuzzing is one.
const TESTS: [&str; 5] = [
    "tools/store-contract/src/",
    "crates/smtp/tests/",
    "crates/pop3/tests/",
    "crates/imap/tests/",
    "tools/fuzz/src/targets/",
];

/// Calls in other places.
pub(super) fn faults() -> Result<Vec<String>> {
    let sources = tracked("rs")?;
    let checked = sources
        .iter()
        .filter(|source| !source.path.starts_with("xtask"));
    Ok(checked.flat_map(faults_of).collect())
}

fn faults_of(source: &Source) -> Vec<String> {
    let path = source.path.to_string_lossy();
    let shipped = source.text.split("#[cfg(test)]").next().unwrap_or_default();
    let is_fault = |proof: &&Proof| {
        let mut allowed = proof.allowed.iter().chain(&TESTS);
        shipped.contains(proof.constructor) && !allowed.any(|front| path.starts_with(front))
    };
    let fault = |proof: &Proof| {
        let Proof {
            constructor,
            creators,
            ..
        } = proof;
        format!("{path}: only {creators} may call {constructor}...): it proves something")
    };
    PROOFS.iter().filter(is_fault).map(fault).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_creators_and_tests_may_call_the_constructors() {
        let faults = |path: &str, text: &str| {
            let (path, text) = (path.into(), text.to_owned());
            faults_of(&Source { path, text }).len()
        };
        let sent = "Sent::asserted_accepted(reply)";
        assert_eq!(faults("crates/smtp/src/client/recipients.rs", sent), 0);
        assert_eq!(faults("tools/fuzz/src/targets/smtp.rs", sent), 0);
        assert_eq!(faults("crates/smtp/src/client/session.rs", sent), 1);
        assert_eq!(faults("crates/store-embedded/src/queue.rs", sent), 1);
        let stored = "Stored::asserted_durable(id)";
        assert_eq!(faults("crates/store-embedded/src/queue.rs", stored), 0);
        assert_eq!(faults("crates/service/src/smtp/message.rs", stored), 1);
        let tested = format!("#[cfg(test)]\nmod tests {{ {stored} }}");
        assert_eq!(faults("crates/service/src/smtp/message.rs", &tested), 0);
    }
}
