//! Envelopes, structures and sections, byte by byte. Clients cache them: if one of these tests has
//! to be changed, their caches are wrong from then on.

use cassmail_headers::mime::SectionText::{Header, Mime, Text, Whole};
use cassmail_headers::mime::StructureReader;

use crate::{crlf, read, render, structure};

const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\n\n";

const NESTED: &str = "Subject: outer\nContent-Type: multipart/mixed; boundary=b\n\n\
    preamble\n--b\n\none\n\
    --b\nContent-Type: message/rfc822\n\n\
    Subject: inner\nContent-Type: multipart/alternative; boundary=c\n\n\
    --c\n\ntwo\n\n--c\nContent-Type: image/png\n\nthree\n--c--\n\
    --b--\nepilogue\n";

/// The BODYSTRUCTURE, with `'` for quotes, `PLAIN` for the default format, and `~` for four NILs.
fn body_structure(message: &str) -> String {
    render::body_structure(&structure(&crlf(message)).root)
        .replace('"', "'")
        .replace(
            "'text' 'plain' ('charset' 'us-ascii') NIL NIL '7bit'",
            "PLAIN",
        )
        .replace(" NIL NIL NIL NIL", "~")
}

fn recipients(value: &str) -> String {
    let envelope = structure(&crlf(&format!("To: {value}\n\n"))).envelope;
    render::addresses(&envelope.to).replace('"', "'")
}

#[test]
fn a_message_without_mime_fields_is_plain_text() {
    for (message, expected) in [
        ("", "(PLAIN 0 0~)"),
        ("A: b", "(PLAIN 0 0~)"),
        ("no header\nat all\n", "(PLAIN 0 0~)"),
        ("\nx", "(PLAIN 1 0~)"),
        ("A: b\n\none\ntwo\n", "(PLAIN 10 2~)"),
        ("Content-Type: text\n\nx", "(PLAIN 1 0~)"),
        (
            "Content-Type: /\nContent-Transfer-Encoding: a b\n\nx",
            "(PLAIN 1 0~)",
        ),
    ] {
        assert_eq!(body_structure(message), expected, "{message:?}");
    }
}

#[test]
fn a_boundary_is_found_however_it_is_written() {
    let parts = "\n\n--=_b\n\none\n--=_b\n\ntwo\n--=_b--\n";
    let expected = body_structure(&format!(
        "Content-Type: multipart/mixed; boundary=\"=_b\"{parts}"
    ));
    for parameter in [
        "boundary*=us-ascii''%3D_b",
        "boundary*0*=us-ascii'en'%3D; BOUNDARY*1=_b",
        "boundary= (a (comment)) \"=_b\"",
        "boundary==_b (comment)",
        "boundary==_b charset=utf-8",
    ] {
        let message = format!("Content-Type: multipart/mixed; {parameter}{parts}");
        assert_eq!(body_structure(&message), expected, "{parameter}");
    }
}

#[test]
fn a_value_without_quotes_keeps_its_spaces_and_its_inner_parentheses() {
    let structure = body_structure("Content-Type: a/b; name=my report(1).pdf; x=a b=c\n\n");
    assert!(
        structure.contains("('name' 'my report(1).pdf' 'x' 'a b=c')"),
        "{structure}"
    );
}

#[test]
fn a_part_has_the_first_of_each_content_field() {
    let message = "Content-Type: Image/PNG (a); X=\"1;\n 2\"; broken\nContent-Type: text/html\n\
        Content-ID: <a>\nContent-ID: <b>\nContent-Description: a\n\tb\nContent-MD5: m\n\
        Content-Language: en, (c) de-AT\nContent-Location: l\n\
        Content-Disposition: Inline; b=1; a=2\nContent-Transfer-Encoding: BASE64 (c)\n\nx";
    assert_eq!(
        body_structure(message),
        "('Image' 'PNG' ('X' '1; 2') '<a>' 'a\\tb' 'BASE64' 1 'm' \
         ('Inline' ('b' '1' 'a' '2')) ('en' 'de-AT') 'l')"
    );
}

