//! What the pages show in the tests: a small hoster, thousands of accounts, and hostile texts.

use std::fmt::Write as _;
use std::time::Duration;

use cassmail_testbed::PASSWORD;
use rcgen::{CertificateParams, DnType, Issuer, KeyPair};

use super::next_server::BUSY;
use super::site::{ADMINISTRATOR, HOSTNAME, Site, block, deliver, maildrop, offer};

pub(super) const CLINIC: &str = "clinic.example";
pub(super) const ANN: &str = "ann.berger@clinic.example";
pub(super) const BEN: &str = "ben.okafor@clinic.example";
pub(super) const ZOE: &str = "zoe.schneider@clinic.example";

/// The paths of pages about [`ANN`] and [`CLINIC`].
pub(super) const OF_ANN: &str = "/accounts/ann.berger%40clinic.example";
pub(super) const OF_CLINIC: &str = "/domains/clinic.example";

const OTHER_ACCOUNTS: [&str; 7] = [
    "klara.meyer@clinic.example",
    "lab@clinic.example",
    "reception@clinic.example",
    "jon.lindqvist@factory.example",
    "orders@factory.example",
    "priya.nair@factory.example",
    "support@hoster.example",
];

const LETTERS: [(&str, &str); 4] = [
    ("billing@supplier.example", "Invoice 2041"),
    ("m.rossi@far.example", "Appointment on Monday"),
    (
        "news@journal.example",
        "The issue of this month, and a survey",
    ),
    ("results@laboratory.example", "Results are ready"),
];

/// Is part of each hostile name, and so of the paths of their pages.
pub(super) const HOSTILE: &str = "onerror";

/// The size of [`Site::add_crowd`].
pub(super) const CROWD_ACCOUNTS: usize = 5000;
pub(super) const CROWD_DOMAINS: usize = 150;

impl Site {
    /// One domain with three accounts, and the administrator logged in.
    pub(super) fn with_clinic(self) -> Self {
        self.run(&format!("domain add {CLINIC} --postmaster {ANN}"));
        self.import(&[ANN, BEN, ZOE], PASSWORD);
        self.log_in(ADMINISTRATOR);
        self
    }

    /// Three domains with mail, a full mailbox, a blocked account, and mail in the queue.
    pub(super) fn with_customers(self) -> Self {
        let site = self.with_clinic();
        site.run("domain add factory.example --postmaster orders@factory.example");
        site.run("domain add hoster.example --postmaster support@hoster.example");
        site.import(&OTHER_ACCOUNTS, PASSWORD);
        for line in [
            "domain quota set clinic.example --size 1GiB",
            "account quota set lab@clinic.example --size 50KiB --messages 3",
            "account quota set ann.berger@clinic.example --size 5GiB",
            "account disable jon.lindqvist@factory.example",
            "alias add team@clinic.example ann.berger@clinic.example ben.okafor@clinic.example",
            "alias add info@clinic.example reception@clinic.example",
            "account app-password add ann.berger@clinic.example phone",
            "inbound block offers@shop.example --for clinic.example",
            "relay set --network 192.0.2.7 reception@clinic.example",
            "token add billing --role read-only",
        ] {
            site.run(line);
        }
        for (from, subject) in &LETTERS[..3] {
            deliver(&site.server, from, "lab@clinic.example", subject);
            deliver(&site.server, from, ANN, subject);
        }
        site.submit(ANN, &["a.novak@busy.example", "unknown@far.example"]);
        site.submit(BEN, &["office@busy.example", "m.rossi@far.example"]);
        site.add_traffic(3);
        block(&site.server, ZOE);
        site.open_until("/queue", "452 4.2.2");
        site.open_until("/messages", "550 5.1.1");
        site
    }

    /// Receives this number of messages; rejects, sends and fetches fewer.
    pub(super) fn add_traffic(&self, messages: usize) {
        let recipients = [BEN, "reception@clinic.example", "orders@factory.example"];
        let letters = LETTERS.iter().cycle().zip(recipients.iter().cycle());
        for (number, ((from, subject), to)) in letters.take(messages).enumerate() {
            deliver(&self.server, from, to, subject);
            if number % 4 == 2 {
                let reply = offer(
                    &self.server,
                    "offers@shop.example",
                    "sales@clinic.example",
                    "",
                );
                assert!(reply.starts_with("550 5.1.1 "), "{reply}");
            }
            if number % 3 == 2 {
                self.submit(to, &["m.rossi@far.example"]);
            }
        }
        if messages.is_multiple_of(3) {
            let reply = offer(&self.server, LETTERS[3].0, "lab@clinic.example", "");
            assert!(reply.starts_with("452 4.2.2 "), "{reply}");
        }
        let mut mailbox = maildrop(&self.server, 1, (BEN, PASSWORD)).expect("logs in");
        mailbox.retrieve_all().expect("fetches");
        mailbox.empty().expect("removes");
    }

