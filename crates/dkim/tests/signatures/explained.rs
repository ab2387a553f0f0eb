//! Verifies signatures step by step, as RFC 6376 3.4.2, 3.4.4, 3.7 and 5.4.2 describe it, with the
//! whole message in memory.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{ED25519, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// Whether the first field of a message is a valid signature by an Ed25519 key, whose DNS record
/// this is.
pub(crate) fn is_valid(message: &[u8], record: &str) -> bool {
    // One character for each byte.
    let message: String = message.iter().copied().map(char::from).collect();
    let (header, body) = match message.split_once("\r\n\r\n") {
        Some((header, body)) => (header, body),
        None => (message.trim_end_matches("\r\n"), ""),
    };
    let mut fields = fields(header);
    let (name, signature) = fields.remove(0);
    assert_eq!(name, "dkim-signature");
    let tags = tags(&signature);
    let mut signed = String::new();
    for name in tags["h"].split(':') {
        if let Some(last) = fields.iter().rposition(|field| field.0 == name) {
            let (name, value) = fields.remove(last);
            signed.extend([&name, ":", &value, "\r\n"]);
        }
    }
    let (unsigned, _) = signature.rsplit_once("; b=").unwrap();
    signed.extend(["dkim-signature:", unsigned, "; b="]);
    let hash = |text: &str| {
        let bytes: Vec<u8> = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
        digest(&SHA256, &bytes)
    };
    let key = STANDARD.decode(record.split_once("p=").unwrap().1).unwrap();
    let signature = STANDARD.decode(&tags["b"]).unwrap();
    let verified = UnparsedPublicKey::new(&ED25519, key).verify(hash(&signed).as_ref(), &signature);
    verified.is_ok() && STANDARD.encode(hash(&relaxed_body(body))) == tags["bh"]
}

/// Names in lower case, and values in relaxed form.
fn fields(header: &str) -> Vec<(String, String)> {
    let mut fields: Vec<(String, String)> = Vec::new();
    for line in header.split("\r\n") {
        let (name, value) = line.split_once(':').unwrap_or(("", line));
        match fields.last_mut() {
            Some((_, before)) if line.starts_with([' ', '\t']) => *before += line,
            _ => fields.push((name.to_ascii_lowercase(), value.to_owned())),
        }
    }
    for (name, value) in &mut fields {
        *name = name.trim_end_matches([' ', '\t']).to_owned();
        relaxed(value).trim_matches(' ').clone_into(value);
    }
    fields
}

/// Each sequence of white space as one space.
fn relaxed(text: &str) -> String {
    let mut relaxed = String::new();
    for c in text.chars() {
        match c {
            ' ' | '\t' if relaxed.ends_with(' ') => {}
            '\t' => relaxed.push(' '),
            c => relaxed.push(c),
        }
    }
    relaxed
}

fn relaxed_body(body: &str) -> String {
    let lines = body.split("\r\n").map(relaxed);
    let mut lines: Vec<String> = lines
        .map(|line| line.trim_end_matches(' ').to_owned() + "\r\n")
        .collect();
    while lines.last().is_some_and(|line| line == "\r\n") {
        lines.pop();
    }
    lines.concat()
}

fn tags(signature: &str) -> BTreeMap<&str, String> {
    let tags = signature.split(';').map(|tag| tag.split_once('=').unwrap());
    tags.map(|(name, value)| (name.trim(), value.replace(' ', "")))
        .collect()
}
