# SPDX-License-Identifier: Apache-2.0
"""python-etcd3's part of tests/bench/client: client_etcd3.py put|get OUTSTANDING SECONDS"""

import concurrent.futures
import itertools
import os
import statistics
import sys
import threading
import time
import urllib.parse

import etcd3

KEYS = [f"/bench/key-{i:013}".encode() for i in range(1000)]
VALUE = b"v" * 256


def measure(client, is_put, outstanding, seconds):
    """Its calls block, so each needs a thread. Timing starts when all threads are ready."""
    began, latencies = {}, []
    start = threading.Barrier(outstanding,
                              lambda: began.update(wall=time.monotonic(), cpu=time.process_time()))

    def caller(number):
        start.wait()
        for i in itertools.count(number * len(KEYS) // outstanding):
            sent = time.monotonic()
            if is_put:
                client.put(KEYS[i % len(KEYS)], VALUE)
            else:
                assert len(client.get(KEYS[i % len(KEYS)])[0]) == len(VALUE)
            received = time.monotonic()
            latencies.append(received - sent)
            if received >= began["wall"] + seconds:
                return

    with concurrent.futures.ThreadPoolExecutor(outstanding) as pool:
        list(pool.map(caller, range(outstanding)))
        print(len(latencies), time.monotonic() - began["wall"], time.process_time() - began["cpu"],
              statistics.median(latencies))


def main(op, outstanding, seconds):
    url = urllib.parse.urlsplit(os.environ["STRONGROOM_ENDPOINTS"])
    with etcd3.client(url.hostname, url.port, ca_cert=os.environ["STRONGROOM_CACERT"],
                      cert_cert=os.environ["STRONGROOM_CERT"], cert_key=os.environ["STRONGROOM_KEY"],
                      timeout=10) as client:
        for length in (float(seconds) / 4, float(seconds)):
            measure(client, op == "put", int(outstanding), length)


if __name__ == "__main__":
    main(*sys.argv[1:])
