//! Quotes lines that readers would take for separators, in the way that can be undone (mboxrd).

use super::FROM;

/// Adds or removes the `>` before lines that begin with any number of `>` and `From `.
#[derive(Debug)]
pub struct Quoting {
    is_adding: bool,
    /// None after the beginning of a line.
    buffered: Option<LineStart>,
}

/// The beginning of a line that is not written yet.
#[derive(Debug, Clone, Copy, Default)]
struct LineStart {
    /// Whether there was a `>`. All but one are written.
    is_quoted: bool,
    /// How many bytes of `From ` followed.
    matched: usize,
}

impl Quoting {
    /// Quotes a message.
    pub(super) fn add() -> Self {
        Self {
            is_adding: true,
            ..Self::remove()
        }
    }

    /// Restores a message that was quoted.
    pub fn remove() -> Self {
        Self {
            is_adding: false,
            buffered: Some(LineStart::default()),
        }
    }

    /// Converts a piece, which may be cut anywhere.
    pub fn convert(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        for part in piece.split_inclusive(|&byte| byte == b'\n') {
            let mut rest = part;
            while let Some(buffered) = &mut self.buffered
                && let Some((&byte, others)) = rest.split_first()
            {
                if buffered.matched == 0 && byte == b'>' {
                    output.extend(buffered.is_quoted.then_some(b'>'));
                    buffered.is_quoted = true;
                } else if FROM.get(buffered.matched) == Some(&byte) {
                    buffered.matched = buffered.matched.saturating_add(1);
                } else {
                    self.finish(output);
                    break;
                }
                if buffered.matched == FROM.len() {
                    buffered.is_quoted &= self.is_adding;
                    output.extend(self.is_adding.then_some(b'>'));
                    self.finish(output);
                }
                rest = others;
            }
            output.extend_from_slice(rest);
            if part.ends_with(b"\n") {
                self.buffered = Some(LineStart::default());
            }
        }
    }

    /// Writes what is buffered.
    pub fn finish(&mut self, output: &mut Vec<u8>) {
        if let Some(buffered) = self.buffered.take() {
            output.extend(buffered.is_quoted.then_some(b'>'));
            output.extend_from_slice(FROM.get(..buffered.matched).unwrap_or_default());
        }
    }
}
