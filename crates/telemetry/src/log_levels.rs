//! Reads `log.level`. Log targets are module paths, so a level also follows modules that have
//! moved.

use tracing_subscriber::filter::{LevelFilter, ParseError, Targets};

/// The log level, for the whole process or for single targets.
pub type Level = Targets;

/// The old and the new path of a module. The most specific paths come first.
type Moves = &'static [(&'static str, &'static str)];

/// Log targets of earlier versions and their next names, for each version, the oldest first.
pub const OLD_TARGETS: [Moves; 3] = [
    &[
        (
            "cassmail_office::retention::janitor",
            "cassmail_service::policy::retention::worker",
        ),
        (
            "cassmail_office::retention",
            "cassmail_service::policy::retention",
        ),
        ("cassmail_office::quota", "cassmail_service::policy::quota"),
        (
            "cassmail_office::mailboxes",
            "cassmail_service::administration::mailboxes",
        ),
        (
            "cassmail_office::recorder",
            "cassmail_service::trace_recorder",
        ),
        ("cassmail_office::maildrop", "cassmail_service::pop3"),
        ("cassmail_office::intake", "cassmail_service::smtp"),
        ("cassmail_office", "cassmail_service"),
    ],
    &[
        (
            "cassmail_service::outbound::signing",
            "cassmail_outbound::enqueue::signing",
        ),
        ("cassmail_service::outbound", "cassmail_outbound"),
        ("cassmail::outbound", "cassmail_service::background_tasks"),
        ("cassmail::serve", "cassmail::server::serve"),
        ("cassmail::serve", "cassmail::server::domain_advice"),
        ("cassmail::admin_ports", "cassmail::server::admin_ports"),
        ("cassmail::http", "cassmail::server::http"),
        ("cassmail::listeners", "cassmail::server::listeners"),
        ("cassmail::reload", "cassmail::server::reload"),
        (
            "cassmail::store_maintenance",
            "cassmail::wiring::store_maintenance",
        ),
    ],
    &[
        ("cassmail::server", "cassmail_server::server"),
        ("cassmail::wiring", "cassmail_server::wiring"),
        (
            "cassmail_service::administration::domain_figures",
            "cassmail_service::administration::domains::domain_figures",
        ),
        (
            "cassmail_service::administration::last_logins",
            "cassmail_service::administration::administrators::last_logins",
        ),
        (
            "cassmail_service::administration::mailboxes",
            "cassmail_service::administration::mail::mailboxes",
        ),
        (
            "cassmail_service::administration::password_length",
            "cassmail_service::administration::accounts::password_length",
        ),
    ],
];

/// Reads a level such as `info`, or levels for targets such as `warn,cassmail_net=debug`. The
/// Cassandra driver logs every connection, so only its warnings are shown unless the text names it.
///
/// # Errors
/// The text is neither.
pub fn parse_level(text: &str) -> Result<Level, ParseError> {
    const DRIVER: &str = "scylla";
    let targets = OLD_TARGETS.into_iter().fold(text.parse()?, follow_moves);
    let default = targets.default_level().unwrap_or(LevelFilter::OFF);
    if targets.iter().any(|(target, _)| target.starts_with(DRIVER)) {
        return Ok(targets);
    }
    Ok(targets.with_target(DRIVER, default.min(LevelFilter::WARN)))
}

/// Gives each module that has moved the level that it had under its old path. A level that names
/// the new path comes first.
fn follow_moves(mut targets: Targets, moves: Moves) -> Targets {
    let given = targets.clone();
    // The most general paths first, since their levels also apply to the more specific ones.
    for &(old, new) in moves.iter().rev() {
        let names_new = |(target, _)| is_within(new, target) && !is_within(old, target);
        let level = level_of(&given, old);
        if !given.iter().any(names_new) && level_of(&targets, new) != level {
            targets = targets.with_target(new, level);
        }
    }
    let inner = given.iter().filter_map(|(target, level)| {
        let (old, new) = moves.iter().find(|(old, _)| is_within(target, old))?;
        let path = target.replacen(old, new, 1);
        let is_given = given.iter().any(|(target, _)| target == path);
        (!is_given).then_some((path, level))
    });
    targets.with_targets(inner)
}

