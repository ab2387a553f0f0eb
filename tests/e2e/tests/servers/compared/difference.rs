//! Compares results, and requires a row with a reason in `docs/engineering/differences.md` for each
//! difference.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use cassmail_testbed::{delivery, say, settings};

use super::reply::Reply;

/// The section with the reasons.
const DOCUMENT_PATH: &str = "../../docs/engineering/differences.md";
const SECTION: &str = "## Beside Postfix and Dovecot\n";

/// A comment, then a paragraph with the inputs of each row of the section.
const INPUTS: &str = include_str!("differences.txt");

/// An input that the servers treat differently.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) input: String,
    /// What cassmail does, in a word, such as the class of its reply.
    ours: String,
    theirs: String,
    /// The complete replies, for the output.
    details: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            input,
            ours,
            theirs,
            details,
        } = self;
        write!(formatter, "{input}: {ours}, {theirs}\n{details}")
    }
}

impl Difference {
    /// The first replies that differ in their class or their data.
    pub(super) fn between(input: &str, ours: &[Reply], theirs: &[Reply]) -> Option<Self> {
        let length = ours.len().max(theirs.len());
        let pairs = (0..length).map(|at| (ours.get(at), theirs.get(at)));
        let known = |reply: Option<&Reply>| reply.map(|reply| (reply.class, reply.data.clone()));
        let differs =
            |(ours, theirs): &(Option<&Reply>, Option<&Reply>)| known(*ours) != known(*theirs);
        let (our, their) = pairs.into_iter().find(differs)?;
        let word = |reply: Option<&Reply>| reply.map_or("no reply", |reply| reply.class);
        let have_one_class = word(our) == word(their);
        let content = |own: &str| if have_one_class { own } else { "" }.to_owned();
        let all = |replies: &[Reply]| {
            let texts = replies
                .iter()
                .map(|reply| format!("      {}\n", reply.text));
            texts.collect::<String>()
        };
        let data = match (our, their) {
            (Some(our), Some(their)) if have_one_class => {
                delivery::difference(their.data.as_bytes(), our.data.as_bytes()) + "\n"
            }
            _ => String::new(),
        };
        Some(Self {
            input: input.to_owned(),
            ours: word(our).to_owned() + &content(" with other data"),
            theirs: word(their).to_owned(),
            details: format!(
                "    cassmail\n{}    other\n{}{data}",
                all(ours),
                all(theirs)
            ),
        })
    }

    /// A message that is stored differently.
    pub(super) fn between_stored(input: &str, ours: &[u8], theirs: &[u8]) -> Option<Self> {
        (ours != theirs).then(|| Self {
            input: input.to_owned(),
            ours: "stored".to_owned(),
            theirs: "stored otherwise".to_owned(),
            details: delivery::difference(theirs, ours) + "\n",
        })
    }
}

/// A row of the table: inputs, what both servers do, and why.
#[derive(Debug)]
pub(super) struct Reason {
    /// Names of inputs; `*` stands for any text.
    inputs: Vec<String>,
    ours: String,
    theirs: String,
}

impl Reason {
    fn explains(&self, difference: &Difference) -> bool {
        self.ours == difference.ours
            && self.theirs == difference.theirs
            && self.names(&difference.input)
    }

    pub(super) fn names(&self, input: &str) -> bool {
        self.inputs.iter().any(|name| matches(name, input))
    }
}

/// The results of several inputs.
#[derive(Debug)]
pub(super) struct ComparisonResult {
    tried: usize,
    differences: Vec<Difference>,
}

impl ComparisonResult {
    /// Of a comparison for each input.
    pub(super) fn of(compared: Vec<Option<Difference>>) -> Self {
        Self {
            tried: compared.len(),
            differences: compared.into_iter().flatten().collect(),
        }
    }
}

impl AddAssign for ComparisonResult {
    fn add_assign(&mut self, more: Self) {
        self.tried += more.tried;
        self.differences.extend(more.differences);
    }
}

