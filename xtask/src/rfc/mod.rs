//! Generates `docs/engineering/rfc-coverage.md`, and checks the status of each section of each RFC
//! against the sources.
//!
//! The status is in `docs/rfc/NNNN.toml`, written by hand; the sources are searched for the names
//! of sections. Both are compared: if a section is marked as implemented, code and a test have to
//! name it, and no file may name a section that is missing in its table.

mod page;
mod reference;
mod section;
mod table;
mod tree;

use anyhow::{Result, bail};

use table::{State, Table};
use tree::Mentions;

/// Generates the document.
///
/// # Errors
/// All contradictions, one line each.
pub(crate) fn coverage() -> Result<String> {
    let tables = table::read_all()?;
    let others = table::read_others()?;
    let mentions = tree::read()?;
    let mut faults: Vec<String> = tables.iter().flat_map(|t| unproven(t, &mentions)).collect();
    faults.extend(tables.iter().flat_map(table::reason_faults));
    faults.extend(mentions.unknown(&tables, &others));
    if faults.is_empty() {
        let without_rfc = table::read_without_rfc()?;
        return Ok(page::write(
            &tables,
            &without_rfc,
            &table::read_not_offered()?,
        ));
    }
    bail!("docs/rfc does not fit the sources:\n{}", faults.join("\n"))
}

/// Sections that are marked as implemented, but that no code or no test names.
fn unproven(table: &Table, mentions: &Mentions) -> Vec<String> {
    let mut faults = Vec::new();
    let implemented = table
        .sections
        .iter()
        .filter(|(_, row)| row.state == State::Yes);
    for (section, row) in implemented {
        let found = mentions.below(table.number, section);
        let name = format!("RFC {} {section} ({})", table.number, row.title);
        if found.code.is_empty() {
            faults.push(format!("{name} is `yes`, but no code names it"));
        }
        if found.tests.is_empty() {
            faults.push(format!(
                "{name} is `yes`, but no transcript and no test names it"
            ));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use xtask::sources::Source;

    use super::section::Section;
    use super::table::{Part, Row};
    use super::*;

    fn table(state: State, reason: &str) -> Table {
        let row = Row {
            title: "Basic operation".to_owned(),
            state,
            reason: reason.to_owned(),
        };
        let section = Section::parse("3").expect("a section");
        Table {
            number: 1939,
            title: "POP3".to_owned(),
            part: Part::Pop3,
            sections: BTreeMap::from([(section, row)]),
        }
    }

    fn mentions(files: &[(&str, &str)]) -> Mentions {
        let mut mentions = Mentions::default();
        for (path, text) in files {
            mentions.add(&Source {
                path: path.into(),
                text: (*text).to_owned(),
            });
        }
        mentions
    }

    #[test]
    fn rfc_tables_match_the_sources() {
        coverage().expect("nothing is wrong");
    }

    #[test]
    fn implemented_sections_are_named_in_code_and_in_a_test() {
        let table = table(State::Yes, "");
        let code = ("crates/pop3/src/reply.rs", "// RFC 1939 3. Replies.");
        let unit = ("crates/pop3/src/state.rs", "#[cfg(test)]\n// RFC 1939 3");
        let transcript = ("tests/transcripts/pop3/noop.txt", "# RFC 1939 3. Nothing.");
        assert_eq!(unproven(&table, &mentions(&[])).len(), 2);
        assert_eq!(unproven(&table, &mentions(&[code])).len(), 1);
        assert_eq!(unproven(&table, &mentions(&[transcript])).len(), 1);
        assert!(unproven(&table, &mentions(&[code, transcript])).is_empty());
        assert!(unproven(&table, &mentions(&[code, unit])).is_empty());
    }

    #[test]
    fn the_page_counts_all_sections_and_lists_those_that_are_not_yes() {
        let page = |state, reason| {
            page::write(&[table(state, reason)], &BTreeMap::new(), &BTreeMap::new())
        };
        let implemented = page(State::Yes, "");
        assert!(
            implemented.contains("| [1939](../rfc/1939.toml) | POP3 | POP3 | 1 |  |  |  |  |\n")
        );
        assert!(!implemented.contains("Basic operation"));
        assert!(!implemented.contains("## Not implemented"));
        for state in State::ALL.into_iter().filter(|&state| state != State::Yes) {
            let row = "| 1939 | 3 Basic operation (ADR 0004) |\n";
            assert!(page(state, "ADR 0004").ends_with(row), "{state:?}");
        }
    }

    #[test]
    fn references_to_unlisted_sections_are_errors() {
        let tables = [table(State::Yes, "")];
        let unknown = |text: &str| {
            let mentions = mentions(&[("crates/pop3/src/reply.rs", text)]);
            mentions.unknown(&tables, &BTreeMap::from([(2045, "MIME".to_owned())]))
        };
        assert!(unknown("// RFC 1939, RFC 1939 3, RFC 2045 6.7").is_empty());
        assert_eq!(
            unknown("// RFC 1939 33"),
            ["crates/pop3/src/reply.rs names RFC 1939 33, which no table in docs/rfc has"]
        );
        assert_eq!(unknown("// RFC 1993").len(), 1);
    }

    #[test]
    fn unimplemented_sections_have_a_reason() {
        for (state, reason, fits) in [
            (State::No, "", false),
            (State::No, "too much work", false),
            (State::No, "waits for client certificates", true),
            (State::Partly, "ADR 0004", true),
            (State::Partly, "ADR 9999", false),
            (State::Other, "", false),
            (State::Yes, "", true),
            (State::Yes, "but for ADR 9999", false),
        ] {
            let faults = table::reason_faults(&table(state, reason));
            assert_eq!(faults.is_empty(), fits, "{state:?} {reason:?}: {faults:?}");
        }
    }
}
