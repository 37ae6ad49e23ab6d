# SPDX-License-Identifier: Apache-2.0
"""Attacks all nodes as the user jobs, who may read and write only jobs/. Prints "attacking", and runs until it is killed.

usage: attacker.py ATTACK CERTIFICATE-DIRECTORY ADDRESS...
"""

import os
import pathlib
import sys
import threading
import time

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import messages  # pylint: disable=wrong-import-position

CREDENTIALS = grpc.ssl_channel_credentials(
    *(pathlib.Path(sys.argv[2], name).read_bytes() for name in ("ca.crt", "jobs.key", "jobs.crt"))
)
CHANNELS = [grpc.secure_channel(f"ipv4:{address}", CREDENTIALS) for address in sys.argv[3:]]
ALL = {"key": b"jobs/k", "range_end": b"jobs/l"}


def call(method, request):
    CHANNELS[0].unary_unary(f"/etcdserverpb.{method}")(request.SerializeToString())


def put_thousand(prefix, lease=0):
    call(
        "KV/Txn",
        messages.TxnRequest(
            success=[
                {
                    "request_txn": {
                        "success": [
                            {"request_put": {"key": b"%s/%d/%d" % (prefix, i, j), "lease": lease}} for j in range(50)
                        ]
                    }
                }
                for i in range(20)
            ]
        ),
    )


def fill():
    for i in range(100):
        put_thousand(b"jobs/k%d" % i)


def repeat(method, request, count):
    """Sends bursts of @count calls to each node. It pauses in between, because its CPU is also that of the nodes."""
    packed = request.SerializeToString()
    print("attacking", flush=True)
    while True:
        for future in [channel.unary_unary(f"/etcdserverpb.{method}").future(packed) for channel in CHANNELS * count]:
            if future.exception() and "share" not in future.details():
                sys.exit(future.details())
        time.sleep(0.1)


def scans():
    fill()
    repeat(
        "KV/Txn",
        messages.TxnRequest(
            compare=[{**ALL, "result": "GREATER", "version": 0}], success=[{"request_put": {"key": b"jobs/a"}}]
        ),
        200,
    )


def lists():
    fill()
    repeat("KV/Range", messages.RangeRequest(**ALL, limit=1, sort_order="DESCEND", sort_target="MOD"), 200)


def watchers():
    """All match each put, and none wants it."""
    request = messages.WatchRequest(create_request={"key": b"jobs/", "range_end": b"jobs0", "filters": ["NOPUT"]})
    stream = CHANNELS[0].stream_stream("/etcdserverpb.Watch/Watch")(iter([request.SerializeToString()] * 40_000))
    for _ in range(40_000):
        next(stream)
    repeat("KV/Txn", messages.TxnRequest(success=[{"request_put": {"key": b"jobs/%d" % i}} for i in range(100)]), 3)


def large_puts():
    repeat("KV/Put", messages.PutRequest(key=b"jobs/a", value=os.urandom(1 << 20)), 16)


def audit():
    keys = [b"jobs/%d" % i + b"x" * 32000 for i in range(20)]
    repeat(
        "KV/Txn",
        messages.TxnRequest(
            success=[{"request_delete_range": {"key": key + b"a", "range_end": key + b"b"}} for key in keys]
        ),
        16,
    )


def leases():
    repeat("Lease/LeaseGrant", messages.LeaseGrantRequest(TTL=2), 200)


def expiry():
    """300,000 keys expire at once."""

    def renew():
        while not filled.wait(0.3):
            yield from (messages.LeaseKeepAliveRequest(ID=lease).SerializeToString() for lease in range(1, 301))

    filled = threading.Event()
    renewals = CHANNELS[0].stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")(renew())
    for lease in range(1, 301):
        call("Lease/LeaseGrant", messages.LeaseGrantRequest(ID=lease, TTL=3))
        put_thousand(b"jobs/e%d" % lease, lease)
    filled.set()
    renewals.cancel()
    time.sleep(2.5)
    print("attacking", flush=True)
    threading.Event().wait()


if __name__ == "__main__":
    globals()[sys.argv[1].replace("-", "_")]()
