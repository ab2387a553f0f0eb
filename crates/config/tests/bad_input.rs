//! Errors in a configuration have one line each, with place, key and expectation.

use cassmail_config::{Problems, check, load};

fn errors(file: &str) -> String {
    match load(Some(("cassmail.toml", file)), []) {
        Err(problems) => problems.to_string(),
        Ok(loaded) => {
            check(&loaded).map_or_else(|problems| problems.to_string(), |_| String::new())
        }
    }
}

fn variable(name: &str, value: &str) -> Result<String, Problems> {
    let loaded = load(None, [(name.to_owned(), value.to_owned())])?;
    check(&loaded).map(|advice| advice.join("\n"))
}

#[test]
fn settings_for_client_certificates_that_cannot_work_are_refused() {
    let listener = "[[listener]]\nname = 'a'\naddresses = []\n";
    let smarthost = "[outbound.smarthost]\n";
    let pair = "[[outbound.route]]\ndomains = []\nclient_certificate = 'c'\nclient_key = 'k'\n";
    for (table, lines, told) in [
        (listener, "role = 'lmtp'\nclient_ca = 'c'", "client_ca"),
        (listener, "role = 'pop3s'\nclient_crl = 'c'", "client_ca"),
        (listener, "role = 'imaps'\nclient_crl = 'c'", "client_ca"),
        (
            listener,
            "role = 'mx'\nclient_ca = 'c'\nstarttls = false",
            "starttls",
        ),
        (smarthost, "client_certificate = 'c'", "client_key"),
        (smarthost, "client_key = 'k'", "client_certificate"),
        (pair, "host = ''", "host"),
        (pair, "host = 'localhost'\ntls = 'off'", "tls"),
    ] {
        let errors = errors(&format!("{table}{lines}"));
        assert!(
            errors.contains(&format!(".{told}: expected")),
            "{lines}: {errors}"
        );
    }
}

const CLUSTER: &str = "[store]\nkind = \"cassandra\"\n[store.cassandra]\n";

#[test]
fn incomplete_cluster_settings_are_refused() {
    for (lines, told) in [
        (
            "local_datacenter = \"dc1\"\n",
            "default: store.cassandra.contact_points: expected hosts, such as [\"10.0.1.1\", \
             \"db2:9042\"], got none",
        ),
        (
            "contact_points = [\"db:cql\"]\n",
            "cassmail.toml:4: store.cassandra.contact_points: expected hosts, such as \
             [\"10.0.1.1\", \"db2:9042\"], got \"db:cql\"",
        ),
        ("contact_points = [\"db\", \"2001:db8::a\"]\n", ""),
        (
            "contact_points = [\"db:9042\"]\nlocal_datacenter = \"dc1\"\nuser = \"mail\"\n",
            "default: store.cassandra.password_file: expected the file with the password of \
             store.cassandra.user, got none",
        ),
        (
            "contact_points = [\"db:9042\"]\nlocal_datacenter = \"dc1\"\n\
             certificate = \"c.pem\"\nkey = \"k.pem\"\n",
            "default: store.cassandra.ca_certificate: expected the certificates of the authority \
             that signed those of Cassandra, since store.cassandra.certificate is set; got none",
        ),
        (
            "replication = { dc1 = 0 }\n",
            "cassmail.toml:4: store.cassandra.replication: expected the number of replicas of each \
             data center, such as { dc1 = 3, dc2 = 3 }, got { dc1 = 0 }",
        ),
    ] {
        assert_eq!(errors(&format!("{CLUSTER}{lines}")), told);
    }
    let whole = "contact_points = [\"db:9042\"]\nlocal_datacenter = \"dc1\"\n\
                 [store.cassandra.replication]\ndc1 = 3\ndc2 = 3\n";
    assert_eq!(errors(&format!("{CLUSTER}{whole}")), "");
}

