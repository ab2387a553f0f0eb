"""A smarthost that refuses every session while /run/refuse exists, and else accepts all mail."""

import os
import socket


def serve(peer: socket.socket) -> None:
    if os.path.exists("/run/refuse"):
        peer.sendall(b"554 5.7.1 Unpaid\r\n")
        return

    peer.sendall(b"220 far.example\r\n")
    is_data = False
    for line in peer.makefile("rb"):
        if not is_data or line == b".\r\n":
            is_data = line == b"DATA\r\n"
            peer.sendall(b"354 Go on\r\n" if is_data else b"250 OK\r\n")


listener = socket.create_server(("127.0.0.1", 2525))
for _ in range(1000):
    with listener.accept()[0] as connection:
        serve(connection)
