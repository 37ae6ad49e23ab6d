# SPDX-License-Identifier: Apache-2.0
"""Compares proto/methods.h with the services from which clients in other languages are generated. It needs no node."""

from etcd3.etcdrpc import rpc_pb2
from google.protobuf import descriptor_pb2

from harness import messages
from harness.auth.declared import DECLARED

# The names of the request and the response, by the path of their method.
TYPES = {
    method.path: tuple(
        "." + messages.BY_C_NAME[name].DESCRIPTOR.full_name for name in (method.request, method.response)
    )
    for method in DECLARED
}


def signatures(services):
    return {
        f"/{package}.{service.name}/{method.name}": (
            method.input_type,
            method.output_type,
            method.client_streaming,
            method.server_streaming,
        )
        for package, service in services
        for method in service.method
    }


def test_the_methods_are_those_of_the_proto_files():
    assert {path: signature[:2] for path, signature in signatures(messages.SERVICES).items()} == TYPES


def test_the_methods_of_etcd_have_its_types_and_streams():
    file = descriptor_pb2.FileDescriptorProto.FromString(rpc_pb2.DESCRIPTOR.serialized_pb)
    theirs, ours = signatures((file.package, service) for service in file.service), signatures(messages.SERVICES)
    assert len(theirs) > 30
    assert {path: ours.get(path) for path in theirs} == theirs


def test_each_method_uses_the_messages_of_its_own_package():
    """Two packages can have messages of one name, such as MemberAddRequest."""
    for method in DECLARED:
        for name in (method.request, method.response):
            assert method.path.startswith(f"/{messages.BY_C_NAME[name].DESCRIPTOR.file.package}."), name


def test_no_path_is_declared_twice():
    paths = [path for method in DECLARED for path in (method.path, method.http_path) if path]
    assert len(paths) == len(set(paths))
