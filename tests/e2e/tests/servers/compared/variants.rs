//! Sessions in which one line is written as some programs and devices write it.

use cassmail_testbed::Port;

use super::exchange::{Input, label};

/// What follows `MAIL FROM:` and `RCPT TO:`; `L` is the local part, `D` the domain.
const PATHS: [(&str, &str); 61] = [
    ("plain", "<L@D>"),
    ("brackets-missing", "L@D"),
    ("bracket-missing-in-front", "L@D>"),
    ("bracket-missing-behind", "<L@D"),
    ("brackets-twice", "<<L@D>>"),
    ("spaces-in-brackets", "< L@D >"),
    ("space-at-the-at", "<L @ D>"),
    ("space-in-front", " <L@D>"),
    ("tab-in-front", "\t<L@D>"),
    ("spaces-behind", "<L@D>  "),
    ("tab-behind", "<L@D>\t"),
    ("more-behind", "<L@D>x"),
    ("comma-behind", "<L@D>,"),
    ("semicolon-behind", "<L@D>;"),
    ("twice", "<L@D>,<L@D>"),
    ("comment-behind", "<L@D> (comment)"),
    ("comment-inside", "<L(comment)@D>"),
    ("name-in-front", "Name <L@D>"),
    ("quoted-name-in-front", "\"A Name\" <L@D>"),
    ("quoted", "<\"L\"@D>"),
    ("quoted-with-space", "<\"L L\"@D>"),
    ("quoted-all", "<\"L@D\">"),
    ("quotes-single", "<'L@D'>"),
    ("dot-behind-the-domain", "<L@D.>"),
    ("dot-in-front-of-the-domain", "<L@.D>"),
    ("dots-in-the-domain", "<L@x..D>"),
    ("dot-behind-the-local-part", "<L.@D>"),
    ("dot-in-front-of-the-local-part", "<.L@D>"),
    ("dots-in-the-local-part", "<L..x@D>"),
    ("tag", "<L+tag@D>"),
    ("tag-empty", "<L+@D>"),
    ("route", "<@relay.example:L@D>"),
    ("routes", "<@a.example,@b.example:L@D>"),
    ("percent", "<L%D@D>"),
    ("exclamation-mark", "<D!L>"),
    ("domain-missing", "<L>"),
    ("domain-missing-and-brackets", "L"),
    ("domain-empty", "<L@>"),
    ("local-part-empty", "<@D>"),
    ("at-twice", "<L@L@D>"),
    ("null", "<>"),
    ("nothing", ""),
    ("spaces-only", "   "),
    ("literal", "<L@[127.0.0.1]>"),
    ("literal-open", "<L@[127.0.0.1>"),
    ("literal-without-brackets", "<L@127.0.0.1>"),
    ("literal-ipv6", "<L@[IPv6:::1]>"),
    ("underscore-in-the-domain", "<L@a_b.D>"),
    ("hyphen-in-front-of-the-domain", "<L@-x.D>"),
    ("one-label", "<L@localhost>"),
    ("mailto", "<mailto:L@D>"),
    ("protocol-in-front", "<SMTP:L@D>"),
    ("slash", "<L/x@D>"),
    ("apostrophe", "<L'x@D>"),
    ("equals-sign", "<L=x@D>"),
    ("backslash", "<L\\x@D>"),
    ("colon", "<L:x@D>"),
    ("comma-inside", "<L,x@D>"),
    ("control-character", "<L\x01@D>"),
    ("umlaut", "<L\u{fc}@D>"),
    ("umlaut-in-the-domain", "<L@\u{fc}.D>"),
];

/// Paths with a part of a certain length.
const LENGTHS: [(&str, usize, usize); 8] = [
    ("local-part-of-64", 64, 0),
    ("local-part-of-65", 65, 0),
    ("local-part-of-128", 128, 0),
    ("local-part-of-240", 240, 0),
    ("label-of-63", 1, 63),
    ("label-of-64", 1, 64),
    ("domain-of-200", 1, 200),
    ("domain-of-300", 1, 300),
];

