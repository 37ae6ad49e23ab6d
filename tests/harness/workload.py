# SPDX-License-Identifier: Apache-2.0
"""Writers and readers that check for stale reads and lost writes.

Each writer owns its keys and writes 1, 2, 3, ... to one key at a time. A write with unknown outcome may take
effect at any later time, so the writer then switches to a new key. Thus only the last write of a key can be
indeterminate, and:
  - a linearizable read that starts after value v was acknowledged must return at least v;
  - finally, each key holds its last acknowledged value or the indeterminate one.
"""

import random
import threading
import time

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for


class Register:
    """One key and what is known of it."""

    def __init__(self, key):
        self.key = key
        self.acknowledged = 0
        self.attempted = 0


class Workload:
    def __init__(self, cluster, writers=2, readers=2, call_timeout_s=3):
        self.call_timeout_s = call_timeout_s
        self.stopping = threading.Event()
        self.violations = []
        self.registers = []  # all registers ever used
        self.current = [None] * writers
        self.writes = 0
        self.reads = 0
        self.indeterminate = 0
        self.last_errors = {}  # by thread: why its last call failed
        self.lock = threading.Lock()
        self.channels = [node.channel() for node in cluster.nodes]
        self.stubs = [rpc_pb2_grpc.KVStub(channel) for channel in self.channels]
        self.threads = [threading.Thread(target=self._guard, args=(self._write, i)) for i in range(writers)]
        self.threads += [threading.Thread(target=self._guard, args=(self._read, i)) for i in range(readers)]

    def __enter__(self):
        for i in range(len(self.current)):
            self._fresh_register(i)
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        for channel in self.channels:
            channel.close()

    def _guard(self, function, argument):
        try:
            function(argument)
        except Exception as error:  # report it instead of dying silently
            self.violations.append(f"{function.__name__}: {error!r}")

    def _fresh_register(self, writer):
        register = Register(f"w{writer}/{sum(r is not None for r in self.registers)}".encode())
        with self.lock:
            self.registers.append(register)
            self.current[writer] = register
        return register

    def _write(self, writer):
        chooser = random.Random(writer)
        register = self.current[writer]
        while not self.stopping.is_set():
            value = register.acknowledged + 1
            register.attempted = value
            try:
                chooser.choice(self.stubs).Put(
                    rpc_pb2.PutRequest(key=register.key, value=str(value).encode()), timeout=self.call_timeout_s
                )
            except grpc.RpcError as error:
                self.last_errors[f"writer {writer}"] = (time.time(), error.code(), error.details())
                self.indeterminate += 1
                register = self._fresh_register(writer)
                time.sleep(0.02)
                continue
            register.acknowledged = value
            with self.lock:
                self.writes += 1

    def _check_read(self, register, acknowledged, response):
        """acknowledged: the last acknowledged value when the read started."""
        value = int(response.kvs[0].value) if response.kvs else 0
        if not acknowledged <= value <= register.attempted:
            self.violations.append(f"{register.key}: read {value} after {acknowledged} was acknowledged")
        with self.lock:
            self.reads += 1

    def _read(self, reader):
        chooser = random.Random(1000 + reader)
        while not self.stopping.is_set():
            register = chooser.choice(self.current)
            acknowledged = register.acknowledged
            try:
                response = chooser.choice(self.stubs).Range(
                    rpc_pb2.RangeRequest(key=register.key), timeout=self.call_timeout_s
                )
            except grpc.RpcError as error:
                self.last_errors[f"reader {reader}"] = (time.time(), error.code(), error.details())
                time.sleep(0.02)
                continue
            self._check_read(register, acknowledged, response)

    def read_later(self, stub):
        """Starts a read, and returns a function that waits for it and checks the result."""
        register = random.choice([r for r in self.registers if r.acknowledged > 0])
        acknowledged = register.acknowledged
        future = stub.Range.future(rpc_pb2.RangeRequest(key=register.key), timeout=WAIT_TIMEOUT_S)

        def check():
            try:
                response = future.result()
            except grpc.RpcError:
                return  # a failed read is not a violation
            self._check_read(register, acknowledged, response)

        return check

    def wait_writes(self, count):
        """Waits for count more acknowledged writes, including at least one that starts after this call."""
        goal = self.writes + max(count, len(self.current) + 1)
        try:
            wait_for(lambda: self.writes >= goal or self.violations, "writes to succeed")
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.last_errors}") from None

    def check_end(self, node):
        """Checks the final state through one node: no acknowledged write is lost, and no unexpected key exists."""
        with node.channel() as channel:
            response = rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"w", range_end=b"x"), timeout=WAIT_TIMEOUT_S
            )
        values = {kv.key: int(kv.value) for kv in response.kvs}
        for register in self.registers:
            value = values.pop(register.key, 0)
            if not register.acknowledged <= value <= register.attempted:
                self.violations.append(
                    f"{register.key}: holds {value}, acknowledged "
                    f"{register.acknowledged}, attempted {register.attempted}"
                )
        for key in values:
            self.violations.append(f"{key}: was never written")
        assert self.violations == []