/// RFC 2231 3, RFC 2231 4.
#[test]
fn continuations_are_joined_but_not_decoded() {
    for (parameters, expected) in [
        ("n*1=b; n*0=a; z=1", "'z' '1' 'n' 'ab'"),
        ("n*=utf-8''%41", "'n*' 'utf-8''%41'"),
        ("n*0*=utf-8''%41; n*1=\"b%\"", "'n*' 'utf-8''%41b%25'"),
        ("n*0=a; n*1*=%41", "'n*' '''a%41'"),
        ("n*0=a; n*2=c", "'n*0' 'a' 'n*2' 'c'"),
    ] {
        assert_eq!(
            body_structure(&format!("Content-Type: a/b; {parameters}\n\n")),
            format!("('a' 'b' ({expected}) NIL NIL '7bit' 0~)")
        );
    }
}

#[test]
fn an_enclosed_message_has_its_envelope_and_its_parts() {
    assert_eq!(
        body_structure(NESTED),
        "((PLAIN 3 0~)('message' 'rfc822' NIL NIL NIL '7bit' 127 (NIL 'inner'~~) \
         ((PLAIN 5 1~)('image' 'png' NIL NIL NIL '7bit' 5~) \
         'alternative' ('boundary' 'c') NIL NIL NIL) 12~) 'mixed' ('boundary' 'b') NIL NIL NIL)"
    );
}

/// RFC 2046 5.1.5.
#[test]
fn the_parts_of_a_digest_are_messages() {
    assert_eq!(
        body_structure(
            "Content-Type: multipart/digest; boundary=b\n\n--b\n\nSubject: a\n\nx\n--b--"
        ),
        "(('message' 'rfc822' NIL NIL NIL '7bit' 15 (NIL 'a'~~) (PLAIN 1 0~) 2~) \
         'digest' ('boundary' 'b') NIL NIL NIL)"
    );
}

#[test]
fn a_damaged_multipart_has_at_least_one_part() {
    let same_boundary = format!("--b\n{MIXED}--b\n\nx\n--b--\n--b\n\nyy\n--b--\n");
    for (body, parts) in [
        ("", "(PLAIN 0 0~)"),
        ("only text\n", "(PLAIN 11 1~)"),
        ("text\n--b--\n", "(PLAIN 13 2~)"),
        ("--b\n\nnot closed\n", "(PLAIN 12 1~)"),
        ("--b\n\nx\n--b", "(PLAIN 1 0~)"),
        (
            "--b\n--b\nA: b\n--b\n",
            "(PLAIN 0 0~)(PLAIN 0 0~)(PLAIN 0 0~)",
        ),
        (
            "--b \n\nx\n--bb\n\nyy\n--b--x\n--b\n\nz",
            "(PLAIN 1 0~)(PLAIN 2 0~)",
        ),
        (
            &same_boundary,
            "((PLAIN 1 0~) 'mixed' ('boundary' 'b') NIL NIL NIL)(PLAIN 2 0~)",
        ),
    ] {
        assert_eq!(
            body_structure(&format!("{MIXED}{body}")),
            format!("({parts} 'mixed' ('boundary' 'b') NIL NIL NIL)"),
            "{body:?}"
        );
    }
}

#[test]
fn a_bare_line_feed_ends_a_line_and_a_bare_carriage_return_does_not() {
    let message = format!("{MIXED}--b\n\nx\r--b\ny\n--b--\n");
    let range = structure(message.as_bytes()).section(&[1], Whole).unwrap();
    assert_eq!(range.end - range.start, "x\r--b\ny".len() as u64);
}

/// RFC 3501 6.4.5.
#[test]
fn sections_are_found_by_their_part_numbers() {
    let single = "A: b\n\nx\n";
    let forwarded = "Content-Type: message/rfc822\n\nA: b\n\nx\n";
    let inner_header = "Subject: inner\nContent-Type: multipart/alternative; boundary=c\n\n";
    for (message, path, text, expected) in [
        (single, &[][..], Whole, Some(single)),
        (single, &[], Header, Some("A: b\n\n")),
        (single, &[], Text, Some("x\n")),
        (single, &[], Mime, None),
        (single, &[1], Whole, Some("x\n")),
        (single, &[1], Mime, Some("A: b\n\n")),
        (single, &[1], Text, None),
        (single, &[1, 1], Whole, None),
        (single, &[2], Whole, None),
        (forwarded, &[1], Whole, Some(single)),
        (forwarded, &[1], Header, Some("A: b\n\n")),
        (forwarded, &[1, 1], Whole, Some("x\n")),
        (NESTED, &[0], Whole, None),
        (NESTED, &[1], Whole, Some("one")),
        (NESTED, &[1], Mime, Some("\n")),
        (NESTED, &[2], Mime, Some("Content-Type: message/rfc822\n\n")),
        (NESTED, &[2], Header, Some(inner_header)),
        (NESTED, &[2, 1], Whole, Some("two\n")),
        (NESTED, &[2, 2], Whole, Some("three")),
        (NESTED, &[2, 3], Whole, None),
    ] {
        let message = crlf(message);
        let index = |offset| usize::try_from(offset).unwrap();
        let range = structure(&message).section(path, text);
        let section = range.map(|range| message[index(range.start)..index(range.end)].to_vec());
        assert_eq!(section, expected.map(crlf), "{path:?} {text:?}");
    }
}

