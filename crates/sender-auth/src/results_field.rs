//! Writes `Authentication-Results`, and reads in whose name such a field is written (RFC 8601 2.2).

use std::fmt::{self, Write as _};

use crate::{AuthResults, DkimResult, DmarcResult};

/// The name of the field.
pub const RESULTS_FIELD: &str = "Authentication-Results";

/// Maximum length of a value. It is that of a name in the DNS.
const MAX_VALUE_LENGTH: usize = 253;

impl AuthResults {
    /// One text for each result, such as `spf=pass smtp.mailfrom=example.org`.
    pub fn to_texts(&self) -> Vec<String> {
        let mut texts = Vec::with_capacity(4);
        if let Some(client) = &self.client {
            let address = Value(&client.address.to_string());
            texts.push(format!(
                "iprev={} policy.iprev={address}",
                client.iprev.as_str()
            ));
            let identity = if client.is_spf_of_helo {
                "helo"
            } else {
                "mailfrom"
            };
            let (result, domain) = (client.spf.as_str(), Value(&client.spf_domain));
            texts.push(format!("spf={result} smtp.{identity}={domain}"));
        }
        // Writing to a string cannot fail.
        for signature in &self.signatures {
            let mut text = format!("dkim={}", signature.result.as_str());
            if let DkimResult::Invalid(reason) = signature.result {
                let _ = write!(text, " reason=\"{reason}\"");
            }
            if let Some((domain, selector)) = &signature.signer {
                let (domain, selector) = (Value(domain.as_str()), Value(selector));
                let _ = write!(text, " header.d={domain} header.s={selector}");
            }
            texts.push(text);
        }
        if self.signatures.is_empty() {
            texts.push("dkim=none".to_owned());
        }
        for author in &self.authors {
            // Without SPF, only a pass is certain.
            if self.client.is_none() && author.dmarc() != DmarcResult::Pass {
                continue;
            }
            let (result, domain) = (author.dmarc().as_str(), Value(author.domain.as_str()));
            let mut text = format!("dmarc={result} header.from={domain}");
            if let (DmarcResult::Fail, Ok(Some(policy))) = (author.dmarc(), author.policy) {
                let _ = write!(text, " policy.dmarc={}", policy.as_str());
            }
            texts.push(text);
        }
        if self.client.is_some() && self.has_unknown_authors {
            texts.push(
                "dmarc=permerror reason=\"authors encoded, too many or too long\"".to_owned(),
            );
        } else if self.client.is_some() && self.authors.is_empty() {
            texts.push("dmarc=none".to_owned());
        }
        texts
    }

    /// The whole field in the name of this server, with its line end.
    pub fn to_field(&self, hostname: &str) -> String {
        let (id, results) = (Value(hostname), self.to_texts().join(";\r\n\t"));
        format!("{RESULTS_FIELD}: {id};\r\n\t{results}\r\n")
    }
}

/// A text of a stranger as one `value` (RFC 2045 5.1): in ASCII, and quoted unless it is a token.
struct Value<'a>(&'a str);

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        if (1..=MAX_VALUE_LENGTH).contains(&self.0.len()) && self.0.chars().all(is_plain) {
            return f.write_str(self.0);
        }
        // Simple readers split at `;` and search for `=`, also inside of quotes.
        let harmless = |c| {
            if is_plain(c) || matches!(c, ':' | '[' | ']' | '+' | '/') {
                c
            } else {
                '?'
            }
        };
        let text: String = self
            .0
            .chars()
            .take(MAX_VALUE_LENGTH)
            .map(harmless)
            .collect();
        write!(f, "\"{text}\"")
    }
}

/// The name of the server that claims to have written a field with this value: in lower case,
/// without quotes and a last dot. None if the value ends before the name does.
pub fn authserv_id(value: &[u8]) -> Option<String> {
    let (mut id, mut depth, mut is_escaped) = (Vec::new(), 0_usize, false);
    for &byte in value {
        let was_escaped = std::mem::take(&mut is_escaped);
        match byte {
            b'\\' if !was_escaped => is_escaped = true,
            _ if was_escaped && depth > 0 => {}
            b'(' if id.is_empty() => depth = depth.saturating_add(1),
            b')' if depth > 0 => depth = depth.saturating_sub(1),
            _ if depth > 0 => {}
            b'"' | ..=b' ' if id.is_empty() => {}
            b'"' | ..=b' ' | b'(' | b';' | b'/' => {
                let id = String::from_utf8_lossy(&id).to_lowercase();
                return Some(id.trim_end_matches('.').to_owned());
            }
            _ => id.push(byte),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 8601 5.
    #[test]
    fn the_name_of_the_server_is_found_in_every_spelling() {
        for value in [
            " mx.example; none",
            "MX.Example. 1; none",
            "\r\n (a (b; \\) c)) \"mx.ex\\ample\"; none",
            " mx.example(comment); none",
            " mx.example/4F2A; none",
        ] {
            assert_eq!(
                authserv_id(value.as_bytes()).unwrap(),
                "mx.example",
                "{value}"
            );
        }
        assert_eq!(authserv_id(b" (mx.example; none\r\n"), None);
    }

    #[test]
    fn a_value_cannot_add_a_result() {
        assert_eq!(
            Value("a\"; dkim=pass\r\n\u{e4}").to_string(),
            "\"a???dkim?pass???\""
        );
        assert_eq!(Value("2001:db8::1").to_string(), "\"2001:db8::1\"");
        assert_eq!(Value("").to_string(), "\"\"");
    }
}
