//! Checks the limits that a node puts on requests: those that prevent accidents, and those that
//! would refuse requests of cassmail.

use super::nodes::NodeAnswer;
use super::settings::by_value;
use super::{Finding, james, on};

/// A value that a setting must not have, since requests of cassmail would be refused.
struct ForbiddenSetting {
    setting: &'static str,
    refuses_cassmail: fn(&str) -> bool,
    remedy: &'static str,
}

const FORBIDDEN: [ForbiddenSetting; 6] = [
    ForbiddenSetting {
        setting: "user_timestamps_enabled",
        refuses_cassmail: |value| value == "false",
        remedy: "true: cassmail writes with its own timestamps",
    },
    ForbiddenSetting {
        setting: "minimum_timestamp_fail_threshold",
        refuses_cassmail: is_limited,
        remedy: "not set: cassmail writes the state of accounts with timestamps of 1970",
    },
    ForbiddenSetting {
        setting: "page_size_fail_threshold",
        refuses_cassmail: |value| matches!(value.parse(), Ok(1..1000)),
        remedy: "1000 or more, such as 5000: cassmail reads pages of 1000 rows",
    },
    ForbiddenSetting {
        setting: "column_value_size_fail_threshold",
        refuses_cassmail: |value| octets(value).is_some_and(|octets| octets < 256 * 1024),
        remedy: "256KiB or more, such as 1MiB: cassmail stores message bodies in cells of 128 KiB",
    },
    ForbiddenSetting {
        setting: "write_consistency_levels_disallowed",
        refuses_cassmail: |value| lists_any(value, &["EACH_QUORUM", "QUORUM", "LOCAL_QUORUM"]),
        remedy: "remove EACH_QUORUM, QUORUM and LOCAL_QUORUM: cassmail writes with them",
    },
    ForbiddenSetting {
        setting: "read_consistency_levels_disallowed",
        refuses_cassmail: |value| {
            let needed = ["LOCAL_ONE", "LOCAL_QUORUM", "EACH_QUORUM", "ALL"];
            lists_any(value, &needed)
        },
        remedy: "remove LOCAL_ONE, LOCAL_QUORUM, EACH_QUORUM and ALL: cassmail reads with them",
    },
];

/// What a setting should be.
struct AdvisedSetting {
    setting: &'static str,
    is_ok: fn(&str) -> bool,
    remedy: &'static str,
}

const ADVICE: [AdvisedSetting; 12] = [
    AdvisedSetting {
        setting: "allow_filtering_enabled",
        is_ok: |value| value == "false",
        remedy: "false",
    },
    AdvisedSetting {
        setting: "simplestrategy_enabled",
        is_ok: |value| value == "false",
        remedy: "false",
    },
    AdvisedSetting {
        setting: "minimum_replication_factor_fail_threshold",
        is_ok: |value| value.parse::<i64>().is_ok_and(|minimum| minimum >= 3),
        remedy: "3; also set default_keyspace_rf: 3, or the node does not start",
    },
    AdvisedSetting {
        setting: "page_size_fail_threshold",
        is_ok: is_limited,
        remedy: "5000",
    },
    AdvisedSetting {
        setting: "partition_keys_in_select_fail_threshold",
        is_ok: is_limited,
        remedy: "50",
    },
    AdvisedSetting {
        setting: "in_select_cartesian_product_fail_threshold",
        is_ok: is_limited,
        remedy: "50",
    },
    AdvisedSetting {
        setting: "column_value_size_fail_threshold",
        is_ok: is_limited,
        remedy: "1MiB",
    },
    AdvisedSetting {
        setting: "data_disk_usage_percentage_warn_threshold",
        is_ok: is_limited,
        remedy: "80: above it, cassmail defers new mail (452); reading and removing mail still \
                 work",
    },
    AdvisedSetting {
        setting: "data_disk_usage_max_disk_size",
        is_ok: is_limited,
        remedy: "the space for Cassandra's data, such as 1800GiB: without it, cassmail cannot warn \
                 before mail stops",
    },
    AdvisedSetting {
        setting: "data_disk_usage_percentage_fail_threshold",
        is_ok: |value| !is_limited(value),
        remedy: "-1: above it, Cassandra would also refuse deletions, so that no space could be \
                 freed",
    },
    AdvisedSetting {
        setting: "write_consistency_levels_disallowed",
        is_ok: |value| {
            let levels = levels(value);
            ["ANY", "ONE", "LOCAL_ONE"]
                .iter()
                .all(|level| levels.contains(level))
        },
        remedy: "[ANY, ONE, LOCAL_ONE]",
    },
    AdvisedSetting {
        setting: "maximum_timestamp_fail_threshold",
        is_ok: is_limited,
        remedy: "1d: refuses single writes with a clock that is further ahead (but not batches)",
    },
];

fn is_limited(value: &str) -> bool {
    !["-1", "null", "not set", ""].contains(&value)
}

/// The names in a list such as `[ANY, ONE]`.
fn levels(value: &str) -> Vec<&str> {
    let names = value.split(|c: char| !(c.is_ascii_alphabetic() || c == '_'));
    names.filter(|name| !name.is_empty()).collect()
}

fn lists_any(value: &str, needed: &[&str]) -> bool {
    levels(value).iter().any(|level| needed.contains(level))
}

/// A size such as `128KiB`.
pub(super) fn octets(value: &str) -> Option<u64> {
    let digits = value.find(|c: char| !c.is_ascii_digit())?;
    let (number, unit) = value.split_at(digits);
    let factor = match unit {
        "B" => 1,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(factor)
}

/// The names of all settings that are judged here.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    let forbidden = FORBIDDEN.iter().map(|rule| rule.setting);
    forbidden.chain(ADVICE.iter().map(|advice| advice.setting))
}