const MAIL_PARAMETERS: [(&str, &str); 29] = [
    ("size", " SIZE=1000"),
    ("size-and-body", " SIZE=1000 BODY=8BITMIME"),
    ("body-and-size", " BODY=8BITMIME SIZE=1000"),
    ("lower-case", " size=1000 body=8bitmime"),
    ("spaces-between", "  SIZE=1000   BODY=8BITMIME"),
    ("space-missing", "SIZE=1000"),
    ("tab-between", "\tSIZE=1000"),
    ("size-empty", " SIZE="),
    ("size-alone", " SIZE"),
    ("size-zero", " SIZE=0"),
    ("size-negative", " SIZE=-1"),
    ("size-with-plus", " SIZE=+1"),
    ("size-in-words", " SIZE=ten"),
    ("size-of-a-terabyte", " SIZE=1000000000000"),
    ("size-of-21-digits", " SIZE=100000000000000000000"),
    ("size-twice", " SIZE=10 SIZE=20"),
    ("size-with-spaces", " SIZE = 10"),
    ("body-7bit", " BODY=7BIT"),
    ("body-unknown", " BODY=9BIT"),
    ("body-alone", " BODY"),
    ("body-binary", " BODY=BINARYMIME"),
    ("utf8", " SMTPUTF8"),
    ("utf8-with-value", " SMTPUTF8=yes"),
    ("auth-null", " AUTH=<>"),
    ("auth", " AUTH=a@client.example"),
    ("ret", " RET=HDRS"),
    ("envid", " ENVID=abc"),
    ("unknown", " X-UNKNOWN=1"),
    ("equals-alone", " ="),
];

const RCPT_PARAMETERS: [(&str, &str); 6] = [
    ("notify", " NOTIFY=NEVER"),
    ("notify-several", " NOTIFY=SUCCESS,FAILURE,DELAY"),
    ("orcpt", " ORCPT=rfc822;bob@here.example"),
    ("unknown", " X-UNKNOWN=1"),
    ("size", " SIZE=10"),
    ("word", " x"),
];

/// Other ways to write `MAIL FROM:<a@client.example>`: `V` is the verb, `P` the preposition, `A`
/// the path. A lower-case letter stands for the same text in the other case.
const FORMS: [(&str, &str); 18] = [
    ("lower-case", "v p:A"),
    ("upper-case", "V P:a"),
    ("space-before-the-colon", "V P :A"),
    ("space-behind-the-colon", "V P: A"),
    ("spaces-everywhere", "V  P  :  A"),
    ("tab", "V\tP:A"),
    ("colon-missing", "V P A"),
    ("colon-missing-and-space", "V PA"),
    ("equals-sign", "V P=A"),
    ("space-missing", "VP:A"),
    ("space-in-front", " V P:A"),
    ("preposition-missing", "V A"),
    ("verb-alone", "V"),
    ("verb-and-preposition-alone", "V P"),
    ("line-end-lf", "V P:A\n"),
    ("line-end-cr-cr-lf", "V P:A\r\r\n"),
    ("nul-at-the-end", "V P:A\0"),
    ("eight-bit-at-the-end", "V P:A \u{e4}"),
];

const HELLOS: [(&str, &str); 24] = [
    ("name", "client.example"),
    ("name-of-one-label", "PC-17"),
    ("underscore", "my_pc.example"),
    ("dot-behind", "client.example."),
    ("dot-in-front", ".client.example"),
    ("spaces-behind", "client.example  "),
    ("space-inside", "client example"),
    ("nothing", ""),
    ("spaces-only", "   "),
    ("literal", "[192.0.2.1]"),
    ("literal-ipv6", "[IPv6:2001:db8::1]"),
    ("literal-ipv6-without-word", "[2001:db8::1]"),
    ("literal-open", "[192.0.2.1"),
    ("literal-empty", "[]"),
    ("address", "192.0.2.1"),
    ("address-ipv6", "2001:db8::1"),
    ("umlaut", "b\u{fc}ro.example"),
    ("brackets", "<client.example>"),
    ("quotes", "\"client.example\""),
    ("parentheses", "(client)"),
    ("at", "a@client.example"),
    ("control-character", "client\x07.example"),
    ("localhost", "localhost.localdomain"),
    ("of-the-server", "here.example"),
];

