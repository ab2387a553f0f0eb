//! `HEADER.FIELDS` and `HEADER.FIELDS.NOT` (RFC 3501 6.4.5).

use cassmail_headers::mime::FieldFilter;

use crate::{crlf, for_any_cut};

pub(crate) fn filtered(filter: &FieldFilter, header: &[u8]) -> Vec<u8> {
    for_any_cut(header, |pieces| {
        let mut filter = filter.clone();
        let mut output = Vec::new();
        for piece in pieces {
            filter.feed(piece, &mut output);
        }
        filter.finish(&mut output);
        output
    })
}

#[test]
fn each_line_is_in_one_of_the_two_selections_and_the_blank_line_in_both() {
    let names = [b"a".to_vec(), b"X-Y".to_vec()];
    for (header, only, except) in [
        (
            "A: 1\n 2\nB: 3\n\t4\nx-y : 5\n\n",
            "A: 1\n 2\nx-y : 5\n\n",
            "B: 3\n\t4\n\n",
        ),
        (" a: 1\nA\n 2\nAA: 3\n\n", "\n", " a: 1\nA\n 2\nAA: 3\n\n"),
        ("B: 1\nA: 2", "A: 2", "B: 1\n"),
        ("A: 1\nB", "A: 1\n", "B"),
        ("", "", ""),
    ] {
        let header = crlf(header);
        assert_eq!(filtered(&FieldFilter::only(&names), &header), crlf(only));
        assert_eq!(
            filtered(&FieldFilter::except(&names), &header),
            crlf(except)
        );
    }
}

#[test]
fn an_endless_line_is_passed_on_before_its_end() {
    let mut filter = FieldFilter::except(&[b"a".to_vec()]);
    let mut output = Vec::new();
    filter.feed(&[b'a'; 5000], &mut output);
    assert_eq!(output.len(), 5000);
}
