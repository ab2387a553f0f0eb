//! The questions of `setup`. Each answer leads to the next question, without input or output, so
//! tests play whole dialogues.

use std::net::IpAddr;

use cassmail_mail::{Address, Domain};
use cassmail_server::exit::Outcome;

/// What every new server needs to know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NewServer {
    /// The first mail domain.
    pub(super) domain: Domain,
    /// The name of the server, as the DNS has it.
    pub(super) hostname: Domain,
    /// The first account, which is also the postmaster of the domain.
    pub(super) account: Address,
}

/// The answers so far.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answers {
    Nothing,
    Domain(Domain),
    Names { domain: Domain, hostname: Domain },
    Everything(NewServer),
}

/// What is asked next.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Question {
    pub(super) subject: Subject,
    /// Taken if the answer is empty.
    pub(super) default: Option<String>,
}

/// What a question is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Domain,
    Hostname,
    Account,
}

impl Subject {
    /// The option of the command line that answers the question.
    pub(super) fn option(self) -> &'static str {
        match self {
            Self::Domain => "--domain",
            Self::Hostname => "--hostname",
            Self::Account => "--account",
        }
    }
}

impl Question {
    /// The text before the cursor.
    pub(super) fn prompt(&self) -> String {
        let text = match self.subject {
            Subject::Domain => "domain",
            Subject::Hostname => "name of this server",
            Subject::Account => "first account",
        };
        let default = self.default.as_ref();
        let default = default.map_or_else(String::new, |text| format!(" [{text}]"));
        format!("{text}{default}: ")
    }
}

/// Gives answers: a person, the command line or a test.
pub(super) trait AnswerSource {
    /// An answer; an empty one means the default.
    fn answer(&mut self, question: &Question) -> Outcome<String>;

    /// Says why an answer is not possible. Fails if there will be no other one.
    fn refuse(&mut self, question: &Question, why: &str) -> Outcome;
}

/// Asks until everything is known. `system` is the name that this machine has now.
pub(super) fn ask(system: &str, source: &mut impl AnswerSource) -> Outcome<NewServer> {
    let mut answers = Answers::Nothing;
    loop {
        let question = match answers {
            Answers::Everything(server) => return Ok(server),
            ref some => some.next_question(system),
        };
        let typed = source.answer(&question)?;
        match answers.with(&question, &typed) {
            Ok(more) => answers = more,
            Err(why) => source.refuse(&question, &why)?,
        }
    }
}

impl Answers {
    fn next_question(&self, system: &str) -> Question {
        match self {
            Self::Nothing => Question {
                subject: Subject::Domain,
                default: None,
            },
            Self::Domain(domain) => Question {
                subject: Subject::Hostname,
                default: Some(likely_hostname(domain, system)),
            },
            Self::Names { .. } | Self::Everything(_) => Question {
                subject: Subject::Account,
                // Every domain must have this address (RFC 5321 4.5.1).
                default: Some("postmaster".to_owned()),
            },
        }
    }

    /// These answers and one more; an error says what is wrong with it.
    fn with(&self, question: &Question, typed: &str) -> Result<Self, String> {
        let text: &str = match (typed.trim(), &question.default) {
            ("", Some(default)) => default,
            ("", None) => return Err("expected an answer".to_owned()),
            (text, _) => text,
        };
        Ok(match self {
            Self::Nothing => Self::Domain(domain_in(text)?),
            Self::Domain(domain) => Self::Names {
                domain: domain.clone(),
                hostname: name_in(text)?.canonical(),
            },
            Self::Names { domain, hostname } => Self::Everything(NewServer {
                account: account_in(text, domain)?,
                domain: domain.clone(),
                hostname: hostname.clone(),
            }),
            Self::Everything(_) => self.clone(),
        })
    }
}

/// The default hostname: the name of the machine if that is in the domain, else `mail.DOMAIN`.
fn likely_hostname(domain: &Domain, system: &str) -> String {
    let domain = domain.canonical();
    let system = system.to_lowercase();
    if system.ends_with(&format!(".{domain}")) {
        return system;
    }
    format!("mail.{domain}")
}

fn domain_in(text: &str) -> Result<Domain, String> {
    match text.rsplit_once('@') {
        Some((_, "")) | None => name_in(text),
        Some((_, domain)) => Err(format!(
            "{text} is an address; type only the part behind the @: {domain}"
        )),
    }
}

/// Parses a name that is valid in the DNS.
fn name_in(text: &str) -> Result<Domain, String> {
    let text = text.strip_suffix('.').unwrap_or(text);
    let expected = "expected a name such as clinic.example";
    if text.contains("://") {
        return Err(format!("{text} is a web address; {expected}"));
    }
    if text.starts_with('[') || text.parse::<IpAddr>().is_ok() {
        return Err(format!("{text} is an IP address; {expected}"));
    }
    let name = text.parse::<Domain>();
    let name = name.map_err(|error| format!("{text}: {error}; {expected}"))?;
    if !name.as_str().contains('.') {
        return Err(format!("{text} has no dot; {expected}"));
    }
    if !name.canonical().is_ascii() {
        return Err(format!("{text} is not possible in the DNS; {expected}"));
    }
    Ok(name)
}

