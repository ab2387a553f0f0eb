"""Sends mail and polls mailboxes, and prints a line for each answer that is not a success.

A line begins with "wrong" if the answer breaks a promise, and with "deferred" if it is temporary.
"""

import os
import poplib
import smtplib
import ssl
import sys
import time
from pathlib import Path

TLS = ssl.create_default_context(cafile="/etc/cassmail/fullchain.pem")
TLS.check_hostname = False
PASSWORD = "three blue trams"
# Has a file for each mailbox, with the subjects of its acknowledged mail.
LEDGER = Path("/run/ledger")


def report(verdict: str, user: str, detail: object) -> None:
    print(verdict, time.time(), user, detail, flush=True)


def deliver(port_offset: int, user: str, size: int) -> None:
    subject = os.urandom(8).hex()
    body = "".join(os.urandom(30).hex() + "\r\n" for _ in range(size // 62))
    with smtplib.SMTP("127.0.0.1", 25 + port_offset, "desk.example", timeout=120) as server:
        server.ehlo()
        reply = server.mail("")
        if reply[0] == 250:
            reply = server.rcpt(f"{user}@clinic.example")
        if reply[0] == 250:
            reply = server.data(f"Subject: {subject}\r\n\r\n{body}")

    if reply[0] == 250:
        with open(LEDGER / user, "a") as ledger:
            print(subject, file=ledger)
    else:
        report("wrong" if reply[0] >= 500 else "deferred", user, reply)


def poll(port_offset: int, user: str, removes: bool) -> None:
    ledger = LEDGER / user
    session = poplib.POP3_SSL("127.0.0.1", 995 + port_offset, context=TLS, timeout=120)
    try:
        session.user(user)
        session.pass_(PASSWORD)
        numbers = range(1, session.stat()[0] + 1)
        lines = [line.decode() for number in numbers for line in session.retr(number)[1]]
        for subject in ledger.read_text().split():
            if (count := lines.count(f"Subject: {subject}")) != 1:
                report("wrong", user, f"{subject} is listed {count} times")

        if removes:
            ledger.write_text("")
            for number in numbers:
                session.dele(number)
        session.quit()
    except poplib.error_proto as error:
        report("deferred" if "[SYS/TEMP]" in str(error) else "wrong", user, error)
    finally:
        session.close()


def visit(port_offset: str, first: str, end: str) -> None:
    """Sends a message to each of these mailboxes, and checks all of their mail."""
    for number in range(int(first), int(end)):
        (LEDGER / f"user{number}").touch()
        deliver(int(port_offset), f"user{number}", 100_000 if number % 4 == 0 else 200)
        poll(int(port_offset), f"user{number}", removes=False)


def load(port_offset: str, mailboxes: str) -> None:
    """Keeps the first mailboxes busy until /run/stop exists."""
    for turn in range(100_000):
        if os.path.exists("/run/stop"):
            break
        user = f"user{turn % int(mailboxes)}"
        deliver(int(port_offset), user, 100_000 if turn % 11 == 0 else 200)
        poll(int(port_offset), user, removes=turn % 7 == 0)
        time.sleep(0.5)
    print(f"stopped after {turn} mails and polls")


LEDGER.mkdir(exist_ok=True)
globals()[sys.argv[1]](*sys.argv[2:])