/// Lines between EHLO and MAIL.
const OTHERS: [(&str, &str); 24] = [
    ("noop", "NOOP"),
    ("noop-with-argument", "NOOP hello there"),
    ("noop-lower-case", "noop"),
    ("noop-spaces-behind", "NOOP   "),
    ("rset-with-argument", "RSET now"),
    ("rset-tab-behind", "RSET\t"),
    ("vrfy", "VRFY bob"),
    ("vrfy-unknown-user", "VRFY unknown"),
    ("vrfy-alone", "VRFY"),
    ("expn", "EXPN staff"),
    ("help", "HELP"),
    ("help-with-argument", "HELP MAIL"),
    ("turn", "TURN"),
    ("etrn", "ETRN here.example"),
    ("saml", "SAML FROM:<a@client.example>"),
    ("xclient", "XCLIENT NAME=x"),
    ("data-first", "DATA"),
    ("rcpt-first", "RCPT TO:<bob@here.example>"),
    ("unknown", "HALLO"),
    ("empty-line", ""),
    ("spaces-only", "  "),
    ("quit-with-argument", "QUIT now"),
    ("auth-alone", "AUTH"),
    ("starttls-with-argument", "STARTTLS now"),
];

/// Lines after a login by POP3.
const READING: [(&str, &str); 62] = [
    ("stat", "STAT"),
    ("stat-lower-case", "stat"),
    ("stat-with-argument", "STAT 1"),
    ("stat-spaces-behind", "STAT  "),
    ("stat-space-in-front", " STAT"),
    ("list", "LIST"),
    ("list-one", "LIST 1"),
    ("list-spaces", "LIST  1"),
    ("list-tab", "LIST\t1"),
    ("list-spaces-behind", "LIST 1  "),
    ("list-spaces-alone-behind", "LIST  "),
    ("list-leading-zero", "LIST 01"),
    ("list-plus", "LIST +1"),
    ("list-minus", "LIST -1"),
    ("list-zero", "LIST 0"),
    ("list-missing", "LIST 4"),
    ("list-two", "LIST 1 2"),
    ("list-letter", "LIST a"),
    ("list-fraction", "LIST 1.0"),
    ("list-of-20-digits", "LIST 10000000000000000001"),
    ("list-letter-behind", "LIST 1a"),
    ("uidl", "UIDL"),
    ("uidl-one", "UIDL 1"),
    ("uidl-lower-case", "uidl 2"),
    ("uidl-spaces", "UIDL   2"),
    ("uidl-missing", "UIDL 4"),
    ("uidl-letter", "UIDL x"),
    ("retr", "RETR 1"),
    ("retr-lower-case", "Retr 2"),
    ("retr-alone", "RETR"),
    ("retr-spaces", "RETR  1"),
    ("retr-spaces-behind", "RETR 1 "),
    ("retr-two", "RETR 1 2"),
    ("retr-missing", "RETR 9"),
    ("retr-zero", "RETR 0"),
    ("retr-leading-zeros", "RETR 0001"),
    ("top", "TOP 1 0"),
    ("top-one-line", "TOP 1 1"),
    ("top-many-lines", "TOP 1 1000000"),
    ("top-spaces", "TOP  1  1"),
    ("top-alone", "TOP"),
    ("top-without-lines", "TOP 1"),
    ("top-minus", "TOP 1 -1"),
    ("top-three", "TOP 1 1 1"),
    ("top-of-20-digits", "TOP 1 10000000000000000001"),
    ("dele-alone", "DELE"),
    ("dele-missing", "DELE 9"),
    ("dele-zero", "DELE 0"),
    ("dele-letter", "DELE x"),
    ("noop", "NOOP"),
    ("noop-with-argument", "NOOP x"),
    ("rset", "RSET"),
    ("rset-with-argument", "RSET x"),
    ("last", "LAST"),
    ("capa", "CAPA"),
    ("capa-with-argument", "CAPA x"),
    ("user-again", "USER bob"),
    ("stls-now", "STLS"),
    ("xtnd", "XTND XLST"),
    ("empty-line", ""),
    ("line-end-lf", "STAT\n"),
    ("unknown", "HELLO"),
];

