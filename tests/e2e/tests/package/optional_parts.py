"""The world around a server: a name server with a block list, and strangers who send mail."""

import os
import smtplib
import socket
import sys
from email.message import EmailMessage
from email.utils import formatdate, make_msgid

LIST = b"\x02bl\x07example\0"
KNOWN = (b"\x012\x010\x010\x03127" + LIST, b"\x04mail\x06clinic\x07example\0")
ADDRESS = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\2"
NO_ERROR, SERVER_FAILURE, NO_SUCH_NAME = 0, 2, 3


def answer(query: bytes) -> bytes:
    end = query.index(0, 12) + 1
    name = query[12:end].lower()
    code = NO_ERROR if name in KNOWN else NO_SUCH_NAME
    if name.endswith(LIST) and os.path.exists("/run/no-list"):
        code = SERVER_FAILURE
    count = int(code == NO_ERROR and query[end : end + 2] == b"\0\1")
    header = query[:2] + bytes([0x81, 0x80 | code, 0, 1, 0, count, 0, 0, 0, 0])
    return header + query[12 : end + 4] + ADDRESS * count


def send(kind: str) -> int:
    """Sends from a new address, about which no answer is cached; returns the code of the reply."""
    message = EmailMessage()
    message["From"], message["To"] = "kim@far.example", "ann@clinic.example"
    message["Subject"], message["Date"] = "Hello", formatdate()
    message["Message-ID"] = make_msgid(domain="far.example")
    message.set_content("Hello Ann, here is what you have asked for.")
    if kind != "text":
        content = f"a test {kind}".encode()
        message.add_attachment(content, "application", "octet-stream", filename="a.dat")
    source = (f"198.18.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 2}", 0)
    with smtplib.SMTP("198.18.0.1", 25, "mx.far.example", source_address=source) as server:
        try:
            server.send_message(message)
        except smtplib.SMTPDataError as refusal:
            return refusal.smtp_code
    return 250


if sys.argv[1] == "dns":
    port = socket.socket(type=socket.SOCK_DGRAM)
    port.bind(("127.0.0.1", 53))
    for question, client in iter(lambda: port.recvfrom(1500), None):
        port.sendto(answer(question), client)
else:
    print(send(sys.argv[1]))