#[test]
fn outbound_settings_that_need_each_other_are_checked() {
    let smarthost = "[outbound.smarthost]\n";
    for (file, told) in [
        (
            format!("{smarthost}user = \"me\"\npassword_file = \"p\"\n"),
            "default: outbound.smarthost.host: expected the server for this login, such as \
             \"smtp.example.net\", got none",
        ),
        (
            format!("{smarthost}host = \"smtp.example.net\"\nuser = \"me\"\n"),
            "default: outbound.smarthost.password_file: expected the file with the password of \
             outbound.smarthost.user, got none",
        ),
        (
            format!("{smarthost}host = \"smtp.example.net\"\ntoken_file = \"t\"\n"),
            "default: outbound.smarthost.user: expected the user whose token is in \
             outbound.smarthost.token_file, got none",
        ),
        (
            format!(
                "{smarthost}host = \"smtp.example.net\"\nuser = \"me\"\n\
                 password_file = \"p\"\ntoken_file = \"t\"\n"
            ),
            "cassmail.toml:5: outbound.smarthost.token_file: expected none beside \
             outbound.smarthost.password_file",
        ),
        (
            format!("{smarthost}host = \"192.0.2.1\"\ntls = \"off\"\n"),
            "cassmail.toml:3: outbound.smarthost.tls: expected \"required\", since mail and \
             password would be sent in clear to 192.0.2.1; off is for \"localhost\" and addresses \
             such as \"127.0.0.1:25\"",
        ),
        (
            "[outbound]\nsource_addresses = [\"192.0.2.1\", \"192.0.2.2\"]\n".to_owned(),
            "cassmail.toml:2: outbound.source_addresses: expected at most one IPv4 and one IPv6 \
             address, got more",
        ),
        (
            "[outbound]\nlifetime = \"169h\"\n".to_owned(),
            "cassmail.toml:2: outbound.lifetime: expected a time from \"1m\" to \"168h\", got \
             \"169h\"",
        ),
    ] {
        assert_eq!(errors(&file), told);
    }
    for host in [
        "localhost",
        "localhost:2525",
        "127.0.0.1",
        "127.0.0.1:25",
        "::1",
        "[::1]:25",
    ] {
        let file = format!("{smarthost}host = \"{host}\"\ntls = \"off\"\n");
        assert_eq!(errors(&file), "", "{host}");
    }
}

#[test]
fn a_route_needs_domains_and_a_server() {
    for (lines, told) in [
        (
            "domains = [\"far.example\", \"*.example\"]\nhost = \"mx.example\"\n",
            "cassmail.toml:2: outbound.route.domains: expected domains, such as \"example.net\" or \
             \".example.net\" for all below it, got \"*.example\"",
        ),
        (
            "domains = []\nhost = \"mx.example\"\n",
            "cassmail.toml:2: outbound.route.domains: expected domains, such as \"example.net\" or \
             \".example.net\" for all below it, got none",
        ),
        (
            "domains = [\".example\"]\nhost = \"\"\n",
            "cassmail.toml:3: outbound.route.host: expected the server for these domains, such as \
             \"smtp.example.net\", got none",
        ),
        (
            "domains = [\".example\"]\nhost = \"mx.example\"\nuser = \"me\"\n",
            "cassmail.toml:1: outbound.route.password_file: expected the file with the password of \
             outbound.route.user, got none",
        ),
        (
            "domains = [\".example\"]\nhost = \"mx.example\"\nport = 25\n",
            "cassmail.toml:4: port: no such setting; did you mean host?",
        ),
    ] {
        assert_eq!(errors(&format!("[[outbound.route]]\n{lines}")), told);
    }
    let single = "[outbound.route]\ndomains = [\".example\"]\nhost = \"mx.example\"\n";
    assert_eq!(
        errors(single),
        "cassmail.toml:1: outbound.route: expected a table for each route; write \
         [[outbound.route]] on a line above its domains and host"
    );
}

