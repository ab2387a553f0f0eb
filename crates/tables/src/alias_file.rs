//! Splits the lines of virtual(5) and aliases(5) into a name and its targets.

/// An entry of such a file, with the lines that continue it.
#[derive(Debug)]
pub(crate) struct FileEntry<'a> {
    /// Where it begins in the file, from 1.
    pub(crate) line: usize,
    pub(crate) name: &'a str,
    /// The character after the name: a colon in aliases(5), white space in virtual(5), or the
    /// separator of a table without headings.
    pub(crate) separator: Option<char>,
    pub(crate) targets: String,
    indent: usize,
}

/// All entries. A line that is indented more than an entry continues it.
pub(crate) fn entries(text: &str) -> Vec<FileEntry<'_>> {
    let mut entries: Vec<FileEntry<'_>> = Vec::new();
    for (line, written) in (1..).zip(text.lines()) {
        let indent = written.len() - written.trim_start().len();
        let content = without_comment(written).trim();
        if content.chars().all(|c| matches!(c, ',' | ';')) {
            continue;
        }
        match entries.last_mut() {
            Some(last) if indent > last.indent => last.targets.extend([" ", content]),
            _ => entries.push(FileEntry::new(line, content, indent)),
        }
    }
    entries
}

/// Removes a `#` at the beginning of a word, and the text after it.
fn without_comment(line: &str) -> &str {
    let mut befores = line.match_indices('#').filter_map(|(at, _)| line.get(..at));
    let before = befores.find(|text| text.is_empty() || text.ends_with(char::is_whitespace));
    before.unwrap_or(line)
}

impl<'a> FileEntry<'a> {
    fn new(line: usize, content: &'a str, indent: usize) -> Self {
        const SEPARATORS: [char; 3] = [':', ',', ';'];
        let end = content.find(|c: char| c.is_whitespace() || SEPARATORS.contains(&c));
        let (name, rest) = content.split_at(end.unwrap_or(content.len()));
        let visible = rest.trim_start().chars().next();
        let visible = visible.filter(|c| SEPARATORS.contains(c));
        let targets = rest.trim_start();
        Self {
            line,
            name: name.trim_matches('"'),
            separator: visible.or(rest.chars().next()),
            targets: targets.strip_prefix(':').unwrap_or(targets).to_owned(),
            indent,
        }
    }
}
