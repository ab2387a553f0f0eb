//! Writes the subject and the body of a notice. Items quote other servers, so their text is limited
//! in length, and has no control characters.

use cassmail_service::Letter;

use super::problems::Problem;

/// Maximum number of characters of an item in the subject.
const MAX_SUBJECT_CHARS: usize = 100;

/// Maximum number of bytes in a line, below the 998 of RFC 5322 2.1.1. Shorter paragraphs are not
/// wrapped, so that commands can be copied.
const MAX_LINE_BYTES: usize = 900;

/// The notice about `open` problems, the worst first, and those that are `over`. The `other` items
/// cause no notice themselves.
pub(super) fn letter(
    hostname: &str,
    open: &[Problem],
    over: &[Problem],
    other: &[Problem],
) -> Letter {
    let mut paragraphs = Vec::new();
    paragraphs.extend(over.iter().map(|problem| summary("Over", problem)));
    paragraphs.extend(open.iter().chain(other).map(description));
    paragraphs.push(format!(
        "This is cassmail on {hostname}. You get its notices because of the setting notices.to.\n\
         To see the present state: cassmail status\n"
    ));

    Letter {
        subject: format!("{hostname}: {}", subject(open, over)),
        body: paragraphs.join("\n"),
    }
}

fn subject(open: &[Problem], over: &[Problem]) -> String {
    let worst = open.first().map(title);
    let ended = over.first().map(|first| match over.len() - 1 {
        0 => format!("Over: {}", title(first)),
        more => format!("Over: {}, and {more} more", title(first)),
    });

    let parts: Vec<_> = worst.into_iter().chain(ended).collect();
    parts.join(". ")
}

/// The sentence of a problem, as a header field can have it.
fn title(problem: &Problem) -> String {
    let printable = |c| if matches!(c, ' '..='~') { c } else { '?' };
    problem
        .sentence
        .trim_end_matches('.')
        .chars()
        .take(MAX_SUBJECT_CHARS)
        .map(printable)
        .collect()
}

fn summary(label: &str, problem: &Problem) -> String {
    let mut text = line(&format!("{label}: {}", problem.sentence));
    if !problem.names.is_empty() {
        text += &line(&format!("  {}", problem.names));
    }
    if !problem.nodes.is_empty() {
        text += &line(&format!("  Seen on {}", problem.nodes.join(", ")));
    }
    text
}

fn description(problem: &Problem) -> String {
    let mut text = summary(if problem.is_urgent { "Now" } else { "Soon" }, problem);
    text.extend(
        problem
            .advice
            .iter()
            .map(|advice| line(&format!("  {advice}"))),
    );
    text
}

fn line(text: &str) -> String {
    let (kept, rest) = text.split_at(text.floor_char_boundary(MAX_LINE_BYTES));
    let end = if rest.is_empty() { "\n" } else { "...\n" };
    kept.replace(char::is_control, " ") + end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_another_server_adds_no_header_field_and_no_long_line() {
        let quoted = format!(
            "550\r\nBcc: eve@far.example\r\n.\r\n{}",
            "\u{20ac}".repeat(2000)
        );
        let problem = Problem {
            sentence: quoted.clone(),
            advice: vec![quoted],
            ..Problem::default()
        };

        let Letter { subject, body } = letter("mx.example", &[problem], &[], &[]);

        assert!(subject.len() < 200 && subject.bytes().all(|byte| matches!(byte, b' '..=b'~')));
        assert!(!body.contains('\r') && !body.contains("\nBcc"));
        assert!(body.lines().all(|line| line.len() <= 998));
    }
}
