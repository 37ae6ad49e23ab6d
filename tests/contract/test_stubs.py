# SPDX-License-Identifier: Apache-2.0
"""Uses the installed .proto files as a developer does who has nothing else of the source."""

import graphlib

import pytest
from google.protobuf import descriptor_pb2

from harness.auth.declared import DECLARED
from harness.cluster import BUILD, ROOT, STRONGROOM
from harness.dev_node import run
from harness.external import pypi
from harness.runbook import blocks_of

GUIDE = ROOT / "docs" / "generated-clients.md"


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    path = tmp_path_factory.mktemp("prefix")
    run("cmake", "--install", BUILD / "proto", "--prefix", path)
    return path


def compiled(prefix, name):
    """Returns the descriptors of a set. Only its own folder is on the import path."""
    folder, out = prefix / "include" / "strongroom" / name, prefix / f"{name}.binpb"
    run("protoc-c", "--fatal_warnings", "-I", folder, "-o", out, *folder.rglob("*.proto"))
    return descriptor_pb2.FileDescriptorSet.FromString(out.read_bytes()).file


def message_names(files):
    return {message.name for file in files for message in file.message_type}


def test_generated_stubs_write_a_record_and_publish_a_blob(prefix, tmp_path):
    tools = pypi.install("grpcio-tools==1.86.1", "grpcio==1.86.1", "protobuf==7.37.1", "typing_extensions==4.16.0")
    [generate], [program], [output] = (blocks_of(GUIDE, language) for language in ("sh", "python", "text"))
    (tmp_path / "app.py").write_text(program + "\n")
    options = {"cwd": tmp_path, "env": {"PREFIX": prefix, "PYTHONPATH": tools}}
    # -S hides Debian's older protobuf.
    run("sh", "-ec", generate.replace("python3", "python3 -S"), **options)
    assert run(STRONGROOM, "dev", "--", "python3", "-S", "app.py", **options).stdout == output + "\n"


def test_the_set_for_administration_has_every_method(prefix):
    paths = {
        f"/{file.package}.{service.name}/{method.name}"
        for file in compiled(prefix, "administration")
        for service in file.service
        for method in service.method
    }
    assert paths == {method.path for method in DECLARED if not method.path.startswith("/grpc.health.")}


def test_applications_get_nothing_of_administration(prefix):
    administrative = {
        "PolicyState",
        "ErasureState",
        "AuthState",
        "BackupCatalog",
        "Membership",
        "AuthUserAddRequest",
        "MemberAddRequest",
    }
    assert administrative <= message_names(compiled(prefix, "administration"))
    assert not administrative & message_names(compiled(prefix, "application"))


def test_no_internals_are_installed(prefix):
    assert {path.name for path in (prefix / "include" / "strongroom").iterdir()} == {
        "application",
        "administration",
        "openapi.json",
    }
    internal = {
        "Command",
        "Envelope",
        "PolicyChange",
        "BackupChange",
        "ErasureChange",
        "AuditState",
        "Manifest",
        "LineageFile",
    }
    assert not internal & message_names(compiled(prefix, "administration"))


@pytest.mark.parametrize("name", ["application", "administration"])
def test_each_file_has_the_language_options_and_go_has_no_import_cycle(prefix, name):
    files = {file.name: file for file in compiled(prefix, name)}
    imports = graphlib.TopologicalSorter()
    for file in files.values():
        options = file.options
        assert options.java_package and options.java_multiple_files and options.csharp_namespace and options.go_package
        imports.add(
            options.go_package, *{files[other].options.go_package for other in file.dependency} - {options.go_package}
        )
    imports.prepare()  # raises CycleError
