# SPDX-License-Identifier: Apache-2.0
"""Tests that planted secrets appear in no backup, file, or output in any common encoding, and that ciphertext looks
random."""

import base64
import collections
import json
import math
import random
import re
import urllib.request

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.ceph import SECRET_KEY
from harness.backup.fleet import Fleet
from harness.cluster import WAIT_TIMEOUT_S

NAME = b"patient-MUSTERMANN-4711"
VALUE = b"DIAGNOSIS-GONORRHOEA-"
WINDOW = 64 * 1024
SECTOR = 512


def hexadecimal(chance, size):
    """Has four bits of entropy per byte, like text, so that zstd cannot compress it away."""
    return VALUE + chance.randbytes(size // 2).hex().encode()


def fill(node):
    """Returns (revision, bytes of values)."""
    chance = random.Random(11)
    values = [hexadecimal(chance, 3000) for _ in range(900)]
    values += [hexadecimal(chance, 300_000) for _ in range(4)]  # spans many archive chunks
    with node.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        calls = [
            stub.Put.future(rpc_pb2.PutRequest(key=NAME + b"-%d" % i, value=value), timeout=WAIT_TIMEOUT_S)
            for i, value in enumerate(values)
        ]
        revision = max(call.result().header.revision for call in calls)
        stub.DeleteRange(rpc_pb2.DeleteRangeRequest(key=NAME + b"-1"), timeout=WAIT_TIMEOUT_S)
    return revision + 1, sum(map(len, values))


def writings(secret):
    """Encodes a secret as raw bytes, hexadecimal, UTF-16, and base64 at each of its three offsets."""
    yield secret
    yield secret.hex().encode()
    yield secret.hex().upper().encode()
    yield secret.decode().encode("utf-16-le")
    for offset in range(3):
        text = base64.b64encode(bytes(offset) + secret)
        yield text[4:-4]  # the first and last characters depend on adjacent bytes


def entropy(data):
    """Returns the entropy in bits per byte."""
    size = len(data)
    return -sum(count / size * math.log2(count / size) for count in collections.Counter(data).values())


def windows(data):
    """Returns only complete blocks; a short remainder is statistically weaker."""
    return [data[at : at + WINDOW] for at in range(0, len(data) - WINDOW + 1, WINDOW)]


def hexadecimal_sectors(data):
    """One in 16 random bytes is a hexadecimal digit; in the planted values, every byte is."""
    digits = b"0123456789abcdef"
    return [
        at
        for at in range(0, len(data), SECTOR)
        if len(data[at : at + SECTOR].translate(None, digits)) < SECTOR // 2 and len(data) - at >= SECTOR
    ]


def without_padding(data):
    return re.sub(rb"\0{8,}", b"", data)


def sealed(archive):
    """Returns the ciphertext of all chunks; see docs/formats/archive.md."""
    assert archive[:8] == b"SRARCHIV"
    at = 116 + int.from_bytes(archive[112:116], "big")
    pieces = b""
    last = False
    while not last:
        word = int.from_bytes(archive[at : at + 4], "big")
        last, size = bool(word >> 31), word & 0x7FFFFFFF
        pieces += archive[at + 4 : at + 4 + size]
        at += 4 + size + 16
    assert at == len(archive)
    return pieces


class Planted:
    """A cluster that was filled, backed up, queried for diagnostics, and stopped."""

    def __init__(self, fleet):
        self.fleet = fleet
        fleet.start()
        cluster = fleet.cluster
        revision, self.value_bytes = fill(cluster.nodes[0])
        fleet.wait_backed_up(revision)
        cluster.strongroom("backup", "create")
        self.output = "".join(
            cluster.strongroom("backup", word, *form).stdout
            for word in ("list", "status")
            for form in ((), ("--json",))
        )
        for node in cluster.nodes:
            for page in ("metrics", "status"):
                url = f"http://127.0.0.1:{node.admin_port}/{page}"
                with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as response:
                    self.output += response.read().decode()
        self.objects = fleet.objects()
        for node in cluster.nodes:
            assert node.stop() == 0, node.log()

    def files(self):
        """Returns the name and content of each file that the nodes wrote, without trailing zeros."""
        for node in self.fleet.cluster.nodes:
            yield str(node.log_path), node.log_path.read_bytes()
            for path in sorted(node.data_dir.rglob("*")):
                if path.is_file():
                    yield str(path), path.read_bytes().rstrip(b"\0")


@pytest.fixture(scope="module")
def planted(new_s3, tmp_path_factory):
    path = tmp_path_factory.mktemp("planted")
    fleet = Fleet(new_s3(path), path)
    try:
        yield Planted(fleet)
    finally:
        fleet.cluster.close()


def test_nothing_that_was_planted_is_found(planted):
    fleet = planted.fleet
    private = fleet.recovery_key.read_text().split()[1].encode()
    secrets = [
        NAME,
        NAME[8:18],
        VALUE,
        VALUE[:9],
        SECRET_KEY.encode(),
        SECRET_KEY[:16].encode(),
        private,
        base64.b64decode(private)[:32].hex().encode(),
        *(node.master_key_path.read_bytes().strip() for node in fleet.cluster.nodes),
    ]
    needles = {writing for secret in secrets for writing in writings(secret)}
    needles |= {bytes.fromhex(secret.decode()) for secret in secrets if re.fullmatch(rb"[0-9a-f]{64}", secret)}
    places = {**planted.objects, "output": planted.output.encode()}
    places |= {f"the name {name}": name.encode() for name in planted.objects}
    places |= dict(planted.files())
    found = [(name, needle) for name, content in places.items() for needle in needles if needle in content]
    assert found == []
    # Positive control: the searched data is not empty, and the search finds known content.
    assert sum(name.endswith(".seg") for name in places) >= 3
    assert sum(name.endswith("/data.mdb") for name in places) == 3
    assert all(b"msg=" in content for name, content in places.items() if name.endswith("/log"))
    assert b"revision" in places["output"]
    assert json.dumps(planted.output).count("SHA256:") >= 2


def test_archives_are_noise(planted):
    archives = {name: sealed(content) for name, content in planted.objects.items() if name.endswith(".sra")}
    assert {name.split("/")[-2] for name in archives} == {"full", "incremental"}
    largest = max(map(len, archives.values()))
    assert largest > planted.value_bytes * 0.4  # four bits of entropy per byte
    for name, content in archives.items():
        assert not content.startswith(b"\x28\xb5\x2f\xfd"), f"{name}: unencrypted zstd"
        assert hexadecimal_sectors(content) == [], name
        assert all(entropy(window) > 7.99 for window in windows(content)), name


def test_log_segments_are_noise(planted):
    for node in planted.fleet.cluster.nodes:
        content = b"".join(path.read_bytes().rstrip(b"\0") for path in sorted((node.data_dir / "log").glob("*.seg")))
        assert hexadecimal_sectors(content) == []
    looked_at = windows(without_padding(content))  # frames begin at sectors
    assert len(looked_at) * WINDOW > planted.value_bytes * 0.9
    assert all(entropy(window) > 7.8 for window in looked_at)


def test_records_are_noise(planted):
    for node in planted.fleet.cluster.nodes:
        content = (node.data_dir / "state" / "data.mdb").read_bytes()
        assert hexadecimal_sectors(content) == []
    # The file also has index pages, which hold small numbers and hashed names.
    noise = [window for window in windows(without_padding(content)) if entropy(window) > 7.9]
    assert len(noise) * WINDOW > planted.value_bytes * 0.9


def test_the_checks_detect_plaintext():
    plain = hexadecimal(random.Random(1), 2 * WINDOW)
    assert len(hexadecimal_sectors(plain)) == len(plain) // SECTOR
    assert all(entropy(window) < 4.1 for window in windows(plain))
    noise = random.Random(1).randbytes(4 * WINDOW)
    hidden = noise[:1000] + plain[:1024] + noise[2024:]
    assert hexadecimal_sectors(noise) == [] and len(hexadecimal_sectors(hidden)) >= 1
    assert all(entropy(window) > 7.99 for window in windows(noise))
    for secret in (NAME, VALUE):
        for offset in range(3):
            coded = base64.b64encode(b"x" * offset + secret + b"yz")
            assert any(writing in coded for writing in writings(secret))
