//! Groups the remote recipients of a message into queue entries.

use std::collections::{HashMap, HashSet};

use cassmail_mail::{AccountId, Address, Domain, QueueHint, QueuePart, TlsNeed};

/// Makes one queue entry for each domain, or several if the domain has more recipients than one
/// transaction can have. Duplicate recipients are dropped.
pub fn queue_parts<'a>(
    recipients: impl Iterator<Item = &'a Address>,
    sender: Option<AccountId>,
    need: TlsNeed,
) -> Vec<QueuePart> {
    let mut parts: Vec<QueuePart> = Vec::new();
    let mut seen = HashSet::new();
    // The last entry of each domain, which may have room.
    let mut latest: HashMap<Domain, usize> = HashMap::new();
    for address in recipients {
        // Whether case matters in the local part is up to the other server (RFC 5321 2.4).
        let canonical = address.canonical();
        let domain = canonical.domain().clone();
        if !seen.insert(canonical) {
            continue;
        }
        let part = latest.get(&domain).and_then(|&at| parts.get_mut(at));
        match part.filter(|part| part.recipients.len() < QueuePart::MAX_RECIPIENTS) {
            Some(part) => part.recipients.push(address.clone()),
            None => {
                let hint = QueueHint::new(&domain, sender).for_tls(need);
                latest.insert(domain, parts.len());
                parts.push(QueuePart {
                    recipients: vec![address.clone()],
                    hint,
                });
            }
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(recipients: &[String]) -> Vec<QueuePart> {
        let recipients: Vec<Address> = recipients.iter().map(|to| to.parse().unwrap()).collect();
        let account = AccountId::from_key([1; 16]);
        queue_parts(recipients.iter(), Some(account), TlsNeed::Usual)
    }

    #[test]
    fn recipients_of_a_domain_share_an_entry_and_are_there_once() {
        let named = [
            "ann@far.example",
            "ben@b\u{fc}cher.example",
            "carl@FAR.example",
            "ann@far.example",
            "dora@xn--bcher-kva.example",
            "ben@xn--bcher-kva.example",
            "Ann@far.example",
        ];
        let parts = parts(&named.map(str::to_owned));
        let texts = |part: &QueuePart| -> Vec<String> {
            part.recipients.iter().map(ToString::to_string).collect()
        };
        assert_eq!(
            parts.iter().map(texts).collect::<Vec<_>>(),
            [
                vec!["ann@far.example", "carl@far.example", "Ann@far.example"],
                vec!["ben@b\u{fc}cher.example", "dora@xn--bcher-kva.example"],
            ]
        );
        assert_ne!(parts[0].hint.destination, parts[1].hint.destination);
        assert_eq!(parts[0].hint.sender, parts[1].hint.sender);
    }

    #[test]
    fn an_entry_has_as_many_recipients_as_a_transaction_may_have() {
        let mut named: Vec<String> = (0..250).map(|n| format!("m{n}@far.example")).collect();
        named.insert(50, "x@other.example".to_owned());
        let sizes: Vec<usize> = parts(&named).iter().map(|p| p.recipients.len()).collect();
        assert_eq!(sizes, [100, 1, 100, 50]);
    }
}
