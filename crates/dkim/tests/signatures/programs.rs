//! Verifies the signatures with other programs, and those of opendkim with ours.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cassmail_mail::Random;
use cassmail_skip::skip;
use tempfile::TempDir;

use crate::changes::Draft;
use crate::keys::{Key, both, pem};
use crate::messages::{random, written};
use crate::verifier::verify;

/// Messages whose header dkimpy refuses to read, since a line of it is no field.
const NOT_FOR_DKIMPY: [&str; 10] = [
    "bom-at-the-start",
    "dot-first-octet",
    "header-line-without-colon",
    "header-lone-colons",
    "header-name-utf-8",
    "header-space-before-colon",
    "http-request-first",
    "mbox-quoted-from-line-first",
    "not-a-header-at-all",
    "one-octet-line",
];

/// Messages that opendkim refuses to read: for the same reason, or since `From` has no address.
const NOT_FOR_OPENDKIM: [&str; 10] = [
    "addresses-groups",
    "bom-at-the-start",
    "dot-first-octet",
    "from-empty",
    "header-line-without-colon",
    "header-name-utf-8",
    "header-space-before-colon",
    "http-request-first",
    "not-a-header-at-all",
    "one-octet-line",
];

/// A folder with messages, one file for each signature, and the public keys.
struct Signed {
    folder: TempDir,
    names: BTreeSet<String>,
}

