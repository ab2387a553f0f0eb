"""Write all encrypted messages of a store to standard output, decrypted.

    read_mail.py KEY_FILE embedded DATA_FOLDER
    read_mail.py KEY_FILE cassandra KEYSPACE CQL_COMMAND...

CQL_COMMAND gets a statement as its last argument, and prints column names and rows with tabs.
This reader follows docs/engineering/encryption.md, and shares no code with cassmail.
"""

import hmac
import io
import struct
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import lz4.block
import xxhash
import zstandard
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

ENCRYPTED = 0x80
NONE, LZ4, ZSTD = 0, 1, 2
HEAD, CHUNK = 1, 2


class Piece(NamedTuple):
    codec: int
    plain_length: int
    data: bytes


class Message(NamedTuple):
    id: bytes
    hash: bytes
    pieces: list[Piece]


def require(condition: bool, problem: str) -> None:
    """End the program unless the condition holds."""
    if not condition:
        sys.exit(problem)


def read_keys(key_file: Path) -> dict[bytes, bytes]:
    """Return the keys by their IDs."""
    lines = [line.partition("#")[0].strip() for line in key_file.read_text().splitlines()]
    keys = [bytes.fromhex(line) for line in lines if line]
    return {hmac.digest(key, b"cassmail key ID", "sha256")[:4]: key for key in keys}


def decrypt_piece(key: bytes, message_id: bytes, number: int, piece: Piece) -> bytes:
    """Decrypt a piece, and decompress it."""
    salt, ciphertext = piece.data[4:28], piece.data[28:]
    piece_key = HKDF(SHA256(), length=32, salt=salt, info=b"cassmail piece").derive(key)
    associated_data = message_id + struct.pack(">QBI", number, piece.codec, piece.plain_length)
    text = AESGCM(piece_key).decrypt(bytes(12), ciphertext, associated_data)

    codec = piece.codec & ~ENCRYPTED
    require(codec in (NONE, LZ4, ZSTD), f"unknown codec {codec}")
    if codec == LZ4:
        text = lz4.block.decompress(text, uncompressed_size=piece.plain_length)
    elif codec == ZSTD:
        text = zstandard.decompress(text, max_output_size=piece.plain_length)

    require(len(text) == piece.plain_length, "wrong length of a piece")
    return text


def decrypt_message(keys: dict[bytes, bytes], message: Message) -> bytes:
    """Decrypt a message. Unlike cassmail, accept only the hash under the key of its pieces."""
    key_id = message.pieces[0].data[:4]
    require(key_id in keys, f"key {key_id.hex()} is missing")
    require(all(piece.data[:4] == key_id for piece in message.pieces), "pieces differ in their key")

    key, pieces = keys[key_id], enumerate(message.pieces)
    text = b"".join(decrypt_piece(key, message.id, number, piece) for number, piece in pieces)

    hash_key = hmac.digest(key, b"cassmail body hash", "sha256")
    keyed_hash = hmac.digest(hash_key, message.id + xxhash.xxh3_128_digest(text), "sha256")[:16]
    require(keyed_hash == message.hash, f"wrong hash of message {message.id.hex()}")
    return text


def read_leb128(stream: io.BytesIO) -> int:
    """Read a number with seven bits in each byte, the lowest first."""
    byte = stream.read(1)[0]
    return byte if byte < 0x80 else (byte & 0x7F) | (read_leb128(stream) << 7)


def read_piece(payload: io.BytesIO) -> Piece:
    """Read the piece that ends the payload of a record."""
    codec, plain_length = struct.unpack(">BI", payload.read(5))
    return Piece(codec, plain_length, payload.read())


def read_records(folder: Path) -> Iterator[tuple[int, bytes, io.BytesIO]]:
    """Yield the kind, message ID and payload of each record."""
    for path in sorted(folder.iterdir()):
        stream = io.BytesIO(path.read_bytes()[64:])
        while any(header := stream.read(44)):
            magic, kind, length, message_id = struct.unpack(">4sB3xI16s16x", header)
            require(magic == b"CmR1" and kind in (HEAD, CHUNK), f"unknown record in {path}")
            yield kind, message_id, io.BytesIO(stream.read(length))


def read_embedded(data_folder: Path) -> Iterator[Message]:
    """Yield a message for each head, also for removed mail that is still in the files."""
    heads, chunks = {}, {}
    for kind, message_id, payload in read_records(data_folder / "bodies"):
        if kind == HEAD:
            heads[message_id] = payload
        else:
            attempt, number = struct.unpack(">QQ", payload.read(16))
            chunks[message_id, attempt, number] = read_piece(payload)

    for message_id, payload in heads.items():
        fields = io.BytesIO(payload.read(int.from_bytes(payload.read(4), "big")))
        attempt, _time, _size, chunk_count = (read_leb128(fields) for _ in range(4))
        pieces = [chunks[message_id, attempt, number] for number in range(chunk_count)]
        yield Message(message_id, fields.read(16), pieces or [read_piece(payload)])


def read_frames(frames: bytes) -> Iterator[Piece]:
    """Yield the piece of each frame, and verify the checksums of the encrypted ones."""
    stream = io.BytesIO(frames)
    while header := stream.read(17):
        codec, plain_length, checksum, length = struct.unpack(">BIQI", header)
        data = stream.read(length)
        if codec & ENCRYPTED:
            seed = codec << 32 | plain_length
            require(xxhash.xxh3_64_intdigest(data, seed) == checksum, "wrong checksum of a frame")
        yield Piece(codec, plain_length, data)


def select(command: list[str], statement: str) -> list[list[str]]:
    """Return the rows of a statement, with blobs as bare hexadecimal digits."""
    lines = subprocess.check_output([*command, statement], text=True).splitlines()
    return [[cell.removeprefix("0x") for cell in line.split("\t")] for line in lines[1:]]


def read_cassandra(keyspace: str, command: list[str]) -> Iterator[Message]:
    """Yield a message for each row of mbox."""
    body_rows = select(command, f"SELECT uid, bucket, id, hash, d FROM {keyspace}.mbox_body")
    bodies = {tuple(row[:3]): row[3:] for row in body_rows}

    blob_rows = select(command, f"SELECT id, n, hash, d FROM {keyspace}.blob")
    blobs: dict[str, list[str]] = {}
    for blob_id, _, stored_hash, frames in sorted(blob_rows, key=lambda row: int(row[1])):
        blobs.setdefault(blob_id, [stored_hash]).append("" if frames == "null" else frames)

    for *row_key, blob_id in select(command, f"SELECT uid, bucket, id, blob FROM {keyspace}.mbox"):
        stored_hash, *parts = bodies[tuple(row_key)] if blob_id == "null" else blobs[blob_id]
        message_uuid = uuid.UUID(row_key[2])
        message_id = message_uuid.time.to_bytes(8, "big") + message_uuid.bytes[8:]
        pieces = list(read_frames(bytes.fromhex("".join(parts))))
        yield Message(message_id, bytes.fromhex(stored_hash), pieces)


def main() -> None:
    """Decrypt the store that the command line names."""
    match sys.argv[1:]:
        case [key_file, "embedded", data_folder]:
            messages = read_embedded(Path(data_folder))
        case [key_file, "cassandra", keyspace, *command] if command:
            messages = read_cassandra(keyspace, command)
        case _:
            sys.exit(__doc__)

    keys = read_keys(Path(key_file))
    for message in messages:
        if any(piece.codec & ENCRYPTED for piece in message.pieces):
            sys.stdout.buffer.write(decrypt_message(keys, message))


if __name__ == "__main__":
    main()
