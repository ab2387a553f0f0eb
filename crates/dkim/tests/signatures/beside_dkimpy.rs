//! Compares the verdicts on signed and then changed messages with those of dkimpy.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdout, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_dkim::VerifyError;
use cassmail_mail::Random;
use cassmail_skip::skip;

use crate::changes::{CHANGES, Draft, NAMES};
use crate::keys::{Key, SHORT_RSA, both, pem};
use crate::programs::python_with_dkimpy;
use crate::verifier::{NOW, Verdict, verify};

const MESSAGES: usize = 1000;

/// All that may come of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    BothPass,
    BothFail,
    /// Only dkimpy accepts text behind the length in `l=` (RFC 6376 8.2).
    PartialBody,
    /// dkimpy cannot read a header with the old syntax `Name :` (RFC 6376 3.4.2).
    SpaceBeforeColon,
    /// In the relaxed form, dkimpy keeps the white space at the end of a last line that has no line
    /// end. SMTP has no such messages.
    SpaceAtOpenEnd,
}

impl Outcome {
    /// None for a difference without a known reason. A reason on the side of dkimpy counts only if
    /// the message passes there once that cause is removed.
    fn of(message: &Draft, ours: Verdict, mut passes: impl FnMut(&Draft) -> bool) -> Option<Self> {
        let readable = message.without_space_before_colons();
        match (ours, passes(message)) {
            (Ok(()), true) => Some(Self::BothPass),
            (Err(_), false) => Some(Self::BothFail),
            (Err(VerifyError::PartialBody), true) => Some(Self::PartialBody),
            (Ok(()), false) if passes(&readable) => Some(Self::SpaceBeforeColon),
            (Ok(()), false) if passes(&readable.with_a_last_line_end()) => {
                Some(Self::SpaceAtOpenEnd)
            }
            _ => None,
        }
    }
}

/// A process that runs `beside_dkimpy.py`.
struct Dkimpy {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Dkimpy {
    fn start() -> Option<Self> {
        let mut process = python_with_dkimpy()?
            .args([
                "tests/signatures/beside_dkimpy.py",
                &NOW.as_secs().to_string(),
            ])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        Some(Self { process, output })
    }

    fn ask(&mut self, command: &str, message: &[u8], arguments: &[&str]) -> String {
        let mut words = vec![command.to_owned(), STANDARD.encode(message)];
        words.extend(arguments.iter().map(|argument| STANDARD.encode(argument)));
        let input = self.process.stdin.as_mut().unwrap();
        input
            .write_all((words.join(" ") + "\n").as_bytes())
            .unwrap();
        let mut answer = String::new();
        assert_ne!(
            self.output.read_line(&mut answer).unwrap(),
            0,
            "Python has ended"
        );
        answer.trim_end().to_owned()
    }
}

impl Drop for Dkimpy {
    /// Waiting closes the input, which ends the program.
    fn drop(&mut self) {
        drop(self.process.wait());
    }
}

/// A key as dkimpy takes it.
struct SharedKey {
    algorithm: &'static str,
    secret: String,
    /// One for each format of the public key.
    records: Vec<String>,
    /// None if it is too short for our signer.
    own: Option<&'static Key>,
}

impl SharedKey {
    fn all() -> [Self; 3] {
        let [rsa, ed25519] = both();
        // The seed follows sixteen bytes of PKCS #8.
        let ed25519 = Self {
            algorithm: "ed25519-sha256",
            secret: STANDARD.encode(&ed25519.key.as_pkcs8()[16..48]),
            records: vec![ed25519.key.record()],
            own: Some(ed25519),
        };
        [
            Self::rsa(SHORT_RSA, None),
            Self::rsa(rsa.key.as_pkcs8(), Some(rsa)),
            ed25519,
        ]
    }

    fn rsa(key: &[u8], own: Option<&'static Key>) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, pem(key)).unwrap();
        let record = |format| {
            let mut openssl = std::process::Command::new("openssl");
            openssl.args(["rsa", format, "-outform", "DER", "-in"]);
            let public = openssl.arg(file.path()).output().unwrap();
            assert!(public.status.success(), "{public:?}");
            format!("v=DKIM1; p={}", STANDARD.encode(public.stdout))
        };
        Self {
            algorithm: "rsa-sha256",
            secret: pem(key),
            records: ["-pubout", "-RSAPublicKey_out"].map(record).into(),
            own,
        }
    }

    /// The field of a signature: mostly by dkimpy, with any of its options.
    fn sign(&self, message: &[u8], dkimpy: &mut Dkimpy, random: &mut Random) -> Vec<u8> {
        if let Some(own) = self.own.filter(|_| random.once_in(4)) {
            return own.sign(&[message]);
        }
        let forms = [(); 2].map(|()| *random.choose(&["simple", "relaxed"]).unwrap());
        let mut names: Vec<_> = (0..random.below(9))
            .map(|_| NAMES[random.below(NAMES.len())])
            .collect();
        for _ in 0..random.between(1, 2) {
            names.insert(random.between(0, names.len()), "From");
        }
        let (forms, names, length) = (
            forms.join("/"),
            names.join(":"),
            random.once_in(4).to_string(),
        );
        let arguments = [self.algorithm, &self.secret, &forms, &names, &length];
        STANDARD
            .decode(dkimpy.ask("sign", message, &arguments))
            .unwrap()
    }
}

#[test]
#[ignore = "needs dkimpy: cargo xtask ci runs it"]
fn verdicts_are_those_of_dkimpy_or_differ_for_a_known_reason() {
    let Some(mut dkimpy) = Dkimpy::start() else {
        return skip("python3-dkim is not installed");
    };
    let (keys, random) = (SharedKey::all(), &mut Random::new(1));
    let mut counts = BTreeMap::<Outcome, usize>::new();
    for number in 0..MESSAGES {
        let (key, plain) = (
            random.choose(&keys).unwrap(),
            Draft::generate(random).to_bytes(),
        );
        let record = random.choose(&key.records).unwrap();
        let signed = [key.sign(&plain, &mut dkimpy, random), plain].concat();
        let mut message = Draft::parse(&signed);
        assert_eq!(verify(&signed, &[record]), Ok(()), "{number}: {message:#?}");
        let mut changes = Vec::new();
        for _ in 0..random.between(1, 2) {
            let (name, change) = random.choose(&CHANGES).unwrap();
            change(&mut message, random);
            changes.push(name);
        }
        let ours = verify(&message.to_bytes(), &[record]);
        let passes = |draft: &Draft| dkimpy.ask("verify", &draft.to_bytes(), &[record]) == "pass";
        let Some(outcome) = Outcome::of(&message, ours, passes) else {
            panic!("{number}: {ours:?} only here, after {changes:?}: {message:#?}");
        };
        *counts.entry(outcome).or_default() += 1;
    }
    // Neither verdict is rare, and the known reasons do not explain everything.
    let [passed, failed] = [Outcome::BothPass, Outcome::BothFail].map(|one| counts[&one]);
    assert!(passed.min(failed) > MESSAGES / 4, "{counts:?}");
    assert!(passed + failed > MESSAGES * 9 / 10, "{counts:?}");
}
