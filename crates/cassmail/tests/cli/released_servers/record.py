"""Records the answers of a released server to the commands of commands.txt; see README.md.

There, MAIL sends and fetches mail. MESSAGE and ENTRY are the last IDs of a message and of a queue
entry that a list has printed.
"""

import contextlib, http.client, http.server, os, pathlib, poplib, smtplib, socket, socketserver
import subprocess, sys, tempfile, threading, time

PASSWORD = "three blue trams"
TABLE = f"cy@a.example,{PASSWORD}\ndi@a.example,{PASSWORD}\n"
PORTS = {"mx": 42525, "pop3": 42110, "submissions": 42465}
exchanges = []


class Proxy(http.server.BaseHTTPRequestHandler):
    def forward(self):
        server = http.client.HTTPConnection("cassmail")
        server.sock = socket.socket(socket.AF_UNIX)
        server.sock.connect("data/admin.sock")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.suppress(BrokenPipeError):  # A refusal can come before the body is sent.
            server.request(self.command, self.path, body, dict(self.headers))
        answer = server.getresponse()
        body = answer.read()
        exchanges.append(f"> {self.command} {self.path} {answer.status} {body.decode()}".strip())
        self.wfile.write(b"HTTP/1.0 %d \r\n\r\n%s" % (answer.status, body))

    do_GET = do_PUT = do_POST = do_DELETE = forward


class NoSuchName(socketserver.DatagramRequestHandler):
    def handle(self):
        query = self.rfile.read()
        self.wfile.write(query[:2] + b"\x81\x83" + query[4:])


class BusySmarthost(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 far.example\r\n")
        for line in self.rfile:
            self.wfile.write(b"450 4.2.0 Later\r\n" if line.startswith(b"RCPT") else b"250 OK\r\n")


def serve(server):
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address


def configure(can_send):
    subprocess.run(
        "openssl req -x509 -newkey rsa:2048 -nodes -days 36500 -subj /CN=mx.a.example "
        "-addext subjectAltName=DNS:mx.a.example -keyout key.pem -out certificate.pem".split(),
        check=True, capture_output=True)
    text = 'hostname = "mx.a.example"\ndata_dir = "data"\npop3.clear_text_login = true\n'
    text += 'tls = { certificate = "certificate.pem", key = "key.pem" }\n'
    text += 'login = { memory = "1 MiB", iterations = 1 }\n'
    if can_send:
        _, dns = serve(socketserver.UDPServer(("127.0.0.1", 0), NoSuchName))
        _, far = serve(socketserver.TCPServer(("127.0.0.1", 0), BusySmarthost))
        text += f'dns.name_servers = ["127.0.0.1:{dns}"]\noutbound.mode = "on"\n'
        text += f'outbound.smarthost = {{ host = "127.0.0.1:{far}", tls = "off" }}\n'
    for role, port in PORTS.items():
        text += f'[[listener]]\nname = "{role}"\nrole = "{role}"\n'
        text += f'addresses = ["127.0.0.1:{port}"]\n'
    pathlib.Path("cassmail.toml").write_text(text)


def exchange_mail():
    """Returns a POP3 session that is still open."""
    text = "From: {}\r\nSubject: Hello\r\nMessage-ID: <1@far.example>\r\n\r\nHello.\r\n".format
    with smtplib.SMTP("127.0.0.1", PORTS["mx"], "far.example") as smtp:
        smtp.sendmail("", ["team@a.example", "joe@far.example"], text("joe@far.example"))
    with smtplib.SMTP_SSL("127.0.0.1", PORTS["submissions"], "pc.example") as smtp:
        smtp.login("ann@a.example", PASSWORD)
        smtp.sendmail("ann@a.example", ["ann@a.example", "joe@far.example"], text("ann@a.example"))
    for user in "nobody@a.example", "ann@a.example":
        pop3 = poplib.POP3("127.0.0.1", PORTS["pop3"])
        pop3.user(user)
        with contextlib.suppress(poplib.error_proto):
            pop3.pass_(PASSWORD)
    pop3.retr(1)
    time.sleep(15)  # The trace and the counts of the queue are written in the background.
    return pop3


def record(present, commands):
    ids, sessions = {}, []
    for command in commands:
        if command == "MAIL":
            sessions.append(exchange_mail())
            continue
        words = [ids.get(word, word) for word in command.split()]
        exchanges.clear()
        done = subprocess.run([present, "--data", ".", *words], env={}, capture_output=True,
                              text=True, input=TABLE if "import" in words else PASSWORD)
        if done.returncode:
            print(f"left out: {command}: {done.stderr.strip()}", file=sys.stderr)
            continue
        if name := {"mailbox list ann@a.example": "MESSAGE", "queue list": "ENTRY"}.get(command):
            ids[name] = done.stdout.split()[0]
        print("$ " + " ".join(words), *exchanges, sep="\n")
        for mark, text in (1, done.stdout), (2, done.stderr):
            for line in text.splitlines():
                print(mark, line)


def main():
    released, present = map(os.path.abspath, sys.argv[1:])
    commands = pathlib.Path(__file__).with_name("commands.txt").read_text().splitlines()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        configure(b"outbound" in subprocess.check_output([released, "--help"]))
        serve(socketserver.UnixStreamServer("admin.sock", Proxy))
        start = [released, "--config", "cassmail.toml", "serve", "--log", "error"]
        with subprocess.Popen(start, env={}, stdout=sys.stderr) as server:
            try:
                while not os.path.exists("data/admin.sock"):
                    assert server.poll() is None, "the server has ended"
                    time.sleep(1)
                record(present, commands)
            finally:
                server.terminate()


main()
