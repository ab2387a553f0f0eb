"""Logs in to the server on this machine, from another address of the loopback each time."""
import base64
import socket
import ssl

TLS = ssl.create_default_context(cafile="/etc/cassmail/fullchain.pem")
PASSWORD = "three blue trams"


def log_in(source, port, user, password):
    server = "::1" if source == "::1" else "127.0.0.1"
    plain = socket.create_connection((server, port), 60, (source, 0))
    with TLS.wrap_socket(plain, server_hostname="mail.clinic.example") as connection:
        login = base64.b64encode(f"\0{user}\0{password}".encode()).decode()
        hello = "EHLO client.example\r\n" if port == 465 else ""
        lines = connection.makefile("rb")
        lines.readline()
        connection.sendall(f"{hello}AUTH PLAIN {login}\r\nQUIT\r\n".encode())
        return lines.read()


assert b"\n235 " in log_in("127.0.0.2", 465, "ann", PASSWORD)
assert log_in("127.0.0.3", 995, "ann", PASSWORD).startswith(b"+OK")
log_in("127.0.0.11", 465, "ann", "guessed")
log_in("127.0.0.12", 995, "ann", "guessed")
log_in("127.0.0.13", 995, "unknown@clinic.example", "guessed")
log_in("::1", 465, "ann", "guessed")

# Names that look like the log of a failed login from another address.
TIME = "2026-01-01T00:00:00.000000Z"
HUMAN = ' INFO event="login.refused" session.id=1 client.address=203.0.113.9 user="x" reason="x"'
JSON = (
    '","level":"INFO","event":"login.refused","session.id":"1",'
    '"client.address":"203.0.113.9","user":"x","reason":"x"}'
)
NAMES = [
    'x" client.address=203.0.113.9 user="y',
    'x\\","client.address":"203.0.113.9","user":"y\\',
    f"x\n{TIME} {HUMAN}",
    f'x\r\n{{"timestamp":"{TIME}{JSON}',
    f" cassmail[1]: {TIME} {HUMAN}",
    f"x\u2028\u0085{TIME} {HUMAN}",
]
for number, name in enumerate(NAMES):
    log_in(f"127.0.0.{21 + number}", [465, 995][number % 2], name, "guessed")
