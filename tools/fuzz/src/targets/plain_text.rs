//! The plain text of a message: it has no control characters, and grows no faster than the input.

use cassmail_headers::PlainText;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "plain-text",
    about: "the text of a message, as the pages show it",
    run,
    seeds,
    words: &[
        b"\r\n--b\r\n",
        b"Content-Type: multipart/alternative; boundary=b\r\n",
        b"Content-Transfer-Encoding: base64\r\n",
        b"; charset=utf-16",
        b"; a*0*=utf-8''%c3",
        b"; a*1*=%bc",
        b"=?utf-8?q?=c3?=",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "Subject: hello\r\n\r\nIt works.\r\n",
        "Content-Type: text/plain; charset=iso-2022-jp\r\n\r\n\x1b$B$\"\x1b(B\r\n",
        "Content-Type: multipart/alternative; boundary=a\r\n\r\n--a\r\n\
         Content-Type: text/html\r\n\r\n<b>one</b>\r\n--a\r\n\r\none\r\n--a--\r\n",
        "Content-Type: multipart/mixed; boundary=\"b\"\r\n\r\n--b\r\n\
         Content-Transfer-Encoding: quoted-printable\r\n\r\nk=C3=BChl\r\n--b\r\n\
         Content-Disposition: inline; filename*=utf-8''a\r\n\
         Content-Transfer-Encoding: base64\r\n\r\nb25l\r\n--b--\r\n",
    ];
    seeds.map(|seed| seed.as_bytes().to_vec()).into()
}

fn run(data: &[u8]) {
    let text = PlainText::of(data).unwrap_or_default().text;
    assert!(!text.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\t')));
    assert!(text.chars().count() <= data.len());
}
