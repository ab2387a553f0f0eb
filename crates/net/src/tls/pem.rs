//! Reads certificates, keys and revocation lists from PEM text. For other formats, the error says
//! how to convert them.

use std::borrow::Cow;
use std::path::Path;

use encoding_rs::UTF_8;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};

use super::der::{Element, OBJECT_IDENTIFIER, SEQUENCE};
use super::error::TlsError;

pub(super) const CHAIN: &str = "a certificate";
pub(super) const KEY: &str = "a private key";
pub(super) const LIST: &str = "a revocation list";

/// A file and its content.
pub(super) type Origin<'a> = (&'a Path, &'a [u8]);

/// All certificates of a file.
pub(super) fn parse_chain(
    (path, octets): Origin<'_>,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let text = text(octets);
    let chain = CertificateDer::pem_slice_iter(&text).collect::<Result<Vec<_>, _>>();
    match chain {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        Ok(_) => Err(absent(CHAIN, "CERTIFICATE", (path, &text))),
        Err(error) => Err(damaged(CHAIN, (path, &text), &error)),
    }
}

/// All revocation lists of a file. It may also be one list in DER form, as authorities publish it.
pub(super) fn parse_lists(
    (path, octets): Origin<'_>,
) -> Result<Vec<CertificateRevocationListDer<'static>>, TlsError> {
    if matches!(octets, [SEQUENCE, 0x81..=0x84, ..]) {
        return Ok(vec![octets.to_vec().into()]);
    }
    let (what, label, path) = (LIST, "X509 CRL", path.to_owned());
    match PemObject::pem_slice_iter(&text(octets)).collect::<Result<Vec<_>, _>>() {
        Ok(lists) if !lists.is_empty() => Ok(lists),
        Ok(_) => Err(TlsError::Absent { what, label, path }),
        Err(error) => {
            let reason = describe(&error);
            Err(TlsError::Damaged { what, path, reason })
        }
    }
}

/// The first private key of a file.
pub(super) fn parse_key((path, octets): Origin<'_>) -> Result<PrivateKeyDer<'static>, TlsError> {
    let text = text(octets);
    if is_encrypted(&text) {
        let path = path.to_owned();
        let file = path.display();
        let form = format!(
            "the key is encrypted; save it without a password: openssl pkey -in {file} -out \
             NEW-FILE"
        );
        return Err(TlsError::OtherForm {
            what: KEY,
            form,
            path,
        });
    }
    PrivateKeyDer::from_pem_slice(&text).map_err(|error| match error {
        pem::Error::NoItemsFound => absent(KEY, "PRIVATE KEY", (path, &text)),
        error => damaged(KEY, (path, &text), &error),
    })
}

/// Decodes UTF-16 and removes byte order marks, as editors save them. Where files were joined,
/// separates their blocks. Otherwise a first line would not be recognized, and its block left out.
fn text(octets: &[u8]) -> Cow<'_, [u8]> {
    let (text, ..) = UTF_8.decode(octets);
    if !text.contains("-----BEGIN ") {
        return Cow::Borrowed(octets);
    }
    let text = text.replace('\u{feff}', "");
    Cow::Owned(
        text.replace("----------BEGIN ", "-----\n-----BEGIN ")
            .into(),
    )
}

/// Encrypted as in PKCS #8, or as OpenSSL did it before (RFC 1421 4.6.1.1).
fn is_encrypted(text: &[u8]) -> bool {
    let has = |mark: &[u8]| text.windows(mark.len()).any(|part| part == mark);
    has(b"-----BEGIN ENCRYPTED PRIVATE KEY-----") || has(b"Proc-Type: 4,ENCRYPTED")
}

/// If the file has another format, an error that names it; else the given error.
fn or_other_form(error: TlsError, what: &'static str, (path, found): Origin<'_>) -> TlsError {
    let form = other_form(what, path, found);
    let path = path.to_owned();
    form.map_or(error, |form| TlsError::OtherForm { what, path, form })
}

fn absent(what: &'static str, label: &'static str, origin: Origin<'_>) -> TlsError {
    let path = origin.0.to_owned();
    or_other_form(TlsError::Absent { what, label, path }, what, origin)
}

fn damaged(what: &'static str, origin: Origin<'_>, error: &pem::Error) -> TlsError {
    let path = origin.0.to_owned();
    let reason = describe(error);
    or_other_form(TlsError::Damaged { what, path, reason }, what, origin)
}

/// Describes a PEM error without the content of the file: the parser quotes a line, which is the
/// whole key if the file has no line ends.
fn describe(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::IllegalSectionStart { line: quoted }
        | pem::Error::MissingSectionEnd { end_marker: quoted }
            if quoted.windows(5).any(|part| part == b"-END ") =>
        {
            "the line ends are missing; save BEGIN, the Base64 text and END on separate lines"
        }
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line does not end with five dashes",
        pem::Error::MissingSectionEnd { .. } => "an END line is missing",
        pem::Error::Base64Decode(_) => "the text between BEGIN and END is not Base64",
        _ => "a block cannot be read",
    }
}

