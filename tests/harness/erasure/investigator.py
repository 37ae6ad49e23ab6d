# SPDX-License-Identifier: Apache-2.0
"""Tries to recover records with every disk, every master key, the backup target, and the recovery key. Archives and
subject keys are decrypted according to the documented formats, without the product's code."""

import base64
import contextlib
import ctypes
import functools
import hashlib
import hmac
import itertools
import mmap
import struct
import subprocess
import tempfile

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness import search
from harness.cluster import BUILD

ENCRYPTED, COMPRESSED, HAS_AUTHOR = 1 << 30, 1 << 29, 1 << 28  # the flags of a value's size
HEAD_BYTES = 68


def sha256(data):
    return hashlib.sha256(data).digest()


def derive(key, purpose, info):
    return sha256(b"\0\0\0\1" + key + purpose + info)


def decrypt(key, domain, ciphertext, associated=b""):
    return AESGCM(key).decrypt(struct.pack(">IQ", domain, 0), ciphertext, associated)


def u32(data, at=0):
    return struct.unpack_from(">I", data, at)[0]


@functools.cache
def decapsulate(seed, ciphertext):
    """Returns the shared secret of ML-KEM-768, which needs the openssl command of version 3.5 or later."""
    with tempfile.NamedTemporaryFile() as key:
        subprocess.run(
            ["openssl", "genpkey", "-algorithm", "ML-KEM-768", "-pkeyopt", f"hexseed:{seed.hex()}"],
            stdout=key,
            check=True,
        )
        return subprocess.check_output(["openssl", "pkeyutl", "-decap", "-inkey", key.name], input=ciphertext)


def decrypt_subject_file(node, path):
    """Returns the content of a subject key file, or None if the node's data keys do not decrypt it."""
    file = path.read_bytes()
    data_key = search.data_keys(node).get(u32(file)) if len(file) > 52 else None
    with contextlib.suppress(InvalidTag):
        if data_key:
            return decrypt(
                search.hkdf(data_key, "subjects", file[4:36]), 16, file[36:], struct.pack(">Q", int(path.suffix[1:]))
            )
    return None


def may_be_unreadable(path):
    """Whether a killed node can leave this subject key file. Any other must decrypt, or a search would miss keys."""
    file = path.read_bytes()
    is_incomplete = len(file) % mmap.PAGESIZE == 0  # a kill interrupts a write between two pages
    is_overwritten = not any(file[:4])
    return is_incomplete or is_overwritten or "restore-test" in path.parts  # a restore test has keys of its own


