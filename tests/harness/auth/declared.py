# SPDX-License-Identifier: Apache-2.0
"""Reads the methods that proto/methods.h declares, so that a test of every method also covers a new one.

A node serves exactly these methods: it does not start if one of them lacks a handler.
"""

import collections
import pathlib
import re

HEADER = pathlib.Path(__file__).resolve().parents[3] / "proto" / "methods.h"
PACKAGES = {
    "V1": "strongroomv1",
    "ETCD": "etcdserverpb",
    "LOCK": "v3lockpb",
    "ELECTION": "v3electionpb",
    "HEALTH": "grpchealthv1",
}
ROW = re.compile(r'X\((\w+), "([^"]+)", (\w+\(\w+\)), (\w+\(\w+\)), (?:"([^"]+)"|NULL), "([^"]+)", (\w+)\)')

# request and response are keys of messages.BY_C_NAME. http_path is empty if the gateway does not serve the method.
Method = collections.namedtuple("Method", "path request response http_path audit_name audit")


def _type_name(text):
    package, name = text.removesuffix(")").split("(")
    return PACKAGES[package] + name.replace("_", "")


def _load():
    text = HEADER.read_text()
    rows = ROW.findall(re.sub(r"\s*\\\n\s*", " ", text))
    assert len(rows) == len(re.findall(r"^\s*X\(", text, re.M)), f"cannot parse a row of {HEADER}"
    return [
        Method(path, _type_name(request), _type_name(response), *rest)
        for name, path, request, response, *rest in rows
        if name != "BLOB_HTTP"
    ]  # it stands for plain HTTP requests, and is not an RPC


DECLARED = _load()
