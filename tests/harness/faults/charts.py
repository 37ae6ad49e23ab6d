# SPDX-License-Identifier: Apache-2.0
"""A client that uses indexes, blobs, and retained history during faults, and compares nodes with its model.

Each write compares and advances a counter, and is repeated until its outcome is known. So the model is exact.
"""

import collections
import hashlib
import json
import random

import grpc

from harness import messages as m
from harness.cluster import wait_for
from harness.faults.chaos import shuffled_forever
from harness.runner.soak import seed_of_run

CHARTS = "chart/*/"  # subjects with a retention
HELD = "person/held/"  # a subject with only a legal hold
SCRATCH = "scratch/"  # compactions remove its versions, and then its chunks
COUNTER = b"chart-counter"
MIB = 1 << 20
CALL_TIMEOUT_S = 10
RETRY_TIMEOUT_S = 300

Version = collections.namedtuple("Version", "revision value blob end_user")  # a deletion has an empty value


def descriptor(blob):
    digest = hashlib.sha256(b"".join(hashlib.sha256(blob[at : at + MIB]).digest() for at in range(0, len(blob), MIB)))
    return f"strongroom-blob:1 size={len(blob)} digest={digest.hexdigest()}".encode()


def call(channel, method, request, response, **options):
    path = f"/etcdserverpb.{method}" if method.startswith("KV/") else f"/strongroom.v1.{method}"
    return response.FromString(
        channel.unary_unary(path)(request.SerializeToString(), timeout=CALL_TIMEOUT_S, **options)
    )


def pages(channel, method, request, response):
    while True:
        yield (page := call(channel, method, request, response))
        if not page.next_page_token:
            return
        request.page_token = page.next_page_token


def find(channel, index, **fields):
    return sorted(
        (kv.key.decode(), kv.value)
        for page in pages(channel, "Index/Find", m.FindRequest(index=index, **fields), m.FindResponse)
        for kv in page.kvs
    )


def upload(channel, key, blob):
    name = call(channel, "Blob/Create", m.BlobUploadRequest(key=key), m.BlobUploadResponse).upload
    for at in range(0, len(blob), MIB):
        call(
            channel,
            "Blob/Write",
            m.BlobUploadRequest(key=key, upload=name, offset=at, data=blob[at : at + MIB]),
            m.BlobUploadResponse,
        )
    return m.BlobSource(upload=name, size=len(blob))


def download(channel, key, revision, size):
    return b"".join(
        call(
            channel,
            "Blob/Read",
            m.BlobReadRequest(key=key.encode(), revision=revision, offset=at, limit=MIB),
            m.BlobReadResponse,
        ).data
        for at in range(0, size, MIB)
    )


