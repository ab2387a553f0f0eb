//! Compares a message that was sent with the stored one.
//!
//! Final delivery writes these fields in front, in this order, and nothing else: one `Return-Path`,
//! one `Delivered-To`, one `Received` (RFC 5321 4.4), and an empty line if no header follows. Below
//! them, an MX only adds an empty line in front of a line of the header that is no field.
//! Submission adds `Message-ID`, `Date` and `From` if they are missing, and removes `Bcc` and
//! `Return-Path`.

/// Checks a message that arrived at the MX port.
///
/// # Errors
///
/// The first difference, in words.
pub fn unchanged(sent: &[u8], fetched: &[u8]) -> Result<(), String> {
    let sent = [closing(sent), &with_header_end(sent)].concat();
    let trace = fetched
        .strip_suffix(&sent[..])
        .ok_or_else(|| difference(&sent, below_trace(fetched)))?;
    only_trace(trace)
}

/// Checks a message that arrived by submission.
///
/// # Errors
///
/// The first difference, in words.
pub fn submitted(sent: &[u8], fetched: &[u8]) -> Result<(), String> {
    let sent = &without_senders_fields(&with_header_end(sent))[..];
    let missing = missing_fields(sent);
    if missing.is_empty() {
        return unchanged(sent, fetched);
    }
    // The added fields stand in front of the header or at its end.
    [0, header_end(sent)]
        .into_iter()
        .find_map(|at| added_at(sent, fetched, at))
        .ok_or_else(|| difference(sent, below_trace(fetched)))
        .and_then(|added| only_fields(&added, &missing))
}

/// Describes the first difference of two texts, with an excerpt of each.
pub fn difference(wanted: &[u8], came: &[u8]) -> String {
    let at = wanted
        .iter()
        .zip(came)
        .take_while(|(one, other)| one == other)
        .count();
    let excerpt = |octets: &[u8]| {
        let start = at.saturating_sub(40).min(octets.len());
        let end = (at + 80).min(octets.len());
        octets[start..end].escape_ascii().to_string()
    };
    format!(
        "differs at octet {at} (wanted {}, came {}):\n  wanted {}\n  came   {}",
        wanted.len(),
        came.len(),
        excerpt(wanted),
        excerpt(came)
    )
}

/// The text below the trace fields.
pub fn below_trace(fetched: &[u8]) -> &[u8] {
    below_fields(fetched, 3)
}

/// The text below this number of fields, which is at least one.
pub fn below_fields(fetched: &[u8], count: usize) -> &[u8] {
    field_ends(fetched)
        .get(count - 1)
        .map_or(fetched, |end| &fetched[*end..])
}

/// The end of the added fields in front of a message without a header: an empty line, or what a
/// program made of it in a file of mails.
pub fn closing(sent: &[u8]) -> &'static [u8] {
    let line = sent
        .split(|octet| *octet == b'\n')
        .next()
        .unwrap_or_default();
    let line = line.trim_ascii_end();
    let name = line
        .split(|octet| *octet == b':')
        .next()
        .unwrap_or_default();
    let is_field = name.len() < line.len()
        && !name.is_empty()
        && name
            .trim_ascii_end()
            .iter()
            .all(|octet| *octet > b' ' && *octet != 127);
    if line.is_empty() || is_field {
        b""
    } else if is_from_line(line) && name.len() < line.len() {
        b"X-Mailbox-Line: "
    } else {
        b"\r\n"
    }
}

/// The message with an empty line after its fields, if a text follows them without one.
fn with_header_end(sent: &[u8]) -> Vec<u8> {
    if closing(sent) == b"\r\n" {
        return sent.to_vec();
    }
    let mut end = 0;
    for line in sent.split_inclusive(|octet| *octet == b'\n') {
        if line == b"\r\n" {
            break;
        }
        if end > 0 && !matches!(line[0], b' ' | b'\t') && !closing(line).is_empty() {
            return [&sent[..end], b"\r\n", &sent[end..]].concat();
        }
        end += line.len();
    }
    sent.to_vec()
}

fn is_from_line(line: &[u8]) -> bool {
    let quotes = line.iter().take_while(|octet| **octet == b'>').count();
    line[quotes..].starts_with(b"From ")
}

fn without_senders_fields(sent: &[u8]) -> Vec<u8> {
    let (header, body) = sent.split_at(header_end(sent));
    let kept = fields(header).into_iter().filter(|field| {
        let name = name(field);
        !matches!(name.as_str(), "bcc" | "resent-bcc" | "return-path")
    });
    [&kept.collect::<Vec<_>>().concat()[..], body].concat()
}

fn only_trace(trace: &[u8]) -> Result<(), String> {
    let names: Vec<String> = fields(trace).iter().map(|field| name(field)).collect();
    if names == ["return-path", "delivered-to", "received"] && trace.ends_with(b"\r\n") {
        return Ok(());
    }
    Err(format!("in front of the message: {}", trace.escape_ascii()))
}

/// The octets that `fetched` has at the position `at` of `sent`, if everything else is equal.
fn added_at(sent: &[u8], fetched: &[u8], at: usize) -> Option<Vec<u8>> {
    let (head, rest) = sent.split_at(at);
    let front = fetched.strip_suffix(rest)?;
    let trace_end = *field_ends(front).get(2)?;
    only_trace(&front[..trace_end]).ok()?;
    front[trace_end..].strip_prefix(head).map(<[u8]>::to_vec)
}

