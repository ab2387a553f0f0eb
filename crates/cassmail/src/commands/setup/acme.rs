//! Certificates that the new server orders itself: whether it shall, and the wait for the first.

use std::thread::sleep;
use std::time::Duration;

use cassmail_admin::CertificateInfo;
use cassmail_mail::Domain;
use cassmail_net::PortUse;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::{certificate, machine, read_answer};
use crate::cli::SetupArgs;

/// The ports of the public web port, without TLS and with it.
pub(super) const PORTS: [u16; 2] = [80, 443];

/// The first order is awaited for a minute.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_POLLS: usize = 240;

/// The authority whose terms of service were accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Authority {
    LetsEncrypt,
    /// The URL of its directory.
    Other(String),
}

/// The authority that the options name. Fails if it could not reach the server.
pub(super) fn of_options(args: &SetupArgs) -> Outcome<Option<Authority>> {
    if !args.accept_acme_terms {
        return Ok(None);
    }
    if let Some(why) = machine::occupied(&PORTS, PortUse::of).filter(|_| !args.no_start) {
        let text = format!(
            "to keep a web server, omit --accept-acme-terms, and follow \"Behind a web server\" in \
             the manual's public-web.md. Otherwise: {why}"
        );
        return Err(Failure::unavailable(anyhow::anyhow!(text)));
    }
    let directory = args.acme_directory.clone();
    Ok(Some(
        directory.map_or(Authority::LetsEncrypt, Authority::Other),
    ))
}

/// Asks the person at the terminal, unless a web server or certbot is there already.
pub(super) fn offer(hostname: &Domain) -> Outcome<Option<Authority>> {
    let are_free = PORTS.iter().all(|port| PortUse::of(*port) == PortUse::Free);
    if !are_free || certificate::has_one_of_certbot(hostname) {
        return Ok(None);
    }
    print::remark(
        "Let's Encrypt gives certificates for free, under the terms at \
         https://letsencrypt.org/repository/",
    );
    loop {
        match is_yes(&read_answer(
            "accept them, and open ports 80 and 443 [yes]: ",
        )?) {
            Some(is_wanted) => return Ok(is_wanted.then_some(Authority::LetsEncrypt)),
            None => print::remark("expected yes or no"),
        }
    }
}

fn is_yes(typed: &str) -> Option<bool> {
    match typed.trim().to_ascii_lowercase().as_str() {
        "" | "y" | "yes" => Some(true),
        "n" | "no" => Some(false),
        _ => None,
    }
}

/// Waits for the result of the first order, and describes it. `list` asks the running server for
/// its certificates.
pub(super) fn first_result(
    hostname: &Domain,
    list: impl Fn() -> Option<Vec<CertificateInfo>>,
) -> String {
    for _ in 0..MAX_POLLS {
        if let Some(result) = list().and_then(|listed| result_in(&listed, hostname)) {
            return result;
        }
        sleep(POLL_INTERVAL);
    }
    without_certificate(hostname, "the authority has not answered yet")
}

/// None while the order runs.
fn result_in(listed: &[CertificateInfo], hostname: &Domain) -> Option<String> {
    let mut named = listed.iter().filter(|one| one.names == [hostname.as_str()]);
    let Some((one, order)) = named.find_map(|one| Some((one, one.order.as_ref()?))) else {
        return Some("certificate: the one that was there".to_owned());
    };
    match (one.not_after, &order.problem) {
        (Some(_), _) => Some("certificate: issued, and renewed automatically".to_owned()),
        (None, Some(problem)) => Some(without_certificate(hostname, problem)),
        (None, None) => None,
    }
}

fn without_certificate(hostname: &Domain, why: &str) -> String {
    format!(
        "certificate: self-signed for now, so mail programs will warn. {hostname}: {why}\nThe \
         server goes on trying. When the DNS has that name and port 80 is open, you can let it \
         order at once:\n    cassmail certificate renew {hostname}"
    )
}

#[cfg(test)]
mod tests {
    use cassmail_admin::OrderInfo;

    use super::*;

    #[test]
    fn only_yes_or_enter_accepts_the_terms() {
        let answers = ["\n", " Yes\n", "y", "No\n", "n", "three blue trams"].map(is_yes);
        let (yes, no) = (Some(true), Some(false));
        assert_eq!(answers, [yes, yes, yes, no, no, None]);
    }

    #[test]
    fn the_wait_ends_with_a_certificate_or_a_problem() {
        let hostname: Domain = "mail.clinic.example".parse().unwrap();
        let self_signed = CertificateInfo {
            names: vec![hostname.to_string()],
            not_after: Some(1),
            days_left: None,
            order: None,
            setting: None,
        };
        let result = |not_after, problem: Option<&str>| {
            let order = OrderInfo {
                next_at: None,
                problem: problem.map(str::to_owned),
                is_failing: false,
            };
            let ordered = CertificateInfo {
                not_after,
                order: Some(order),
                ..self_signed.clone()
            };
            result_in(&[self_signed.clone(), ordered], &hostname)
        };
        assert_eq!(result(None, None), None);
        assert!(result(Some(1), None).unwrap().contains("issued"));
        assert!(result(None, Some("refused")).unwrap().contains(": refused"));
    }
}