/// Two lines that log in, or almost.
const LOGINS: [(&str, &str, &str); 16] = [
    ("plain", "USER bob", "PASS sesame"),
    ("lower-case", "user bob", "pass sesame"),
    ("name-in-upper-case", "USER BOB", "PASS sesame"),
    ("name-with-domain", "USER bob@here.example", "PASS sesame"),
    ("name-with-spaces-in-front", "USER  bob", "PASS sesame"),
    ("name-with-spaces-behind", "USER bob  ", "PASS sesame"),
    ("name-with-tab", "USER\tbob", "PASS sesame"),
    ("name-in-brackets", "USER <bob>", "PASS sesame"),
    ("name-in-quotes", "USER \"bob\"", "PASS sesame"),
    ("name-missing", "USER", "PASS sesame"),
    ("password-with-space-behind", "USER bob", "PASS sesame "),
    ("password-with-spaces-in-front", "USER bob", "PASS  sesame"),
    ("password-in-upper-case", "USER bob", "PASS SESAME"),
    ("password-missing", "USER bob", "PASS"),
    ("password-first", "PASS sesame", "USER bob"),
    ("line-ends-lf", "USER bob\n", "PASS sesame\n"),
];

/// All sessions by SMTP and LMTP.
pub(super) fn of_mail() -> Vec<Input> {
    let ports = [Port::Mx, Port::Submissions, Port::Lmtp];
    ports.into_iter().flat_map(of_port).collect()
}

/// All sessions by POP3.
pub(super) fn of_pop3() -> Vec<Input> {
    let input = |name: String, lines: &[&str]| Input {
        name,
        port: Port::Pop3,
        turns: lines.iter().map(|text| line(text)).collect(),
    };
    let reading = READING.iter().map(|(name, text)| {
        let lines = ["USER bob", "PASS sesame", text, "STAT", "QUIT"];
        input(format!("pop3/written-{name}"), &lines)
    });
    let logins = LOGINS.iter().map(|(name, user, password)| {
        input(
            format!("pop3/written-login-{name}"),
            &[user, password, "STAT", "QUIT"],
        )
    });
    reading.chain(logins).collect()
}

fn of_port(port: Port) -> Vec<Input> {
    let (local, domain) = sender(port);
    let from = |name: &str, text: &str| session(port, &format!("mail-{name}"), 0, text);
    let to = |name: &str, text: &str| session(port, &format!("rcpt-{name}"), 1, text);
    let mut inputs = Vec::new();
    for (name, path) in paths() {
        let sender = filled(&path, local, domain);
        let recipient = filled(&path, "bob", "here.example");
        inputs.push(from(&name, &format!("MAIL FROM:{sender}")));
        inputs.push(to(&name, &format!("RCPT TO:{recipient}")));
    }
    let (from_path, to_path) = (format!("<{local}@{domain}>"), "<bob@here.example>");
    for (name, form) in FORMS {
        inputs.push(from(
            &format!("form-{name}"),
            &formed(form, ["MAIL", "FROM"], &from_path),
        ));
        inputs.push(to(
            &format!("form-{name}"),
            &formed(form, ["RCPT", "TO"], to_path),
        ));
    }
    for (name, parameters) in MAIL_PARAMETERS {
        let text = format!("MAIL FROM:{from_path}{parameters}");
        inputs.push(from(&format!("parameter-{name}"), &text));
    }
    for (name, parameters) in RCPT_PARAMETERS {
        let text = format!("RCPT TO:{to_path}{parameters}");
        inputs.push(to(&format!("parameter-{name}"), &text));
    }
    for (name, text) in HELLOS {
        let text = format!("{} {text}", hello(port));
        let mut turns = turns(port);
        turns[0] = line(&text);
        inputs.push(named(port, &format!("hello-{name}"), turns));
    }
    for (name, text) in OTHERS {
        let mut turns = turns(port);
        turns.insert(1, line(text));
        inputs.push(named(port, &format!("other-{name}"), turns));
    }
    inputs
}

