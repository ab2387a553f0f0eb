"""IMAPClient; mod.rs describes the arguments and the steps."""

import ssl
import sys
from pathlib import Path

from imapclient import SEEN, IMAPClient

port, tls, user, password = sys.argv[1:]
context = ssl.create_default_context(cafile="certificate.pem")
with IMAPClient("localhost", int(port), ssl=tls == "Implicit", ssl_context=context) as imap:
    if tls == "Upgrade":
        imap.starttls(context)
    imap.login(user, password)

    imap.create_folder("Bücher")
    print("folders:", *sorted(name for _, _, name in imap.list_folders()))

    imap.select_folder("INBOX")
    messages = imap.fetch(imap.search(), ["ENVELOPE", "BODYSTRUCTURE", "BODY.PEEK[]"])
    for items in messages.values():
        Path(f"fetched/{items[b'SEQ']:06}").write_bytes(items[b"BODY[]"])

    imap.append("INBOX", Path("invoice.eml").read_bytes(), [SEEN])
    [uid] = imap.search(["BODY", "GEBÜHREN"], charset="UTF-8")
    invoice = imap.fetch(uid, ["BODYSTRUCTURE", "BODY.PEEK[2]"])[uid]
    parts = invoice[b"BODYSTRUCTURE"][0]
    print(f"{parts[1][1].decode().lower()}: {invoice[b'BODY[2]'].decode()}")

    imap.move(uid, "Bücher")

    Path("idling").touch()
    imap.idle()
    while all(response[1] != b"EXISTS" for response in imap.idle_check()):
        pass
    imap.idle_done()
    newest = imap.search()[-1]
    print("new:", imap.fetch(newest, ["ENVELOPE"])[newest][b"ENVELOPE"].subject.decode())
