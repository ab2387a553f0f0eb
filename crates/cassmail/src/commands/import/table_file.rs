//! Reads the file of an import as text.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use cassmail_admin::api::Size;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_tables::Text;

/// Maximum size of a table, which is read into memory: that of several million accounts.
const MAX_FILE_SIZE: Size = Size(1 << 30);

/// Reads a text file; `-` is standard input.
pub(super) fn read(file: &Path) -> Outcome<Text> {
    let too_large = || {
        refused_file(
            file,
            format!("expected at most {MAX_FILE_SIZE}; split the file"),
        )
    };
    if file
        .metadata()
        .is_ok_and(|found| found.len() > MAX_FILE_SIZE.0)
    {
        return Err(too_large());
    }
    let bytes = if file == Path::new("-") {
        read_limited(std::io::stdin().lock())
    } else {
        File::open(file).and_then(read_limited)
    };
    let bytes = bytes.with_context(|| format!("failed to read {}", file.display()));
    let bytes = bytes.map_err(Failure::failed)?;
    if bytes.len() as u64 > MAX_FILE_SIZE.0 {
        return Err(too_large());
    }
    let text = Text::decode(&bytes).map_err(|reason| refused_file(file, reason))?;
    if text.is_windows_1252() {
        print::remark(format!(
            "{}: not UTF-8, so it is read as Windows-1252, which Excel writes",
            file.display()
        ));
    }
    Ok(text)
}

/// Reads at most one byte more than [`MAX_FILE_SIZE`].
fn read_limited(source: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(MAX_FILE_SIZE.0 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(super) fn refused_file(file: &Path, reason: impl std::fmt::Display) -> Failure {
    Failure::failed(anyhow!("{}: {reason}; nothing was changed", file.display()))
}