fn paths() -> impl Iterator<Item = (String, String)> {
    let written = PATHS.map(|(name, path)| (name.to_owned(), path.to_owned()));
    let long = LENGTHS.into_iter().map(|(name, local, label)| {
        let labels = vec!["x"; label.div_ceil(2)].join(".");
        let front = match label {
            0 => String::new(),
            1..=64 => format!("{}.", "x".repeat(label)),
            _ => format!("{labels}."),
        };
        (name.to_owned(), format!("<{}@{front}D>", "x".repeat(local)))
    });
    written.into_iter().chain(long)
}

fn filled(path: &str, local: &str, domain: &str) -> String {
    let parts = path.chars().map(|letter| match letter {
        'L' => local.to_owned(),
        'D' => domain.to_owned(),
        other => other.to_string(),
    });
    parts.collect()
}

fn formed(form: &str, [verb, preposition]: [&str; 2], path: &str) -> String {
    let parts = form.chars().map(|letter| match letter {
        'V' => verb.to_owned(),
        'v' => verb.to_lowercase(),
        'P' => preposition.to_owned(),
        'p' => preposition.to_lowercase(),
        'A' => path.to_owned(),
        'a' => path.to_uppercase(),
        other => other.to_string(),
    });
    parts.collect()
}

fn sender(port: Port) -> (&'static str, &'static str) {
    match port {
        Port::Submissions => ("bob", "here.example"),
        _ => ("alice", "client.example"),
    }
}

pub(super) fn hello(port: Port) -> &'static str {
    match port {
        Port::Lmtp => "LHLO",
        _ => "EHLO",
    }
}

/// EHLO, a login if the port needs one, MAIL, RCPT, and the end.
fn turns(port: Port) -> Vec<Vec<u8>> {
    let (local, domain) = sender(port);
    let mut lines = vec![format!("{} client.example", hello(port))];
    if port == Port::Submissions {
        lines.push(LOGIN.to_owned());
    }
    lines.push(format!("MAIL FROM:<{local}@{domain}>"));
    lines.push("RCPT TO:<bob@here.example>".to_owned());
    lines.push("QUIT".to_owned());
    lines.iter().map(|text| line(text)).collect()
}

/// Bob, with the password `secret`.
pub(super) const LOGIN: &str = "AUTH PLAIN AGJvYgBzZWNyZXQ=";

/// The usual session with another MAIL (0) or RCPT (1).
fn session(port: Port, name: &str, which: usize, text: &str) -> Input {
    let mut turns = turns(port);
    let at = turns.len() - 3 + which;
    turns[at] = line(text);
    named(port, name, turns)
}

fn named(port: Port, name: &str, turns: Vec<Vec<u8>>) -> Input {
    Input {
        name: format!("{}/written-{name}", label(port)),
        port,
        turns,
    }
}

/// Adds CRLF, unless the text has its own line end.
fn line(text: &str) -> Vec<u8> {
    let end = if text.ends_with('\n') { "" } else { "\r\n" };
    [text, end].concat().into_bytes()
}
