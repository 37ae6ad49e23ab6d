# SPDX-License-Identifier: Apache-2.0
"""Somebody who has every disk, every master key, the target and the recovery key, and wants a record
back. Archives and the subjects' keys are opened by the documented formats, without our code."""

import base64
import contextlib
import ctypes
import hashlib
import hmac
import struct
import subprocess

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness import search
from harness.cluster import BUILD

SEALED = 1 << 30


def sha256(data):
    return hashlib.sha256(data).digest()


def derive(key, purpose, info):
    return sha256(b"\0\0\0\1" + key + purpose + info)


def unseal(key, domain, sealed, beside=b""):
    return AESGCM(key).decrypt(struct.pack(">IQ", domain, 0), sealed, beside)


def u32(data, at=0):
    return struct.unpack_from(">I", data, at)[0]


class Investigator:
    def __init__(self, recovery_key):
        root = base64.b64decode(recovery_key.read_text().split()[1])[:32]
        self.private = X25519PrivateKey.from_private_bytes(
            search.hkdf(root, "strongroom recovery x25519"))
        self.texts = []  # all that was opened
        self.sealed = set()  # (name, value)
        self.keys = set()  # of epochs and of subjects
        self.entries = []  # of logs

    def unwrap(self, entry, context):
        public = self.private.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
        shared = self.private.exchange(X25519PublicKey.from_public_bytes(entry[9:41]))
        key = hmac.digest(hmac.digest(entry[9:41] + public, shared, "sha256"),
                          b"strongroom recovery 1" + sha256(context) + b"\1", "sha256")
        return unseal(key, 10, entry[41:89], entry[:9])

    def take_table(self, piece):
        self.texts.append(piece)
        first = len(piece) % 56  # an epoch key, or nothing
        self.keys |= {piece[:32], *(piece[at + 16:at + 48] for at in range(first, len(piece), 56))}

    def take_chunks(self, stream):
        self.texts.append(stream)
        while stream and (size := u32(stream)):
            chunk, stream, at = stream[4:4 + size], stream[4 + size:], 1
            if chunk[0] == 0xb1:
                self.entries.append(chunk)
            while chunk[:1] == b"V" and at < size:
                name_size, word = struct.unpack_from(">8xH28xI", chunk, at)
                name, value = at + 42, at + 42 + name_size
                at = value + word % SEALED
                if word & SEALED:
                    self.sealed.add((chunk[name:value], chunk[value:at]))

    def read_archive(self, file):
        """One of a single piece, for the cluster and one recovery key."""
        end = 116 + u32(file, 112)
        key = search.hkdf(self.unwrap(file[end - 89:end], file[:112]), "strongroom archive pieces",
                          file[80:112])
        frame = unseal(key, 9, file[end + 4:], sha256(file[:end]) + bytes(8) + file[end:end + 4])
        out = ctypes.create_string_buffer(4 << 20)
        size = ctypes.CDLL("libzstd.so.1").ZSTD_decompress(
            out, ctypes.c_size_t(len(out)), frame, ctypes.c_size_t(len(frame)))
        assert size > 0
        self.take_chunks(out[:size])

    def read_object(self, name, file):
        if name.endswith(".sra"):
            self.read_archive(file)
        elif name.endswith(".srk") and b"SRSIGNED" in file:
            sealed = file[:-4 - u32(file, len(file) - 4)]
            wrapped = file.index(sha256(sealed)) + 32 + 3
            key = self.unwrap(file[wrapped + 89:], name[name.index("subjects/"):].encode())
            plain = unseal(key, 17, sealed)
            self.take_table(plain[4 + u32(plain):])
        self.texts.append(file)

    def read_target(self, directory):
        for path in directory.rglob("*.sr?"):
            with contextlib.suppress(FileNotFoundError):  # its cluster runs
                self.read_object(str(path), path.read_bytes())
        return self

    def read_node(self, node):
        """It must not run. Its files come first, since opening its state tidies them."""
        for path in node.data_dir.rglob("subjects.*"):
            file, at = path.read_bytes(), 0
            while at < len(file):
                size, dek, salt = struct.unpack_from(">II32s", file, at)
                key = search.hkdf(search.data_keys(node)[dek], "subjects", salt)
                self.take_table(unseal(key, 16, file[at + 40:at + 56 + size],
                                       struct.pack(">QQ", int(path.suffix[1:]), at)))
                at += (size + 56 + 511) // 512 * 512
        self.take_chunks(subprocess.run([BUILD / "tests" / "harness" / "programs" / "dump_datadir",
                                         node.config_path], check=True, capture_output=True).stdout)
        return self

    def finds(self, needles):
        return {name for name, needle in needles.items() if any(needle in text for text in self.texts)}

    def seed(self):
        """The 32 bytes of a log that the first epoch key comes from."""
        windows = (entry[at:at + 32] for entry in self.entries for at in range(len(entry)))
        return next(seed for seed in windows if derive(bytes(32), b"E", seed) in self.keys)

    def opens(self, subject):
        """{value: key} of all that any key opens, or any that follows from one."""
        keys = self.keys | {derive(key, b"S", sha256(subject)[:16]) for key in self.keys}
        found = {}
        for name, value in self.sealed:
            for key in keys if name.startswith(subject) else ():
                with contextlib.suppress(InvalidTag):
                    found[AESGCM(key).decrypt(value[-18:-6], value[:-18], name)] = key
        return found
