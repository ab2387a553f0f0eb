"""Runs a command in a terminal, types each answer when it is asked for, and prints what the terminal
shows: terminal.py COMMAND ANSWER ..."""

import os
import pty
import sys
import termios
import time

command, answers = sys.argv[1], sys.argv[2:]
child, terminal = pty.fork()
if child == 0:
    os.execvp("sh", ["sh", "-c", command])

shown = b""


def read():
    """Whether the command still runs."""
    global shown
    try:
        piece = os.read(terminal, 65536)
    except OSError:
        return False
    shown += piece
    return bool(piece)


def is_hidden():
    return not termios.tcgetattr(terminal)[3] & termios.ECHO


for answer in answers:
    seen = len(shown)
    while not shown[seen:].endswith((b": ", b": \r\n")):
        if not read():
            break
    # The terminal is told to hide a password after the question.
    while b"password" in shown[seen:].lower() and not is_hidden():
        time.sleep(0.01)
    os.write(terminal, answer.encode() + b"\n")
while read():
    pass
_, status = os.waitpid(child, 0)
sys.stdout.buffer.write(shown)
sys.exit(os.waitstatus_to_exitcode(status))
