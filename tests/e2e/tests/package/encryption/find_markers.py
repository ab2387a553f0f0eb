"""Prints the kinds of mail whose marker is in some files, compressed or not.

Usage: find_markers.py PREFIX PATH...

A marker is PREFIX, a hyphen and the kind of the mail. Folders are searched recursively.
"""

import re
import struct
import sys
from collections.abc import Iterator
from pathlib import Path

import lz4.block
import zstandard

ZSTD_MAGIC = re.escape(b"\x28\xb5\x2f\xfd")
MAX_PIECE_SIZE = 128 * 1024
CRC_SIZE = 4


def sstable_content(data: bytes, info: bytes) -> bytes:
    """Decompresses a Data.db with its CompressionInfo.db."""
    (name_length,) = struct.unpack_from(">H", info)
    header = struct.Struct(f">2x{name_length}sIIIQI")
    compressor, options, _, _, _, count = header.unpack_from(info)
    assert options == 0 and compressor in (b"LZ4Compressor", b"NoopCompressor"), compressor

    starts = struct.unpack_from(f">{count}Q", info, header.size)
    chunks = [data[start : end - CRC_SIZE] for start, end in zip(starts, [*starts[1:], len(data)])]
    if compressor == b"LZ4Compressor":
        chunks = [lz4.block.decompress(chunk) for chunk in chunks]
    return b"".join(chunks)


def texts(file: Path) -> Iterator[bytes]:
    """The content of a file, and that of each zstd frame in it."""
    content = file.read_bytes()
    if file.name.endswith("-Data.db"):
        info = file.with_name(file.name.replace("Data", "CompressionInfo"))
        content = sstable_content(content, info.read_bytes())
    yield content

    for magic in re.finditer(ZSTD_MAGIC, content):
        frame = content[magic.start() : magic.start() + MAX_PIECE_SIZE]
        try:
            yield zstandard.ZstdDecompressor().decompressobj().decompress(frame)
        except zstandard.ZstdError:
            # Other data can have the magic number by chance.
            continue


def main(prefix: str, *paths: str) -> None:
    marker = re.compile(re.escape(prefix.encode()) + rb"-([a-z]+)\r\n")
    files = [file for path in paths for file in Path(path).rglob("*") if file.is_file()]

    kinds = {kind for file in files for text in texts(file) for kind in marker.findall(text)}
    print(b" ".join(sorted(kinds)).decode())


main(*sys.argv[1:])
