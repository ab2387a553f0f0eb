//! The arguments of LIST and LSUB (RFC 3501 6.3.8, RFC 5258 3, RFC 6154 2).

use super::parser::{Parsed, Parser, is_astring_char};
use super::{CommandError, StatusItem};

/// Which folders are listed, and what is said of them.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "options of a command")]
pub(crate) struct ListRequest {
    /// Stands before each pattern.
    pub(crate) reference: Vec<u8>,
    pub(crate) patterns: Vec<Vec<u8>>,
    /// Whether only folders with a special use are listed.
    pub(crate) selects_special_use: bool,
    /// Whether only subscribed names are listed, with or without a folder.
    pub(crate) selects_subscribed: bool,
    /// Whether a name is also listed for a subscribed one below it that no pattern matches.
    pub(crate) is_recursive: bool,
    /// Whether the command has any part of RFC 5258.
    pub(crate) is_extended: bool,
    /// Whether subscribed folders get the attribute `\Subscribed`.
    pub(crate) returns_subscribed: bool,
    /// What a STATUS response says after each folder; empty for none (RFC 5819 2).
    pub(crate) status_items: Vec<StatusItem>,
}

impl Parser<'_> {
    pub(super) fn list_request(&mut self) -> Parsed<ListRequest> {
        let mut request = ListRequest::default();
        let has_selection = self.space()?.peek() == Some(b'(');
        if has_selection {
            self.selection_options(&mut request)?;
            self.space()?;
        }

        request.reference = self.astring()?;
        let has_pattern_list = self.space()?.peek() == Some(b'(');
        request.patterns = if has_pattern_list {
            self.list(Self::pattern)?
        } else {
            vec![self.pattern()?]
        };

        let has_return = self.skip(b' ') && self.skip_word("RETURN");
        if has_return {
            self.space()?.return_options(&mut request)?;
        }

        // RFC 5258 3: in an extended LIST, an empty pattern does not ask for the separator.
        request.is_extended = has_selection || has_pattern_list || has_return;
        if request.is_extended {
            request.patterns.retain(|pattern| !pattern.is_empty());
        }
        Ok(request)
    }

    pub(super) fn lsub_request(&mut self) -> Parsed<ListRequest> {
        Ok(ListRequest {
            reference: self.space()?.astring()?,
            patterns: vec![self.space()?.pattern()?],
            selects_subscribed: true,
            is_recursive: true,
            ..ListRequest::default()
        })
    }

    fn pattern(&mut self) -> Parsed<Vec<u8>> {
        self.string_or(|byte| is_astring_char(byte) || byte == b'%' || byte == b'*')
    }

    fn selection_options(&mut self, request: &mut ListRequest) -> Parsed<()> {
        const OPTION: &str = "SUBSCRIBED, REMOTE, RECURSIVEMATCH or SPECIAL-USE";
        for option in self.list(|parser| parser.word(OPTION))? {
            match option.as_str() {
                "SUBSCRIBED" => {
                    request.selects_subscribed = true;
                    request.returns_subscribed = true;
                }
                "SPECIAL-USE" => request.selects_special_use = true,
                "RECURSIVEMATCH" => request.is_recursive = true,
                "REMOTE" => {}
                _ => return Err(CommandError::Expected(OPTION)),
            }
        }

        // RFC 5258 3.1: it modifies another option.
        if request.is_recursive && !request.selects_subscribed {
            return Err(CommandError::Expected("SUBSCRIBED with RECURSIVEMATCH"));
        }
        Ok(())
    }

    /// RFC 5258 3.2.
    fn return_options(&mut self, request: &mut ListRequest) -> Parsed<()> {
        const OPTION: &str = "SUBSCRIBED, CHILDREN, SPECIAL-USE or STATUS";
        self.list(|parser| {
            match parser.word(OPTION)?.as_str() {
                "SUBSCRIBED" => request.returns_subscribed = true,
                "STATUS" => request.status_items = parser.status_items()?,
                // These attributes are always sent.
                "CHILDREN" | "SPECIAL-USE" => {}
                _ => return Err(CommandError::Expected(OPTION)),
            }
            Ok(())
        })?;
        Ok(())
    }
}