/// Recognizes other formats in which authorities and other servers provide certificates.
fn other_form(what: &str, path: &Path, found: &[u8]) -> Option<String> {
    /// PKCS #7 signed data, 1.2.840.113549.1.7.2.
    const SIGNED_DATA: [u8; 9] = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x02];
    const INTEGER: u8 = 0x02;
    let file = path.display();
    if found.starts_with(b"-----BEGIN PKCS7-----") {
        return Some(format!(
            "the file is PKCS #7 (P7B); convert it: openssl pkcs7 -print_certs -in {file} -out \
             NEW-FILE"
        ));
    }
    let (whole, _) = Element::read(found)?;
    let (first, _) = Element::read(whole.inside(SEQUENCE)?)?;
    Some(match (first.tag, first.content) {
        (OBJECT_IDENTIFIER, oid) if oid == SIGNED_DATA => format!(
            "the file is PKCS #7 (P7B); convert it: openssl pkcs7 -inform der -print_certs -in \
             {file} -out NEW-FILE"
        ),
        (INTEGER, [3]) => {
            let part = if what == KEY {
                "-nocerts -nodes"
            } else {
                "-nokeys"
            };
            format!(
                "the file is PKCS #12 (PFX); convert it: openssl pkcs12 {part} -in {file} -out \
                 NEW-FILE"
            )
        }
        _ => {
            let tool = if what == KEY { "pkey" } else { "x509" };
            format!(
                "the file is DER; convert it: openssl {tool} -inform der -in {file} -out NEW-FILE"
            )
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "/etc/tls/file";

    fn chain(octets: &[u8]) -> Result<usize, String> {
        let chain = parse_chain((Path::new(FILE), octets));
        chain
            .map(|all| all.len())
            .map_err(|error| error.to_string())
    }

    fn key(octets: &[u8]) -> Result<(), String> {
        let key = parse_key((Path::new(FILE), octets));
        key.map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn text_is_read_as_editors_save_it() {
        let made = rcgen::generate_simple_self_signed(vec!["mx.example".into()]).unwrap();
        let (one, secret) = (made.cert.pem(), made.signing_key.serialize_pem());
        let both = [&*one, &one].concat();
        let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| {
            let text = format!("\u{feff}{text}");
            text.encode_utf16().flat_map(unit).collect::<Vec<_>>()
        };
        for saved in [
            both.clone().into_bytes(),
            both.replace('\n', "\r\n").into_bytes(),
            format!("\u{feff}{both}").into_bytes(),
            format!("{one}\u{feff}{one}").into_bytes(),
            [one.trim_end(), &one].concat().into_bytes(),
            utf16(&both, u16::to_le_bytes),
            utf16(&both, u16::to_be_bytes),
        ] {
            assert_eq!(chain(&saved), Ok(2));
        }
        assert_eq!(key(format!("\u{feff}{secret}").as_bytes()), Ok(()));
    }

    #[test]
    fn other_formats_are_named_with_a_command_that_converts_them() {
        let made = rcgen::generate_simple_self_signed(vec!["mx.example".into()]).unwrap();
        let pkcs12 = [0x30, 0x03, 0x02, 0x01, 0x03];
        let mut pkcs7 = vec![0x30, 0x0b, 0x06, 0x09];
        pkcs7.extend([0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x02]);
        for (octets, command) in [
            (
                &made.cert.der()[..],
                "openssl x509 -inform der -in /etc/tls/file",
            ),
            (&pkcs12, "openssl pkcs12 -nokeys -in"),
            (&pkcs7, "openssl pkcs7 -inform der -print_certs"),
            (b"-----BEGIN PKCS7-----\n", "openssl pkcs7 -print_certs"),
        ] {
            let error = chain(octets).unwrap_err();
            assert!(error.contains(command), "{error}");
        }
        let der = made.signing_key.serialize_der();
        assert!(key(&der).unwrap_err().contains("openssl pkey -inform der"));
        assert!(key(&pkcs12).unwrap_err().contains("-nocerts"));
        for encrypted in [
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\n",
            "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n",
        ] {
            let error = key(encrypted.as_bytes()).unwrap_err();
            assert!(error.contains("the key is encrypted"), "{error}");
        }
    }

    #[test]
    fn the_error_for_a_key_without_line_ends_does_not_depend_on_the_key() {
        for line_end in ["\\n", "\\r\\n", " ", ""] {
            let errors_for_a_new_key = || {
                let key = rcgen::KeyPair::generate().unwrap().serialize_pem();
                let text = key.replace('\n', line_end);
                let origin = (Path::new(FILE), text.as_bytes());
                let errors = [
                    parse_key(origin).unwrap_err(),
                    parse_chain(origin).unwrap_err(),
                    parse_lists(origin).unwrap_err(),
                ];
                errors.map(|error| format!("{error:?}"))
            };

            let errors = errors_for_a_new_key();

            assert_eq!(errors, errors_for_a_new_key());
            for error in errors {
                assert!(error.contains("the line ends are missing"), "{error}");
            }
        }
    }
}