    /// Adds thousands of accounts in many domains, and an alias with 200 targets. Returns the
    /// addresses of the accounts.
    pub(super) fn add_crowd(&self) -> Vec<String> {
        let domain = |number: usize| format!("customer{:03}.example", number % CROWD_DOMAINS);
        for number in 0..CROWD_DOMAINS {
            self.run(&format!("domain add {}", domain(number)));
        }
        let address = |number| format!("user.no{number:04}.smith@{}", domain(number));
        let addresses: Vec<_> = (0..CROWD_ACCOUNTS).map(address).collect();
        // The server need not compute a hash that it is given.
        self.import(&addresses, "{SHA}2jmj7l5rSw0yVb/vlWAYkK/YBwk=");
        let targets = addresses[..200].join(" ");
        self.run(&format!("alias add everyone@{CLINIC} {targets}"));
        addresses
    }

    /// Adds markup and long words wherever others choose the text.
    pub(super) fn add_hostile_texts(&self) {
        let markup = "<img src=x onerror=alert(1)>";
        let sender = format!("\"<script>document.title='owned'</script>'\\\">{markup}\"@{BUSY}");
        let ours = format!("\"=cmd|'/c calc'!a0{markup}\"@{CLINIC}");
        let long_domain = format!("{HOSTILE}{0}.{0}.example", "w".repeat(50));
        let long = format!("{}@{long_domain}", "w".repeat(64));
        self.run(&format!("domain add {long_domain}"));
        for account in [&ours, &long] {
            self.add_account(account);
            let subject = format!("{markup} =?utf-8?q?=E2=80=AE?= {}", "W".repeat(300));
            deliver(&self.server, &sender, account, &subject);
        }
        let alias = ours.replace("cmd", "sum");
        for words in [
            &["alias", "add", &alias, &ours, &long][..],
            &["account", "app-password", "add", &ours, markup],
            &["token", "add", markup],
        ] {
            self.server.administer(words, "");
        }
        self.add_administrator(&format!("{HOSTILE}{}", "w".repeat(50)), "");
        let unknown = format!("\"unknown{markup}\"@");
        self.submit(&long, &[&sender, &format!("{unknown}far.example")]);
        let reply = offer(&self.server, &sender, &format!("{unknown}{CLINIC}"), "");
        assert!(reply.starts_with("550 5.1.1 "), "{reply}");
        block(&self.server, &long);
        self.open_until("/queue", "<img src=r");
        self.open_until("/messages", "unknown<img");
    }

    /// Replaces the files of the certificate by one of an authority that ends in so many days.
    pub(super) fn write_certificate(&self, days: u64) {
        let now = self.browser.ask("return Date.now()").as_u64();
        let end = Duration::from_millis(now.expect("a time")) + Duration::from_hours(days * 24);
        let new_key = || KeyPair::generate().expect("keys can be made");
        let (mut authority, key) = (CertificateParams::default(), new_key());
        let name = &mut authority.distinguished_name;
        name.push(DnType::CommonName, "an authority");
        let mut own = CertificateParams::new([HOSTNAME.to_owned()]).expect("a host name");
        own.not_after = rcgen::date_time_ymd(1970, 1, 1) + end;
        let signed = own.signed_by(&key, &Issuer::new(authority, new_key()));
        let chain = signed.expect("certificates can be made").pem();
        for (file, text) in [("certificate.pem", chain), ("key.pem", key.serialize_pem())] {
            std::fs::write(self.server.folder().join(file), text).expect("free disk space");
        }
    }

    fn import(&self, addresses: &[impl AsRef<str>], password: &str) {
        let mut table = String::new();
        for address in addresses {
            let _ = writeln!(table, "{},{password}", address.as_ref());
        }
        self.server.administer(&["account", "import", "-"], &table);
    }
}