#[test]
fn an_envelope_has_the_last_of_each_field_and_all_addresses() {
    let message = "Subject: first\nSUBJECT :  =?utf-8?q?a?=\n\t b\0\rc \nDate: 1\nDate: 2\n\
        From: f@x\nReply-To: r@x\nTo: \"open\nTo: t@x\nCc: c@x\nBcc: b@x\n\
        In-Reply-To:\nMessage-ID:\n <m>\n\nSubject: body\n";
    assert_eq!(
        render::envelope(&structure(&crlf(message)).envelope).replace('"', "'"),
        "('2' '=?utf-8?q?a?= b\\xef\\xbf\\xbd c' ((NIL NIL 'f' 'x')) ((NIL NIL 'f' 'x')) \
         ((NIL NIL 'r' 'x')) (('open' NIL 'MISSING_MAILBOX' 'MISSING_DOMAIN')(NIL NIL 't' 'x')) \
         ((NIL NIL 'c' 'x')) ((NIL NIL 'b' 'x')) '' '<m>')"
    );
}

/// RFC 5322 3.4, RFC 5322 4.4.
#[test]
fn addresses_have_names_routes_and_groups() {
    for (value, expected) in [
        ("A (c) B.\n C <a@b> (d)", "('A B. C' NIL 'a' 'b')"),
        ("\"B, \\A\" <\"a@ b\"@c>", "('B, A' NIL 'a@ b' 'c')"),
        ("(c) a@b (d) (e (f))", "('e (f)' NIL 'a' 'b')"),
        ("a . b @ c . d", "(NIL NIL 'a.b' 'c.d')"),
        ("a@[IPv6:::1]", "(NIL NIL 'a' '[IPv6:::1]')"),
        ("<@a, @b:c@d>", "(NIL '@a,@b' 'c' 'd')"),
        ("g:;", "(NIL NIL 'g' NIL)(NIL NIL NIL NIL)"),
        (
            "g: a@b;, c@d",
            "(NIL NIL 'g' NIL)(NIL NIL 'a' 'b')(NIL NIL NIL NIL)(NIL NIL 'c' 'd')",
        ),
    ] {
        assert_eq!(recipients(value), format!("({expected})"), "{value}");
    }
}

#[test]
fn a_malformed_address_is_no_group_and_hides_no_other() {
    for (value, expected) in [
        ("root", "(NIL NIL 'root' 'MISSING_DOMAIN')"),
        ("a@\"\"", "(NIL NIL 'a' 'MISSING_DOMAIN')"),
        ("<>", "(NIL NIL 'MISSING_MAILBOX' 'MISSING_DOMAIN')"),
        ("A B", "('A B' NIL 'MISSING_MAILBOX' 'MISSING_DOMAIN')"),
        ("A <a@b", "('A' NIL 'a' 'b')"),
        ("a@b <c@d>", "('a@b' NIL 'c' 'd')"),
        (",a@b;; c@d,", "(NIL NIL 'a' 'b')(NIL NIL 'c' 'd')"),
        (
            "g: a@b",
            "(NIL NIL 'g' NIL)(NIL NIL 'a' 'b')(NIL NIL NIL NIL)",
        ),
    ] {
        assert_eq!(recipients(value), format!("({expected})"), "{value}");
    }
}

#[test]
fn the_envelope_is_complete_when_the_header_has_ended() {
    let message = crlf(NESTED);
    let mut reader = StructureReader::new();
    let mut bytes = message.chunks(1);
    while !reader.has_header() {
        reader.feed(bytes.next().unwrap());
    }

    let early = reader.finish();
    let whole = read([&message[..]]);
    assert_eq!(early.root.body.end, whole.root.header.end);
    assert_eq!(early.root.header, whole.root.header);
    assert_eq!(early.envelope, whole.envelope);
}