#[test]
fn login_settings_that_need_each_other_are_checked() {
    let oauth = "[login.oauth]\njwks_file = \"keys.json\"\n";
    for (file, told) in [
        (
            "[login]\nscram_iterations = 4095\n".to_owned(),
            "cassmail.toml:2: login.scram_iterations: expected a whole number from 4096 to \
             10000000, got 4095",
        ),
        (
            oauth.to_owned(),
            "default: login.oauth.issuer: expected the issuer of the tokens, since \
             login.oauth.jwks_file is set; got none",
        ),
        (
            format!("{oauth}issuer = \"https://login.example\"\n"),
            "default: login.oauth.audience: expected the audience of the tokens, since \
             login.oauth.jwks_file is set; got none",
        ),
        (
            "[login.oauth]\nissuer = \"https://login.example\"\n".to_owned(),
            "default: login.oauth.jwks_file: expected the file with the keys of the token issuer, \
             got none",
        ),
        (
            "[login.oauth]\naccount_claim = \"\"\n".to_owned(),
            "cassmail.toml:2: login.oauth.account_claim: expected the claim that names the \
             account, such as \"email\", got \"\"",
        ),
        (
            "[login.oauth]\nscope = 'a\"b'\n".to_owned(),
            "cassmail.toml:2: login.oauth.scope: expected ASCII words without quotes or \
             backslashes, got \"a\\\"b\"",
        ),
    ] {
        assert_eq!(errors(&file), told);
    }
    let issuer = "issuer = \"https://login.example\"\naudience = \"mail\"\n";
    assert_eq!(errors(&format!("{oauth}{issuer}")), "");
}

#[test]
fn each_invalid_value_is_reported_with_its_line() {
    for (file, line) in [
        (
            "[smtp]\nmax_recipients = \"many\"\n",
            "cassmail.toml:2: smtp.max_recipients: expected a whole number from 100 to 100000, \
             got \"many\"",
        ),
        (
            "[smtp]\nmax_recipients = 0\n",
            "cassmail.toml:2: smtp.max_recipients: expected a whole number from 100 to 100000, \
             got 0",
        ),
        (
            "[smtp]\nmax_recipients = 99999999999999999999\n",
            "cassmail.toml:2: smtp.max_recipients: expected a whole number from 100 to 100000, \
             got a number that is too large",
        ),
        (
            "[smtp]\n\nmax_message_size = 50\n",
            "cassmail.toml:3: smtp.max_message_size: expected a size from \"64 KiB\" to \"4 GiB\", \
             in KiB, MiB, GiB or TiB, got 50",
        ),
        (
            "[smtp]\nidle_timeout = \"5\"\n",
            "cassmail.toml:2: smtp.idle_timeout: expected a time from \"30s\" to \"1h\", got \"5\"",
        ),
        (
            "smtp.max_hops = 1.5\n",
            "cassmail.toml:1: smtp.max_hops: expected a whole number from 30 to 1000, got a number \
             with a fraction",
        ),
        (
            "[pop3]\nclear_text_login = \"no\"\n",
            "cassmail.toml:2: pop3.clear_text_login: expected true or false, got \"no\"",
        ),
        (
            "hostname = \"a..b\"\n",
            "cassmail.toml:1: hostname: expected a domain, such as \"example.org\", or \"\", got \
             \"a..b\"",
        ),
        (
            "postmaster = \"bob\\n@\"\n",
            "cassmail.toml:1: postmaster: expected an address, such as \"bob@example.org\", or \
             \"\", got \"bob\\u000A@\"",
        ),
        (
            "[store]\nkind = \"postgres\"\n",
            "cassmail.toml:2: store.kind: expected \"embedded\", \"cassandra\" or \"memory\", got \
             \"postgres\"",
        ),
        (
            "[admin]\nmetrics_listen = \"2080\"\n",
            "cassmail.toml:2: admin.metrics_listen: expected an address with a port, such as \
             \"127.0.0.1:2080\", or \"\", got \"2080\"",
        ),
        (
            "[directory]\ntag_separator = \"--\"\n",
            "cassmail.toml:2: directory.tag_separator: expected one character in quotes, or \"\", \
             got \"--\"",
        ),
        (
            "[limits]\nexempt = [10]\n",
            "cassmail.toml:2: limits.exempt: expected a list in square brackets, each a text in \
             quotes, got [10]",
        ),
    ] {
        assert_eq!(errors(file), line);
    }
}

