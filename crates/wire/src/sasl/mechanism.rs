//! The mechanisms, and where each is offered.

use crate::peer::ChannelBindings;

/// The supported mechanisms (RFC 4422 3.1, 3.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Mechanism {
    /// RFC 7677 3, RFC 5802 4: bound to the TLS channel.
    ScramSha256Plus,
    /// RFC 7677 3.
    ScramSha256,
    /// RFC 7628.
    OAuthBearer,
    /// The predecessor of RFC 7628, which more clients support.
    XOAuth2,
    /// RFC 4616.
    Plain,
    /// Never standardized; old clients and devices use it.
    Login,
}

impl Mechanism {
    /// All mechanisms in the order in which they are announced: the strongest first, for clients
    /// that take the first one that they know.
    pub const ALL: [Self; 6] = [
        Self::ScramSha256Plus,
        Self::ScramSha256,
        Self::OAuthBearer,
        Self::XOAuth2,
        Self::Plain,
        Self::Login,
    ];

    /// The mechanism with this name, in upper or lower case.
    pub fn from_name(name: &str) -> Option<Self> {
        let is_named = |one: &Self| one.as_str().eq_ignore_ascii_case(name);
        Self::ALL.into_iter().find(is_named)
    }

    /// The mechanisms that a client with a password tries, one after the other, of those that a
    /// server offers: the better one of SCRAM, then the password itself, since servers have no
    /// SCRAM keys for some of their accounts.
    pub fn for_password(offered: &[Self], channel: Channel<'_>) -> Vec<Self> {
        let is_usable = |one: &Self| {
            let can_be_bound = *one != Self::ScramSha256Plus || channel.can_be_bound_to();
            offered.contains(one) && can_be_bound
        };
        let scram = [Self::ScramSha256Plus, Self::ScramSha256];
        let password = [Self::Plain, Self::Login];
        let best = [scram, password].map(|kinds| kinds.into_iter().find(is_usable));
        best.into_iter().flatten().collect()
    }

    /// The mechanisms that a client with a token tries, of those that a server offers. More servers
    /// have XOAUTH2.
    pub fn for_token(offered: &[Self]) -> Vec<Self> {
        let mut kinds = [Self::XOAuth2, Self::OAuthBearer].into_iter();
        let best = kinds.find(|one| offered.contains(one));
        best.into_iter().collect()
    }

    /// The name in the protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ScramSha256Plus => "SCRAM-SHA-256-PLUS",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::OAuthBearer => "OAUTHBEARER",
            Self::XOAuth2 => "XOAUTH2",
            Self::Plain => "PLAIN",
            Self::Login => "LOGIN",
        }
    }
}

/// What a listener offers besides PLAIN and LOGIN.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Offer {
    /// Whether SCRAM is offered.
    pub scram: ScramOffer,
    /// How tokens are accepted; none without an identity provider.
    pub bearer: Option<BearerOffer>,
}

/// Whether SCRAM is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ScramOffer {
    /// SCRAM is offered. The mechanism with channel binding works, but is not announced: some
    /// clients take the strongest name of the list and then find that they cannot bind.
    #[default]
    Offered,
    /// SCRAM is offered, and the mechanism with channel binding is announced.
    WithBinding,
    /// SCRAM works for clients that are set to use it, but is not announced: others would choose it
    /// for accounts that have no keys.
    Hidden,
    /// SCRAM is switched off in the configuration.
    Absent,
}

/// What a client is told when its token is refused (RFC 7628 3.2.2).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BearerOffer {
    /// The scope that tokens need; may be empty.
    pub scope: String,
}

/// The channel of a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Channel<'a> {
    /// No TLS.
    Clear,
    /// TLS, with its channel bindings.
    Tls(&'a ChannelBindings),
}

impl Offer {
    /// The mechanisms to announce on this channel, if logins are allowed on it at all.
    pub fn mechanisms(&self, channel: Channel<'_>) -> Vec<Mechanism> {
        let all = Mechanism::ALL.into_iter();
        all.filter(|&one| self.announces(one, channel)).collect()
    }

    /// The mechanism with this name, in upper or lower case, if it works on this channel.
    pub fn find(&self, name: &str, channel: Channel<'_>) -> Option<Mechanism> {
        let found = Mechanism::from_name(name)?;
        self.has(found, channel).then_some(found)
    }

    /// Whether the client was told that it can bind its login to the channel.
    pub(super) fn announces_binding(&self, channel: Channel<'_>) -> bool {
        self.announces(Mechanism::ScramSha256Plus, channel)
    }

    fn announces(&self, mechanism: Mechanism, channel: Channel<'_>) -> bool {
        let is_quiet = match mechanism {
            Mechanism::ScramSha256Plus => self.scram != ScramOffer::WithBinding,
            Mechanism::ScramSha256 => self.scram == ScramOffer::Hidden,
            _ => false,
        };
        !is_quiet && self.has(mechanism, channel)
    }

    fn has(&self, mechanism: Mechanism, channel: Channel<'_>) -> bool {
        match mechanism {
            Mechanism::Plain | Mechanism::Login => true,
            Mechanism::ScramSha256 => self.scram != ScramOffer::Absent,
            Mechanism::ScramSha256Plus => {
                self.scram != ScramOffer::Absent && channel.can_be_bound_to()
            }
            // RFC 7628 3: tokens need TLS, even where passwords may be sent in clear.
            Mechanism::OAuthBearer | Mechanism::XOAuth2 => {
                self.bearer.is_some() && matches!(channel, Channel::Tls(_))
            }
        }
    }
}

