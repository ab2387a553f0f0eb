//! The other texts that incoming mail depends on: answers of rspamd, entries, and the headers that
//! are edited or answered. None of them can add a field or a line to what this server writes.

use bytes::Bytes;
use cassmail_headers::{Field, Fields, HeaderEditor, SPAM_TAG};
use cassmail_mail::{Address, MessageId, UnixTime};
use cassmail_service::{FilterAnswer, VacationReply};
use cassmail_store::sets::{InboundRules, SenderPattern};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "inbound",
    about: "answers of rspamd, allow and block entries, marks and vacation replies",
    run,
    seeds,
    words: &[
        b"\r\n",
        b"\\r\\n",
        b"Subject:",
        b"Drop:",
        b"\"X-Spam\":",
        b"*@",
        b"/0",
        b"::",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        r#"{"action":"reject","milter":{"add_headers":{"X-Spam":[{"value":"a\n b"}]}}}"#,
        r#"{"text":"Away","set_at":1,"until":2}"#,
        "Offers@shop.example",
        "192.0.2.7/24",
        "To: a@b.example\r\nDrop: a\r\nSubject: a\r\n b\r\nMessage-ID: <a@b>\r\n\r\nbody\r\n",
    ];
    texts.map(Vec::from).to_vec()
}

fn run(data: &[u8]) {
    if let Some(answer) = FilterAnswer::parse(data) {
        let is_own =
            |line: &str| line.starts_with('\t') || line.to_ascii_lowercase().starts_with("x-spam");
        assert!(
            answer
                .fields
                .lines()
                .all(|line| is_own(line) && is_printable(line))
        );
    }
    if let Ok(pattern) = String::from_utf8_lossy(data).parse::<SenderPattern>() {
        assert_eq!(pattern.to_string().parse(), Ok(pattern));
    }
    InboundRules::of(
        &["marked", "vacation"]
            .map(|key| (key.to_owned(), data.to_vec()))
            .into(),
    );
    assert_eq!(edit(data, 1), edit(data, usize::MAX));

    let to: Address = "a@far.example".parse().expect("an address");
    let reply = VacationReply {
        original: &Fields::of(data),
        to: &to,
    };
    if reply.is_wanted() {
        let from = reply
            .addressees()
            .find(Address::is_ascii)
            .unwrap_or(to.clone());
        let text = reply.compose(
            &from,
            "Away",
            (MessageId::from_key([0; 16]), "mx"),
            UnixTime::default(),
        );
        assert!(text.lines().all(is_printable) && text.lines().count() <= 15);
    }
}

fn is_printable(line: &str) -> bool {
    line.len() <= 998 && line.bytes().all(|byte| matches!(byte, b' '..=b'~' | b'\t'))
}

fn edit(message: &[u8], size: usize) -> Vec<u8> {
    let mut editor = HeaderEditor::new(Some(SPAM_TAG));
    let pieces = message.chunks(size).map(Bytes::copy_from_slice).map(Some);
    let removes = |field: Field<'_>| field.is("Drop");
    pieces
        .chain([None])
        .flat_map(|piece| editor.edit(piece, &removes))
        .collect()
}
