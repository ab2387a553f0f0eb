//! Certificates from files: those of certbot, which a hook gives the service, and additional ones.

use cassmail_testbed::{ManualStep, manual_section};

use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;

/// An authority for tests: pebble, which looks for the answer on port 80.
pub(crate) const PEBBLE: &str = r#"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
    -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=DNS:localhost -keyout /run/pebble.key -out /run/pebble.pem 2> /dev/null
cat > /run/pebble.json << 'END'
{ "pebble": {
    "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
    "certificate": "/run/pebble.pem", "privateKey": "/run/pebble.key",
    "httpPort": 80, "tlsPort": 443, "ocspResponderURL": ""
} }
END
echo '127.0.0.1 localhost mail.clinic.example' > /etc/hosts
PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 setsid pebble -config /run/pebble.json \
    > /run/pebble.log 2>&1 < /dev/null &
"#;

/// Waits until the service has the certificate in this file. Fails after ten seconds.
fn served(file: &str) -> String {
    format!(
        "serial() {{ openssl x509 -noout -serial; }}
        served() {{ openssl s_client -connect 127.0.0.1:995 < /dev/null 2> /dev/null | serial; }}
        for try in $(seq 100); do
            [ \"$(served)\" != \"$(serial < {file})\" ] || exit 0
            sleep 0.1
        done
        exit 1"
    )
}

#[test]
fn certbot_gives_the_service_its_first_certificate_and_each_renewed_one() {
    let Some(machine) = DebianMachine::with_program("certbot") else {
        return;
    };
    machine.install();
    let said = machine.run(SETUP).assert_success().stderr;
    let mut lines = said.lines().map(str::trim);
    let typed = lines.find(|line| line.starts_with("certbot certonly"));
    let typed = typed.expect("setup says how to get a certificate");

    machine.typed(&[PEBBLE, &until_listening(14000)].concat());
    let of_the_test = "--non-interactive --no-verify-ssl --server https://localhost:14000/dir";
    let live = "/etc/letsencrypt/live/mail.clinic.example/fullchain.pem";
    machine.typed(&format!(
        "{typed} {of_the_test} --agree-tos --register-unsafely-without-email"
    ));
    machine.typed(&served(live));
    let first = machine.typed(&format!("cat {live}"));
    machine.typed(&format!(
        "certbot renew --force-renewal --no-random-sleep-on-renew {of_the_test}"
    ));
    machine.typed(&served(live));
    assert_ne!(machine.typed(&format!("cat {live}")), first);
}

#[test]
fn the_hook_ignores_certificates_of_other_servers() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let renew = |names: &str| {
        machine.typed(&format!(
            "mkdir -p /run/new
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=new \
                -addext subjectAltName=DNS:mail.clinic.example \
                -keyout /run/new/privkey.pem -out /run/new/fullchain.pem 2> /dev/null
            export RENEWED_LINEAGE=/run/new RENEWED_DOMAINS='{names}'
            /etc/letsencrypt/renewal-hooks/deploy/cassmail
            cmp --silent /run/new/fullchain.pem /etc/cassmail/fullchain.pem && echo taken || true"
        ))
    };
    assert_eq!(renew("mail.clinic.example"), "", "before the setup");
    machine.run(SETUP).assert_success();
    assert_eq!(renew("www.clinic.example clinic.example"), "");
    assert_eq!(renew("clinic.example mail.clinic.example"), "taken\n");
    assert_eq!(renew("*.clinic.example"), "taken\n");
    machine.typed(&served("/run/new/fullchain.pem"));
    let modes = "stat --format '%a %G' /etc/cassmail/fullchain.pem /etc/cassmail/privkey.pem";
    assert_eq!(machine.typed(modes), "644 root\n640 cassmail\n");
}

#[test]
fn behind_nginx_the_pages_and_the_mail_ports_have_the_certificate_of_certbot() {
    let Some(machine) = DebianMachine::with_program("nginx") else {
        return;
    };
    machine.install();
    machine.typed("nginx");
    machine.run(SETUP).assert_success();
    let names = "mail.clinic.example autoconfig.clinic.example mta-sts.clinic.example";
    let pebble = PEBBLE.replace(
        "localhost mail.clinic.example",
        &format!("localhost\n::1 {names}"),
    );
    machine.typed(&[pebble, until_listening(14000)].concat());
    machine.typed(
        "printf '%s\\n' '' non-interactive no-verify-ssl server=https://localhost:14000/dir \
            agree-tos register-unsafely-without-email >> /etc/letsencrypt/cli.ini",
    );
    for step in manual_section("manual/public-web.md", "Behind a web server") {
        match step {
            ManualStep::Write { file, text } => {
                machine.typed(&format!("cat >> {file} << 'END'\n{text}END"))
            }
            ManualStep::Run { command, .. } => machine.typed(&command),
        };
    }
    for step in [
        "true",
        "certbot renew --force-renewal --no-random-sleep-on-renew",
    ] {
        machine.typed(step);
        machine.typed(&served(
            "/etc/letsencrypt/live/mail.clinic.example/fullchain.pem",
        ));
        machine.typed(
            "curl -sk https://localhost:15000/roots/0 > /run/root.pem
            get() { curl --silent --fail --location --cacert /run/root.pem \"$@\"; }
            get http://autoconfig.clinic.example/mail/config-v1.1.xml | grep '<port>995'
            get --connect-to ::127.0.0.1: https://mail.clinic.example/ | grep -i password",
        );
    }
}

#[test]
fn an_additional_certificate_never_brings_the_self_signed_one_back() {
    let Some(machine) = DebianMachine::on_the_internet() else {
        return;
    };
    machine.install();
    machine.publish_name();
    machine.typed(&format!("{SETUP} --accept-acme-terms"));
    machine.typed(
        r#"cd /etc/cassmail
        printf '[tls.additional_certificates]\n"%s" = "%s"\n' $PWD/2.pem $PWD/2.key \
            >> cassmail.toml"#,
    );
    let issuer = |options: &str| {
        machine.typed(&format!(
            "openssl s_client -connect 127.0.0.1:995 {options} < /dev/null | grep ^issuer"
        ))
    };
    for (kind, for_modern) in [
        ("rsa:2048", "Pebble"),
        ("ec -pkeyopt ec_paramgen_curve:P-256", "web"),
    ] {
        machine.typed(&format!(
            "cd /etc/cassmail
            openssl req -x509 -newkey {kind} -nodes -subj /CN=mail -keyout 2.key -out 2.pem \
                -CA /run/internet/web.pem -CAkey /run/internet/web.key \
                -addext basicConstraints=CA:false -addext subjectAltName=DNS:mail.clinic.example
            chown cassmail 2.key
            systemctl restart cassmail{}",
            until_listening(443)
        ));
        machine.assert_trusted();
        assert!(issuer("").contains(for_modern));
        assert!(!machine.typed("cassmail status").contains("self-signed"));
        if kind.starts_with("rsa") {
            assert!(issuer("-tls1_2 -sigalgs RSA+SHA256").contains("web"));
        }
    }
}