class Charts:
    """Each round has three new charts. The first has the source of a copied blob, and is erased in the next round."""

    def __init__(self, cluster, pause_s):
        self.nodes = self.voters = cluster.primary
        self.pause_s = pause_s
        self.chooser = random.Random(seed_of_run())
        self.versions = collections.defaultdict(list)  # by key, oldest first
        self.counts = collections.Counter()
        self.writes = self.round = self.revision = 0
        self.erasing = None
        cluster.apply_policy({"storage.retention": [{"keys": CHARTS, "period": "8y"}]})
        cluster.strongroom(
            "index",
            "create",
            "number",
            "--keys",
            CHARTS + "patient",
            "--field",
            "$.number",
            "--unique",
            "--allow-empty",
        )
        self.write(HELD + "scan", blob=b"evidence")
        cluster.strongroom("hold", "place", HELD, "--case", "claim", "--reason", "chaos")
        self.write(HELD + "scan")
        self.start_round()

    def retry(self, action):
        """Returns action(channel), from the first node at which no call fails."""
        errors = []

        def attempt():
            with self.chooser.choice(self.nodes).channel() as channel:
                try:
                    return [action(channel)]
                except grpc.RpcError as error:
                    assert error.code() not in (grpc.StatusCode.DATA_LOSS, grpc.StatusCode.OUT_OF_RANGE), error
                    self.counts["retries"] += 1
                    errors.append(error.details())
                    return None

        return wait_for(attempt, lambda: f"a call to succeed: {errors[-3:]}", RETRY_TIMEOUT_S)[0]

    def write(self, key, value=b"", blob=None, source=None):
        """Puts a value, a blob, or a copy of source, or else deletes the key. False: the unique index rejected it."""
        end_user, name = f"clerk-{self.writes}", key.encode()
        blob = self.versions[source][-1].blob if source else blob

        def attempt(channel):
            origin = m.BlobSource(copy=source.encode()) if source else blob and upload(channel, name, blob)
            change = (
                {"request_put": {"key": name, "value": value, "blob": origin}}
                if value or blob
                else {"request_delete_range": {"key": name}}
            )
            request = m.TxnRequest(
                compare=[{"key": COUNTER, "version": self.writes}],
                success=[change, {"request_put": {"key": COUNTER}}],
                failure=[{"request_range": {"key": COUNTER}}],
            )
            try:
                response = call(channel, "KV/Txn", request, m.TxnResponse, metadata=[("on-behalf-of", end_user)])
            except grpc.RpcError as error:
                if "unique index" in error.details():
                    return None
                raise
            if response.succeeded:
                return response.header.revision
            [counter] = response.responses[0].response_range.kvs
            assert counter.version == self.writes + 1
            return counter.mod_revision

        if revision := self.retry(attempt):
            self.writes, self.revision = self.writes + 1, revision
            self.versions[key].append(Version(revision, descriptor(blob) if blob else value, blob, end_user))
        return revision is not None

    def chart(self, number=None):
        return f"chart/{self.round}-{self.chooser.randrange(3) if number is None else number}/"

    def patients(self):
        return sorted((key, versions[-1].value) for key, versions in self.versions.items() if key.endswith("/patient"))

    # ---- Steps ----

    def renumber(self, chart=None, number=None):
        key, number = (chart or self.chart()) + "patient", f"{self.round}-{number or self.chooser.randrange(6)}"
        value = json.dumps({"number": number}).encode()
        owner = next((other for other, current in self.patients() if current == value), key)
        assert self.write(key, value) == (owner == key), (key, number, owner)
        assert self.retry(lambda channel: find(channel, "number", values=[number])) == [(owner, value)]
        self.counts["duplicates"] += owner != key

    def scan(self):
        self.write(self.chooser.choice([self.chart(), HELD, SCRATCH]) + "scan", blob=self.chooser.randbytes(5000))

    def copy_or_delete(self):
        chart = self.chart(self.chooser.randrange(2))  # these have a scan
        key = chart + "copy"
        self.write(key, source=None if key in self.versions and self.versions[key][-1].blob else chart + "scan")

    def compact(self):
        def attempt(channel):
            current = call(channel, "KV/Range", m.RangeRequest(key=COUNTER), m.RangeResponse).header.revision
            try:  # the current revision is left for the compaction at the end of the round
                call(
                    channel,
                    "KV/Compact",
                    m.CompactionRequest(revision=max(self.revision, current - 1), physical=True),
                    m.CompactionResponse,
                )
            except grpc.RpcError as error:
                if "has been compacted" not in error.details():
                    raise

        self.retry(attempt)

    def rebuild_index(self):
        """Creates a second index, or checks and drops it if it is ready. A delayed call may do either at any time."""

        def attempt(channel):
            states = {
                one.name: one.state
                for one in call(channel, "Index/List", m.IndexListRequest(), m.IndexListResponse).indexes
            }
            assert m.IndexStatus.FAILED not in states.values()
            if "rebuilt" not in states:
                call(
                    channel,
                    "Index/Create",
                    m.IndexCreateRequest(
                        name="rebuilt",
                        keys=CHARTS + "patient",
                        fields=[m.IndexField(paths=["$.number"])],
                        allow_empty=True,
                    ),
                    m.IndexChangeResponse,
                )
            elif states["rebuilt"] == m.IndexStatus.READY:
                assert [
                    one for one in find(channel, "rebuilt", all=True) if not one[0].startswith(self.erasing)
                ] == self.patients()
                self.counts["builds"] += 1
                call(channel, "Index/Drop", m.IndexDropRequest(name="rebuilt"), m.IndexChangeResponse)

        self.retry(attempt)

    # ---- Rounds ----

    def start_round(self):
        """Writes each kind of version, so that even the shortest round has them."""
        for number in range(3):
            self.renumber(self.chart(number), number + 1)
        self.renumber(self.chart(1), 4)
        for prefix in self.chart(0), self.chart(1), SCRATCH:
            self.write(prefix + "scan", blob=self.chooser.randbytes(MIB + 5000))
        self.write(self.chart(0) + "copy", source=self.chart(0) + "scan")
        for prefix in self.chart(0), self.chart(1), SCRATCH:
            self.write(prefix + "scan", blob=self.chooser.randbytes(5000))

    def next_round(self):
        """Returns a subject that the caller must erase before the next check."""
        self.erasing = self.chart(0)
        for key in [key for key in self.versions if key.startswith(self.erasing)]:
            del self.versions[key]
        self.round += 1
        return self.erasing

    def work(self, stopping):
        self.start_round()
        steps = [self.renumber, self.scan, self.copy_or_delete] * 2 + [self.compact, self.rebuild_index]
        for step in shuffled_forever(self.chooser, steps):
            if stopping.wait(self.pause_s):
                break
            step()
            self.counts[step.__name__] += 1

    # ---- Checks ----

    def check_versions(self, channel, prefix):
        request = m.HistoryRequest(key=prefix.encode(), range_end=prefix[:-1].encode() + b"0", with_values=True)
        listed = [one for page in pages(channel, "History/List", request, m.HistoryResponse) for one in page.versions]
        expected = [
            (key, one)
            for key in sorted(self.versions)
            if key.startswith(prefix)
            for one in reversed(self.versions[key])
        ]
        if prefix == SCRATCH:  # shows that the others have survived a compaction
            del expected[1:]
        found = [(one.kv.key.decode(), one.kv.mod_revision, one.kv.value) for one in listed]
        wanted = [(key, one.revision, one.value) for key, one in expected]
        assert found == wanted, f"missing: {set(wanted) - set(found)}; unexpected: {set(found) - set(wanted)}"
        for (key, version), one in zip(expected, listed):
            assert one.on_behalf_of in (version.end_user, ""), one  # empty: the audit entry was moved
            if version.blob:
                revision = 0 if prefix == SCRATCH else version.revision
                assert download(channel, key, revision, len(version.blob)) == version.blob, (key, version.revision)
            self.counts.update(
                checked_versions=1, checked_blobs=int(bool(version.blob)), checked_authors=int(bool(one.on_behalf_of))
            )

    def check(self, node):
        """Compacts, and compares all versions, blobs, and index entries of the node with the model. It changes no record."""
        self.nodes = [node]
        self.compact()
        for prefix in "chart/", HELD, SCRATCH:
            self.retry(lambda channel, prefix=prefix: self.check_versions(channel, prefix))
        assert self.retry(lambda channel: find(channel, "number", all=True)) == self.patients()
        for key, value in self.patients():
            assert self.retry(
                lambda channel, value=value: find(channel, "number", values=[json.loads(value)["number"]])
            ) == [(key, value)]
        assert not self.write(self.chart(2) + "patient", self.patients()[0][1]), "the unique index accepts a duplicate"
        self.nodes = self.voters
