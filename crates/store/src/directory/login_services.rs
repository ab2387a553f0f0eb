//! The services with logins, and the form in which an app password stores those that it opens.

use serde::{Deserialize, Serialize};

/// A service with logins. It is never stored: see [`ServiceSet`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoginService {
    /// Fetching mail by POP3.
    Pop3,
    /// Reading and changing mail by IMAP.
    Imap,
    /// Sending mail.
    Submission,
}

/// A value of the list `services` of an app password. It must never get another variant: 0.5.0
/// cannot decode an account with an unknown one, so it would refuse its logins and defer its mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ListedService {
    /// Fetching mail by POP3.
    Pop3,
    /// Sending mail.
    Submission,
}

/// The services that an app password opens. Each service that is no [`ListedService`] has a field
/// of its own, which older versions ignore, and which is off in the records that they wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceSet {
    /// The services besides IMAP.
    #[serde(rename = "services")]
    pub listed: Vec<ListedService>,
    /// Whether IMAP is one of the services.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub imap: bool,
}

impl ServiceSet {
    /// Whether this service is in the set.
    pub fn contains(&self, service: LoginService) -> bool {
        self.iter().any(|member| member == service)
    }

    /// The services in the set.
    pub fn iter(&self) -> impl Iterator<Item = LoginService> {
        let listed = self.listed.iter().map(|listed| match listed {
            ListedService::Pop3 => LoginService::Pop3,
            ListedService::Submission => LoginService::Submission,
        });
        listed.chain(self.imap.then_some(LoginService::Imap))
    }
}

/// A service that is named twice is in the set once.
impl FromIterator<LoginService> for ServiceSet {
    fn from_iter<I: IntoIterator<Item = LoginService>>(services: I) -> Self {
        let mut set = Self::default();
        for service in services {
            match service {
                _ if set.contains(service) => {}
                LoginService::Pop3 => set.listed.push(ListedService::Pop3),
                LoginService::Submission => set.listed.push(ListedService::Submission),
                LoginService::Imap => set.imap = true,
            }
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(services: &[LoginService]) -> String {
        let set: ServiceSet = services.iter().copied().collect();
        serde_json::to_string(&set).unwrap()
    }

    #[test]
    fn imap_is_stored_next_to_the_list_and_only_if_it_is_in_the_set() {
        let pop3 = LoginService::Pop3;
        let imap = LoginService::Imap;
        assert_eq!(encoded(&[pop3, pop3]), r#"{"services":["pop3"]}"#);
        assert_eq!(encoded(&[imap]), r#"{"services":[],"imap":true}"#);
        assert_eq!(
            encoded(&[imap, pop3]),
            r#"{"services":["pop3"],"imap":true}"#
        );
    }

    #[test]
    fn a_set_from_before_imap_does_not_contain_imap() {
        let set: ServiceSet =
            serde_json::from_str(r#"{"services":["pop3","submission"]}"#).unwrap();
        assert!(set.contains(LoginService::Pop3) && set.contains(LoginService::Submission));
        assert!(!set.contains(LoginService::Imap));
    }
}