/// Fails if a difference has no row in the table, or a row has no difference any more.
pub(super) fn judge(outcome: &ComparisonResult) {
    let ComparisonResult { tried, differences } = outcome;
    let reasons = reasons(SECTION, INPUTS);
    let mut unexplained = Vec::new();
    let mut explained: BTreeMap<usize, Vec<&Difference>> = BTreeMap::new();
    for difference in differences {
        match reasons
            .iter()
            .position(|reason| reason.explains(difference))
        {
            Some(row) => explained.entry(row).or_default().push(difference),
            None => unexplained.push(difference.to_string()),
        }
    }
    let (count, left) = (differences.len(), unexplained.len());
    say(&format!(
        "{tried} inputs, {count} differences to Postfix and Dovecot, {left} without a reason"
    ));
    if settings::differences_wanted() {
        for difference in explained.values().flatten() {
            say(&difference.to_string());
        }
    }
    assert!(
        unexplained.is_empty(),
        "{left} differences have no reason in docs/engineering/differences.md:\n{}",
        unexplained.join("\n")
    );
    let rows = reasons.iter().enumerate();
    let gone = rows.filter(|(row, _)| !explained.contains_key(row));
    let gone: Vec<_> = gone.map(|(_, reason)| reason).collect();
    assert!(
        gone.is_empty(),
        "docs/engineering/differences.md explains what is the same: {gone:#?}"
    );
}

/// The rows below a heading of the page, each with its paragraph of `inputs`.
pub(super) fn reasons(heading: &str, inputs: &str) -> Vec<Reason> {
    let page = std::fs::read_to_string(DOCUMENT_PATH).expect("the page is there");
    let (_, section) = page.split_once(heading).expect("the section is there");
    let section = section.split("\n## ").next().unwrap_or_default();
    let is_row = |line: &&str| line.starts_with("| ") && !line.starts_with("| cassmail |");
    let rows: Vec<&str> = section.lines().filter(is_row).collect();
    let paragraphs: Vec<&str> = inputs.split("\n\n").skip(1).collect();
    assert_eq!(
        rows.len(),
        paragraphs.len(),
        "each row needs a paragraph in differences.txt"
    );

    let parse = |(row, paragraph)| {
        let parsed = reason(row, paragraph);
        parsed.unwrap_or_else(|| panic!("differences.txt has another reason in place of {row}"))
    };
    rows.into_iter().zip(paragraphs).map(parse).collect()
}

/// Reads `| cassmail | the other | why |` and its inputs; none if the paragraph is of another row.
fn reason(row: &str, paragraph: &str) -> Option<Reason> {
    let cells: Vec<&str> = row.strip_prefix('|')?.split('|').map(str::trim).collect();
    let [ours, theirs, why, ""] = cells.as_slice() else {
        return None;
    };
    let (first_words, inputs) = paragraph.split_once('\n')?;
    why.starts_with(first_words).then(|| Reason {
        inputs: inputs.split_whitespace().map(str::to_owned).collect(),
        ours: (*ours).to_owned(),
        theirs: (*theirs).to_owned(),
    })
}

/// Whether the whole text matches a pattern with `*`.
fn matches(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((front, rest)) => text.strip_prefix(front).is_some_and(|left| {
            let ends = left.char_indices().map(|(at, _)| at).chain([left.len()]);
            ends.into_iter().any(|at| matches(rest, &left[at..]))
        }),
    }
}

#[test]
fn each_row_of_the_page_has_its_inputs() {
    assert!(
        reasons(SECTION, INPUTS)
            .iter()
            .all(|reason| !reason.inputs.is_empty())
    );
}

#[test]
fn a_star_in_a_pattern_matches_any_text() {
    for (pattern, text, is_match) in [
        ("mx/*", "mx/a", true),
        ("mx/*-long", "mx/rcpt-long", true),
        ("*/rcpt-*-long", "lmtp/rcpt-local-long", true),
        ("mx/rcpt", "mx/rcpt-long", false),
        ("mx/*-long", "mx/rcpt-longer", false),
    ] {
        assert_eq!(matches(pattern, text), is_match, "{pattern} {text}");
    }
}
