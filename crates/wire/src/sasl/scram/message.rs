//! Parses the messages of both sides (RFC 5802 7).

use crate::sasl::saslprep;

/// `client-first-message`, with its attributes of RFC 5802 5.1.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct First<'a> {
    /// The header with its commas; the client repeats it in its second message.
    pub(super) gs2_header: &'a str,
    pub(super) flag: Flag<'a>,
    pub(super) user: String,
    pub(super) nonce: &'a str,
    /// The part that is signed.
    pub(super) bare: &'a str,
}

/// `gs2-cbind-flag`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flag<'a> {
    /// `n`: the client does not support channel binding.
    CannotBind,
    /// `y`: the client supports it, but was not told that the server does.
    SeesNoOffer,
    /// `p=`: the client uses this binding.
    Binds(&'a str),
}

/// `client-final-message`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Final<'a> {
    /// Still in base64.
    pub(super) binding: &'a str,
    pub(super) nonce: &'a str,
    /// Still in base64.
    pub(super) proof: &'a str,
    /// The part that is signed.
    pub(super) without_proof: &'a str,
}

/// `server-first-message`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FirstReply<'a> {
    /// The client's nonce with the server's behind it.
    pub(super) nonce: &'a str,
    /// Still in base64.
    pub(super) salt: &'a str,
    pub(super) iterations: u32,
}

/// `server-final-message`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    /// `e=`: the login is refused.
    Error,
    /// `v=`: the server's signature, still in base64.
    Signature(&'a str),
}

/// Octets of a nonce, at most; random ones are far shorter.
const MAX_NONCE_LENGTH: usize = 256;

/// ```text
/// gs2-header "n=" saslname ",r=" nonce ["," extensions]
/// gs2-header = gs2-cbind-flag "," ["a=" saslname] ","
/// ```
///
/// Acting for another user is not offered, so the authorization identity has to be the same name. A
/// mandatory extension (`m=`) would stand in front of `n=`, where nothing else is accepted.
pub(super) fn first(message: &str) -> Option<First<'_>> {
    let (flag, rest) = message.split_once(',')?;
    let (authorized, bare) = rest.split_once(',')?;
    let gs2_header = message.strip_suffix(bare)?;
    let mut attributes = bare.split(',');
    let user = saslname(attributes.next()?.strip_prefix("n=")?)?;
    let nonce = attributes.next()?.strip_prefix("r=")?;
    let is_authorized = match authorized {
        "" => true,
        named => saslname(named.strip_prefix("a=")?)? == user,
    };
    let fits = is_authorized && is_nonce(nonce) && attributes.all(is_extension);
    fits.then_some(First {
        gs2_header,
        flag: read_flag(flag)?,
        user,
        nonce,
        bare,
    })
}

/// ```text
/// "c=" base64 ",r=" nonce ["," extensions] ",p=" base64
/// ```
pub(super) fn last(message: &str) -> Option<Final<'_>> {
    let (without_proof, proof) = message.rsplit_once(",p=")?;
    let mut attributes = without_proof.split(',');
    let binding = attributes.next()?.strip_prefix("c=")?;
    let nonce = attributes.next()?.strip_prefix("r=")?;
    attributes.all(is_extension).then_some(Final {
        binding,
        nonce,
        proof,
        without_proof,
    })
}

/// ```text
/// "r=" nonce ",s=" base64 ",i=" number ["," extensions]
/// ```
pub(super) fn server_first(message: &str) -> Option<FirstReply<'_>> {
    let mut attributes = message.split(',');
    let nonce = attributes.next()?.strip_prefix("r=")?;
    let salt = attributes.next()?.strip_prefix("s=")?;
    let iterations = attributes.next()?.strip_prefix("i=")?;
    let is_number = iterations.bytes().all(|byte| byte.is_ascii_digit());
    let iterations = iterations.parse().ok().filter(|&count| count > 0)?;
    let fits = is_number && is_nonce(nonce) && attributes.all(is_extension);
    fits.then_some(FirstReply {
        nonce,
        salt,
        iterations,
    })
}

/// ```text
/// ("e=" error / "v=" base64) ["," extensions]
/// ```
pub(super) fn server_final(message: &str) -> Option<Verdict<'_>> {
    let mut attributes = message.split(',');
    let (name, value) = attributes.next()?.split_once('=')?;
    let verdict = match name {
        "e" => Verdict::Error,
        "v" => Verdict::Signature(value),
        _ => return None,
    };
    attributes.all(is_extension).then_some(verdict)
}

