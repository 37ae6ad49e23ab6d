# SPDX-License-Identifier: Apache-2.0
"""Describes the JSON gateway in OpenAPI 3.1 (decision 0284).

Each method becomes an operation, and each type a schema in the form that proto/to_json.c writes. http.yaml adds what protobuf
does not define: the headers, the errors, the blob transfers, and the required fields.
"""

import pathlib
import re

import yaml
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field

from generator.sets import APPLICATION

INT32 = {"type": "integer", "format": "int32"}
UINT32 = {"type": "integer", "format": "int64", "minimum": 0, "maximum": 2**32 - 1}
INT64 = {"type": "string", "format": "int64", "pattern": "^-?[0-9]{1,19}$"}
UINT64 = {"type": "string", "format": "uint64", "pattern": "^[0-9]{1,20}$"}
SCALARS = {
    Field.TYPE_BOOL: {"type": "boolean"},
    Field.TYPE_STRING: {"type": "string"},
    Field.TYPE_BYTES: {"type": "string", "format": "byte"},
    Field.TYPE_INT32: INT32,
    Field.TYPE_UINT32: UINT32,
    Field.TYPE_FIXED32: UINT32,
    Field.TYPE_INT64: INT64,
    Field.TYPE_SINT64: INT64,
    Field.TYPE_UINT64: UINT64,
    Field.TYPE_FIXED64: UINT64,
}

# The parameters of http.yaml that apply to one method. All its other metadata applies to every method.
ONLY_FOR = {
    "PageBytes": "etcdserverpb.KV/Range",
    "Retained": "etcdserverpb.KV/Range",
    "RequestTag": "etcdserverpb.KV/Txn",
}


def reference(name, kind="schemas"):
    return {"$ref": f"#/components/{kind}/{name}"}


def described(item, *paragraphs):
    text = "\n\n".join(filter(None, paragraphs))
    return {**item, "description": text} if text else dict(item)


def field_schema(field):
    schema = reference(field.proto.type_name[1:]) if field.proto.type_name else SCALARS[field.proto.type]
    return described(
        {"type": "array", "items": schema} if field.proto.label == Field.LABEL_REPEATED else schema, field.comment
    )


def type_schema(definition):
    if not definition.is_message:
        meanings = "\n".join(
            f"- `{value.proto.name}`: {value.comment}" for value in definition.members if value.comment
        )
        return described(
            {"type": "string", "enum": [value.name for value in definition.proto.value]}, definition.comment, meanings
        )
    # `oneOf` would state this formally, but generators turn that into union types that lose the other fields.
    groups = [
        [
            f"`{field.name}`"
            for field in definition.proto.field
            if field.HasField("oneof_index") and field.oneof_index == i
        ]
        for i in range(len(definition.proto.oneof_decl))
    ]
    # There is no `additionalProperties: false`, because a client must accept the fields of later versions.
    schema = {"type": "object", "properties": {field.proto.name: field_schema(field) for field in definition.members}}
    return described(
        schema, definition.comment, *(f"At most one of these is set: {', '.join(group)}." for group in groups)
    )


def json_content(schema):
    return {"content": {"application/json": {"schema": schema}}}


def operation(method, parameters):
    proto = method.definition.proto
    request, response = (reference(name) for name in method.types)
    body = {"required": True, **json_content(request)}
    success = {"description": "The call succeeded.", **json_content(response)}
    if proto.client_streaming:
        body["description"] = "One or more of these objects, one after the other."
    if proto.server_streaming:
        line = {"type": "object", "properties": {"result": response, "error": reference("StreamStatus")}}
        success = {
            "description": "A stream with one of these objects on each line. A line with `error` is the last.",
            **json_content(line),
        }
    return {
        "operationId": re.sub(r"[/-](\w)", lambda match: match[1].upper(), method.json_path.removeprefix("/v3/")),
        "tags": [method.service.name],
        "summary": method.name,
        "description": method.definition.comment,
        "x-audience": "application" if method.name in APPLICATION else "administration",
        **({"x-stream": True} if proto.server_streaming else {}),
        "parameters": [
            reference(name, "parameters") for name in parameters if ONLY_FOR.get(name, method.name) == method.name
        ],
        "requestBody": body,
        "responses": {
            "200": success,
            "default": reference("StreamFailure" if proto.server_streaming else "Failure", "responses"),
        },
    }


def generate(api):
    document = yaml.safe_load(pathlib.Path(__file__).with_name("http.yaml").read_text())
    components = document["components"]
    methods = [method for method in api.methods if method.json_path]
    services = {method.service.name: method.service.comment for method in methods}
    document["tags"] = [described({"name": name}, comment) for name, comment in services.items()]
    document["paths"] = {
        **{method.json_path: {"post": operation(method, components["parameters"])} for method in methods},
        **document["paths"],
    }
    components["schemas"].update({definition.name: type_schema(definition) for definition in api.types_of(methods)})
    for name, fields in document.pop("x-required").items():
        if not set(fields) <= set(components["schemas"][name]["properties"]):
            raise SystemExit(f"http.yaml: {name} lacks one of the fields {fields}")
        components["schemas"][name]["required"] = fields
    return document
