"""Python's imaplib; mod.rs describes the arguments and the steps."""

import imaplib
import re
import ssl
import sys
from pathlib import Path

# imaplib leaves the encoding of names to the application.
FOLDER = "B&APw-cher"


def ok(result: tuple[str, list]) -> list:
    status, data = result
    assert status == "OK", result
    return data


port, tls, user, password = sys.argv[1:]
context = ssl.create_default_context(cafile="certificate.pem")
if tls == "Implicit":
    imap = imaplib.IMAP4_SSL("localhost", int(port), ssl_context=context)
else:
    imap = imaplib.IMAP4("localhost", int(port))
    ok(imap.starttls(context))
ok(imap.login(user, password))

ok(imap.create(FOLDER))
names = sorted(line.decode().split()[-1].strip('"') for line in ok(imap.list()))
print("folders:", " ".join(names).replace(FOLDER, "Bücher"))

count = int(ok(imap.select())[0])
ok(imap.fetch("1:*", "(ENVELOPE BODYSTRUCTURE)"))
for number in range(1, count + 1):
    _, text = ok(imap.fetch(str(number), "(BODY.PEEK[])"))[0]
    Path(f"fetched/{number:06}").write_bytes(text)

ok(imap.append("INBOX", r"\Seen", None, Path("invoice.eml").read_bytes()))
imap.literal = "GEBÜHREN".encode()
uid = ok(imap.uid("SEARCH", "CHARSET", "UTF-8", "BODY"))[0].decode()
label, part = ok(imap.uid("FETCH", uid, "(BODYSTRUCTURE BODY.PEEK[2])"))[0]
subtypes = re.findall(r'\("text" "(\w+)"', label.decode().lower())
print(f"{subtypes[1]}: {part.decode()}")

ok(imap.uid("MOVE", uid, FOLDER))

Path("idling").touch()
with imap.idle() as responses:
    number = next(data[0] for kind, data in responses if kind == "EXISTS")
_, header = ok(imap.fetch(number.decode(), "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))[0]
print("new:", header.decode().removeprefix("Subject:").strip())
imap.logout()
