//! Reads PLAIN responses.

use super::exchange::{Conclusion, SaslRefusal, SaslStep};
use super::login::LoginAttempt;
use super::text::text;

/// RFC 4616 2: `[authzid] NUL authcid NUL passwd`. Acting for another user is not offered, so the
/// authorization identity has to be empty or the same name, with or without its domain.
pub(super) fn plain(message: &[u8]) -> SaslStep {
    let mut parts = message.splitn(4, |&byte| byte == 0).map(text);
    let (Some(authorized), Some(user), Some(password)) = (parts.next(), parts.next(), parts.next())
    else {
        return SaslStep::Malformed;
    };
    // Some clients send the NUL that ends a string in C, and Apache James accepts that.
    let has_more = parts.next().is_some_and(|rest| !rest.is_empty());
    if user.is_empty() || has_more {
        return SaslStep::Malformed;
    }
    if !(authorized.is_empty() || is_same_name(&authorized, &user)) {
        let reason = "the authorization identity differs from the login name";
        return SaslStep::Refused(SaslRefusal { user, reason });
    }
    SaslStep::Verify(
        LoginAttempt::of_password(user, password),
        Conclusion::AtOnce,
    )
}

fn is_same_name(one: &str, other: &str) -> bool {
    let parts = |name: &str| match name.split_once('@') {
        Some((local, domain)) => (local.to_owned(), Some(domain.to_lowercase())),
        None => (name.to_owned(), None),
    };
    let ((local, domain), (other_local, other_domain)) = (parts(one), parts(other));
    local == other_local
        && domain
            .zip(other_domain)
            .is_none_or(|(one, other)| one == other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_reads_its_three_parts() {
        let attempt = |user, password| {
            SaslStep::Verify(
                LoginAttempt::of_password(user, password),
                Conclusion::AtOnce,
            )
        };
        assert_eq!(
            plain(b"\0tim\0tanstaaftanstaaf"),
            attempt("tim", "tanstaaftanstaaf")
        );
        assert_eq!(plain(b"\0tim\0x\0"), attempt("tim", "x"));
        assert_eq!(plain(b"tim\0tim\0p w"), attempt("tim", "p w"));
        assert_eq!(
            plain(b"tim\0tim@a.example\0x"),
            attempt("tim@a.example", "x")
        );
        for bad in [&b""[..], b"tim", b"\0tim", b"\0\0x", b"\0a\0b\0c"] {
            assert_eq!(plain(bad), SaslStep::Malformed, "{bad:?}");
        }
        for other in [&b"kurt\0tim\0x"[..], b"tim@a.example\0tim@b.example\0x"] {
            let step = plain(other);
            assert!(matches!(step, SaslStep::Refused(_)), "{step:?}");
        }
    }
}
