"""Puts marked mail into the folders of an account, and lets the server cache its summaries.

Usage: file_mail.py USER PREFIX

The subject and the last line of a message are PREFIX, a hyphen and its kind.
"""

import base64
import imaplib
import os
import ssl
import sys

TLS = ssl.create_default_context(cafile="/etc/cassmail/fullchain.pem")
TLS.check_hostname = False


def check(answer: tuple[str, object]) -> None:
    assert answer[0] == "OK", answer


def main(user: str, prefix: str) -> None:
    session = imaplib.IMAP4_SSL("127.0.0.1", ssl_context=TLS, timeout=120)
    session.login(user, "three blue trams")
    work, doomed = f"Work/{prefix[:4]}", f"Doomed/{prefix[:4]}"
    check(session.create(work))
    check(session.create(doomed))

    def append(folder: str, kind: str, size: int = 1000) -> str:
        """Selects the folder, and returns the number of the new message."""
        marker = f"{prefix}-{kind}\n".encode()
        filler = base64.encodebytes(os.urandom(size))
        check(session.append(folder, "", "", b"Subject: " + marker + b"\n" + filler + marker))
        check(session.select(folder))
        check(session.fetch("*", "ENVELOPE"))
        return session.response("EXISTS")[1][-1].decode()

    append("Drafts", "draft")
    check(session.copy(append("Sent", "copied"), work))
    check(session.xatom("MOVE", append("INBOX", "moved"), work))
    check(session.xatom("MOVE", append("INBOX", "large", 600_000), work))

    check(session.store(append(work, "expunged"), "+FLAGS", "(\\Deleted)"))
    check(session.expunge())
    check(session.fetch("1:*", "ENVELOPE"))

    append(doomed, "deleted")
    check(session.unselect())
    check(session.delete(doomed))
    session.logout()


main(*sys.argv[1:])
