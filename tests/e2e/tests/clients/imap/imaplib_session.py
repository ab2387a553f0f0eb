"""Works on an INBOX with the messages first, second and large:
imaplib_session.py SCHEME PORT USER PASSWORD CERTIFICATE"""

import imaplib
import ssl
import sys

scheme, port, user, password, certificate = sys.argv[1:]
context = ssl.create_default_context(cafile=certificate)


def ok(result):
    status, data = result
    assert status == "OK", result
    return data


if scheme == "imaps":
    imap = imaplib.IMAP4_SSL("127.0.0.1", int(port), ssl_context=context)
else:
    imap = imaplib.IMAP4("127.0.0.1", int(port))
    ok(imap.starttls(context))
ok(imap.login(user, password))
assert ok(imap.select()) == [b"3"]

assert ok(imap.search(None, "BODY", '"end of large"')) == [b"3"]
label, message = ok(imap.fetch("3", "(RFC822.SIZE RFC822)"))[0]
assert message.endswith(b"\r\nend of large\r\n")
assert b"RFC822.SIZE %d " % len(message) in label, label

ok(imap.store("1", "+FLAGS", r"(\Flagged $Forwarded)"))
ok(imap.store("2", "+FLAGS", r"\Deleted"))
assert ok(imap.expunge()) == [b"2"]

date = '"01-Feb-2020 12:00:00 +0100"'
ok(imap.append("INBOX", r"\Draft", date, "Subject: draft\n\nK\u00fchl\n".encode()))
imap.literal = "K\u00dcHL".encode()
assert ok(imap.uid("SEARCH", "CHARSET", "UTF-8", "ON", "1-Feb-2020", "BODY")) == [b"4"]

ok(imap.close())
assert imap.logout()[0] == "BYE"
