//! Reduces replies to what programs read from them; texts for people may differ.

/// A reply, its class and the data that programs read from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Reply {
    pub(super) class: &'static str,
    pub(super) data: String,
    /// The line with the class, for the output.
    pub(super) text: String,
}

/// The replies of SMTP and LMTP, each without its continuation lines.
pub(super) fn of_smtp(heard: &[u8]) -> Vec<Reply> {
    let lines = heard.split_inclusive(|octet| *octet == b'\n');
    let last = lines.filter(|line| line.get(3) != Some(&b'-'));
    last.map(|line| Reply {
        class: match line.first() {
            Some(b'2') => "2xx",
            Some(b'3') => "3xx",
            Some(b'4') => "4xx",
            Some(b'5') => "5xx",
            _ => "no reply",
        },
        data: String::new(),
        text: printable(line),
    })
    .collect()
}

/// The replies of POP3, each with its numbers and the lines that follow.
pub(super) fn of_pop3(heard: &[u8]) -> Vec<Reply> {
    let mut lines = heard.split_inclusive(|octet| *octet == b'\n').peekable();
    let mut replies = Vec::new();
    while let Some(line) = lines.next() {
        let class = class_of_pop3(line);
        let mut data = numbers(line);
        // Behind +OK, only listings and messages have lines that are no replies.
        if class == "+OK"
            && lines
                .peek()
                .is_some_and(|next| class_of_pop3(next) == "text")
        {
            let behind: Vec<&[u8]> = lines
                .by_ref()
                .take_while(|line| *line != b".\r\n")
                .collect();
            data.push_str(&content(&behind));
        }
        replies.push(Reply {
            class,
            data,
            text: printable(line),
        });
    }
    replies
}

fn class_of_pop3(line: &[u8]) -> &'static str {
    match line {
        [b'+', b'O', b'K', ..] => "+OK",
        [b'-', b'E', b'R', b'R', ..] => "-ERR",
        [b'+', b' ', ..] => "+",
        _ => "text",
    }
}

/// The two numbers of STAT, and of LIST with an argument.
fn numbers(line: &[u8]) -> String {
    let text = String::from_utf8_lossy(line);
    let numbers: Vec<&str> = text
        .split_whitespace()
        .skip(1)
        .take(2)
        .filter(|word| word.bytes().all(|octet| octet.is_ascii_digit()))
        .collect();
    match numbers.as_slice() {
        [first, second] => format!("{first} {second}\n"),
        _ => String::new(),
    }
}

/// The unique IDs and the capabilities of two servers always differ.
fn content(lines: &[&[u8]]) -> String {
    if lines
        .iter()
        .any(|line| line.eq_ignore_ascii_case(b"UIDL\r\n"))
    {
        return "capabilities".to_owned();
    }
    let text = lines.iter().map(|line| {
        let line = printable(line);
        match line.split_once(' ') {
            Some((number, id)) if is_number(number) && !is_number(id) && !id.contains(' ') => {
                format!("{number} id\n")
            }
            _ => line + "\n",
        }
    });
    text.collect()
}

fn is_number(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|octet| octet.is_ascii_digit())
}

fn printable(line: &[u8]) -> String {
    line.trim_ascii_end().escape_ascii().to_string()
}

#[test]
fn replies_are_told_from_the_lines_that_belong_to_them() {
    let classes = |replies: Vec<Reply>| replies.into_iter().map(|reply| reply.class);
    let smtp = of_smtp(b"220 a\r\n250-b\r\n250 c\r\n354 d\r\n");
    assert!(classes(smtp).eq(["2xx", "2xx", "3xx"]));
    let pop3 = b"+OK\r\n+OK 2 60\r\n+OK\r\n1 abc\r\n2 def\r\n.\r\n+ \r\n-ERR no\r\n";
    let pop3 = of_pop3(pop3);
    assert_eq!(pop3[1].data, "2 60\n");
    assert_eq!(pop3[2].data, "1 id\n2 id\n");
    assert!(classes(pop3).eq(["+OK", "+OK", "+OK", "+", "-ERR"]));
}
