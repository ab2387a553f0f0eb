//! Restores the text of a message from its SMTP form: removes stuffed dots, checks line ends.

/// What happens to an LF without a CR in front of it, and to a CR without an LF behind it, within
/// the text of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BareLf {
    /// The message is refused.
    Refuse,
    /// An LF becomes CRLF and a CR becomes a space: printers and other devices send them.
    Convert,
    /// Nothing is changed or refused, not even an octet of value zero: the text was stored by
    /// another server, and has to stay as its owner knows it.
    Keep,
}

/// Why a text is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TextFault {
    /// A CR without an LF behind it, under [`BareLf::Refuse`].
    BareCr,
    /// An LF without a CR in front of it, under [`BareLf::Refuse`].
    BareLf,
    /// An octet of value zero.
    Nul,
}

/// How far the text was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextStep {
    /// All input was used, and the text continues.
    More,
    /// The end of data was found, with the last of this many bytes; the rest are commands.
    Ended(usize),
}

/// Removes the stuffed dots from a message (RFC 5321 4.5.2), finds its end and checks its line
/// ends. The input may be split anywhere, and lines may have any length (RFC 5321 4.5.3.1.6).
///
/// # Smuggling
///
/// The end of data is `CRLF.CRLF` and nothing else: a bare CR or LF is never part of it, and a dot
/// is removed only behind a CRLF (or behind the line end of the DATA command). If two servers
/// disagree on this, a sender can hide a second message in the first. A text with NUL, or with a
/// bare CR or LF that is not converted, has a [`TextFault`]. It is still read to its end, or its
/// rest would be taken for commands.
#[derive(Debug)]
pub struct Unstuffer {
    position: TextPosition,
    dots: Dots,
    bare_lf: BareLf,
    fault: Option<TextFault>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dots {
    Stuffed,
    Plain,
}

/// The position of the next byte in the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TextPosition {
    LineStart,
    /// Behind a dot at the start of a line, which was held back.
    Dot,
    /// Behind a dot and a CR, both held back.
    DotCr,
    Text,
    /// Behind a CR. At the end of the input it is held back until the next byte is known.
    Cr,
}

impl Unstuffer {
    /// For the text behind DATA.
    pub fn new(bare_lf: BareLf) -> Self {
        Self {
            position: TextPosition::LineStart,
            dots: Dots::Stuffed,
            bare_lf,
            fault: None,
        }
    }

    /// For the text in BDAT chunks, where octets are counted and dots have no meaning. Nothing can
    /// be smuggled there, so line ends are always converted: large providers send mail with bare LF
    /// by BDAT, and would return a refusal to its author.
    pub fn of_chunks() -> Self {
        Self {
            dots: Dots::Plain,
            ..Self::new(BareLf::Convert)
        }
    }

    /// Reads `input` and appends the text to `text`. After a fault, nothing more is appended.
    pub fn read(&mut self, input: &[u8], text: &mut Vec<u8>) -> TextStep {
        let mut at = 0_usize;
        // Start of the bytes that belong to the text and are not copied yet.
        let mut kept = 0_usize;
        while let Some(&byte) = input.get(at) {
            let after = at.saturating_add(1);
            match (self.position, byte) {
                (TextPosition::LineStart, b'.') if self.dots == Dots::Stuffed => {
                    self.keep(input, kept, at, text);
                    (self.position, at, kept) = (TextPosition::Dot, after, after);
                }
                (TextPosition::Dot, b'\r') => {
                    (self.position, at, kept) = (TextPosition::DotCr, after, after);
                }
                (TextPosition::DotCr, b'\n') => return TextStep::Ended(after),
                (TextPosition::Cr, b'\n') => {
                    if at == 0 {
                        self.put(b"\r", text);
                    }
                    (self.position, at) = (TextPosition::LineStart, after);
                }
                (TextPosition::Cr | TextPosition::DotCr, _) => {
                    self.keep(input, kept, at.saturating_sub(1), text);
                    self.bare_cr(text);
                    (self.position, kept) = (TextPosition::Text, at);
                }
                (TextPosition::LineStart | TextPosition::Dot | TextPosition::Text, _) => {
                    (at, kept) = self.read_line(input, at, kept, text);
                }
            }
        }
        let buffered = usize::from(self.position == TextPosition::Cr);
        self.keep(input, kept, at.saturating_sub(buffered), text);
        TextStep::More
    }

