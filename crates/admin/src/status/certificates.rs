//! Finds the certificates of this process that need an administrator.

use super::attention::named_item;
use crate::api::nodes::CertificateInfo;
use crate::api::status::{AttentionItem, AttentionKind as Kind, Urgency};
use crate::control::ServerControl;

/// Certificates that expire in fewer days than this should have been renewed.
const EXPIRY_WARNING_DAYS: u64 = 14;

/// The items about failed orders, expiry and self-signed certificates.
pub(super) fn items(server: &dyn ServerControl, now: u64) -> Vec<AttentionItem> {
    let certificates = server.certificates();
    let item_of = |kind, words, is_meant: &dyn Fn(&CertificateInfo) -> bool| {
        let names: Vec<_> = certificates
            .iter()
            .filter(|certificate| is_meant(certificate))
            .map(|certificate| certificate.names.first().map_or("", String::as_str))
            .collect();
        named_item(kind, words, &names, names.len() as u64)
    };

    let words = [
        "name gets no new certificate",
        "names get no new certificate",
    ];
    let failed_orders = item_of(Kind::FailedOrders, words, &|certificate| {
        certificate
            .order
            .as_ref()
            .is_some_and(|order| order.is_failing)
    });

    let words = [
        "certificate has expired or expires within 14 days",
        "certificates have expired or expire within 14 days",
    ];
    let expiring = item_of(Kind::ExpiringCertificates, words, &|certificate| {
        expires_unattended(certificate) && !is_refused_by_clients(certificate, now)
    });

    let words = [
        "certificate has expired, so mail programs refuse it",
        "certificates have expired, so mail programs refuse them",
    ];
    let expired = item_of(Kind::ExpiringCertificates, words, &|certificate| {
        is_refused_by_clients(certificate, now)
    })
    .map(|item| AttentionItem {
        urgency: Urgency::Now,
        ..item
    });

    let words = ["certificate is self-signed", "certificates are self-signed"];
    let names = server.self_signed();
    let self_signed = named_item(
        Kind::SelfSignedCertificates,
        words,
        &names,
        names.len() as u64,
    );

    [failed_orders, expiring, expired, self_signed]
        .into_iter()
        .flatten()
        .collect()
}

/// Whether a certificate that this server shows to its clients has expired. One that is no longer
/// ordered belongs to a name that has moved away.
fn is_refused_by_clients(certificate: &CertificateInfo, now: u64) -> bool {
    let is_needed = certificate
        .order
        .as_ref()
        .is_none_or(|order| order.is_failing);
    is_needed
        && certificate.setting.is_none()
        && certificate.not_after.is_some_and(|end| end <= now)
}

/// Whether a certificate expires soon, and is neither renewed in time nor among the failed orders.
fn expires_unattended(certificate: &CertificateInfo) -> bool {
    let is_soon = |days| days < EXPIRY_WARNING_DAYS;
    match &certificate.order {
        // Many CRLs are valid for only a few days. An overdue CRL has its own alert.
        None if certificate.is_revocation_list() => false,
        None => certificate.days_left.is_none_or(is_soon),
        Some(order) => {
            order.next_at.is_none()
                && !order.is_failing
                && certificate.days_left.is_some_and(is_soon)
        }
    }
}
