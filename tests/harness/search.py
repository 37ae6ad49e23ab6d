# SPDX-License-Identifier: Apache-2.0
"""Searches process memory or a directory for byte strings, and derives a node's keys from its disk and master key.

Needles are a dict {name: bytes}. A search returns {name: [locations]} for those that it found.
"""

import hmac
import mmap
import os
import pathlib
import re
import struct

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

PIECE = 16 << 20
PAGE = mmap.PAGESIZE


def _scan(found, needles, data, locate):
    for name, needle in needles.items():
        at = data.find(needle)
        if at >= 0:
            found.setdefault(name, []).append(locate(at))


def in_directory(directory, needles):
    found = {}
    for path in pathlib.Path(directory).rglob("*"):
        try:
            if path.is_file():
                _scan(found, needles, path.read_bytes(), lambda _, path=path: str(path))
        except FileNotFoundError:
            pass  # the node may be running
    return found


def _touched(pagemap, start, end):
    """Yields the ranges of pages that are resident or swapped."""
    flags = os.pread(pagemap.fileno(), (end - start) // PAGE * 8, start // PAGE * 8)[7::8]
    for run in re.finditer(rb"[\x40-\xff]+", flags):
        yield start + run.start() * PAGE, start + run.end() * PAGE


def in_memory(pid, needles):
    """Searches all writable memory: heap, stacks, and freed and locked memory. Skips the test without the privilege
    to trace a non-dumpable process."""
    try:
        memory = open(f"/proc/{pid}/mem", "rb", buffering=0)
    except PermissionError:
        pytest.skip("reading the memory of a node needs CAP_SYS_PTRACE")
    found = {}
    overlap = max(map(len, needles.values()))
    with memory, open(f"/proc/{pid}/pagemap", "rb", buffering=0) as pagemap:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            span, mode, _, _, _, *name = line.split()
            start, end = (int(number, 16) for number in span.split("-"))
            if not mode.startswith("rw") or end - start > 64 << 30:  # a sanitizer's shadow memory
                continue
            for first, last in _touched(pagemap, start, end):
                for at in range(first, last, PIECE):
                    try:
                        data = os.pread(memory.fileno(), min(PIECE + overlap, last - at), at)
                    except OSError:
                        break  # unmapped meanwhile
                    _scan(found, needles, data, lambda i: f"{at + i:x} in {span} {' '.join(name)}")
    return found


# ---- The keys of a node ----


def hkdf(key, label, salt=b""):
    return hmac.digest(hmac.digest(salt, key, "sha256"), label.encode() + b"\1", "sha256")


def master_key(node):
    return bytes.fromhex(node.master_key_path.read_text().split()[0])


def data_keys(node, master=None):
    """Returns {id: key} from the keyring. Raises InvalidTag if the master key does not decrypt it."""
    file = (node.data_dir / "keyring").read_bytes()
    key = hkdf(master or master_key(node), "strongroom keyring", file[48:80])
    plain = AESGCM(key).decrypt(struct.pack(">IQ", 7, 0), file[80:], file[:80])
    return dict(struct.iter_unpack(">I9x32s", plain[8:]))


def node_keys(node):
    """Returns needles for the master key, the data keys, and the keys derived for names, log files, and state
    epochs."""
    master = master_key(node)
    by_id = data_keys(node)
    keys = {"master": master, "master as text": master.hex().encode()}
    for number, data_key in by_id.items():
        keys[f"data {number}"] = data_key
        keys[f"names {number}"] = hkdf(data_key, "strongroom names")
    for path in (node.data_dir / "log").iterdir():
        with open(path, "rb") as file:
            head = file.read(80)
        if data_key := by_id.get(int.from_bytes(head[20:24], "big")):
            keys[f"log {path.name}"] = hkdf(data_key, "strongroom log", head[48:])
    # An LMDB node with a 4-byte key and a 36-byte value: epoch, salt, data key ID.
    state = (node.data_dir / "state" / "data.mdb").read_bytes()
    for row in re.findall(rb"\x24\0\0\0\0\0\x04\0(.{40})", state, re.DOTALL):
        epoch, salt, number = struct.unpack(">I32sI", row)
        if number in by_id:
            keys[f"records {number}.{epoch}"] = hkdf(by_id[number], f"strongroom record {epoch}", salt)
    return keys


def files(directory):
    for parent, _, names in os.walk(directory):
        for name in names:
            yield os.path.join(parent, name)


def found_in(directory, needle):
    found = []
    for path in files(directory):
        with open(path, "rb") as file:
            if needle in file.read():
                found.append(path)
    return found