/// An empty line may follow the added fields if the sent text has no header.
fn only_fields(added: &[u8], missing: &[String]) -> Result<(), String> {
    let added_fields = added
        .strip_suffix(b"\r\n\r\n")
        .map_or(added, |_| &added[..added.len() - 2]);
    let mut names: Vec<String> = fields(added_fields)
        .iter()
        .map(|field| name(field))
        .collect();
    names.sort();
    if names == missing && added_fields.ends_with(b"\r\n") {
        return Ok(());
    }
    Err(format!(
        "wanted {missing:?}, added {}",
        added.escape_ascii()
    ))
}

fn missing_fields(sent: &[u8]) -> Vec<String> {
    let there: Vec<String> = fields(&sent[..header_end(sent)])
        .iter()
        .map(|field| name(field))
        .collect();
    let wanted = ["date", "from", "message-id"].map(str::to_owned);
    wanted
        .into_iter()
        .filter(|field| !there.contains(field))
        .collect()
}

/// The position of the empty line, or the end.
fn header_end(message: &[u8]) -> usize {
    if message.starts_with(b"\r\n") {
        return 0;
    }
    let separator = message.windows(4).position(|window| window == b"\r\n\r\n");
    separator.map_or(message.len(), |at| at + 2)
}

fn fields(header: &[u8]) -> Vec<&[u8]> {
    let ends = field_ends(header);
    let starts = std::iter::once(0).chain(ends.iter().copied());
    starts
        .zip(&ends)
        .map(|(start, end)| &header[start..*end])
        .collect()
}

/// The end of each field, with its continuation lines.
fn field_ends(header: &[u8]) -> Vec<usize> {
    let mut ends = Vec::new();
    let mut at = 0;
    for line in header.split_inclusive(|octet| *octet == b'\n') {
        if at > 0 && !line.starts_with(b" ") && !line.starts_with(b"\t") {
            ends.push(at);
        }
        at += line.len();
        if line == b"\r\n" {
            return ends;
        }
    }
    ends.push(at);
    ends
}

fn name(field: &[u8]) -> String {
    let name = field
        .split(|octet| *octet == b':')
        .next()
        .unwrap_or_default();
    String::from_utf8_lossy(name.trim_ascii_end()).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str =
        "Return-Path: <a@b>\r\nDelivered-To: c@d\r\nReceived: from x\r\n\tby y; now\r\n";

    fn fetched(below: &str) -> Vec<u8> {
        format!("{TRACE}{below}").into_bytes()
    }

    #[test]
    fn the_message_after_the_trace_fields_is_unchanged() {
        for sent in [
            "Subject: x\r\n\r\nbody\r\n",
            "\r\n",
            "\r\nbody\r\n",
            " folded\r\n\r\n",
            "x\r\n",
        ] {
            let closing = String::from_utf8(closing(sent.as_bytes()).to_vec()).unwrap();
            let came = fetched(&[&closing, sent].concat());
            assert_eq!(unchanged(sent.as_bytes(), &came), Ok(()), "{sent:?}");
        }
    }

    #[test]
    fn an_octet_more_or_less_is_a_difference() {
        let sent = b"Subject: x\r\n\r\nbody\r\n";
        for below in [
            "Subject: x\r\n\r\nbody\r\n\r\n",
            "Subject: x\r\n\r\nbod\r\n",
            "X: y\r\nSubject: x\r\n\r\nbody\r\n",
        ] {
            assert!(unchanged(sent, &fetched(below)).is_err(), "{below:?}");
        }
    }

    #[test]
    fn trace_fields_must_be_there_once_and_in_order() {
        let sent = b"Subject: x\r\n\r\n";
        assert!(unchanged(sent, sent).is_err());
        let twice = [
            b"Return-Path: <>\r\n".as_slice(),
            &fetched("Subject: x\r\n\r\n"),
        ]
        .concat();
        assert!(unchanged(sent, &twice).is_err());
    }

    #[test]
    fn submission_may_add_what_is_missing_in_front_or_at_the_end_of_the_header() {
        let sent = b"Subject: x\r\nDate: y\r\n\r\nbody\r\n";
        let added = "Message-ID: <1@x>\r\nFrom: a@b\r\n";
        let front = format!("{added}Subject: x\r\nDate: y\r\n\r\nbody\r\n");
        let end = format!("Subject: x\r\nDate: y\r\n{added}\r\nbody\r\n");
        assert_eq!(submitted(sent, &fetched(&front)), Ok(()));
        assert_eq!(submitted(sent, &fetched(&end)), Ok(()));
    }

    #[test]
    fn submission_may_add_nothing_else() {
        let sent = b"Subject: x\r\nDate: y\r\n\r\nbody\r\n";
        for added in [
            "",
            "Message-ID: <1@x>\r\n",
            "Message-ID: a\r\nFrom: a\r\nDate: y\r\n",
        ] {
            let below = format!("{added}Subject: x\r\nDate: y\r\n\r\nbody\r\n");
            assert!(submitted(sent, &fetched(&below)).is_err(), "{added:?}");
        }
    }

    #[test]
    fn a_message_without_a_header_gets_one() {
        let added = "Date: y\r\nFrom: a@b\r\nMessage-ID: <1@x>\r\n";
        assert_eq!(
            submitted(b"\r\nbody\r\n", &fetched(&format!("{added}\r\nbody\r\n"))),
            Ok(())
        );
        assert_eq!(
            submitted(b"hello\r\n", &fetched(&format!("{added}\r\nhello\r\n"))),
            Ok(())
        );
    }
}