/// Parses the address of an account in the domain, typed with or without the domain.
fn account_in(text: &str, domain: &Domain) -> Result<Address, String> {
    let whole = if text.contains('@') {
        text.to_owned()
    } else {
        format!("{text}@{domain}")
    };
    let address = whole.parse::<Address>();
    let address = address.map_err(|error| format!("{text}: {error}"))?;
    if address.domain().canonical() != domain.canonical() {
        return Err(format!(
            "{address} is not in {domain}; add other domains later, with: cassmail domain add"
        ));
    }
    if !address.local().is_valid_account_name() {
        return Err(format!(
            "{text}: expected at most 64 bytes, and single dots between other characters"
        ));
    }
    Ok(address.with_domain(domain.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cassmail_server::exit::Failure;

    /// What is typed at each question, in order; keeps what was asked and refused.
    struct Script<'a> {
        typed: std::slice::Iter<'a, &'a str>,
        dialogue: Vec<String>,
    }

    impl AnswerSource for Script<'_> {
        fn answer(&mut self, question: &Question) -> Outcome<String> {
            let typed = self.typed.next();
            let typed = typed.ok_or_else(|| Failure::usage("the script has ended"))?;
            self.dialogue.push(question.prompt() + typed);
            Ok((*typed).to_owned())
        }

        fn refuse(&mut self, _question: &Question, why: &str) -> Outcome {
            self.dialogue.push(why.to_owned());
            Ok(())
        }
    }

    /// Plays a dialogue on a machine called `mx`.
    fn play(typed: &[&str]) -> (Outcome<NewServer>, Vec<String>) {
        let mut script = Script {
            typed: typed.iter(),
            dialogue: Vec::new(),
        };
        let server = ask("mx", &mut script);
        (server, script.dialogue)
    }

    #[track_caller]
    fn server(typed: &[&str]) -> [String; 3] {
        let (server, dialogue) = play(typed);
        let server = server.unwrap_or_else(|_| panic!("{dialogue:?}"));
        [
            server.domain.to_string(),
            server.hostname.to_string(),
            server.account.to_string(),
        ]
    }

    #[test]
    fn three_answers_are_enough_and_two_have_defaults() {
        let (_, dialogue) = play(&["clinic.example", "", "ann"]);
        assert_eq!(
            dialogue,
            [
                "domain: clinic.example",
                "name of this server [mail.clinic.example]: ",
                "first account [postmaster]: ann",
            ]
        );
        let expected = [
            "clinic.example",
            "mail.clinic.example",
            "postmaster@clinic.example",
        ];
        assert_eq!(server(&["clinic.example", "", ""]), expected);
    }

    #[test]
    fn spaces_capitals_and_a_final_dot_do_not_matter() {
        let typed = [
            "  Clinic.Example. ",
            " MX.clinic.example",
            "ann@CLINIC.example ",
        ];
        let expected = ["clinic.example", "mx.clinic.example", "ann@clinic.example"];
        assert_eq!(server(&typed), expected);
    }

    #[test]
    fn a_domain_with_umlauts_works_and_its_server_has_the_name_of_the_dns() {
        let domain = "b\u{fc}cher.example";
        let found = server(&["B\u{dc}CHER.example", "", "j\u{fc}rgen"]);
        let account = format!("j\u{fc}rgen@{domain}");
        assert_eq!(found, [domain, "mail.xn--bcher-kva.example", &account]);
        let other_spelling = server(&[domain, "", "ann@xn--bcher-kva.example"]);
        assert_eq!(other_spelling[2], format!("ann@{domain}"));
    }

    #[test]
    fn each_mistake_is_named_and_asked_again() {
        for (typed, reason) in [
            ("", "expected an answer"),
            (
                "ann@clinic.example",
                "the part behind the @: clinic.example",
            ),
            ("https://clinic.example/", "is a web address"),
            ("192.0.2.7", "is an IP address"),
            ("[192.0.2.7]", "is an IP address"),
            ("my clinic.example", "letters, digits, hyphens"),
            ("clinic..example", "at least one character between dots"),
            ("clinic", "has no dot"),
        ] {
            let (server, dialogue) = play(&[typed, "clinic.example", "", "ann"]);
            assert!(server.is_ok(), "{dialogue:?}");
            assert!(dialogue[1].contains(reason), "{dialogue:?}");
        }
        let long = "a".repeat(65);
        for (typed, reason) in [
            ("ann@other.example", "is not in clinic.example"),
            ("ann smith", "a local part has letters"),
            ("@clinic.example", "a local part has letters"),
            (long.as_str(), "at most 64 bytes"),
        ] {
            let (server, dialogue) = play(&["clinic.example", "", typed, "ann"]);
            assert!(server.is_ok(), "{dialogue:?}");
            assert!(dialogue[3].contains(reason), "{dialogue:?}");
        }
    }

    #[test]
    fn the_full_name_of_the_machine_is_the_default_if_it_is_in_the_domain() {
        let domain: Domain = "clinic.example".parse().unwrap();
        let likely = |system| likely_hostname(&domain, system);
        assert_eq!(likely("MX.clinic.example"), "mx.clinic.example");
        for other in ["mx", "clinic.example", "mx.other.example"] {
            assert_eq!(likely(other), "mail.clinic.example");
        }
    }
}
