"""Plays the scripts of Dovecot's imaptest, whose format is in its docs/scripted_test.md:
imaptest_player.py FOLDER USER PASSWORD PORT...

The connections of a script take the ports in turn. Prints one line for each script, and ends with
1 if a line fails, or if one that is left out holds.
"""

import re
import socket
import ssl
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import batched, cycle, islice
from pathlib import Path

type Value = str | list[Value]
type Variables = dict[str, str]

NO_RECENT = "no message is \\Recent, as in RFC 9051"

# The lines that are left out, each with its reason. Lists of flags are compared without \Recent.
LEFT_OUT: dict[tuple[str, int], str] = {
    ("copy", 30): NO_RECENT,
    ("copy", 43): NO_RECENT,
    ("id", 4): "the command has 31 KiB, and one before the login may have 4",
    ("move", 47): "new mail is announced before removals, so the count is one higher",
    ("search-flags", 40): NO_RECENT,
    ("search-flags", 43): NO_RECENT,
    ("search-flags", 46): NO_RECENT,
    ("select", 9): NO_RECENT,
    ("select", 19): NO_RECENT,
    ("select", 24): NO_RECENT,
}

STATES = ["nonauth", "auth", "created", "appended", "selected"]
STATUSES = ["ok", "no", "bad", '""']

TOKEN = re.compile(
    r"""\s*(?: (?P<open>[(\[]) | (?P<close>[)\]]) | "(?P<quoted>(?:[^"\\]|\\.)*)"
    | ~?\{(?P<size>\d+)\}\r\n | (?P<atom>(?:[^\s()\[\]]|\[[^\]]*\])+) )""",
    re.VERBOSE,
)
VARIABLE = re.compile(r"\$(?:\$|\{(\w+)\}|([a-zA-Z_]\w*))")
SCRIPT_LITERAL = re.compile(r"(~?)\{\{\{\n(.*?)\n?\}\}\}", re.DOTALL)


@dataclass
class Expectation:
    line_number: int
    values: list[Value]
    is_forbidden: bool


@dataclass
class Group:
    """Commands that are sent at once, with the beginning of the completion of each."""

    line_number: int
    connection: int
    commands: list[str] = field(default_factory=list)
    completions: list[str] = field(default_factory=list)
    expectations: list[Expectation] = field(default_factory=list)


def parse_values(text: str) -> list[Value]:
    """Strings and atoms are alike. A code in brackets is a list, and ends its response."""
    lists: list[list[Value]] = [[]]
    position = 0
    while token := TOKEN.match(text, position):
        position = token.end()
        if token["open"]:
            lists.append([])
        elif token["close"] and len(lists) > 1:
            inner = lists.pop()
            lists[-1].append(inner)
            if token["close"] == "]":
                break
        elif token["size"]:
            position += int(token["size"])
            lists[-1].append(text[token.end() : position])
        elif token["atom"]:
            lists[-1].append(token["atom"])
        else:
            lists[-1].append(re.sub(r"\\(.)", r"\1", token["quoted"] or ""))
    return lists[0]


def logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """The lines with their numbers. A literal is part of its line, in the form of IMAP."""

    def literal(match: re.Match[str]) -> str:
        content = match[2] if match[1] else match[2].replace("\n", "\r\n")
        return f"{{{len(content)}}}\r\n{content}"

    lines = enumerate(text.split("\n"), start=1)
    for number, line in lines:
        while line.endswith("{{{") or line.count("{{{") > line.count("}}}"):
            line += "\n" + next(lines)[1]
        yield number, SCRIPT_LITERAL.sub(literal, line)


def parse_script(text: str) -> tuple[dict[str, str], list[Group]]:
    lines = logical_lines(text)
    settings: dict[str, str] = {}
    for _, line in lines:
        if not line:
            break
        name, _, value = line.partition(": ")
        settings[name] = value

    groups: list[Group] = []
    for number, line in lines:
        if not line.strip() or line.startswith("#"):
            continue
        if line[0] in "*!":
            expectation = Expectation(number, parse_values(line[1:]), is_forbidden=line[0] == "!")
            groups[-1].expectations.append(expectation)
            continue

        prefix = re.match(r"(?:(\d+) )?(?:tag\d+ )?", line)
        assert prefix
        line = line[prefix.end() :]
        first_word, _, rest = line.partition(" ")
        has_status = first_word.lower() in STATUSES
        is_waiting = bool(groups) and len(groups[-1].completions) < len(groups[-1].commands)
        if not is_waiting:
            groups.append(Group(number, int(prefix[1] or 1) - 1))

        group = groups[-1]
        if has_status:
            group.completions.append(line if is_waiting else first_word)
        if not (has_status and is_waiting):
            group.commands.append(rest if has_status else line)
    return settings, groups