class Investigator:
    page_keys = set()  # shared by all searches, so a page is found even if its head is gone.

    def __init__(self, recovery_key):
        root = base64.b64decode(recovery_key.read_text().split()[1])[:32]
        self.private = X25519PrivateKey.from_private_bytes(search.hkdf(root, "strongroom recovery x25519"))
        self.mlkem_seed = b"".join(search.hkdf(root, f"strongroom recovery ml-kem {half}") for half in "dz")
        self.texts = []  # everything read or decrypted
        self.encrypted = set()  # (name, value) of records encrypted with a subject key
        self.keys = set()  # epoch keys and subject keys
        self.pages = set()  # of a target, not yet decrypted
        self.entries = []  # Raft log entries

    def unwrap(self, entry, context):
        public = self.private.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
        shared = self.private.exchange(X25519PublicKey.from_public_bytes(entry[9:41]))
        label = b"strongroom recovery 1"
        if entry.startswith(b"H"):
            label = b"strongroom recovery 2"
            shared += decapsulate(self.mlkem_seed, entry[89 : 89 + 1088])
        key = hmac.digest(
            hmac.digest(entry[9:41] + public, shared, "sha256"), label + sha256(context) + b"\1", "sha256"
        )
        return decrypt(key, 10, entry[41:89], entry[:9])

    def take_part(self, part):
        """Takes the head or a page of a subject table."""
        self.texts.append(part)
        if len(part) == HEAD_BYTES:
            self.keys.add(part[4:36])
            return
        at = 8
        while at < len(part):
            key, size = struct.unpack_from(">16x32s24xH", part, at)
            self.keys.add(key)
            at += 74
            if size:  # it is hidden: skip the subject, the requester, the reason, nine numbers, and a flag
                at += size + 1 + part[at + size]
                at += 2 + struct.unpack_from(">H", part, at)[0] + 73

    def take_chunks(self, stream):
        self.texts.append(stream)
        while stream and (size := u32(stream)):
            chunk, stream, at = stream[4 : 4 + size], stream[4 + size :], 1
            if chunk[0] == 0xB1:
                self.entries.append(chunk)
            while chunk[:1] == b"V" and at < size:
                name_size, word = struct.unpack_from(">8xH28xI", chunk, at)
                name = at + 50 + (4 if word & COMPRESSED else 0) + (2 if word & HAS_AUTHOR else 0)
                value = name + name_size
                end = value + word % HAS_AUTHOR
                at = end + (struct.unpack_from(">H", chunk, name - 2)[0] if word & HAS_AUTHOR else 0)
                assert at <= size, "the format of a version has changed, so a search would miss values"
                if word & ENCRYPTED:
                    self.encrypted.add((chunk[name:value], chunk[value:end]))

    def read_archive(self, file):
        """Reads an archive that has a single piece and is encrypted for the cluster and one recovery key."""
        end = 116 + u32(file, 112)
        key = search.hkdf(self.unwrap(file[116 + 89 : end], file[:112]), "strongroom archive pieces", file[80:112])
        frame = decrypt(key, 9, file[end + 4 :], sha256(file[:end]) + bytes(8) + file[end : end + 4])
        out = ctypes.create_string_buffer(4 << 20)
        size = ctypes.CDLL("libzstd.so.1").ZSTD_decompress(
            out, ctypes.c_size_t(len(out)), frame, ctypes.c_size_t(len(frame))
        )
        assert size > 0
        self.take_chunks(out[:size])

    def read_object(self, name, file):
        name = name.removesuffix(".mirror")  # a mirror has the same content
        if name.endswith(".sra"):
            self.read_archive(file)
        elif name.endswith(".srk") and b"SRSIGNED" in file:
            ciphertext = file[: -4 - u32(file, len(file) - 4)]
            wrapped = file.index(sha256(ciphertext)) + 32 + 3
            key = self.unwrap(file[wrapped + 89 :], name[name.rindex("subjects/") :].encode())
            plain = decrypt(key, 17, ciphertext)
            end = 4 + u32(plain) + HEAD_BYTES
            self.take_part(plain[end - HEAD_BYTES : end])
            self.page_keys.update(plain[at : at + 32] for at in range(end, len(plain), 32))
        elif name.endswith(".srs"):
            self.pages.add(file)
        for page, key in itertools.product(set(self.pages), self.page_keys):
            with contextlib.suppress(InvalidTag):
                self.take_part(decrypt(key, 17, page))
                self.pages.discard(page)
        self.texts.append(file)

    def read_target(self, directory):
        for path in [*directory.rglob("*.sr?"), *directory.rglob("*.mirror")]:
            with contextlib.suppress(FileNotFoundError):  # the cluster may be running
                self.read_object(str(path), path.read_bytes())
        return self

    def read_node(self, node):
        """Reads a stopped node. The subject key files come first, because opening the state cleans them up."""
        for path in node.data_dir.rglob("subjects.*"):
            if part := decrypt_subject_file(node, path):
                self.take_part(part)
            else:
                assert may_be_unreadable(path), f"{path} cannot be decrypted"
        self.take_chunks(
            subprocess.run(
                [BUILD / "tests" / "harness" / "programs" / "dump_datadir", node.config_path],
                check=True,
                capture_output=True,
            ).stdout
        )
        return self

    def finds(self, needles):
        return {name for name, needle in needles.items() if any(needle in text for text in self.texts)}

    def seed(self):
        """Returns the 32 bytes of the Raft log from which the first epoch key is derived."""
        windows = (entry[at : at + 32] for entry in self.entries for at in range(len(entry)))
        return next(seed for seed in windows if derive(bytes(32), b"E", seed) in self.keys)

    def decrypts(self, subject):
        """Returns {value: key} for the subject's values that any known or derivable key decrypts."""
        keys = self.keys | {derive(key, b"S", sha256(subject)[:16]) for key in self.keys}
        found = {}
        for name, value in self.encrypted:
            for key in keys if name.startswith(subject) else ():
                with contextlib.suppress(InvalidTag):
                    found[AESGCM(key).decrypt(value[-18:-6], value[:-18], name)] = key
        return found