#[test]
fn each_unknown_setting_is_reported_with_a_suggestion() {
    for (file, line) in [
        (
            "\n[smtp]\nmax_recipient = 5\n",
            "cassmail.toml:3: smtp.max_recipient: no such setting; did you mean \
             smtp.max_recipients?",
        ),
        (
            "max_recipients = 500\n",
            "cassmail.toml:1: max_recipients: no such setting; did you mean smtp.max_recipients?",
        ),
        (
            "[smpt]\n",
            "cassmail.toml:1: smpt: no such setting; did you mean smtp?",
        ),
        (
            "[relay]\nxyzzy = 1\n",
            "cassmail.toml:2: relay.xyzzy: no such setting; list all with: cassmail config default",
        ),
        (
            "smtp = 5\n",
            "cassmail.toml:1: smtp: expected a table; write [smtp] on a line above its settings",
        ),
        (
            "[hostname]\n",
            "cassmail.toml:1: hostname: no such setting; list all with: cassmail config default",
        ),
    ] {
        assert_eq!(errors(file), line);
    }
}

#[test]
fn each_listener_error_is_reported_with_its_line() {
    for (file, line) in [
        (
            "[[listener]]\nname = \"mx\"\nrole = \"mx\"\n",
            "cassmail.toml:1: listener.addresses: missing; expected a list in square brackets, \
             each an address with a port, such as \"127.0.0.1:2080\"",
        ),
        (
            "[[listener]]\nname = \"mx\"\nrole = \"nntp\"\naddresses = []\n",
            "cassmail.toml:3: listener.role: expected \"mx\", \"submission\", \"submissions\", \
             \"lmtp\", \"pop3\", \"pop3s\", \"imap\" or \"imaps\", got \"nntp\"",
        ),
        (
            "[[listener]]\nname = \"mx\"\nrole = \"mx\"\naddresses = [\"0.0.0.0\"]\n",
            "cassmail.toml:4: listener.addresses: expected a list in square brackets, each an \
             address with a port, such as \"127.0.0.1:2080\", got [\"0.0.0.0\"]",
        ),
        (
            "[[listener]]\nname = \"mx\"\nrole = \"mx\"\naddress = []\naddresses = []\n",
            "cassmail.toml:4: address: no such setting; did you mean addresses?",
        ),
        (
            "[listener]\nname = \"mx\"\n",
            "cassmail.toml:1: listener: expected a table for each listener; write [[listener]] on \
             a line above its name, role and addresses",
        ),
        (
            "listener = []\n",
            "cassmail.toml:1: listener: expected a table for each listener; write [[listener]] on \
             a line above its name, role and addresses",
        ),
        (
            "[[listener]]\nname = \"a\"\nrole = \"mx\"\naddresses = [\"[::1]:25\"]\n\
             [[listener]]\nname = \"a\"\nrole = \"mx\"\naddresses = []\n",
            "cassmail.toml:6: listener.name: expected a unique name, got \"a\"",
        ),
        (
            "[[listener]]\nname = \"a\"\nrole = \"mx\"\naddresses = [\"[::1]:25\"]\n\
             [[listener]]\nname = \"b\"\nrole = \"mx\"\naddresses = [\"[::1]:25\"]\n",
            "cassmail.toml:8: listener.addresses: expected an unused address, got [::1]:25, which \
             \"a\" uses already",
        ),
        (
            "[[listener]]\nname = \"a\"\nrole = \"pop3\"\naddresses = []\n\
             bare_newline = \"convert\"\n",
            "cassmail.toml:5: listener.bare_newline: expected \"\", since POP3 listeners receive \
             no mail",
        ),
        (
            "[[listener]]\nname = \"a\"\nrole = \"mx\"\naddresses = []\n\
             proxy_protocol_from = [\"10.0.0.0/33\"]\n",
            "cassmail.toml:5: listener.proxy_protocol_from: expected networks, such as \
             \"10.0.0.5\" or \"fd00::/8\", got \"10.0.0.0/33\"",
        ),
    ] {
        assert_eq!(errors(file), line);
    }
}