/// Whether `path` is that of `module`, or of a module in it.
fn is_within(path: &str, module: &str) -> bool {
    let rest = path.strip_prefix(module);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// The level of the longest target with which `path` begins, as [`Targets`] chooses it.
fn level_of(targets: &Targets, path: &str) -> LevelFilter {
    let matching = targets
        .iter()
        .filter(|(target, _)| path.starts_with(target));
    let longest = matching.max_by_key(|(target, _)| target.len());
    let level = longest.map(|(_, level)| level).or(targets.default_level());
    level.unwrap_or(LevelFilter::OFF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_for_targets_of_earlier_versions_apply_to_their_present_names() {
        let shows = |level: &str, target: &str| {
            let level = parse_level(level).unwrap();
            level.would_enable(target, &tracing::Level::DEBUG)
        };
        assert!(shows(
            "warn,cassmail_office=debug",
            "cassmail_service::login"
        ));
        let only_smtp = "warn,cassmail_office::intake=debug";
        assert!(shows(only_smtp, "cassmail_service::smtp::connection"));
        assert!(!shows(only_smtp, "cassmail_service::pop3"));
        let both = "cassmail_office=debug,cassmail_service=warn";
        assert!(!shows(both, "cassmail_service::login"));
        assert!(!shows("warn,cassmail_officer=debug", "cassmail_service"));
    }

    #[test]
    fn each_filter_of_the_last_version_selects_the_same_modules() {
        let modules = [
            (
                "cassmail_service::outbound::events",
                "cassmail_outbound::events",
            ),
            (
                "cassmail_service::outbound::signing",
                "cassmail_outbound::enqueue::signing",
            ),
            (
                "cassmail_service::outbound::signing::domain_keys",
                "cassmail_outbound::enqueue::signing::domain_keys",
            ),
            ("cassmail_service::events", "cassmail_service::events"),
            ("cassmail::serve", "cassmail_server::server::serve"),
            ("cassmail::serve", "cassmail_server::server::domain_advice"),
            ("cassmail::reload", "cassmail_server::server::reload"),
            (
                "cassmail_service::administration::mailboxes",
                "cassmail_service::administration::mail::mailboxes",
            ),
            (
                "cassmail::store_maintenance",
                "cassmail_server::wiring::store_maintenance",
            ),
        ];
        let parents = ["cassmail", "cassmail_service", "cassmail_service::outbound"];
        let targets = parents.into_iter().chain(modules.map(|(old, _)| old));
        let targets: Vec<_> = targets.collect();
        for default in ["", "info,", "off,"] {
            for (loud, quiet) in targets
                .iter()
                .flat_map(|a| targets.iter().map(move |b| (a, b)))
            {
                let text = format!("{default}{loud}=debug,{quiet}=error");
                let (before, now) = (text.parse().unwrap(), parse_level(&text).unwrap());
                for (old, new) in modules {
                    assert_eq!(level_of(&now, new), level_of(&before, old), "{text}: {new}");
                    let is_shown = level_of(&now, new) == LevelFilter::DEBUG;
                    assert_eq!(now.would_enable(new, &tracing::Level::DEBUG), is_shown);
                }
            }
        }
    }

    #[test]
    fn levels_follow_two_moves_and_new_names_work() {
        let level = |text, path| level_of(&parse_level(text).unwrap(), path);
        let events = "cassmail_outbound::events";
        assert_eq!(
            level("warn,cassmail_office=debug", events),
            LevelFilter::DEBUG
        );
        assert_eq!(
            level("cassmail_service=debug,cassmail_outbound=warn", events),
            LevelFilter::WARN
        );
        for text in [
            "warn,cassmail::server=debug",
            "warn,cassmail::server::reload=debug",
            "warn,cassmail_server=debug",
        ] {
            let reload = "cassmail_server::server::reload";
            assert_eq!(level(text, reload), LevelFilter::DEBUG, "{text}");
        }
    }
}
