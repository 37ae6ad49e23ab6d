# SPDX-License-Identifier: Apache-2.0
"""Runs a driver, and speaks the protocol of README.md with it. On this side, each value is bytes."""

import base64
import concurrent.futures
import contextlib
import functools
import itertools
import json
import os
import subprocess
import threading

from harness.cluster import WAIT_TIMEOUT_S, wait_for


def to_json(message):
    """Bytes become base64, and paths become text."""
    return json.dumps(
        message,
        ensure_ascii=False,
        default=lambda item: base64.b64encode(item).decode() if isinstance(item, bytes) else os.fspath(item),
    ).encode()


def _decode_value(fields):
    return {**fields, "value": base64.b64decode(fields["value"], validate=True)} if "value" in fields else fields


class Operation:
    def __init__(self, number):
        self.id = number
        self.future = concurrent.futures.Future()

    def response(self):
        return self.future.result(2 * WAIT_TIMEOUT_S)  # the call's own timeout gives the better message

    def result(self):
        error = self.response().get("error")
        assert error is None, json.dumps(error)
        return self.response()["result"]

    def error(self, **expected):
        """Returns the error, which must have the @expected fields."""
        assert "error" in self.response(), "the call has succeeded"
        error = self.response()["error"]
        assert {name: error.get(name) for name in expected} == expected, f"expected {expected}, got {error}"
        return error


class Driver(contextlib.AbstractContextManager):
    def __init__(self, program):
        self.process = subprocess.Popen(
            program.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, **program.environment}
        )
        self.numbers = itertools.count(1)
        self.running = {}
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def __exit__(self, *_):
        self.process.kill()
        self.reader.join(WAIT_TIMEOUT_S)
        with contextlib.suppress(BrokenPipeError):
            self.process.__exit__(None, None, None)

    def _read(self):
        try:
            for line in self.process.stdout:
                response = json.loads(line, object_hook=_decode_value)
                self.running.pop(response["id"]).future.set_result(response)
        finally:
            self.process.kill()  # so that later operations fail at once
            code = self.process.wait()
            for operation in list(self.running.values()):
                operation.future.set_exception(
                    AssertionError(f"the driver has exited with {code}, or printed an invalid line")
                )

    def start(self, op, **fields):
        operation = Operation(next(self.numbers))
        self.running[operation.id] = operation
        self.process.stdin.write(to_json({"id": operation.id, "op": op, **fields}) + b"\n")
        self.process.stdin.flush()
        return operation


class Client:
    """One client in a driver. Each operation is a method that must succeed, as in client.put(key="k", value=b"v")."""

    def __init__(self, driver, endpoints, directory, certificate, **login):
        """@directory has the CA, and the files of @certificate unless that is None."""
        self.driver, self.name = driver, f"client-{next(driver.numbers)}"
        self.is_closed = False
        self.defaults = {"timeout_ms": WAIT_TIMEOUT_S * 1000, "on_behalf_of": "dr-jones", "purpose": "direct-care"}
        files = (
            {"certificate": directory / f"{certificate}.crt", "private_key": directory / f"{certificate}.key"}
            if certificate
            else {}
        )
        self.opening = driver.start(
            "open", client=self.name, endpoints=endpoints, ca=directory / "ca.crt", **files, **login
        )

    def close(self):
        if not self.is_closed and "result" in self.opening.response():
            self.is_closed = True
            self.driver.start("close", client=self.name).result()

    def start(self, op, **fields):
        """A field that is None is omitted."""
        self.opening.result()
        fields = {name: value for name, value in (self.defaults | fields).items() if value is not None}
        return self.driver.start(op, client=self.name, **fields)

    def cancel(self, operation):
        self.driver.start("cancel", target=operation.id).result()

    def call(self, op, **fields):
        return self.start(op, **fields).result()

    def __getattr__(self, op):
        if op.startswith("_") or op == "nodes":  # harness.fixtures looks for that in each fixture
            raise AttributeError(op)
        return functools.partial(self.call, op)

    def rejected(self, op, **fields):
        """Returns the operation of a write that the cluster always rejects. A library that has abandoned a slow attempt
        rightly reports an unknown outcome, so this repeats the write until that has not happened."""

        def attempt():
            operation = self.start(op, **fields)
            return operation.error()["outcome"] != "unknown" and operation

        return wait_for(attempt, "a rejection with a known outcome")


def transaction(conditions, then, otherwise=()):
    """Returns the fields of a txn, two of which are keywords in Python."""
    return {"if": conditions, "then": then, "else": otherwise}
