//! Writes the page of RFC coverage: a summary, and the sections whose status is not `yes`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::table::{State, Table};

const HEAD: &str = "\
# RFC coverage

This page covers SMTP, POP3, IMAP, and their logins and TLS. cassmail also implements
[SPF, DKIM and DMARC](../manual/incoming-mail.md), and is a client of
[ACME](../manual/certificates.md) and [LDAP](../manual/ldap.md). Their RFCs are not tracked by
section; [`others.toml`](../rfc/others.toml) lists them with the other RFCs that the sources cite.

`cargo xtask docs` generates this page from `docs/rfc`, which has the status of every section. The
number of an RFC links to its file, where some implemented sections have a remark on their limits.
To find the code and the tests of a section, search for it: `git grep 'RFC 5321 4.1.1.4'`.

* **yes**: implemented; `cargo xtask check` fails unless both code and a test name the section
* **partly**, **no**: implemented in part, or not at all; the reason is a decision record
  (`docs/adr`) or what it waits for
* **other**: a duty of others, such as clients or gateways
* **informative**: nothing to implement
";

/// The heading for each status whose sections are listed, in the order of the page.
const HEADINGS: [(State, &str); 4] = [
    (State::No, "Not implemented"),
    (State::Partly, "Implemented in part"),
    (State::Other, "Duties of others"),
    (State::Informative, "Informative sections"),
];

/// Writes the page. `without_rfc` has name, status and remark of extensions that no RFC defines;
/// `not_offered` has the extensions of IMAP that are left out, with the reason.
pub(super) fn write(
    tables: &[Table],
    without_rfc: &BTreeMap<String, [String; 2]>,
    not_offered: &BTreeMap<String, String>,
) -> String {
    let mut page = HEAD.to_owned();
    summarize(&mut page, tables);
    page.push_str("\n## Extensions without an RFC\n\n| name | status |\n|---|---|\n");
    for (name, [state, remark]) in without_rfc {
        let _ = writeln!(page, "| {name} | {state}: {remark} |");
    }
    page.push_str(
        "\n## Extensions of IMAP that are not offered\n\n| names | reason |\n|---|---|\n",
    );
    for (names, reason) in not_offered {
        let _ = writeln!(page, "| {names} | {reason} |");
    }
    for (state, heading) in HEADINGS {
        let rows = rows(tables, state);
        if !rows.is_empty() {
            let _ = write!(
                page,
                "\n## {heading}\n\n| RFC | sections |\n|---|---|\n{rows}"
            );
        }
    }
    page
}

fn summarize(page: &mut String, tables: &[Table]) {
    page.push_str("\n| RFC | title | protocol | yes | partly | no | other | informative |\n");
    page.push_str("|---|---|---|---|---|---|---|---|\n");
    for table in tables {
        let counts = State::ALL.map(|state| match sections(table, state).len() {
            0 => String::new(),
            count => count.to_string(),
        });
        let Table { number, title, .. } = table;
        let _ = writeln!(
            page,
            "| [{number}](../rfc/{number}.toml) | {title} | {} | {} |",
            table.part.word(),
            counts.join(" | ")
        );
    }
}

/// One row for each RFC that has sections with this status.
fn rows(tables: &[Table], state: State) -> String {
    let mut rows = String::new();
    for table in tables {
        let sections = sections(table, state);
        if !sections.is_empty() {
            let _ = writeln!(rows, "| {} | {} |", table.number, sections.join("; "));
        }
    }
    rows
}

/// Number, title and reason of each section with this status.
fn sections(table: &Table, state: State) -> Vec<String> {
    let matching = table.sections.iter().filter(|(_, row)| row.state == state);
    let texts = matching.map(|(section, row)| match row.reason.as_str() {
        "" => format!("{section} {}", row.title),
        reason => format!("{section} {} ({reason})", row.title),
    });
    texts.collect()
}