    /// The first fault in the text so far.
    pub fn fault(&self) -> Option<TextFault> {
        self.fault
    }

    /// Call it after the last chunk. It ends the last line, which may have no line end in a chunk,
    /// since POP3 cannot send a message without one (RFC 1939 3).
    pub fn finish(&mut self, text: &mut Vec<u8>) {
        if self.position != TextPosition::LineStart {
            self.put(b"\r\n", text);
        }
    }

    /// Reads on to the next CR, LF or NUL, and past it.
    fn read_line(
        &mut self,
        input: &[u8],
        at: usize,
        kept: usize,
        text: &mut Vec<u8>,
    ) -> (usize, usize) {
        self.position = TextPosition::Text;
        let rest = input.get(at..).unwrap_or_default();
        let Some(found) = memchr::memchr3(b'\r', b'\n', 0, rest) else {
            return (input.len(), kept);
        };
        let found = at.saturating_add(found);
        let after = found.saturating_add(1);
        match input.get(found) {
            Some(b'\r') => self.position = TextPosition::Cr,
            Some(b'\n') if self.bare_lf == BareLf::Convert => {
                self.keep(input, kept, found, text);
                self.put(b"\r\n", text);
                // A dot behind it is not removed: a client that does not end lines with CRLF may
                // not stuff them either. For chunks this makes no difference.
                self.position = match self.dots {
                    Dots::Stuffed => TextPosition::Text,
                    Dots::Plain => TextPosition::LineStart,
                };
                return (after, after);
            }
            _ if self.bare_lf == BareLf::Keep => {}
            Some(b'\n') => self.set_fault(TextFault::BareLf),
            _ => self.set_fault(TextFault::Nul),
        }
        (after, kept)
    }

    fn bare_cr(&mut self, text: &mut Vec<u8>) {
        match self.bare_lf {
            BareLf::Refuse => self.set_fault(TextFault::BareCr),
            BareLf::Convert => self.put(b" ", text),
            BareLf::Keep => self.put(b"\r", text),
        }
    }

    fn keep(&self, input: &[u8], from: usize, to: usize, text: &mut Vec<u8>) {
        self.put(input.get(from..to).unwrap_or_default(), text);
    }

    fn put(&self, octets: &[u8], text: &mut Vec<u8>) {
        if self.fault.is_none() {
            text.extend_from_slice(octets);
        }
    }

