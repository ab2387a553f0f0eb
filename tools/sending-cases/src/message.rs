//! The kinds of messages: what they need from a server, and what a server might repair.

/// A kind of message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Message {
    pub(crate) name: &'static str,
    /// The parameters of MAIL, each with a space in front.
    pub(crate) parameters: &'static str,
    /// The text after the fields that all messages have.
    pub(crate) rest: fn() -> Vec<u8>,
}

const EIGHT_BIT: &str = " BODY=8BITMIME";
const INTERNATIONAL: &str = " BODY=8BITMIME SMTPUTF8";

impl Message {
    pub(crate) const PLAIN: Self = Self::new("plain", "", || with_body("Hello.\r\n"));

    /// ASCII with the parameter SMTPUTF8, which addresses may need.
    pub(crate) const SMTPUTF8: Self = Self::new("ascii-smtputf8", INTERNATIONAL, Self::PLAIN.rest);

    /// More than the buffers of a sender hold.
    pub(crate) const LARGE: Self = Self::new("large", "", || {
        with_body(&format!("{}\r\n", "x".repeat(76)).repeat(2_000))
    });

    pub(crate) const ALL: [Self; 15] = [
        Self::PLAIN,
        Self::SMTPUTF8,
        Self::LARGE,
        Self::new("8bit-body", EIGHT_BIT, eight_bit_body),
        Self::new("8bit-body-undeclared", "", || with_body("K\u{f6}ln\r\n")),
        Self::new("ascii-8bitmime", EIGHT_BIT, Self::PLAIN.rest),
        Self::new("utf8-header", "", utf8_header),
        Self::new("utf8-header-smtputf8", INTERNATIONAL, utf8_header),
        Self::new("latin1-header", "", || {
            b"Subject: K\xf6ln\r\n\r\nHello.\r\n".to_vec()
        }),
        Self::new("line-of-998", "", || with_line(998)),
        Self::new("line-of-3000", "", || with_line(3_000)),
        Self::new("long-header", "", || {
            let references = " <earlier-message@elsewhere.example>".repeat(50);
            format!("References:{references}\r\nSubject: Hello\r\n\r\nHello.\r\n").into_bytes()
        }),
        Self::new("dots", "", || with_body(".\r\n..\r\n.a\r\n")),
        Self::new("empty-body", "", || with_body("")),
        Self::new("no-empty-line", "", || {
            b"Subject: Hello\r\nThis is the body.\r\n".to_vec()
        }),
    ];

    const fn new(name: &'static str, parameters: &'static str, rest: fn() -> Vec<u8>) -> Self {
        Self {
            name,
            parameters,
            rest,
        }
    }
}

fn with_body(body: &str) -> Vec<u8> {
    format!("Subject: Hello\r\n\r\n{body}").into_bytes()
}

fn with_line(length: usize) -> Vec<u8> {
    let line: String = "<td>word</td> ".chars().cycle().take(length).collect();
    with_body(&format!("{line}\r\n"))
}

fn eight_bit_body() -> Vec<u8> {
    let fields = "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\
                  Content-Transfer-Encoding: 8bit\r\n";
    [fields.into(), with_body("K\u{f6}ln\r\n")].concat()
}

fn utf8_header() -> Vec<u8> {
    "Subject: K\u{f6}ln\r\n\r\nHello.\r\n".into()
}
