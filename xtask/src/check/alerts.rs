//! Checks `deploy`: alerts and panels use only existing metrics, and each alert has its section in
//! `docs/manual/alerts.md`, and its metrics on the dashboard.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context as _, Result};
use xtask::command::root;

const RULES: &str = "deploy/prometheus-rules.yaml";
const DASHBOARD: &str = "deploy/grafana.json";
const METRICS: &str = "docs/reference/metrics.md";
const RUNBOOK: &str = "docs/manual/alerts.md";

/// The suffixes that the text format adds to a histogram.
const PARTS: [&str; 3] = ["_bucket", "_count", "_sum"];

/// Unknown metrics in alerts and panels, and alerts without a section.
pub(super) fn faults() -> Result<Vec<String>> {
    let [rules, dashboard, metrics, runbook] = [RULES, DASHBOARD, METRICS, RUNBOOK].map(|path| {
        let text = fs::read_to_string(root().join(path));
        text.with_context(|| format!("failed to read {path}"))
    });
    let (rules, dashboard, metrics, runbook) = (rules?, dashboard?, metrics?, runbook?);
    let there = documented(&metrics);
    let mut faults = unknown(RULES, &rules, &there);
    faults.extend(unknown(DASHBOARD, &dashboard, &there));
    faults.extend(without_panel(&rules, &dashboard));
    faults.extend(unexplained(&rules, &runbook));
    if let Err(error) = serde_json::from_str::<serde_json::Value>(&dashboard) {
        faults.push(format!("{DASHBOARD}: {error}"));
    }
    Ok(faults)
}

/// The metrics in the table of `docs/reference/metrics.md`.
fn documented(metrics: &str) -> BTreeSet<&str> {
    let rows = metrics.lines().filter_map(|line| line.strip_prefix("| `"));
    rows.filter_map(|row| row.split('`').next()).collect()
}

fn unknown(path: &str, text: &str, there: &BTreeSet<&str>) -> Vec<String> {
    let is_there = |name: &&str| {
        let whole = PARTS.iter().find_map(|part| name.strip_suffix(part));
        there.contains(name) || whole.is_some_and(|whole| there.contains(whole))
    };
    let unknown: BTreeSet<_> = named(text).filter(|name| !is_there(name)).collect();
    let fault = |name| format!("{path}: there is no metric {name}");
    unknown.into_iter().map(fault).collect()
}

/// The metrics that an alert uses, and no panel.
fn without_panel(rules: &str, dashboard: &str) -> Vec<String> {
    let used: BTreeSet<_> = named(rules).collect();
    let shown: BTreeSet<_> = named(dashboard).collect();
    used.difference(&shown)
        .map(|name| format!("{DASHBOARD}: no panel shows {name}, which an alert uses"))
        .collect()
}

/// Words that look like metrics of cassmail.
fn named(text: &str) -> impl Iterator<Item = &str> {
    let is_letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let words = text.split(move |c| !is_letter(c));
    words.filter(|word| word.starts_with("cassmail_") || word.starts_with("process_"))
}

/// Alerts whose link does not lead to the section with their name.
fn unexplained(rules: &str, runbook: &str) -> Vec<String> {
    let names = rules
        .lines()
        .filter_map(|line| line.split("- alert: ").nth(1));
    let sections: BTreeSet<_> = runbook
        .lines()
        .filter_map(|line| line.strip_prefix("## "))
        .collect();
    let mut faults = Vec::new();
    for name in names {
        let link = format!("runbook: {RUNBOOK}#{}\n", name.to_lowercase());
        if !rules.contains(&link) || !sections.contains(name) {
            faults.push(format!("{RULES}: {name} has no section in {RUNBOOK}"));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alerts_and_panels_use_existing_metrics() {
        let faults = faults().expect("the files can be read");
        assert_eq!(faults, Vec::<String>::new());
    }

    #[test]
    fn missing_metrics_are_found_and_histogram_series_are_recognized() {
        let there = documented("| `cassmail_x_seconds` | histogram |\n");
        let text = "rate(cassmail_x_seconds_bucket[5m]) + cassmail_y_total{a=\"b\"}";
        assert_eq!(
            unknown("f", text, &there),
            ["f: there is no metric cassmail_y_total"]
        );
    }

    #[test]
    fn a_metric_of_an_alert_without_a_panel_is_found() {
        let faults = without_panel("cassmail_x + cassmail_y", "max(cassmail_x)");
        assert!(matches!(&faults[..], [fault] if fault.contains("cassmail_y")));
    }

    #[test]
    fn an_alert_without_its_section_is_found() {
        let rules = "- alert: Down\n  runbook: docs/manual/alerts.md#down\n";
        assert_eq!(
            unexplained(rules, "# Alerts\n\n## Down\n"),
            Vec::<String>::new()
        );
        assert_eq!(unexplained(rules, "# Alerts\n").len(), 1);
    }
}
