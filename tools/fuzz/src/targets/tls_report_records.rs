//! Records with which any domain can ask for reports about TLS: what is read is written and read
//! again as the same.

use cassmail_outbound::TlsReportRecord;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "tls-report-records",
    about: "DNS records of domains that want reports about TLS",
    run,
    seeds,
    words: &[
        b"v=TLSRPTv1;",
        b"rua=",
        b"mailto:",
        b"https://",
        b"far.example",
        b"%40",
        b"%C3%BC",
        b":443",
        b",",
        b"?",
        b"xn--",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "v=TLSRPTv1; rua=mailto:reports@far.example",
        "v=TLSRPTv1; rua=mailto:j%C3%B6rg@b\u{fc}cher.example",
        "v=TLSRPTv1; rua=ftp://far.example/, https://far.example",
        "v=TLSRPTv1;x=y;rua=https://far.example:443/v1?a=b#c,mailto:%22a%20b%22@far.example?x",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    if let Ok(record) = text.parse::<TlsReportRecord>() {
        assert_eq!(record.to_string().parse(), Ok(record));
    }
}
