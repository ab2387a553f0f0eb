//! Splits the output of an IMAP session into its responses.

/// The responses to one command.
#[derive(Debug, Default)]
pub(crate) struct Reply {
    /// The untagged responses and the requests to continue.
    pub(crate) responses: Vec<Response>,
    /// The tagged response without its tag; empty if the command has not ended.
    pub(crate) completion: String,
    /// Whether the output ends in the middle of a response.
    pub(crate) is_cut_off: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Response {
    /// The response without the contents of its literals.
    pub(crate) line: String,
    pub(crate) literals: Vec<String>,
}

impl Reply {
    pub(crate) fn parse(mut output: &str) -> Self {
        let mut reply = Self::default();
        while !output.is_empty() {
            assert_eq!(reply.completion, "", "output after the end: {output}");
            let Some((response, rest)) = Response::parse(output) else {
                reply.is_cut_off = true;
                break;
            };

            match response.line.strip_prefix("a ") {
                Some(completion) => completion.clone_into(&mut reply.completion),
                None => reply.responses.push(response),
            }
            output = rest;
        }
        reply
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.completion.starts_with("OK ")
    }

    /// Whether the completion admits that a change may have been made.
    /// Whether a failure of the store has ended the session, as it does in a FETCH of text.
    pub(crate) fn is_temporary_bye(&self) -> bool {
        let last = self.responses.last();
        last.is_some_and(|response| response.line.starts_with("* BYE [UNAVAILABLE]"))
    }

    pub(crate) fn is_indeterminate(&self) -> bool {
        self.completion.contains("may have been made")
    }

    #[track_caller]
    pub(crate) fn assert_no(&self, code: &str) {
        let expected = format!("NO [{code}]");
        assert!(
            self.completion.starts_with(&expected),
            "{}",
            self.completion
        );
    }

    pub(crate) fn lines(&self) -> Vec<&str> {
        let responses = self.responses.iter();
        responses.map(|response| response.line.as_str()).collect()
    }

    pub(crate) fn count_lines_with(&self, text: &str) -> usize {
        let lines = self.lines();
        lines.iter().filter(|line| line.contains(text)).count()
    }

    pub(crate) fn literals(&self) -> Vec<&str> {
        let responses = self.responses.iter();
        let literals = responses.flat_map(|response| &response.literals);
        literals.map(String::as_str).collect()
    }
}

impl Response {
    /// Returns the first response and the rest; none if the response is incomplete.
    fn parse(mut output: &str) -> Option<(Self, &str)> {
        let mut response = Self::default();
        loop {
            let (line, rest) = output.split_once("\r\n")?;
            response.line += line;
            let Some(line) = line.strip_suffix('}') else {
                return Some((response, rest));
            };

            let (_, size) = line.rsplit_once('{').unwrap();
            let (literal, rest) = rest.split_at_checked(size.parse().unwrap())?;
            response.literals.push(literal.to_owned());
            output = rest;
        }
    }
}

/// The text between the first `start` and the next `end`.
pub(crate) fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(start)?;
    Some(rest.split_once(end)?.0)
}

/// The number that follows the first `name`.
pub(crate) fn number_after(text: &str, name: &str) -> Option<u32> {
    let (_, rest) = text.split_once(name)?;
    let digits = rest.split(|letter: char| !letter.is_ascii_digit()).next();
    digits?.parse().ok()
}
