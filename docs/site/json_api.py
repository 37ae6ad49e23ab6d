# SPDX-License-Identifier: Apache-2.0
"""Renders the OpenAPI document as Markdown, so that the site can search it, and needs no script from another host."""

import json

from reference import prose, read


def description(item):
    return prose(item.get("description", ""))


def table(head, rows):
    return "\n".join(
        "| " + " | ".join(cell.replace("\n", " ") for cell in row) + " |" for row in (head, ["---"] * len(head), *rows)
    )


def type_of(schema):
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name.rpartition('.')[2]}](#{name.replace('.', '').lower()})"
    if "oneOf" in schema:
        return " or ".join(type_of(one) for one in schema["oneOf"])
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    if "items" in schema:
        return f"list of {type_of(schema['items'])}"
    if "properties" in schema:  # a line of a stream
        return " or ".join(f"`{name}`: {type_of(field)}" for name, field in schema["properties"].items())
    if schema["type"] == "string" and "format" in schema:
        return {"byte": "base64", "binary": "raw bytes"}.get(schema["format"], f"{schema['format']} as a string")
    return schema["type"]


def body_row(label, body):
    return label, " or ".join(type_of(media["schema"]) for media in body.get("content", {}).values()), description(body)


def operation_entry(document, path, verb):
    item = document["paths"][path]
    operation = item[verb]
    yield f"### `{verb.upper()} {path}`"
    yield f"**{operation['summary']}.** {description(operation)}"
    # The parameters that are references are the common headers, which have their own table.
    rows = [
        (f"`{parameter['name']}` in the {parameter['in']}", type_of(parameter["schema"]), description(parameter))
        for parameter in item.get("parameters", []) + operation["parameters"]
        if "$ref" not in parameter
    ]
    if "requestBody" in operation:
        rows.append(body_row("request", operation["requestBody"]))
    for status, response in operation["responses"].items():
        if "$ref" in response:
            response = {"content": document["components"]["responses"][response["$ref"].rpartition("/")[2]]["content"]}
        rows.append(body_row("any other status" if status == "default" else f"status {status}", response))
    yield table(["part", "type", "notes"], rows)


def type_entry(name, schema):
    yield f"### `{name}`"
    if "enum" in schema:
        yield f"One of {type_of(schema)}."
    yield description(schema)
    if "properties" in schema:
        rows = [
            (
                f"`{key}`" + (" (required)" if key in schema.get("required", ()) else ""),
                type_of(field),
                description(field),
            )
            for key, field in schema["properties"].items()
        ]
        yield table(["field", "type", "notes"], rows) if rows else "It has no fields."


def generate():
    document = json.loads(read("proto/public/openapi.json"))
    headers = [(f"`{header['name']}`", description(header)) for header in document["components"]["parameters"].values()]
    blocks = [description(document["info"]), "## Request headers", table(["header", "effect"], headers)]
    for audience, title in (("application", "Calls for applications"), ("administration", "Calls for administration")):
        blocks.append(f"## {title}")
        for path, item in document["paths"].items():
            for verb in item:
                if verb != "parameters" and item[verb]["x-audience"] == audience:
                    blocks += operation_entry(document, path, verb)
    blocks.append("## Types")
    for name, schema in document["components"]["schemas"].items():
        blocks += type_entry(name, schema)
    return "\n\n".join(blocks) + "\n"
