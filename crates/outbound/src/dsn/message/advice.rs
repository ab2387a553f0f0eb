//! The advice in a bounce: what a reply means for the sender, and what they can do.

use cassmail_mail::RemoteReply;

/// How a message was to reach its recipient, which says who has replied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    /// Directly to the MX hosts of the recipient's domain.
    Direct,
    /// Through a smarthost.
    Smarthost,
    /// Through an alias, whose targets the sender does not know.
    Forwarded,
}

/// Advice for the usual reasons (RFC 3463 3); none if the reply has to speak for itself.
pub(super) fn advice(reply: &RemoteReply, transport: Transport) -> Option<&'static str> {
    let status = reply.status();
    let status = status.map(|status| (status.subject(), status.detail()));
    let is_about_message = matches!(
        status,
        Some((1, ..7 | 10) | (2 | 6, _) | (3, 4) | (4, 6 | 7) | (7, 30))
    );
    match transport {
        Transport::Forwarded if !matches!(status, Some((2, 3) | (3, 4))) => Some(
            "This address forwards its mail to another one, which did not get the message. Reach \
             the recipient in another way, and tell them.",
        ),
        Transport::Smarthost if !is_about_message => Some(
            "The server that passes your mail on did not take the message. Tell your \
             administrator.",
        ),
        // A server that replies was reached.
        _ if reply.code().is_some() && matches!(status, Some((4, ..6))) => None,
        _ => advice_for(status?),
    }
}

/// Advice by subject and detail of the status.
fn advice_for(status: (u16, u16)) -> Option<&'static str> {
    Some(match status {
        (1, 1 | 3 | 6) => {
            "This address does not exist there. Check its spelling, and ask the recipient for the \
             right one."
        }
        (1, 2) => "This domain does not exist. Check the part behind the @.",
        (1, 10) => "This domain accepts no mail.",
        (2, 1) => "The mailbox is disabled. Reach the recipient in another way.",
        (2, 2) => {
            "The mailbox is full. The recipient has to remove mail before they can get yours."
        }
        (2, 3) | (3, 4) => {
            "The message is too large for this recipient. Send smaller files, or a link to them."
        }
        (4, 6) => "Two servers send the message to each other. Tell your administrator.",
        (4, _) => {
            "The servers of the recipient could not be reached. Try again later, or reach the \
             recipient in another way."
        }
        (6, 7) => {
            "The servers of the recipient do not support such letters in addresses and headers. \
             Use addresses without them."
        }
        (7, 5) => {
            "The servers of the recipient do not have the encryption that their domain requires. \
             Reach the recipient in another way, and tell them."
        }
        (7, 30) => {
            "You have required an encrypted way, and there is none to this recipient. Send the \
             message without that option, or reach the recipient in another way."
        }
        (7, _) => {
            "The other server does not accept this message from you or from this server. Tell your \
             administrator what it replied."
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::reply;

    #[test]
    fn the_advice_depends_on_who_has_replied() {
        for (text, transport, expected) in [
            ("550 5.1.1", Transport::Direct, "Check its spelling"),
            ("550 5.1.1", Transport::Smarthost, "Check its spelling"),
            ("550 5.1.1", Transport::Forwarded, "forwards its mail"),
            ("552 5.3.4", Transport::Forwarded, "too large"),
            ("550 5.4.5", Transport::Smarthost, "passes your mail on"),
            ("535 5.7.8", Transport::Smarthost, "passes your mail on"),
            ("4.4.1", Transport::Smarthost, "passes your mail on"),
            ("4.4.1", Transport::Direct, "could not be reached"),
        ] {
            assert!(
                advice(&reply(text), transport).unwrap().contains(expected),
                "{text} {transport:?}"
            );
        }
        assert_eq!(advice(&reply("550 5.4.1"), Transport::Direct), None);
    }
}
