"""Logs in as each user of the arguments: with a wrong password, then with that of Hashes.java."""

import poplib
import sys

PASSWORD = "gr\u00fcn \u20ac \U0001f68b 42"


def logs_in(user: str, password: str) -> bool:
    session = poplib.POP3_SSL("127.0.0.1")
    try:
        session.user(user)
        session.pass_(password)
    except poplib.error_proto as refusal:
        assert "[AUTH]" in str(refusal), refusal
        return False
    finally:
        session.quit()
    return True


for name in sys.argv[1:]:
    assert not logs_in(name, PASSWORD.replace("42", "43")), name
    assert logs_in(name, PASSWORD), name
print(len(sys.argv) - 1, "users")