#[test]
fn each_lmtp_error_is_reported_with_its_line() {
    const LMTP: &str = "[[listener]]\nname = \"a\"\nrole = \"lmtp\"\naddresses = ";
    for (rest, line) in [
        (
            "[\"127.0.0.1:24\", \"0.0.0.0:24\"]\n",
            "cassmail.toml:4: listener.addresses: expected loopback addresses, got 0.0.0.0:24; \
             LMTP has no logins, so set beyond_loopback = true only in a protected network",
        ),
        (
            "[]\nsocket = \"lmtp.sock\"\n",
            "cassmail.toml:5: listener.socket: expected an absolute path of at most 107 bytes, got \
             \"lmtp.sock\"",
        ),
        (
            "[]\nsocket_mode = \"rw\"\n",
            "cassmail.toml:5: listener.socket_mode: expected a mode of three octal digits in \
             quotes, such as \"0660\", got \"rw\"",
        ),
    ] {
        assert_eq!(errors(&format!("{LMTP}{rest}")), line);
    }
    let taken = format!(
        "{LMTP}[]\nsocket = \"/run/a\"\n{}[]\nsocket = \"/run/a\"\n",
        LMTP.replace("\"a\"", "\"b\"")
    );
    assert_eq!(
        errors(&taken),
        "cassmail.toml:10: listener.socket: expected an unused path, got \"/run/a\", which \"a\" \
         uses already"
    );
    let on_mx = LMTP.replace("lmtp", "mx") + "[]\nsocket = \"/run/a\"\n";
    assert_eq!(
        errors(&on_mx),
        "cassmail.toml:5: listener.socket: expected \"\", since Unix sockets are only for the role \
         lmtp"
    );
    let on_mx = LMTP.replace("lmtp", "mx") + "[]\nbeyond_loopback = true\n";
    assert_eq!(
        errors(&on_mx),
        "cassmail.toml:5: listener.beyond_loopback: expected false, since this setting is only for \
         the role lmtp"
    );
}

#[test]
fn lmtp_beyond_the_loopback_is_allowed_by_a_setting() {
    let file = "[[listener]]\nname = \"a\"\nrole = \"lmtp\"\naddresses = [\"10.0.0.1:24\"]\n\
                beyond_loopback = true\nsocket = \"/run/a\"\nsocket_mode = \"0600\"\n";
    assert_eq!(errors(file), "");
}

#[test]
fn additional_certificates_are_pairs_of_files_beside_a_first() {
    assert_eq!(
        errors("[tls]\nadditional_certificates = { \"/a\" = \"/b\" }\n"),
        "cassmail.toml:2: tls.additional_certificates: expected also tls.certificate, for clients \
         that do not send a server name"
    );
    assert_eq!(
        errors("[tls.additional_certificates]\n\"/a\" = 7\n"),
        "cassmail.toml:1: tls.additional_certificates: expected files with the file that belongs \
         to each, such as { \"/a/chain.pem\" = \"/a/key.pem\" }, got { \"/a\" = 7 }"
    );
    for pair in [
        "additional_certificates = { \"/a\" = \"/b\" }\n",
        "[tls.additional_certificates]\n\"/a\" = \"/b\"\n",
    ] {
        let file = format!("[tls]\ncertificate = \"/c\"\nkey = \"/k\"\n{pair}");
        assert_eq!(errors(&file), "");
    }
}

