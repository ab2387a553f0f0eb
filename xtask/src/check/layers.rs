//! Compares the picture of the crates in `ARCHITECTURE.md` with the workspace: `crates/` has
//! exactly these crates, each sees only lower rows, and they use other members only in tests.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context as _, Result};
use serde_json::Value;
use xtask::command::root;

use super::metadata::{list, text};

const PAGE: &str = "ARCHITECTURE.md";

/// The line of the page after which the rows of the picture follow, up to an empty line.
const FIRST_LINE: &str = "crates/  the product";

/// A member of the workspace.
struct Member<'a> {
    /// Its name without `cassmail-`.
    name: &'a str,
    /// Whether it is in `crates/`.
    is_product: bool,
    /// The other members that it needs to build, without those for its tests.
    uses: Vec<&'a str>,
}

/// All violations, by the output of `cargo metadata`.
pub(super) fn faults(metadata: &Value) -> Result<Vec<String>> {
    let page = fs::read_to_string(root().join(PAGE)).with_context(|| format!("read {PAGE}"))?;
    let product = format!("{}/crates/", text(&metadata["workspace_root"]));
    let ours = list(&metadata["packages"]).filter(|package| package["source"].is_null());
    let members = ours.map(|package| Member {
        name: short_name(package),
        is_product: text(&package["manifest_path"]).starts_with(&product),
        uses: list(&package["dependencies"])
            .filter(|other| other["source"].is_null() && other["kind"] != "dev")
            .map(short_name)
            .collect(),
    });
    Ok(compare(&rows(&page), &members.collect::<Vec<_>>()))
}

fn short_name(package: &Value) -> &str {
    let name = text(&package["name"]);
    name.strip_prefix("cassmail-").unwrap_or(name)
}

/// The row of each crate, counted from the top. A row has a label, crates and a description, which
/// are separated by two or more spaces.
fn rows(page: &str) -> BTreeMap<&str, usize> {
    let lines = page.lines().skip_while(|line| *line != FIRST_LINE).skip(1);
    let lines = lines.take_while(|line| !line.is_empty()).enumerate();
    lines
        .flat_map(|(row, line)| {
            let mut columns = line.split("  ").filter(|column| !column.is_empty());
            let crates = columns.nth(1).unwrap_or_default().split(',');
            crates.map(move |name| (name.trim(), row))
        })
        .collect()
}

fn compare(rows: &BTreeMap<&str, usize>, members: &[Member<'_>]) -> Vec<String> {
    let product = || members.iter().filter(|member| member.is_product);
    let mut faults = Vec::new();
    for name in rows.keys() {
        if !product().any(|member| member.name == *name) {
            faults.push(format!("{PAGE} shows {name}, which is not in crates/"));
        }
    }
    for Member { name, uses, .. } in product() {
        let Some(row) = rows.get(name) else {
            faults.push(format!(
                "{name} is in crates/, but not in the picture in {PAGE}"
            ));
            continue;
        };
        for other in uses {
            if rows.get(other).is_none_or(|other_row| other_row <= row) {
                faults.push(format!(
                    "{name} sees {other}, which is in no lower row in {PAGE}"
                ));
            }
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    const PICTURE: &str = "\
crates/  the product
  decisions    service      receiving, POP3
  back ends    dns, store   what they need

tools/   never shipped
";

    /// The violations if `store` uses these members, and `crates/` also has these crates.
    fn faults_with(uses: &[&'static str], others: &[&'static str]) -> Vec<String> {
        let member = |name, uses: &[&'static str]| Member {
            name,
            is_product: name != "bench",
            uses: uses.to_vec(),
        };
        let mut members = vec![
            member("service", &["store"]),
            member("store", uses),
            member("bench", &["service"]),
        ];
        members.extend(others.iter().map(|name| member(name, &[])));
        compare(&rows(PICTURE), &members)
    }

    #[test]
    fn a_crate_sees_only_lower_rows() {
        assert_eq!(faults_with(&[], &["dns"]).len(), 0);
        for other in ["service", "dns", "bench"] {
            let expected = format!("store sees {other}, which is in no lower row in {PAGE}");
            assert_eq!(faults_with(&[other], &["dns"]), [expected]);
        }
    }

    #[test]
    fn picture_and_folder_have_the_same_crates() {
        let expected = [
            "ARCHITECTURE.md shows dns, which is not in crates/",
            "lab is in crates/, but not in the picture in ARCHITECTURE.md",
        ];
        assert_eq!(faults_with(&[], &["lab"]), expected);
    }
}