/// A limit that refuses requests of cassmail is an error; a missing one is a warning. Next to
/// Apache James, only the settings for the disk are advised, which refuse no request.
pub(super) fn findings(answers: &[&NodeAnswer], james_keyspace: Option<&str>) -> Vec<Finding> {
    let mut findings = Vec::from_iter(james_keyspace.map(james::finding));
    for rule in &FORBIDDEN {
        for (value, nodes) in by_value(answers, rule.setting) {
            if (rule.refuses_cassmail)(&value) {
                let found = format!("{value} on {}", on(&nodes, answers.len()));
                findings.push(Finding::failure(rule.setting, found, rule.remedy));
            }
        }
    }
    for advice in &ADVICE {
        if james_keyspace.is_some() && !advice.setting.starts_with("data_disk_usage_") {
            continue;
        }

        let mut capable_nodes = answers.to_vec();
        capable_nodes.retain(|answer| answer.has_guardrail(advice.setting));
        for (value, nodes) in by_value(&capable_nodes, advice.setting) {
            if !(advice.is_ok)(&value) {
                let found = format!("{value} on {}", on(&nodes, answers.len()));
                findings.push(Finding::warning(advice.setting, found, advice.remedy));
            }
        }
    }
    if findings.is_empty() && !answers.is_empty() {
        findings.push(Finding::ok(
            "every node",
            "all recommended guardrails are set",
        ));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::super::State;
    use super::super::nodes::tests::node;
    use super::*;

    const GOOD: [(&str, &str); 14] = [
        ("allow_filtering_enabled", "false"),
        ("simplestrategy_enabled", "false"),
        ("minimum_replication_factor_fail_threshold", "3"),
        ("page_size_fail_threshold", "5000"),
        ("partition_keys_in_select_fail_threshold", "50"),
        ("in_select_cartesian_product_fail_threshold", "50"),
        ("column_value_size_fail_threshold", "1MiB"),
        ("data_disk_usage_percentage_warn_threshold", "80"),
        ("data_disk_usage_max_disk_size", "1800GiB"),
        ("data_disk_usage_percentage_fail_threshold", "-1"),
        (
            "write_consistency_levels_disallowed",
            "[ANY, LOCAL_ONE, ONE]",
        ),
        ("maximum_timestamp_fail_threshold", "1d"),
        ("user_timestamps_enabled", "true"),
        ("minimum_timestamp_fail_threshold", "null"),
    ];

    fn with(setting: &'static str, value: &'static str) -> Vec<Finding> {
        let mut settings = GOOD.to_vec();
        settings.retain(|(name, _)| *name != setting);
        settings.push((setting, value));
        let (good, other) = (node("a", &GOOD), node("b", &settings));
        findings(&[&good, &other], None)
    }

    #[test]
    fn nodes_with_the_advised_guardrails_are_ok() {
        let found = with("user_timestamps_enabled", "true");
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].state, State::Ok);
    }

    #[test]
    fn a_guardrail_that_refuses_cassmail_fails_and_names_the_node() {
        for (setting, value) in [
            ("user_timestamps_enabled", "false"),
            ("minimum_timestamp_fail_threshold", "365d"),
            ("page_size_fail_threshold", "500"),
            ("column_value_size_fail_threshold", "64KiB"),
            (
                "write_consistency_levels_disallowed",
                "[ANY, LOCAL_ONE, LOCAL_QUORUM, ONE]",
            ),
            ("read_consistency_levels_disallowed", "[ALL]"),
        ] {
            let found = with(setting, value);
            assert_eq!(found.len(), 1, "{setting}");
            assert_eq!(found[0].state, State::Failed, "{setting}");
            assert_eq!(found[0].found, format!("{value} on b"));
        }
    }

    #[test]
    fn a_guardrail_of_5_0_is_not_asked_of_a_node_of_4_1() {
        let mut settings = GOOD.to_vec();
        settings.retain(|(name, _)| *name != "simplestrategy_enabled");
        let mut old_node = node("a", &settings);
        old_node.version = "4.1.10".to_owned();

        let found = findings(&[&old_node, &node("b", &settings)], None);

        assert_eq!(found.len(), 1);
        assert_eq!(found[0].found, "not set on b");
    }

    #[test]
    fn next_to_james_only_the_disk_and_what_refuses_cassmail_are_judged() {
        let stock_node = node("a", &[("user_timestamps_enabled", "false")]);

        let found = findings(&[&stock_node], Some("apache_james"));

        let subjects: Vec<_> = found.iter().map(|finding| &*finding.about).collect();
        assert_eq!(
            subjects,
            [
                "apache_james",
                "user_timestamps_enabled",
                "data_disk_usage_percentage_warn_threshold",
                "data_disk_usage_max_disk_size"
            ]
        );
    }

    #[test]
    fn a_missing_guardrail_is_a_warning() {
        for (setting, value) in [
            ("allow_filtering_enabled", "true"),
            ("page_size_fail_threshold", "-1"),
            ("maximum_timestamp_fail_threshold", "null"),
            ("write_consistency_levels_disallowed", "[]"),
            ("data_disk_usage_percentage_warn_threshold", "-1"),
            ("data_disk_usage_max_disk_size", "null"),
            ("data_disk_usage_percentage_fail_threshold", "90"),
        ] {
            let found = with(setting, value);
            assert_eq!(found.len(), 1, "{setting}");
            assert_eq!(found[0].state, State::Warning, "{setting}");
        }
    }
}