def expand(text: str, variables: Variables) -> str:
    def value(match: re.Match[str]) -> str:
        name = match[1] or match[2]
        return variables.get(name, match[0]) if name else "$"

    return VARIABLE.sub(value, text)


def matches(expected: Value, found: Value, variables: Variables) -> bool:
    """Compares without regard to case, and gives their values to variables that have none."""
    if expected == "$":
        return True
    if isinstance(expected, list):
        return isinstance(found, list) and lists_match(expected, found, variables)
    if isinstance(found, list):
        return False

    variable = VARIABLE.fullmatch(expected)
    if name := variable and (variable[1] or variable[2]):
        return variables.setdefault(name, found).lower() == found.lower()
    return expand(expected, variables).lower() == found.lower()


def lists_match(expected: list[Value], found: list[Value], variables: Variables) -> bool:
    directives = [str(value).lower() for value in expected if str(value).startswith("$!")]
    expected = expected[len(directives) :]
    unordered = [directive for directive in directives if directive.startswith("$!unordered")]
    if not unordered:
        pairs = zip(expected, found)
        return len(expected) == len(found) and all(matches(*pair, variables) for pair in pairs)

    chain_length = int(unordered[0].partition("=")[2] or 1)
    extra = [list(chain) for chain in batched(found, chain_length)]
    for chain in batched(expected, chain_length):
        same = (other for other in extra if lists_match(list(chain), other, variables))
        if (other := next(same, None)) is None:
            return False
        extra.remove(other)

    is_banned = any(f"$!ban={chain[0]}".lower() in directives for chain in extra)
    return not is_banned and not (extra and "$!noextra" in directives)


def with_defaults(values: list[Value]) -> list[Value]:
    """Adds the directives that the lists of a response have unless they name their own."""

    def direct(value: Value, *directives: str) -> Value:
        has_own = isinstance(value, str) or (bool(value) and str(value[0]).startswith("$!"))
        return value if has_own else [*directives, *value]

    match [value.lower() if isinstance(value, str) else value for value in values]:
        case [_, "fetch", list(items)]:
            for place in range(1, len(items)):
                if str(items[place - 1]).lower() == "flags" and isinstance(items[place], list):
                    flags = [flag for flag in items[place] if flag != "\\recent"]
                    items[place] = direct(flags, "$!unordered", "$!noextra")
            return [*values[:2], direct(items, "$!unordered=2")]
        case ["list" | "lsub", attributes, *_]:
            return [values[0], direct(attributes, "$!unordered"), *values[2:]]
        case ["status", _, items]:
            return [*values[:2], direct(items, "$!unordered=2")]
    return values


def response_matches(expected: list[Value], found: list[Value], variables: Variables) -> bool:
    """Variables keep their new values only if the whole response matches."""
    if str(expected[0]).lower() in ["ok", "no", "bad", "bye", "list", "lsub"]:
        found = found[: len(expected)]
    trial = dict(variables)
    is_match = lists_match(with_defaults(expected), found, trial)
    if is_match:
        variables.update(trial)
    return is_match


def with_first_numbers(responses: list[list[Value]]) -> list[list[Value]]:
    """Each response about a message, with `$` and the number that it had before the command."""
    numbers = list(range(1, 1000))
    renumbered: list[list[Value]] = []
    for number, *rest in responses:
        if rest and str(rest[0]).lower() in ["fetch", "expunge"]:
            place = int(str(number)) - 1
            renumbered.append([f"${numbers[place]}", *rest])
            if str(rest[0]).lower() == "expunge":
                del numbers[place]
    return renumbered


class Connection:
    def __init__(self, port: int, context: ssl.SSLContext) -> None:
        plain = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.socket = context.wrap_socket(plain, server_hostname="localhost")
        self.input = self.socket.makefile("rb")
        self.read_response()

    def read_response(self) -> str:
        response = line = self.input.readline()
        while size := re.search(rb"\{(\d+)\}\r\n$", line):
            response += self.input.read(int(size[1]))
            response += (line := self.input.readline())
        if not response:
            raise EOFError("the server has closed the connection")
        return response.decode("latin-1")

    def run(self, *commands: str) -> tuple[list[str], list[str]]:
        """Returns the untagged responses and the completions."""
        lines = [f"t{number} {command}\r\n" for number, command in enumerate(commands)]
        self.socket.sendall("".join(lines).encode("latin-1"))

        untagged: list[str] = []
        completions: list[str] = []
        while len(completions) < len(commands):
            tag, _, response = self.read_response().partition(" ")
            (untagged if tag == "*" else completions).append(response)
        return untagged, completions

    def ok(self, command: str) -> list[str]:
        untagged, [completion] = self.run(command)
        assert completion.startswith("OK"), f"{command}: {completion}"
        return untagged