    fn set_fault(&mut self, fault: TextFault) {
        self.fault.get_or_insert(fault);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The result of reading: the text, its fault, and the number of bytes behind its end.
    type Read = (Vec<u8>, Option<TextFault>, Option<usize>);

    fn read(mut unstuffer: Unstuffer, pieces: &[&[u8]]) -> Read {
        let mut text = Vec::new();
        let mut left = None;
        for piece in pieces {
            match (left, unstuffer.read(piece, &mut text)) {
                (None, TextStep::More) => {}
                (None, TextStep::Ended(used)) => left = Some(piece.len() - used),
                (Some(_), _) => unreachable!("read after the end"),
            }
            if left.is_some() {
                break;
            }
        }
        let fault = unstuffer.fault();
        if fault.is_some() {
            text.clear();
        }
        (text, fault, left)
    }

    fn strict(input: &[u8]) -> Read {
        read(Unstuffer::new(BareLf::Refuse), &[input])
    }

    fn text(text: &[u8]) -> Read {
        (text.to_vec(), None, Some(0))
    }

    #[test]
    fn stuffed_dots_are_removed() {
        assert_eq!(strict(b"a\r\n..b\r\n.\r\n"), text(b"a\r\n.b\r\n"));
        assert_eq!(strict(b"..\r\n.\r\n"), text(b".\r\n"));
        assert_eq!(strict(b".a.\r\n.\r\n"), text(b"a.\r\n"));
        assert_eq!(strict(b".\r\n"), text(b""));
    }

    #[test]
    fn input_behind_the_end_is_left() {
        assert_eq!(
            strict(b"a\r\n.\r\nQUIT\r\n"),
            (b"a\r\n".to_vec(), None, Some(6))
        );
    }

    #[test]
    fn nothing_else_ends_the_text() {
        for almost in [
            &b"a\n.\n"[..],
            b"a\n.\r\n",
            b"a\r\n.\n",
            b"a\r.\r",
            b"a\r\n.\r",
            b"a\r.\r\n",
            b"a\r\n.\r\r\n",
            b"a\r\n.\0\r\n",
            b"a\r\n. \r\n",
            b"a\r\n..\r\n",
            b"a.\r\n",
        ] {
            for bare_lf in [BareLf::Refuse, BareLf::Convert, BareLf::Keep] {
                let (_, _, left) = read(Unstuffer::new(bare_lf), &[almost, b"MAIL"]);
                assert_eq!(left, None, "{almost:?}");
                let whole = [almost, b"b\r\n.\r\n"].concat();
                let (_, _, left) = read(Unstuffer::new(bare_lf), &[&whole]);
                assert_eq!(left, Some(0), "{almost:?}");
            }
        }
    }

    #[test]
    fn faults_are_found_wherever_they_are() {
        for (input, fault) in [
            (&b"a\nb\r\n.\r\n"[..], TextFault::BareLf),
            (b"a\rb\r\n.\r\n", TextFault::BareCr),
            (b"a\r\r\n.\r\n", TextFault::BareCr),
            (b".\rb\r\n.\r\n", TextFault::BareCr),
            (b"\n\r\n.\r\n", TextFault::BareLf),
            (b".\n\r\n.\r\n", TextFault::BareLf),
            (b"a\0b\r\n.\r\n", TextFault::Nul),
            (b".\0\r\n.\r\n", TextFault::Nul),
        ] {
            assert_eq!(
                strict(input),
                (Vec::new(), Some(fault), Some(0)),
                "{input:?}"
            );
        }
    }

    #[test]
    fn a_converted_line_end_makes_no_dot_special() {
        let lenient = |input: &[u8]| read(Unstuffer::new(BareLf::Convert), &[input]);
        assert_eq!(lenient(b"a\nb\n\r\n.\r\n"), text(b"a\r\nb\r\n\r\n"));
        assert_eq!(lenient(b"a\n.\r\nb\r\n.\r\n"), text(b"a\r\n.\r\nb\r\n"));
        assert_eq!(lenient(b"a\r\n.\nb\r\n.\r\n"), text(b"a\r\n\r\nb\r\n"));
    }

    /// A bare CR has no clear meaning in a text, and a space separates words.
    #[test]
    fn a_bare_cr_becomes_a_space_where_line_ends_are_converted() {
        for (input, expected) in [
            (&b"a\rb\r\n.\r\n"[..], &b"a b\r\n"[..]),
            (b"a\r\r\n.\r\n", b"a \r\n"),
            (b".\rb\r\n.\r\n", b" b\r\n"),
            (b"a\r.\r\r\n.\r\n", b"a . \r\n"),
        ] {
            let single: Vec<&[u8]> = input.chunks(1).collect();
            for pieces in [&[input][..], &single] {
                let came = read(Unstuffer::new(BareLf::Convert), pieces);
                assert_eq!(came.0, expected, "{input:?}");
                assert_eq!(came.1, None);
            }
        }
    }

    #[test]
    fn a_stored_text_keeps_every_octet_except_for_stuffed_dots() {
        let input = b"a\rb\nc\0\r\r\n..\r\n.d\n.\r\n.\re\r\n.\r\n";
        let expected = b"a\rb\nc\0\r\r\n.\r\nd\n.\r\n\re\r\n";
        let single: Vec<&[u8]> = input.chunks(1).collect();
        for pieces in [&[&input[..]][..], &single] {
            let came = read(Unstuffer::new(BareLf::Keep), pieces);
            assert_eq!(came, text(expected));
        }
    }

    #[test]
    fn chunks_keep_their_dots_and_get_a_last_line_end() {
        let chunks = |pieces: &[&[u8]]| {
            let mut unstuffer = Unstuffer::of_chunks();
            let mut text = Vec::new();
            for piece in pieces {
                assert_eq!(unstuffer.read(piece, &mut text), TextStep::More);
            }
            unstuffer.finish(&mut text);
            (text, unstuffer.fault())
        };
        assert_eq!(chunks(&[b"..a\r\n.\r\n"]), (b"..a\r\n.\r\n".to_vec(), None));
        assert_eq!(chunks(&[b"a"]), (b"a\r\n".to_vec(), None));
        assert_eq!(chunks(&[b"a\r", b"\n"]), (b"a\r\n".to_vec(), None));
        assert_eq!(chunks(&[]), (Vec::new(), None));
        assert_eq!(chunks(&[b"a\nb\r"]), (b"a\r\nb\r\n".to_vec(), None));
        assert_eq!(chunks(&[b"a\r", b"b"]), (b"a b\r\n".to_vec(), None));
        assert_eq!(chunks(&[b"a\0"]).1, Some(TextFault::Nul));
    }

    /// Stuffs in the simplest way, as RFC 5321 4.5.2 says.
    fn stuffed(lines: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for line in lines {
            if line.first() == Some(&b'.') {
                bytes.push(b'.');
            }
            bytes.extend([line, &b"\r\n"[..]].concat());
        }
        bytes.extend(b".\r\n");
        bytes
    }

    fn cut<'a>(bytes: &'a [u8], cuts: &[usize]) -> Vec<&'a [u8]> {
        let mut cuts: Vec<usize> = cuts.iter().map(|cut| cut % (bytes.len() + 1)).collect();
        cuts.extend([0, bytes.len()]);
        cuts.sort_unstable();
        cuts.windows(2)
            .map(|pair| &bytes[pair[0]..pair[1]])
            .collect()
    }

    proptest! {
        #[test]
        fn stuffed_lines_come_back(
            lines in prop::collection::vec(prop::collection::vec(
                prop::sample::select(&b".a \xff"[..]), 0..5), 0..8),
            cuts in prop::collection::vec(any::<usize>(), 0..6),
        ) {
            let wire = stuffed(&lines);
            let expected: Vec<u8> = lines.iter().flat_map(|l| [l, &b"\r\n"[..]].concat()).collect();
            let came = read(Unstuffer::new(BareLf::Refuse), &cut(&wire, &cuts));
            prop_assert_eq!(came, text(&expected));
        }

        #[test]
        fn any_input_reads_the_same_in_any_cut(
            input in prop::collection::vec(prop::sample::select(&b".\r\na\0"[..]), 0..24),
            cuts in prop::collection::vec(any::<usize>(), 0..6),
            lenient in any::<bool>(),
        ) {
            let bare_lf = if lenient { BareLf::Convert } else { BareLf::Refuse };
            let (text, fault, left) = read(Unstuffer::new(bare_lf), &[&input]);
            let pieces = cut(&input, &cuts);
            let (cut_text, cut_fault, cut_left) = read(Unstuffer::new(bare_lf), &pieces);
            prop_assert_eq!(
                (text, fault, left.is_some()),
                (cut_text, cut_fault, cut_left.is_some())
            );
            let end = input.windows(5).position(|w| w == b"\r\n.\r\n").map(|at| at + 5);
            let end = if input.starts_with(b".\r\n") { Some(3) } else { end };
            prop_assert_eq!(left, end.map(|end| input.len() - end));
        }
    }
}
