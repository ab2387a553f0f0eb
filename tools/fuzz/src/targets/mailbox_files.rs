//! Mailboxes of other servers: whatever is in their files, messages keep their bytes, and each has
//! a unique ID of its own.

use std::collections::{BTreeSet, HashSet};
use std::io::Cursor;

use cassmail_formats::maildir::{self, IdSource};
use cassmail_formats::maildir_import::{KeywordNames, StoredName, read_subscriptions};
use cassmail_formats::{
    CourierList, CrLf, Lf, MessageNumbers, UidList, UidlFormat, end_of_header, mbox, receipt_time,
};
use cassmail_mail::{ReversePath, UnixTime};

use super::Target;
use crate::corpus::messages;

pub(super) const MAILDIR: Target = Target {
    name: "maildir-lists",
    about: "the lists of Dovecot and Courier for a Maildir, and formats of unique IDs",
    run: run_lists,
    seeds: list_seeds,
    words: &[
        b"3 V1275660208 N26\n",
        b"1 1275660208 26\n",
        b"/3 8 1275660000\n",
        b"V\t2\n\n",
        b"0 $Junk\n",
        b"&APw-",
        b"\\2e",
        b" :",
        b":2,S",
        b" P",
        b" O",
        b" G",
        b"4294967295",
        b"%08Xu",
        b"%{uid | hex(8)}",
    ],
};

pub(super) const MBOX: Target = Target {
    name: "mbox",
    about: "files with all messages of a mailbox",
    run: run_mbox,
    seeds: mbox_seeds,
    words: &[
        SEPARATOR,
        b"\n\n",
        b"\r\n",
        b"From ",
        b">From ",
        b"From - \n",
        b" remote from cassmail\nX-UIDL: a\n",
        b"X-Mozilla-Status: 0009\n",
        b"X-UIDL: ",
        b"X-UID: 7\n",
        b"X-IMAPbase: 1 2\n",
        b"Content-Length: ",
        b"Received: by x; Fri, 4 Jun 2010 16:03:28 +0200\n",
    ],
};

const SEPARATOR: &[u8] = b"\nFrom ann@x.example Fri Jun  4 14:03:28 2010\n";

fn list_seeds() -> Vec<Vec<u8>> {
    let lists: [&[u8]; 4] = [
        b"3 V1275660208 N26 G308\n7 W2048 :7.a\n9 POLD O2 :8.b:2,S\n12 P :9.c\n",
        b"1 1173189136 20221\n7 a.b.c\n",
        b"/3 8 1275660000\n7.a:2, 512 7:1275660000:0\n8.b 5 0:0:1\n",
        b"%08Xu%08Xv%v-%u%f%g",
    ];
    lists.map(<[u8]>::to_vec).into()
}

fn mbox_seeds() -> Vec<Vec<u8>> {
    let message = b"X-UIDL: a\nContent-Length: 3\n\nx\n\n";
    let file = [
        &SEPARATOR[1..],
        message,
        &SEPARATOR[1..],
        b"A: 1\n\n>From x\n",
    ]
    .concat();
    let mut seeds = vec![file];
    seeds.extend(
        messages()
            .iter()
            .map(|message| [&SEPARATOR[1..], message].concat()),
    );
    seeds
}

fn run_lists(data: &[u8]) {
    if let Ok(format) = String::from_utf8_lossy(data).parse::<UidlFormat>() {
        format.unique_id(MessageNumbers {
            uid: u32::MAX,
            uid_validity: 0,
            file_name: "a",
            guid: "b",
        });
    }
    let words = data.split(|byte| b" \n".contains(byte));
    let names: Vec<_> = words.map(|word| word.trim_ascii().to_vec()).collect();
    let dovecot = UidList::read(data).map(|list| IdSource::Dovecot(list, UidlFormat::default()));
    let courier = CourierList::read(data).map(IdSource::Courier);
    for source in [dovecot.ok(), courier.ok(), Some(IdSource::FileNames)] {
        let Some(source) = source else { continue };
        let listing = maildir::list(&names, &source);
        let ids: HashSet<_> = listing.messages.iter().map(|one| &one.unique_id).collect();
        assert_eq!(ids.len(), listing.messages.len(), "an ID is there twice");
        assert_eq!(ids.len() + listing.unseen.len(), names.len());
    }

    let _ = read_subscriptions(data, b'.');
    let keywords = KeywordNames::read(data).unwrap_or_default();
    for name in &names {
        let _ = keywords.flags_of(name, &mut BTreeSet::new());
        let stored = StoredName::of_levels(name.split(|&byte| byte == b'.'));
        assert_eq!(stored.name.as_str().parse(), Ok(stored.name.clone()));
    }
}

fn run_mbox(data: &[u8]) {
    let end = end_of_header(data).unwrap_or(data.len());
    assert!(end <= data.len());
    let _ = receipt_time(data);
    assert!(mbox::fields_to_send(data).len() <= data.len());
    keeps_bytes(data);
    comes_back(data);
    let Ok(mbox::MboxIndex { messages, .. }) = mbox::index(Cursor::new(data), None) else {
        return;
    };
    let mut last = 0;
    for message in &messages {
        assert!(last <= message.start && message.start <= message.end);
        last = message.end;
    }
    assert!(last <= data.len() as u64);
    let ids: HashSet<_> = messages.iter().map(|one| &one.unique_id).collect();
    assert_eq!(ids.len(), messages.len(), "an ID is there twice");
}

/// An export has the message once, and as it was.
fn comes_back(data: &[u8]) {
    let (mut message, mut file) = (Vec::new(), Vec::new());
    let mut line_ends = CrLf::default();
    line_ends.convert(data, &mut message);
    line_ends.finish(&mut message);
    let id = "a".parse().expect("a unique ID");
    let mut writer =
        mbox::MboxWriter::begin(&ReversePath::Null, UnixTime::default(), &id, &mut file);
    writer.write(&message, &mut file);
    writer.finish(&mut file);
    let found = mbox::index(Cursor::new(&file), None).expect("an export can be read");
    assert_eq!(found.messages.len(), 1, "a message was cut");
    let found = &found.messages[0];
    let [start, end] = [found.start, found.end].map(|at| usize::try_from(at).expect("a position"));
    let (mut unquoted, mut again) = (Vec::new(), Vec::new());
    mbox::Quoting::remove().convert(&file[start..end], &mut unquoted);
    CrLf::default().convert(&unquoted, &mut again);
    assert!(again == message, "a message was changed");
}

/// A file with other line ends has the same message.
fn keeps_bytes(data: &[u8]) {
    let (mut message, mut file, mut again) = (Vec::new(), Vec::new(), Vec::new());
    let mut to_message = CrLf::default();
    to_message.convert(data, &mut message);
    to_message.finish(&mut message);
    let mut to_file = Lf::default();
    to_file.convert(&message, &mut file);
    to_file.finish(&mut file);
    let mut to_message = CrLf::default();
    to_message.convert(&file, &mut again);
    to_message.finish(&mut again);
    assert!(again == message, "line ends were lost");
}
