"""Saves random tables of accounts in many forms, and reads them again with the module csv.

Arguments: a seed, and the number of tables. Prints a line for each table: its form, the file, and
each row that was read. File and cells are hexadecimal; commas separate the cells.
"""

import csv
import io
import random
import sys

ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "cp1252"]
PIECES = [*"abcXYZ019$!{}=+-/\\#@'.:|,;", '"', '""', " ", "\t", "\n", "gr\xfcn", "5\u20ac"]

dice = random.Random(int(sys.argv[1]))


def value(is_quoted):
    text = "".join(dice.choices(PIECES, k=dice.randrange(9)))
    # Only quotes keep the spaces at the ends of a value; Python keeps them always.
    return text if is_quoted else text.strip(" \t")


def table(is_quoted):
    has_headings = dice.random() < 0.6
    headings = ["E-Mail", "Password"]
    if has_headings:
        headings += dice.sample(["Name", "Quota", "Notes"], dice.randrange(4))
        dice.shuffle(headings)
    rows = [headings] if has_headings else []
    for number in range(dice.randrange(1, 8)):
        address = f"user{number}@example.org"
        row = [address if heading == "E-Mail" else value(is_quoted) for heading in headings]
        # A line that begins with # is a comment, which Python does not know.
        rows.append([row[0].lstrip("# \t"), *row[1:]])
    return rows


for _ in range(int(sys.argv[2])):
    separator, line_end = dice.choice(",;\t|"), dice.choice(["\r\n", "\n", "\r"])
    quoting, encoding = dice.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), dice.choice(ENCODINGS)
    lines = []
    for row in table(quoting == csv.QUOTE_ALL):
        line = io.StringIO(newline="")
        csv.writer(line, delimiter=separator, quoting=quoting).writerow(row)
        lines += [line.getvalue()[:-2]] + [""] * (dice.random() < 0.1)
    file = (line_end.join(lines) + dice.choice([line_end, ""])).encode(encoding)
    read = csv.reader(io.StringIO(file.decode(encoding), newline=""), delimiter=separator)
    rows = [",".join(cell.encode().hex() for cell in row) for row in read if row]
    print(f"{encoding}/{separator!r}/{line_end!r}/{quoting}", file.hex(), *rows)
