//! What has become of the message of each case, and the table with the verdicts of Postfix.

use std::fs;

/// The table. Cargo runs tests in the folder of their package, two levels below the root.
const TABLE: &str = "../../tools/sending-cases/postfix.txt";

const HEADING: &str = "\
# What Debian's Postfix does with each case of src/cases.rs: in its first attempt, and then in a
# second one for what it has deferred. To write this file: CASSMAIL_BLESS=1 cargo lab compare
";

/// The name of each case with its verdict, such as `deferred, then sent to mx1 tls`.
#[derive(Debug, PartialEq, Eq)]
pub struct Verdicts(pub(crate) Vec<(String, String)>);

impl Verdicts {
    /// Reads the verdicts that Postfix gave when the table was written.
    ///
    /// # Panics
    ///
    /// If the table cannot be read.
    pub fn of_postfix() -> Self {
        let table = fs::read_to_string(TABLE).expect("the table is part of the sources");
        let rows = table.lines().filter(|line| !line.starts_with('#'));
        let rows = rows.filter_map(|row| row.split_once(' '));
        let rows = rows.map(|(name, verdict)| (name.to_owned(), verdict.trim().to_owned()));
        Self(rows.collect())
    }

    /// Writes these verdicts as those of Postfix.
    ///
    /// # Panics
    ///
    /// If the table cannot be written.
    pub fn write_as_postfix(&self) {
        let rows = self.0.iter();
        let rows = rows.map(|(name, verdict)| format!("{name:<43} {verdict}\n"));
        let table: String = [HEADING.to_owned()].into_iter().chain(rows).collect();
        fs::write(TABLE, table).expect("the sources can be written");
    }

    /// Each case for which `other` has another verdict or none: its name, the verdict here, and the
    /// one there.
    pub fn differences<'a>(&'a self, other: &'a Self) -> Vec<[&'a str; 3]> {
        let rows = self.0.iter().map(|(name, verdict)| {
            let row = other.0.iter().find(|row| row.0 == *name);
            [
                name.as_str(),
                verdict,
                row.map_or("no verdict", |row| &row.1),
            ]
        });
        rows.filter(|[_, here, there]| here != there).collect()
    }
}
