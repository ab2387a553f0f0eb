//! Finds reasons why clients refuse a certificate that a server can use: most mistakes with
//! certificates show only there.

use rustls::pki_types::CertificateDer;

use super::outline::Outline;

const DAY: u64 = 24 * 60 * 60;

/// Warns this long before a certificate expires, in seconds: authorities renew it a month before.
const EXPIRY_WARNING_SECONDS: u64 = 14 * DAY;

/// What is wrong with a certificate at a time in seconds since 1970. `wanted` is the host name that
/// it should have and does not have.
pub(super) fn advice(
    chain: &[CertificateDer<'_>],
    names: &[String],
    wanted: Option<&str>,
    now: u64,
) -> Vec<String> {
    let Some(own) = chain.first().and_then(|own| Outline::of(own)) else {
        return Vec::new();
    };
    let whose = match names.first() {
        Some(name) => format!("the certificate of {name}"),
        None => "a certificate".to_owned(),
    };
    let mut all = Vec::new();
    if let Some(text) = validity(&own, now) {
        all.push(format!("{whose} {text}"));
    }
    if names.is_empty() {
        all.push(format!(
            "{whose} has no subjectAltName, so clients refuse it; get a new certificate with this \
             field"
        ));
    } else if let Some(wanted) = wanted {
        all.push(format!(
            "{whose} does not include the hostname {wanted}; clients that connect to this name \
             refuse it"
        ));
    }
    if chain.len() == 1 && !own.is_self_signed() {
        all.push(format!(
            "{whose} has no intermediate certificate, which many clients need; add it to the file \
             (certbot: use fullchain.pem)"
        ));
    }
    all
}

/// A duration in seconds as whole days.
pub(super) fn days(seconds: u64) -> String {
    match seconds / DAY {
        0 => "less than a day".to_owned(),
        1 => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}

fn validity(own: &Outline<'_>, now: u64) -> Option<String> {
    if now < own.not_before {
        let wait = days(own.not_before - now);
        return Some(format!(
            "becomes valid in {wait}; check the clock of this machine"
        ));
    }
    if own.not_after <= now {
        let ago = days(now - own.not_after);
        return Some(format!("expired {ago} ago; replace it and send SIGHUP"));
    }
    let left = own.not_after - now;
    (left < EXPIRY_WARNING_SECONDS).then(|| {
        let left = days(left);
        format!("expires in {left}; replace it and send SIGHUP")
    })
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};

    use super::*;

    /// A certificate from 2020 to 2030.
    fn made(names: &[&str], by: Option<&Issuer<'_, KeyPair>>) -> CertificateDer<'static> {
        let names = names.iter().map(|name| (*name).to_owned());
        let mut parameters = CertificateParams::new(names.collect::<Vec<_>>()).unwrap();
        parameters.not_before = date_time_ymd(2020, 1, 1);
        parameters.not_after = date_time_ymd(2030, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = match by {
            Some(issuer) => parameters.signed_by(&key, issuer),
            None => parameters.self_signed(&key),
        };
        certificate.unwrap().der().clone()
    }

    #[test]
    fn advice_names_what_clients_refuse() {
        const IN_2025: u64 = 1_735_689_600;
        const IN_2030: u64 = 1_893_456_000;
        let mut authority = CertificateParams::new(Vec::new()).unwrap();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority
            .distinguished_name
            .push(rcgen::DnType::CommonName, "an authority");
        let issuer = Issuer::new(authority, KeyPair::generate().unwrap());
        let name = "mx.example".to_owned();
        let own = made(&[&name], None);
        let issued = made(&[&name], Some(&issuer));
        let names = &[name][..];
        let told = |chain: &[_], names, wanted, now| advice(chain, names, wanted, now).join("\n");
        let well = told(std::slice::from_ref(&own), names, None, IN_2025);
        assert_eq!(well, "");
        let whole = [issued.clone(), own.clone()];
        assert_eq!(told(&whole, names, None, IN_2025), "");
        for (chain, names, wanted, now, text) in [
            (
                &issued,
                names,
                None,
                IN_2025,
                "has no intermediate certificate",
            ),
            (&own, &[], Some("mx.example"), IN_2025, "no subjectAltName"),
            (
                &own,
                names,
                Some("mail.example"),
                IN_2025,
                "does not include the hostname mail.example",
            ),
            (&own, names, None, IN_2030 - 2 * DAY, "expires in 2 days"),
            (
                &own,
                names,
                None,
                IN_2030 + 600 * DAY,
                "expired 600 days ago",
            ),
            (&own, names, None, 1_000_000_000, "becomes valid in"),
        ] {
            let told = told(std::slice::from_ref(chain), names, wanted, now);
            assert!(told.contains(text) && !told.contains('\n'), "{told}");
        }
    }
}
