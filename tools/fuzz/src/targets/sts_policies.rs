//! MTA-STS policies, which any domain can publish: what is read is written and read again as the
//! same, and a policy of a few octets never becomes a large one.

use cassmail_outbound::StsPolicy;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "sts-policies",
    about: "MTA-STS policies of other domains",
    run,
    seeds,
    words: &[
        b"version: STSv1\n",
        b"mode: enforce\n",
        b"mode: none\n",
        b"mx: *.",
        b"mx: mail.far.example\r\n",
        b"max_age: 31557600\n",
        b"max_age: 99999999999999999999\n",
        b":",
        b"xn--",
        b"\xc3\xbc",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "version: STSv1\r\nmode: enforce\r\nmx: mail.far.example\r\nmx: *.far.example\r\n\
         max_age: 604800\r\n",
        "version: STSv1\nmode: testing\nmx: b\u{fc}cher.example\nmax_age: 1\nother: x\n",
        "version: STSv1\nmode: none\nmax_age: 86400\n",
        "version: STSv1\nmode: enforce\nmax_age: 99999999999999999999\n",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

fn run(data: &[u8]) {
    /// Bytes for the fields that every policy has, and for the growth of names with other letters.
    const MAX_OVERHEAD: usize = 80;
    let text = String::from_utf8_lossy(data);
    let Ok(policy) = text.parse::<StsPolicy>() else {
        return;
    };
    let written = policy.to_string();
    assert!(written.len() <= MAX_OVERHEAD + 8 * text.len(), "{written}");
    assert_eq!(written.parse(), Ok(policy));
}