fn read_flag(flag: &str) -> Option<Flag<'_>> {
    match flag {
        "n" => Some(Flag::CannotBind),
        "y" => Some(Flag::SeesNoOffer),
        _ => flag.strip_prefix("p=").map(Flag::Binds),
    }
}

/// Decodes a user name, where `=2C` is a comma, `=3D` an equals sign and no other `=` is allowed,
/// and applies SASLprep.
pub(in crate::sasl) fn saslname(text: &str) -> Option<String> {
    let mut name = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('=') {
        name.push_str(before);
        let (code, after) = after.split_at_checked(2)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        rest = after;
    }
    name.push_str(rest);
    if name.is_empty() || name.contains('\0') {
        return None;
    }
    Some(saslprep(&name).into_owned())
}

/// Applies SASLprep and encodes a user name, see [`saslname`].
pub(in crate::sasl) fn write_saslname(name: &str) -> String {
    saslprep(name).replace('=', "=3D").replace(',', "=2C")
}

/// Printable ASCII without commas, which separate attributes.
fn is_nonce(text: &str) -> bool {
    let printable = text.bytes().all(|byte| matches!(byte, b'!'..=b'~'));
    printable && (1..=MAX_NONCE_LENGTH).contains(&text.len())
}

/// `attr-val`: a letter, an equals sign, a value. Optional extensions are ignored.
fn is_extension(attribute: &str) -> bool {
    let mut characters = attribute.chars();
    let letter = characters.next().is_some_and(|c| c.is_ascii_alphabetic());
    letter && characters.next() == Some('=') && characters.next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_message_has_its_parts() {
        let read = first("p=tls-exporter,a=bob,n=bob,r=abc,x=y").unwrap();
        let expected = First {
            gs2_header: "p=tls-exporter,a=bob,",
            flag: Flag::Binds("tls-exporter"),
            user: "bob".to_owned(),
            nonce: "abc",
            bare: "n=bob,r=abc,x=y",
        };
        assert_eq!(read, expected);
        assert_eq!(first("n,,n=b,r=c").unwrap().flag, Flag::CannotBind);
        assert_eq!(first("y,,n=b,r=c").unwrap().flag, Flag::SeesNoOffer);
    }

    #[test]
    fn a_header_that_looks_like_the_rest_is_found_all_the_same() {
        let read = first("n,,n=n,r=n").unwrap();
        assert_eq!((read.gs2_header, read.bare), ("n,,", "n=n,r=n"));
    }

    #[test]
    fn other_texts_are_no_first_message() {
        let long = format!("n,,n=bob,r={}", "x".repeat(257));
        for message in [
            "",
            "n",
            "n,,",
            "n,,n=bob",
            "n,,n=bob,r=",
            "n,,n=,r=abc",
            "n,,r=abc,n=bob",
            "n,,m=ext,n=bob,r=abc",
            "n,a=alice,n=bob,r=abc",
            "n,b=bob,n=bob,r=abc",
            "n,,n=bob,r=a b",
            "n,,n=bob,r=\u{e4}",
            "n,,n=bob,r=abc,",
            "n,,n=bob,r=abc,more",
            "n,,n=b=2cb,r=abc",
            "n,,n=b=,r=abc",
            "n,,n=b=\u{e4}b,r=abc",
            "x,,n=bob,r=abc",
            "p,,n=bob,r=abc",
            "n,,n=b\0b,r=abc",
            &long,
        ] {
            assert_eq!(first(message), None, "{message:?}");
        }
    }

    #[test]
    fn names_are_decoded_and_normalized() {
        assert_eq!(saslname("a=2Cb=3Dc").as_deref(), Some("a,b=c"));
        assert_eq!(saslname("I\u{ad}X").as_deref(), Some("IX"));
        assert_eq!(saslname("a\u{7}").as_deref(), Some("a\u{7}"));
    }

    #[test]
    fn a_last_message_has_its_parts() {
        let read = last("c=biws,r=abcdef,x=y,p=AAAA").unwrap();
        let expected = Final {
            binding: "biws",
            nonce: "abcdef",
            proof: "AAAA",
            without_proof: "c=biws,r=abcdef,x=y",
        };
        assert_eq!(read, expected);
        for message in ["", "c=biws,r=abc", "r=abc,c=biws,p=A", "c=biws,p=A", "p=A"] {
            assert_eq!(last(message), None, "{message:?}");
        }
    }
}
