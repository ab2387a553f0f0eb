//! Reads the pages of the manual: what users write and type, and what they should see.
//!
//! Indented lines that begin with `$` are commands; the lines below are their output. A block after
//! a line that ends with "into" or "in" and a name is the content of that file.

use std::path::Path;

/// One thing that a page tells its readers to do.
#[derive(Debug, PartialEq, Eq)]
pub enum ManualStep {
    /// Write a file with this text.
    Write {
        /// The name of the file.
        file: String,
        /// The text of the file.
        text: String,
    },
    /// Run a command, which has to print this.
    Run {
        /// The command, in one line.
        command: String,
        /// The output of the command.
        output: String,
    },
}

/// The steps of a page, in their order. Cargo runs tests in the folder of their package.
///
/// # Panics
///
/// If there is no such page in `docs`.
pub fn manual_steps(page: &str) -> Vec<ManualStep> {
    let text = std::fs::read_to_string(Path::new("../../docs").join(page));
    steps(&text.expect("a page of the manual"))
}

/// The steps from a heading of a page to the next heading.
///
/// # Panics
///
/// If there is no such page or heading, or no step.
pub fn manual_section(page: &str, heading: &str) -> Vec<ManualStep> {
    let text = std::fs::read_to_string(Path::new("../../docs").join(page));
    let text = text.expect("a page of the manual");
    let (_, rest) = text.split_once(&format!("# {heading}\n")).expect(heading);
    let steps = steps(rest.split("\n#").next().unwrap_or(rest));
    assert!(!steps.is_empty(), "{heading}");
    steps
}

fn steps(page: &str) -> Vec<ManualStep> {
    let mut steps = Vec::new();
    let mut intro = "";
    let mut block: Vec<&str> = Vec::new();
    for line in page.lines().chain(["The end."]) {
        match line.strip_prefix("    ") {
            Some(line) => block.push(line),
            // A message has an empty line behind its header.
            None if line.is_empty() && !block.is_empty() => block.push(line),
            None if line.is_empty() => {}
            None => {
                steps.extend(steps_in(intro, &std::mem::take(&mut block)));
                intro = line;
            }
        }
    }
    steps
}

fn steps_in(intro: &str, block: &[&str]) -> Vec<ManualStep> {
    if let Some(file) = file_in(intro) {
        let text = format!("{}\n", block.join("\n").trim_end());
        return vec![ManualStep::Write { file, text }];
    }
    let typed = block.join("\n").replace("\\\n", "");
    let steps = typed.split("$ ").skip(1).map(|typed| {
        let (command, output) = typed.split_once('\n').unwrap_or((typed, ""));
        ManualStep::Run {
            command: command.to_owned(),
            output: output.trim_end().to_owned(),
        }
    });
    steps.collect()
}

/// The name in "... into `NAME`:" or "... in `NAME`:".
fn file_in(intro: &str) -> Option<String> {
    let (_, name) = intro
        .split_once("nto `")
        .or_else(|| intro.split_once(" in `"))?;
    let name = name.strip_suffix("`:")?;
    Some(name.to_owned())
}

/// Whether the output is the same except for IDs, sizes and times.
pub fn is_alike(expected: &str, printed: &str) -> bool {
    let words = |text: &str| text.split_whitespace().map(fixed).collect::<Vec<_>>();
    words(expected) == words(printed)
}

fn fixed(word: &str) -> String {
    const CALENDAR: &str = "Mon, Tue, Wed, Thu, Fri, Sat, Sun, \
        Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec";
    let is_of_the_calendar = CALENDAR.split_whitespace().any(|name| name == word);
    let differs = is_of_the_calendar || word.contains(|letter: char| letter.is_ascii_digit());
    if differs { "#" } else { word }.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_have_their_output_and_files_their_text() {
        let page = "# Page\n\nWrite this into `a.txt`:\n\n    To: b\n\n    Hello.\n\nThen:\n\n    \
             $ one \\\n        more\n    1 of 2\n    $ two\n\nAnd\n\n    not typed\n";
        let run = |command: &str, output: &str| ManualStep::Run {
            command: command.to_owned(),
            output: output.to_owned(),
        };
        let file = ManualStep::Write {
            file: "a.txt".to_owned(),
            text: "To: b\n\nHello.\n".to_owned(),
        };
        let expected = [file, run("one     more", "1 of 2"), run("two", "")];
        assert_eq!(steps(page), expected);
        assert!(is_alike("1 of 2", "3  of\n17"));
        assert!(!is_alike("1 of 2", "1 for 2"));
    }
}
