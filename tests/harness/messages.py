# SPDX-License-Identifier: Apache-2.0
"""Generates message classes from proto/, such as messages.RangeRequest."""

import pathlib
import subprocess

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

ROOT = pathlib.Path(__file__).resolve().parents[2]
FILES = [
    "rpc",
    "lease",
    "watch",
    "auth",
    "lock",
    "election",
    "authpb",
    "node",
    "erasure",
    "promotion",
    "backup_service",
    "strongroom",
    "audit",
    "history",
    "index",
    "blob",
    "policy",
    "encryption",
    "health",
    "subject_export",
    "error_info",
    "review",
]
BY_C_NAME = {}  # by the names that protobuf-c gives them, without underscores; two packages can use one short name
SERVICES = []  # the package and the ServiceDescriptorProto of each


def _load():
    described = subprocess.run(
        [
            "protoc-c",
            "--descriptor_set_out=/dev/stdout",
            "--include_imports",
            "-I",
            ROOT,
            *(ROOT / "proto" / f"{name}.proto" for name in FILES),
        ],
        check=True,
        capture_output=True,
    )
    pool = descriptor_pool.DescriptorPool()  # separate, because python3-etcd3 defines the same names
    factory = message_factory.MessageFactory(pool)
    for file in descriptor_pb2.FileDescriptorSet.FromString(described.stdout).file:
        pool.Add(file)
        SERVICES.extend((file.package, service) for service in file.service)
        globals().update((value.name, value.number) for enum in file.enum_type for value in enum.value)
        for message in file.message_type:
            name = f"{file.package}.{message.name}"
            globals()[message.name] = factory.GetPrototype(pool.FindMessageTypeByName(name))
            BY_C_NAME[name.replace(".", "").lower()] = globals()[message.name]


_load()


def with_id(number):
    return [("strongroom-request-id", f"{number:032x}")]
