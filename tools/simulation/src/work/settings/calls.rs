//! Which settings the simulation changes, and for which calls of the API they stand.

use super::Setting::{
    self, AppPassword, Cap, CatchAll, Deputy, Entry, Forward, Life, Logins, Marked, MtaSts,
    OldServer, Password, Pause, Postmaster, Quota, RecoveryCode, Relay, Restriction, Retention,
    Rights, SecondFactor, SelfService, Sender, SendingLimit, Sessions, State, Target, TargetList,
    Token, Vacation,
};
use super::Subject;

/// A setting, and its calls: methods and a path below `/v1/`, in which `*` is a variable.
type Calls = &'static [(Setting, &'static [&'static str])];

const OF_SERVER: Calls = &[
    (Entry, &["PUT DELETE inbound/entries/*"]),
    (Marked, &["PUT inbound/marked"]),
    (
        Relay,
        &["PUT DELETE relays/networks/*", "PUT DELETE relays/users/*"],
    ),
    (Pause, &["POST queue/providers/*"]),
    (Token, &["POST tokens", "DELETE tokens/*"]),
];

/// The first two settings are changed only in the domain that has no accounts.
const OF_DOMAIN: Calls = &[
    (
        Life,
        &["POST domains", "DELETE domains/*", "POST domains/*/purge"],
    ),
    (OldServer, &["PUT domains/*/old-server"]),
    (State, &["PUT domains/*/state"]),
    (Postmaster, &["PUT domains/*"]),
    (CatchAll, &["PUT domains/*/catch-all"]),
    (Cap, &["PUT domains/*/caps"]),
    (Quota, &["PUT domains/*/quota"]),
    (Retention, &["PUT domains/*/retention"]),
    (SendingLimit, &["PUT domains/*/sending-limits"]),
    (SelfService, &["PUT domains/*/self-service"]),
    (MtaSts, &["PUT domains/*/mta-sts"]),
    (Entry, &["PUT DELETE domains/*/inbound/entries/*"]),
    (Marked, &["PUT domains/*/inbound/marked"]),
];

const OF_ACCOUNT: Calls = &[
    (State, &["PUT accounts/*/state"]),
    (Logins, &["PUT accounts/*/logins"]),
    (Password, &["PUT accounts/*/password"]),
    (Sessions, &["DELETE accounts/*/sessions"]),
    (
        AppPassword,
        &[
            "POST accounts/*/app-passwords",
            "DELETE accounts/*/app-passwords/*",
        ],
    ),
    (Forward, &["PUT accounts/*/forward"]),
    (
        Deputy,
        &["POST accounts/*/copies", "DELETE accounts/*/copies/*"],
    ),
    (Sender, &["POST accounts/*/senders"]),
    (Quota, &["PUT accounts/*/quota"]),
    (Retention, &["PUT accounts/*/retention"]),
    (SendingLimit, &["PUT accounts/*/sending-limits"]),
    (Entry, &["PUT DELETE accounts/*/inbound/entries/*"]),
    (Marked, &["PUT accounts/*/inbound/marked"]),
    (Vacation, &["PUT DELETE accounts/*/vacation"]),
];

const OF_ALIAS: Calls = &[
    (Life, &["POST aliases", "DELETE aliases/*"]),
    (Target, &["POST aliases/*/changes"]),
    (Restriction, &["POST aliases/*/changes"]),
    (TargetList, &["PUT aliases/*"]),
];

const OF_ADMINISTRATOR: Calls = &[
    (Life, &["POST administrators", "DELETE administrators/*"]),
    (
        Password,
        &["PUT administrators/*/password", "PUT self/password"],
    ),
    (Rights, &["PUT administrators/*"]),
    (
        SecondFactor,
        &[
            "POST DELETE self/second-factor",
            "DELETE administrators/*/second-factor",
        ],
    ),
    (RecoveryCode, &[]),
    (Token, &["POST tokens", "DELETE tokens/*"]),
];

const OF_NAMED_ACCOUNT: Calls = &[(
    Life,
    &[
        "POST accounts",
        "POST accounts/*/rename",
        "DELETE accounts/*",
    ],
)];

fn calls_of(subject: Subject) -> Calls {
    match subject {
        Subject::Server => OF_SERVER,
        Subject::LastingDomain => &OF_DOMAIN[2..],
        Subject::SpareDomain => OF_DOMAIN,
        Subject::Account => OF_ACCOUNT,
        Subject::Alias => OF_ALIAS,
        Subject::Administrator => OF_ADMINISTRATOR,
        Subject::NamedAccount(_) => OF_NAMED_ACCOUNT,
    }
}

pub(super) fn settings_of(subject: Subject) -> Vec<Setting> {
    calls_of(subject)
        .iter()
        .map(|(setting, _)| *setting)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The remaining calls other than GET, grouped by the reason why they are not simulated here.
    const OTHER_CALLS: &[&str] = &[
        // They change nothing that nodes share.
        "POST accounts/changes/effects",
        "POST accounts/check",
        "POST accounts/*/retention/effects",
        "POST aliases/check",
        "POST certificates/reload",
        "POST domains/check",
        "POST domains/*/purge/effects",
        "POST domains/*/rename/effects",
        "POST domains/*/retention/effects",
        "POST exports",
        "POST ldap/check",
        "POST self/second-factor/key",
        "POST store/backup",
        "POST store/backup/failure",
        "POST store/check",
        "POST store/erase",
        "PUT nodes/this/drain",
        // They repeat calls from above. Renaming a domain needs all data centers.
        "POST accounts/changes",
        "POST accounts/import",
        "POST accounts/import-file",
        "POST aliases/import-file",
        "POST domains/*/rename",
        "POST domains/*/ldap/import",
        "PUT accounts/*/password-source",
        // They change mail as the jobs for imports, polls and the queue do.
        "POST mailboxes/*/import/begin",
        "POST mailboxes/*/import/check",
        "POST mailboxes/*/import/end",
        "POST mailboxes/*/import/folders",
        "PUT mailboxes/*/import/messages/*",
        "DELETE mailboxes/*/messages/*",
        "POST mailboxes/*/remove",
        "POST store/restore",
        "POST mailboxes/*/trash/restore",
        "POST mailboxes/*/trash/empty",
        "POST trash/empty",
        "POST queue/actions",
        "POST notices/test",
        // A single item, like a relay. A run sets it once, so that each removal has a known
        // promise.
        "PUT trash",
        // One field of a domain, like its self-service. It would change the promise of removals.
        "PUT domains/*/trash",
        // They have a job of their own, in `work/encryption.rs`.
        "POST encryption/use",
        "POST encryption/retire",
        // They reset what cassmail has found by itself, and finds again while it is true.
        "DELETE limits/accounts/*",
        "DELETE limits/administrators/*",
        "DELETE limits/sources/*",
        "DELETE queue/senders/*",
        "DELETE queue/suppressed/*",
        "POST certificates/renew",
        "POST quota/recount",
        "POST retention/clock",
    ];

    /// The calls that this file names, such as `PUT /v1/aliases/*`.
    fn listed_calls() -> BTreeSet<String> {
        let subjects = Subject::ALL.into_iter().chain([Subject::NamedAccount(0)]);
        let simulated = subjects.flat_map(calls_of).flat_map(|(_, calls)| *calls);

        let mut calls = BTreeSet::new();
        for call in simulated.chain(OTHER_CALLS) {
            let (methods, path) = call.rsplit_once(' ').unwrap();
            calls.extend(
                methods
                    .split(' ')
                    .map(|method| format!("{method} /v1/{path}")),
            );
        }
        calls
    }

    /// The calls of the OpenAPI description other than GET, with `*` for each variable.
    fn served_calls() -> BTreeSet<String> {
        let description = include_str!("../../../../../docs/reference/openapi.json");
        let description: serde_json::Value = serde_json::from_str(description).unwrap();

        let mut calls = BTreeSet::new();
        for (path, operations) in description["paths"].as_object().unwrap() {
            let path = path
                .split('/')
                .map(|part| if part.starts_with('{') { "*" } else { part })
                .collect::<Vec<_>>()
                .join("/");
            let methods = operations
                .as_object()
                .unwrap()
                .keys()
                .filter(|method| *method != "get");
            calls.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
        }
        calls
    }

    #[test]
    fn each_call_that_changes_something_is_simulated_or_has_a_reason() {
        let listed = listed_calls();
        let served = served_calls();

        let differences: Vec<_> = served.symmetric_difference(&listed).collect();
        assert!(differences.is_empty(), "{differences:?}");
    }
}
