# SPDX-License-Identifier: Apache-2.0
"""Reads the services, messages, and comments of proto/*.proto, as protoc has parsed them."""

import collections
import pathlib
import re
import subprocess

from google.protobuf import descriptor_pb2

ROOT = pathlib.Path(__file__).resolve().parents[3]
# The attribute that has the fields of a message, the values of an enum, or the methods of a service.
MEMBERS = {"DescriptorProto": "field", "EnumDescriptorProto": "value", "ServiceDescriptorProto": "method"}

# name is "etcdserverpb.KV/Put". json_path is None if only gRPC has the method. types names the request and the response.
Method = collections.namedtuple("Method", "name json_path types service definition")


class Definition:
    """A message, an enum, a service, or a member of one, with its place in the source."""

    def __init__(self, file, locations, path, proto, parent=None):
        self.file, self.proto = file, proto
        self.name = f"{parent.name if parent else file.package}.{proto.name}"
        self.outermost = parent.outermost if parent else self
        location = locations[path]
        self.comment = unwrap(f"{location.leading_comments}\n{location.trailing_comments}")
        # The lines count from 0, and include the comment above. A span within one line omits its last line.
        last = location.span[2] if len(location.span) == 4 else location.span[0]
        self.lines = range(location.span[0] - location.leading_comments.count("\n"), last + 1)

        def children(attribute):
            return definitions_in(proto, attribute, file, locations, path, self)

        kind = proto.DESCRIPTOR.name
        self.is_message = kind == "DescriptorProto"
        self.members = children(MEMBERS[kind]) if kind in MEMBERS else []
        self.nested = children("nested_type") + children("enum_type") if self.is_message else []

    def references(self):
        """Returns the full names of the types that its fields have, also within nested messages."""
        names = {field.type_name[1:] for field in self.proto.field if field.type_name} if self.is_message else set()
        return names.union(*(inner.references() for inner in self.nested))


def definitions_in(proto, attribute, file, locations, path=(), parent=None):
    number = proto.DESCRIPTOR.fields_by_name[attribute].number
    return [
        Definition(file, locations, (*path, number, i), child, parent)
        for i, child in enumerate(getattr(proto, attribute))
    ]


def unwrap(comment):
    return "\n\n".join(" ".join(paragraph.split()) for paragraph in comment.split("\n\n") if paragraph.strip())


def json_paths():
    """Maps each method of proto/methods.h to its path in the JSON gateway, or to None."""
    text = re.sub(r"\s*\\\n\s*", " ", (ROOT / "proto/methods.h").read_text())
    rows = re.findall(r'X\(\w+, "/([^"]+)", \w+\(\w+\), \w+\(\w+\), (?:"([^"]+)"|NULL)', text)
    return {name: f"/v3{path}" if path else None for name, path in rows}


class Api:
    """types maps the full name of each message and enum to its Definition. methods lists those of all services."""

    def __init__(self):
        # A second copy of the health service would collide with the one in a client's gRPC library.
        sources = sorted(path for path in ROOT.glob("proto/*.proto") if path.name != "health.proto")
        packed = subprocess.run(
            ["protoc-c", "--descriptor_set_out=/dev/stdout", "--include_source_info", "-I", ROOT, *sources],
            check=True,
            stdout=subprocess.PIPE,
        ).stdout
        self.types, self.methods = {}, []
        paths = json_paths()
        for file in descriptor_pb2.FileDescriptorSet.FromString(packed).file:
            locations = {tuple(location.path): location for location in file.source_code_info.location}
            for attribute in ("message_type", "enum_type"):
                self._add_types(definitions_in(file, attribute, file, locations))
            for service in definitions_in(file, "service", file, locations):
                for method in service.members:
                    name = f"{service.name}/{method.proto.name}"
                    if name not in paths:
                        raise SystemExit(f"{file.name}: {name} is not declared in proto/methods.h")
                    types = (method.proto.input_type[1:], method.proto.output_type[1:])
                    self.methods.append(Method(name, paths[name], types, service, method))
        self.methods.sort(key=lambda method: list(paths).index(method.name))

    def _add_types(self, definitions):
        for definition in definitions:
            self.types[definition.name] = definition
            self._add_types(definition.nested)

    def types_of(self, methods):
        """Returns the Definitions of all types that these methods need, sorted by name."""
        found, pending = set(), {name for method in methods for name in method.types}
        while pending:
            definition = self.types[pending.pop()]
            found.add(definition.name)
            pending |= {definition.outermost.name, *definition.references()} - found
        return [self.types[name] for name in sorted(found)]