/// How a client's SCRAM exchange begins: `gs2-header`, and the channel binding that belongs to it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gs2Header<'a> {
    pub(super) text: &'static str,
    pub(super) binding: &'a [u8],
}

impl<'a> Channel<'a> {
    /// The header of a client that binds its login to the channel, or does not. If the server did
    /// not offer to bind it, the client says so, which reveals an attacker who has removed the
    /// offer (RFC 5802 6).
    pub(super) fn gs2_header(self, binds: bool, is_offered: bool) -> Gs2Header<'a> {
        let header = |text, binding: &'a [u8]| Gs2Header { text, binding };
        match self {
            Self::Tls(ChannelBindings {
                exporter: Some(exporter),
                ..
            }) if binds => header("p=tls-exporter,,", exporter),
            Self::Tls(ChannelBindings {
                server_end_point: Some(hash),
                ..
            }) if binds => header("p=tls-server-end-point,,", hash),
            Self::Tls(bindings) if !bindings.is_empty() && !is_offered => header("y,,", &[]),
            Self::Tls(_) | Self::Clear => header("n,,", &[]),
        }
    }
}

impl Channel<'_> {
    /// Whether the channel has a binding for -PLUS.
    fn can_be_bound_to(self) -> bool {
        match self {
            Self::Clear => false,
            Self::Tls(bindings) => !bindings.is_empty(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announced(offer: &Offer, channel: Channel<'_>) -> String {
        let names = offer.mechanisms(channel).into_iter().map(Mechanism::as_str);
        names.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn mechanisms_are_announced_only_where_they_work() {
        let bound = ChannelBindings {
            exporter: Some([7; 32]),
            ..ChannelBindings::default()
        };
        let unbound = ChannelBindings::default();
        let all = Offer {
            scram: ScramOffer::WithBinding,
            bearer: Some(BearerOffer::default()),
        };
        let under_tls = announced(&all, Channel::Tls(&bound));
        let expected = "SCRAM-SHA-256-PLUS SCRAM-SHA-256 OAUTHBEARER XOAUTH2 PLAIN LOGIN";
        assert_eq!(under_tls, expected);
        let without_binding = announced(&all, Channel::Tls(&unbound));
        assert_eq!(without_binding, expected.split_once(' ').unwrap().1);
        assert_eq!(announced(&all, Channel::Clear), "SCRAM-SHA-256 PLAIN LOGIN");
        let quiet = Offer::default();
        let under_tls = Channel::Tls(&bound);
        assert_eq!(announced(&quiet, under_tls), "SCRAM-SHA-256 PLAIN LOGIN");
        let found = quiet.find("SCRAM-SHA-256-PLUS", under_tls);
        assert_eq!(found, Some(Mechanism::ScramSha256Plus));
        let passwords = Offer {
            scram: ScramOffer::Absent,
            bearer: None,
        };
        assert_eq!(announced(&passwords, Channel::Tls(&bound)), "PLAIN LOGIN");
    }

    #[test]
    fn hidden_scram_works_without_being_announced() {
        let offer = Offer {
            scram: ScramOffer::Hidden,
            bearer: None,
        };
        assert_eq!(announced(&offer, Channel::Clear), "PLAIN LOGIN");
        assert_eq!(
            offer.find("SCRAM-SHA-256", Channel::Clear),
            Some(Mechanism::ScramSha256)
        );
    }

    #[test]
    fn clients_try_the_best_scram_and_then_the_password() {
        use Mechanism::{Login, Plain, ScramSha256, ScramSha256Plus, XOAuth2};
        let bindings = ChannelBindings {
            exporter: Some([7; 32]),
            ..ChannelBindings::default()
        };
        let tls = Channel::Tls(&bindings);
        for (offered, channel, tried) in [
            (&Mechanism::ALL[..], tls, &[ScramSha256Plus, Plain][..]),
            (&Mechanism::ALL, Channel::Clear, &[ScramSha256, Plain]),
            (&[Login, XOAuth2], tls, &[Login]),
            (&[XOAuth2], tls, &[]),
        ] {
            assert_eq!(Mechanism::for_password(offered, channel), tried);
        }
    }

    #[test]
    fn clients_send_a_token_once() {
        use Mechanism::{OAuthBearer, Plain, XOAuth2};
        assert_eq!(Mechanism::for_token(&Mechanism::ALL), [XOAuth2]);
        assert_eq!(Mechanism::for_token(&[Plain, OAuthBearer]), [OAuthBearer]);
        assert_eq!(Mechanism::for_token(&[Plain]), []);
    }

    /// RFC 5802 6.
    #[test]
    fn a_client_that_is_not_offered_channel_binding_says_so() {
        let bindings = ChannelBindings {
            exporter: Some([7; 32]),
            ..ChannelBindings::default()
        };
        let nothing = ChannelBindings::default();
        for (channel, is_offered, text) in [
            (Channel::Tls(&bindings), false, "y,,"),
            (Channel::Tls(&bindings), true, "n,,"),
            (Channel::Tls(&nothing), false, "n,,"),
            (Channel::Clear, false, "n,,"),
        ] {
            assert_eq!(channel.gs2_header(false, is_offered).text, text);
        }
    }

    #[test]
    fn names_have_no_case_and_have_to_work_on_the_channel() {
        let offer = Offer::default();
        let found = |name| offer.find(name, Channel::Clear);
        assert_eq!(found("scram-sha-256"), Some(Mechanism::ScramSha256));
        assert_eq!(found("Plain"), Some(Mechanism::Plain));
        assert_eq!(found("SCRAM-SHA-256-PLUS"), None);
        assert_eq!(found("XOAUTH2"), None);
        assert_eq!(found(""), None);
    }
}