impl Signed {
    fn new(left_out: &[&str]) -> Self {
        let folder = TempDir::new().unwrap();
        fs::create_dir(folder.path().join("messages")).unwrap();
        let mut names = BTreeSet::new();
        let mut keys = String::new();
        for key in both() {
            keys.extend([&key.name.to_string(), " ", &key.key.record(), "\n"]);
            let mut messages = written();
            messages.retain(|message| !left_out.contains(&&*message.name));
            if key.name.selector() == "ed25519" {
                messages.extend(random());
            }
            for message in messages {
                let name = format!("{}.{}", message.name, key.name.selector());
                let text = [key.sign(&[&message.text]), message.text].concat();
                fs::write(folder.path().join("messages").join(&name), text).unwrap();
                names.insert(name);
            }
        }
        fs::write(folder.path().join("keys"), keys).unwrap();
        Self { folder, names }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Checks that a program found every signature valid.
    fn check(&self, valid: &BTreeSet<String>, output: &Output) {
        let others: Vec<&String> = self.names.difference(valid).take(9).collect();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(others.is_empty(), "not valid: {others:?}\n{errors}");
    }
}

#[test]
#[ignore = "needs dkimpy: cargo xtask ci runs it"]
fn dkimpy_verifies_all_signatures() {
    let Some(mut python) = python_with_dkimpy() else {
        return skip("python3-dkim is not installed");
    };
    let signed = Signed::new(&NOT_FOR_DKIMPY);
    let output = python
        .arg("tests/signatures/verify.py")
        .args([signed.path("messages"), signed.path("keys")])
        .output()
        .unwrap();
    let valid = String::from_utf8_lossy(&output.stdout);
    signed.check(&valid.lines().map(str::to_owned).collect(), &output);
}

#[test]
#[ignore = "needs opendkim: cargo xtask ci runs it"]
fn opendkim_verifies_all_signatures() {
    let Some(mut opendkim) = opendkim() else {
        return skip("opendkim is not installed");
    };
    let signed = Signed::new(&NOT_FOR_OPENDKIM);
    let settings = format!("TestPublicKeys {}\n", signed.path("keys").display());
    fs::write(signed.path("settings"), settings).unwrap();
    let names: Vec<&str> = signed.names.iter().map(String::as_str).collect();
    let output = opendkim
        .current_dir(signed.path("messages"))
        .arg("-x")
        .arg(signed.path("settings"))
        .args(["-t", &names.join(",")])
        .output()
        .unwrap();
    // opendkim: NAME: verification (...) succeeded
    let text = [&output.stdout[..], &output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let valid = text.lines().filter(|line| line.ends_with(" succeeded"));
    let names = valid.filter_map(|line| line.split(": ").nth(1));
    signed.check(&names.map(str::to_owned).collect(), &output);
}

#[test]
#[ignore = "needs opendkim: cargo xtask ci runs it"]
fn the_signatures_of_opendkim_are_valid() {
    if opendkim().is_none() {
        return skip("opendkim is not installed");
    }
    let mut random = Random::new(1);
    // In its test mode, opendkim signs each field as if exactly one space followed the colon.
    let message = |_| {
        Draft::generate(&mut random)
            .with_one_space_after_colons()
            .to_bytes()
    };
    let messages: Vec<_> = (0..25).map(message).collect();
    // What it signs here with Ed25519 and a simple header is not valid, for dkimpy either.
    let options = [
        ("rsa-sha256", "simple/simple"),
        ("ed25519-sha256", "relaxed/simple"),
    ];
    for (key, (algorithm, forms)) in both().into_iter().zip(options) {
        for forms in [forms, "relaxed/relaxed"] {
            let settings = format!("SignatureAlgorithm {algorithm}\nCanonicalization {forms}\n");
            let fields = signed_by_opendkim(key, &settings, &messages);
            assert_eq!(fields.len(), messages.len());
            for (field, message) in fields.iter().zip(&messages) {
                let signed = [field.as_bytes(), message].concat();
                let record = key.key.record();
                let verdict = verify(&signed, &[&record]);
                assert_eq!(verdict, Ok(()), "{record}: {}", signed.escape_ascii());
            }
        }
    }
}

/// The field of a signature for each message.
fn signed_by_opendkim(key: &Key, settings: &str, messages: &[Vec<u8>]) -> Vec<String> {
    let folder = TempDir::new().unwrap();
    let write = |name: &str, text: &[u8]| fs::write(folder.path().join(name), text).unwrap();
    let common = "Mode s\nDomain sender.example\nSelector s\nKeyFile ./key\nRequireSafeKeys no\n";
    write("settings", [common, settings].concat().as_bytes());
    write("key", pem(key.key.as_pkcs8()).as_bytes());
    let names: Vec<_> = (0..messages.len())
        .map(|number| number.to_string())
        .collect();
    for (name, message) in names.iter().zip(messages) {
        write(name, message);
    }
    let output = opendkim()
        .unwrap()
        .current_dir(&folder)
        .args(["-x", "settings", "-vvv", "-t", &names.join(",")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    // ### INSHEADER: idx=0 hname='DKIM-Signature' hvalue='...'
    let text = String::from_utf8(output.stdout)
        .unwrap()
        .replace('\n', "\r\n");
    let values = text.split("hname='DKIM-Signature' hvalue='").skip(1);
    let field = |rest: &str| format!("DKIM-Signature: {}\r\n", rest.split('\'').next().unwrap());
    values.map(field).collect()
}

/// Debian's Python, which has Debian's packages; none if dkimpy is not among them.
pub(crate) fn python_with_dkimpy() -> Option<Command> {
    let python = || Command::new("/usr/bin/python3");
    let import = python().args(["-c", "import dkim"]).output().ok()?;
    import.status.success().then(python)
}

fn opendkim() -> Option<Command> {
    // Where `cargo xtask setup` installs it, separate from the mail filters of the system.
    let layers = Path::new("../../target/layers/opendkim")
        .canonicalize()
        .ok()?;
    layers.join("complete").is_file().then(|| {
        let mut opendkim = Command::new(layers.join("usr/sbin/opendkim"));
        opendkim.env("LD_LIBRARY_PATH", libraries(&layers));
        opendkim
    })
}

/// The folders with the libraries of a program in layers.
fn libraries(layers: &Path) -> String {
    let library = layers.join("usr/lib");
    let folders = library
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let paths = folders
        .chain([library])
        .map(|path| path.display().to_string());
    paths.collect::<Vec<_>>().join(":")
}