def uploads_of(mbox: Path) -> list[str]:
    """The date and the literal of each message, as APPEND takes them."""
    uploads: list[str] = []
    for message in re.split(r"^From ", mbox.read_bytes().decode("latin-1"), flags=re.MULTILINE)[1:]:
        separator, _, text = message.partition("\n")
        _, _, month, day, time, year, zone, *_ = [*separator.split(), "+0000"]
        text = text.replace("\n", "\r\n")
        uploads.append(f'"{day:>2}-{month}-{year} {time} {zone}" {{{len(text)}+}}\r\n{text}')
    return uploads


class Player:
    def __init__(self, script: Path, mailbox: str) -> None:
        self.name = script.name
        self.settings, self.groups = parse_script(script.read_bytes().decode("latin-1"))
        self.variables = {"mailbox": mailbox}

        own_mbox = script.with_suffix(".mbox")
        uploads = uploads_of(own_mbox if own_mbox.exists() else script.with_name("default.mbox"))
        count = self.settings.get("messages", "all")
        self.message_count = len(uploads) if count == "all" else int(count)
        self.uploads = cycle(uploads)

    def prepare(self, connections: list[Connection], login: str) -> None:
        state = STATES.index(self.settings.get("state", "selected"))
        mailbox = self.variables["mailbox"]
        if state >= STATES.index("auth"):
            for connection in connections:
                connection.ok(login)
        if state >= STATES.index("created"):
            connections[0].ok(f"CREATE {mailbox}")
        if state >= STATES.index("appended"):
            for _ in range(self.message_count):
                connections[0].ok(self.complete("append"))
        if state >= STATES.index("selected"):
            for connection in connections:
                connection.ok(f"SELECT {mailbox}")

    def complete(self, command: str) -> str:
        """Fills in the variables, and the next message of an APPEND."""
        if command.lower() == "append":
            command += " $mailbox"
        command = expand(command, self.variables)
        is_append = command.lower().startswith("append ")
        return f"{command} {next(self.uploads)}" if is_append else command

    def play(self, group: Group, connection: Connection) -> Iterator[str]:
        """Runs the commands, and returns what has failed."""
        untagged, completions = connection.run(*map(self.complete, group.commands))
        self.variables["tag"] = "t0"

        results: list[tuple[int, bool]] = []
        for expected, found in zip(group.completions, completions, strict=True):
            is_match = response_matches(parse_values(expected), parse_values(found), self.variables)
            results.append((group.line_number, is_match or expected == '""'))

        responses = [parse_values(response) for response in untagged]
        responses += with_first_numbers(responses)
        for expectation in group.expectations:
            values = expectation.values
            is_found = any(response_matches(values, one, self.variables) for one in responses)
            results.append((expectation.line_number, is_found != expectation.is_forbidden))

        for number, holds in results:
            if holds == ((self.name, number) in LEFT_OUT):
                yield f"line {number} {'holds' if holds else 'fails'}: {untagged + completions}"


def main() -> int:
    folder, user, password, *ports = sys.argv[1:]
    context = ssl.create_default_context()
    for port in ports:
        context.load_verify_locations(cadata=ssl.get_server_certificate(("127.0.0.1", int(port))))
    login = f'LOGIN {user} "{password}"'

    first = Connection(int(ports[0]), context)
    first.ok(login)
    capabilities = set(first.ok("CAPABILITY")[0].upper().split())

    has_failed = False
    for number, script in enumerate(sorted(Path(folder).iterdir())):
        if script.suffix:
            continue
        player = Player(script, f"imaptest{number}x")
        if missing := set(player.settings.get("capabilities", "").upper().split()) - capabilities:
            print(f"{script.name}: needs", *missing)
            continue

        count = int(player.settings.get("connections", 1))
        connections = [Connection(int(port), context) for port in islice(cycle(ports), count)]
        player.prepare(connections, login)
        failures: list[str] = []
        for group in player.groups:
            failures += player.play(group, connections[group.connection])

        print(f"{script.name}: {'failed' if failures else 'passed'}", *failures, sep="\n  ")
        has_failed |= bool(failures)
    return int(has_failed)


sys.exit(main())
