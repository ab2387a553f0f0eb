//! Compares the reader with an independent one, the module `csv` of Python.

use std::process::Command;

use crate::rows::cells;

const SEED: &str = "31";
const TABLE_COUNT: usize = 3000;

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

#[test]
#[ignore = "needs python3: cargo xtask ci runs it"]
fn random_tables_in_all_forms_are_read_as_python_reads_them() {
    let script = include_str!("random_tables.py");
    let arguments = ["-c", script, SEED, &TABLE_COUNT.to_string()];
    let output = Command::new("python3").args(arguments).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let tables = String::from_utf8(output.stdout).unwrap();
    assert_eq!(tables.lines().count(), TABLE_COUNT);
    for table in tables.lines() {
        let mut parts = table.split(' ');
        let (form, file) = (parts.next().unwrap(), bytes(parts.next().unwrap()));
        let cell = |hex| String::from_utf8(bytes(hex)).unwrap();
        let expected: Vec<Vec<_>> = parts
            .map(|row| row.split(',').map(cell).collect())
            .collect();
        assert_eq!(cells(&file), expected, "{form}: {}", file.escape_ascii());
    }
}