#[test]
fn orders_of_certificates_need_a_port_an_authority_and_in_a_cluster_a_secret() {
    const ON: &str = "[web]\nlisten_in_clear = [\"0.0.0.0:80\"]\n[tls.acme]\naccept_terms = true\n";
    let closed = errors("[tls.acme]\naccept_terms = true\n");
    assert!(
        closed.contains("expected also web.listen_in_clear"),
        "{closed}"
    );
    for (more, expected) in [
        ("directory = \"http://ca.example/\"", "begins with https://"),
        ("directory = \"https:///dir\"", "begins with https://"),
        (
            "directory = \"https://ca.example/a b\"",
            "begins with https://",
        ),
        ("names = [\"[192.0.2.1]\"]", "expected names of hosts"),
        ("names = [\"*.example.org\"]", "tls.acme.names"),
        (
            "[store]\nkind = \"cassandra\"",
            "expected also store.secret_file",
        ),
    ] {
        let found = errors(&[ON, more].concat());
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn a_setting_with_its_old_and_its_new_name_is_refused() {
    assert_eq!(
        errors("[admin]\nreadings = \"[::1]:1\"\nmetrics_listen = \"[::1]:2\"\n"),
        "cassmail.toml:2: admin.readings: this is the old name of admin.metrics_listen, which is \
         set, too (cassmail.toml:3); remove one of them"
    );
    let variables = [
        "CASSMAIL_TLS__ADDITIONAL_CERTIFICATES",
        "CASSMAIL_TLS__FURTHER",
    ];
    let variables = variables.map(|name| (name.to_owned(), "{}".to_owned()));
    assert_eq!(
        load(None, variables).unwrap_err().to_string(),
        "CASSMAIL_TLS__FURTHER: tls.further: this is the old name of tls.additional_certificates, \
         which is set, too (CASSMAIL_TLS__ADDITIONAL_CERTIFICATES); remove one of them"
    );
}

#[test]
fn each_contradiction_is_reported_with_its_line() {
    let long = "x".repeat(100);
    let long_line = "cassmail.toml:1: data_dir: path too long: the socket in this folder would \
                     have 111 bytes, the limit is 107; set run_dir to a shorter one, such as \
                     \"/run/cassmail\"";
    for (file, line) in [
        (format!("data_dir = \"{long}\"\n").as_str(), long_line),
        (
            format!("data_dir = \"{long}\"\nrun_dir = \"/run/cassmail\"\n").as_str(),
            "",
        ),
        (
            "data_dir = \"\"\n",
            "cassmail.toml:1: data_dir: expected the path of a folder, got \"\"",
        ),
        (
            "[tls]\ncertificate = \"cert.pem\"\n",
            "default: tls.key: expected the private key of tls.certificate, got none",
        ),
        (
            "[tls]\nkey = \"key.pem\"\n",
            "default: tls.certificate: expected the certificate that belongs to tls.key, got none",
        ),
        (
            "[store.embedded]\nlow_water = \"511 MiB\"\n",
            "cassmail.toml:2: store.embedded.low_water: expected at least twice \
             store.embedded.segment_size (\"256 MiB\"), got \"511 MiB\"",
        ),
        ("[store.embedded]\nlow_water = \"512 MiB\"\n", ""),
        (
            "[login]\nmemory = \"8 KiB\"\nparallelism = 2\n",
            "cassmail.toml:2: login.memory: expected at least \"16 KiB\" for 2 lanes, got \
             \"8 KiB\"",
        ),
        (
            "[limits]\nexempt = [\"10.0.0.0/8\", \"10.0.0.0/33\"]\n",
            "cassmail.toml:2: limits.exempt: expected networks, such as \"10.0.0.0/8\" or \"::1\", \
             got \"10.0.0.0/33\"",
        ),
        (
            "[pop3]\nimplementation = \"two\\nlines\"\n",
            "cassmail.toml:2: pop3.implementation: expected at most 100 printable ASCII \
             characters, got \"two\\nlines\"",
        ),
        (
            "[pop3]\nlanguage = \"fr\"\n",
            "cassmail.toml:2: pop3.language: expected \"en\" or \"de\", got \"fr\"",
        ),
        (
            "[retention]\ndays = 20\n",
            "cassmail.toml:2: retention.days: expected at least retention.shortest_days, 30, got \
             20",
        ),
        (
            "[log]\nlevel = \"info,cassmail_net=loud\"\n",
            "cassmail.toml:2: log.level: expected error, warn, info, debug or trace, got \
             \"cassmail_net=loud\"",
        ),
    ] {
        assert_eq!(errors(file), line);
    }
}

#[test]
fn invalid_toml_is_reported_with_its_line() {
    for (file, start) in [
        (
            "hostname = \"\"\n[smtp\n",
            "cassmail.toml:2: not valid TOML: ",
        ),
        ("[smtp]\n[smtp]\n", "cassmail.toml:2: not valid TOML: "),
        ("a = 1\na = 2\n", "cassmail.toml:2: not valid TOML: "),
        ("hostname =\n", "cassmail.toml:1: not valid TOML: "),
    ] {
        let told = errors(file);
        assert!(told.starts_with(start), "{told}");
        assert_eq!(told.lines().count(), 1, "{told}");
    }
}

#[test]
fn all_errors_are_reported_at_once() {
    let told = errors("hostname = 5\nfoo = 1\n[smtp]\nmax_hops = true\n[tsl]\n");
    assert_eq!(told.lines().count(), 4, "{told}");
}

#[test]
fn errors_in_the_environment_name_the_variable() {
    for (name, value, line) in [
        (
            "CASSMAIL_SMTP__MAX_RECIPIENT",
            "300",
            "CASSMAIL_SMTP__MAX_RECIPIENT: no such setting; did you mean \
             CASSMAIL_SMTP__MAX_RECIPIENTS?",
        ),
        (
            "CASSMAIL_smtp__max_recipients",
            "300",
            "CASSMAIL_smtp__max_recipients: no such setting; did you mean \
             CASSMAIL_SMTP__MAX_RECIPIENTS?",
        ),
        (
            "CASSMAIL_XYZZY_AND_MORE",
            "",
            "CASSMAIL_XYZZY_AND_MORE: no such setting; list all with: cassmail config default",
        ),
        (
            "CASSMAIL_SMTP__MAX_RECIPIENTS",
            "many",
            "CASSMAIL_SMTP__MAX_RECIPIENTS: smtp.max_recipients: expected a whole number from 100 \
             to 100000, got \"many\"",
        ),
        (
            "CASSMAIL_LISTENER",
            "[{name = \"in\", role = \"mx\"}]",
            "CASSMAIL_LISTENER: listener.addresses: missing; expected a list in square brackets, \
             each an address with a port, such as \"127.0.0.1:2080\"",
        ),
        (
            "CASSMAIL_TLS__KEY",
            "key.pem",
            "default: tls.certificate: expected the certificate that belongs to tls.key, got none",
        ),
    ] {
        assert_eq!(variable(name, value).unwrap_err().to_string(), line);
    }
}

#[test]
fn rspamd_needs_a_url_with_http_a_port_and_no_path() {
    let with = |url: &str| errors(&format!("[inbound]\nrspamd = \"{url}\"\n"));
    for url in [
        "127.0.0.1:11333",
        "https://127.0.0.1:11333",
        "http://127.0.0.1",
        "http://127.0.0.1:0",
        "http://127.0.0.1:65536",
        "http://127.0.0.1:11333/checkv2",
        "http://user@filter.example:11333",
        "http://::1:11333",
        "http://:11333",
    ] {
        let expected = format!(
            "cassmail.toml:2: inbound.rspamd: expected a URL with http, a port and no path, such \
             as \"http://127.0.0.1:11333\", or \"\", got \"{url}\""
        );
        assert_eq!(with(url), expected);
    }
    for url in ["", "http://[::1]:11333", "http://localhost:11333/"] {
        assert_eq!(with(url), "", "{url}");
    }
}

#[test]
fn more_than_eight_block_lists_are_refused() {
    let with = |count: u8| {
        let lists: Vec<_> = (0..count).map(|n| format!("l{n}.example")).collect();
        errors(&format!("[inbound]\nblock_lists = {lists:?}\n"))
    };
    assert_eq!(with(8), "");
    assert_eq!(
        with(9),
        "cassmail.toml:2: inbound.block_lists: expected at most 8 lists, got 9"
    );
}

#[test]
fn a_private_key_in_place_of_its_path_is_refused_and_not_quoted() {
    let key = "-----BEGIN EC PRIVATE KEY-----\nc2VjcmV0\n-----END EC PRIVATE KEY-----\n";

    let in_file = errors(&format!("[tls]\nkey = \"\"\"{key}\"\"\""));
    let in_variable = variable("CASSMAIL_TLS__KEY", key).unwrap_err().to_string();
    let encoded = errors("tls.key = 'LS0tLS1CRUdJTiBQc2VjcmV0'");

    for error in [in_file, in_variable, encoded] {
        assert!(error.contains("got PEM text; save it"), "{error}");
        assert!(!error.contains("c2VjcmV0"), "{error}");
    }
}

#[test]
fn a_password_in_a_url_is_not_quoted() {
    let error = errors("tls.acme.directory = 'https://mail:hush@ca.example'");
    assert!(
        error.ends_with("without a user name or a password"),
        "{error}"
    );
}
