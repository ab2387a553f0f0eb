//! What local users give to `sendmail`, and put into the drop folder: command lines, headers and
//! envelopes. What is read is written and read again as the same.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use cassmail_sendmail::{Envelope, GivenAddress, Header, InputEnd, Invocation, Lines, Mode};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "sendmail",
    about: "command lines and headers for sendmail, and files in the drop folder",
    run,
    seeds,
    words: &[
        b"\0-f",
        b"\0-F",
        b"\0--\0",
        b"\0-t",
        b"<>",
        b"\nT ",
        b"\nD ",
        b"\nN ",
        b"\n\n",
        b"\n.\n",
        b"To: ",
        b":;",
        b"\"",
        b"\xef\xbb\xbf",
        b"\r",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "-FCron Daemon\0-i\0-B8BITMIME\0-oem\0-f\0<a@x.example>\0root, Ann <ann@x.example>",
        "cassmail 1\nF <>\nN Ann\nT root\nD \"a b\"@x.example\n\nSubject: x\r\n\r\ntext\r\n",
        "From ann Mon Sep 17 00:00:00 2001\nTo: Team: ann,\n\tben@x.example (Ben);\n\ntext\n.\n",
        "Resent-To: \"Ben, B.\" <ben@x.example>\r\nBcc: carl\r\nFrom: root\r\n\r\n..\r\ntext",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

fn run(data: &[u8]) {
    let words = data.split(|&byte| byte == 0);
    let words: Vec<_> = words
        .map(|word| OsString::from_vec(word.to_vec()))
        .collect();
    let of_command = Invocation::parse(Mode::Submit, &words).map(|call| call.envelope);
    let of_file = Envelope::decode(&mut &data[..]).map(|(envelope, _)| envelope);
    for envelope in of_command.into_iter().chain(of_file) {
        let (again, positions) =
            Envelope::decode(&mut envelope.encode().as_bytes()).expect("it is read");
        assert_eq!(positions.len(), envelope.recipients.len());
        assert_eq!(again, envelope);
    }
    if let Ok((header, _)) = Header::read(&mut Lines::new(data, InputEnd::Dot)) {
        for list in header.values("To") {
            let _ = GivenAddress::parse_list(list);
        }
        let written = header.encode();
        let again = Header::read(&mut Lines::new(&written[..], InputEnd::EndOfFile));
        assert_eq!(again.expect("it is read"), (header, Vec::new()));
    }
}
