# SPDX-License-Identifier: Apache-2.0
"""Compares proto/methods.h with the services from which clients in other languages are generated. It needs no node."""

import re

from etcd3.etcdrpc import rpc_pb2

from harness import messages
from harness.auth.declared import DECLARED

# The names of the request and the response, by the path of their method.
TYPES = {method.path: tuple(messages.BY_C_NAME[name].DESCRIPTOR.name for name in (method.request, method.response))
         for method in DECLARED}


def test_our_methods_are_those_of_the_proto_files():
    described = {}
    for source in (messages.ROOT / "proto").glob("*.proto"):
        for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", source.read_text(), re.M | re.S):
            for name, *types in re.findall(r"rpc (\w+)\s*\((?:stream )?(\w+)\)\s*returns\s*\((?:stream )?(\w+)\)", body):
                described[f"/strongroom.v1.{service}/{name}"] = tuple(types)
    assert {path: types for path, types in TYPES.items() if path.startswith("/strongroom.v1.")} == described


def test_the_methods_of_etcd_have_its_types():
    """Our .proto files have only the messages of etcd's services, so the services come from one of its clients."""
    described = {f"/{service.full_name}/{method.name}": (method.input_type.name, method.output_type.name)
                 for service in rpc_pb2.DESCRIPTOR.services_by_name.values() for method in service.methods}
    assert len(described) > 30
    assert {path: TYPES.get(path) for path in described} == described


def test_each_method_uses_the_messages_of_its_own_package():
    """Two packages can have messages of one name, such as MemberAddRequest."""
    for method in DECLARED:
        for name in (method.request, method.response):
            assert method.path.startswith(f"/{messages.BY_C_NAME[name].DESCRIPTOR.file.package}."), name


def test_no_path_is_declared_twice():
    paths = [path for method in DECLARED for path in (method.path, method.http_path) if path]
    assert len(paths) == len(set(paths))
