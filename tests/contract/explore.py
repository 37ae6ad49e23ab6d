# SPDX-License-Identifier: Apache-2.0
"""Sends requests that schemathesis generates to the node of `strongroom dev`, and has it check each response.

    explore.py DOCUMENT [PATH ...]

It prints the number of responses with each status as JSON. If it finds a problem, it describes it and exits with 1.

A schema cannot state that a lease or an index must exist, so the node rejects most generated requests before it does any work.
Therefore each one is sent in several forms, in which valid_requests.py replaces more and more of it. Every operation must
succeed at least once, unless that file has the reason why it cannot.
"""

import collections
import json
import os
import pathlib
import random
import sys
import time

import hypothesis
import requests
import schemathesis
import valid_requests
from schemathesis.checks import not_a_server_error
from schemathesis.core.failures import FailureGroup
from schemathesis.specs.openapi import checks

SEED = 1
CHOICES = random.Random(SEED)
EXAMPLES = {"application": 8, "administration": 3}  # for each operation
TIMEOUT_S = 120  # only decides how soon a broken test fails
CHECKS = [
    not_a_server_error,
    checks.status_code_conformance,
    checks.content_type_conformance,
    checks.response_headers_conformance,
    checks.response_schema_conformance,
]
# Any values of these fields and headers are valid, and so are those of most booleans.
FREE = {
    "value",
    "sort_order",
    "sort_target",
    "Range",
    "If-Range",
    "traceparent",
    "Grpc-Metadata-Strongroom-Strict",
    "Grpc-Metadata-Strongroom-Retained",
}
# With these, the status would depend on the machine's speed.
TIMED = {"Grpc-Timeout", "Grpc-Metadata-Hasleader"}


class Session(requests.Session):
    """Reads only the first line of a stream, because a watch never ends."""

    def __init__(self, document):
        super().__init__()
        self.streams = {path for path, item in document["paths"].items() if "x-stream" in item.get("post", {})}

    def send(self, request, **options):
        is_stream = request.path_url in self.streams
        caller = (
            "officer" if request.path_url.endswith(("/approve", "/confirm")) else "root"
        )  # a confirmation needs the second administrator
        options.update(
            stream=is_stream,
            timeout=TIMEOUT_S,
            proxies={},
            verify=os.environ["STRONGROOM_CACERT"],
            cert=tuple(f"{os.environ['STRONGROOM_DEV_DIR']}/{caller}.{suffix}" for suffix in ("crt", "key")),
        )
        response = super().send(request, **options)
        deadline = time.monotonic() + TIMEOUT_S
        # A change of the membership is rejected until the previous one is complete. A 503 that persists is still reported.
        while response.status_code == 503 and "/cluster/" in request.path_url and time.monotonic() < deadline:
            time.sleep(0.05)
            response = super().send(request, **options)
        if is_stream:
            with response:
                response._content = next(response.iter_lines(chunk_size=None))
        return response


def load(path):
    """The document allows further fields, for later versions. This version must not send any."""
    document = json.loads(pathlib.Path(path).read_text())
    for schema in document["components"]["schemas"].values():
        if schema["type"] == "object":
            schema.setdefault("additionalProperties", False)
    return document


def generate(operation):
    """Returns the cases before any is sent, so that they depend only on the seed."""
    cases = []

    @hypothesis.seed(SEED)
    @hypothesis.settings(
        max_examples=EXAMPLES[operation.definition.raw["x-audience"]],
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(operation.as_strategy())
    def collect(case):
        cases.append(case)

    collect()
    return cases


def free(values):
    return {name: value for name, value in values.items() if name in FREE or isinstance(value, bool)}


def forms(case, node):
    """Yields the arguments of each request that is made from a generated case."""
    headers = {name: value for name, value in (case.headers or {}).items() if name not in TIMED}
    if case.path_parameters:  # a blob transfer
        upload = {"body": case.body, "media_type": case.media_type}
        conditions = {name: value for name, value in headers.items() if name.startswith("If-")}
        yield {"path_parameters": case.path_parameters, "headers": headers, "query": case.query, **upload}
        yield {"path_parameters": {"key": node.blob()}, "headers": conditions, "query": case.query, **upload}
        yield {"path_parameters": {"key": node.blob()}, "headers": free(headers), **upload}
        yield {"path_parameters": {"key": node.blob()}, "headers": {"Range": "bytes=1-2"}, **upload}
        return
    name = case.operation.path.removeprefix("/v3/")
    valid = valid_requests.VALID.get(name, lambda _: {})
    if name not in valid_requests.ONLY_VALID:
        yield {"body": case.body}
        yield {"body": {**case.body, **valid(node)}}
    yield {"body": {**free(case.body), **valid(node)}, "headers": free(headers)}
    if must_succeed(case.operation):
        # One at a time, because nearly every generated combination is rejected.
        for header in CHOICES.sample(sorted(headers), min(2, len(headers))):
            yield {"body": valid(node), "headers": {header: headers[header]}}
        yield {"body": valid(node)}


def must_succeed(operation):
    return operation.path in sys.argv[2:] or operation.path.removeprefix("/v3/") not in valid_requests.NEVER_SUCCEED


def explore(operation, node, statuses):
    """Yields the problems of one operation."""
    has_succeeded = False
    for generated in generate(operation):
        for form in forms(generated, node):
            case = operation.Case(**form)
            response = case.call(base_url=node.url, session=node.session)
            statuses[response.status_code] += 1
            has_succeeded |= response.status_code < 300
            try:
                case.validate_response(response, checks=CHECKS)
            except FailureGroup as group:
                for failure in group.exceptions:
                    yield f"{failure.title}: {failure.message[:200]}\n  {form}\n  {response.status_code} {response.content[:400]}"
    if not has_succeeded and must_succeed(operation):
        yield f"no request succeeded: add one to valid_requests.py\n  {response.content[:400]}"


def main():
    document = load(sys.argv[1])
    schema = schemathesis.openapi.from_dict(document)
    # A random token would only be rejected. The certificate authenticates the calls.
    schema.config.generation.update(with_security_parameters=False)
    schema.config.update(base_url=os.environ["STRONGROOM_ENDPOINTS"])
    node = valid_requests.Node(Session(document), os.environ["STRONGROOM_ENDPOINTS"])
    statuses, has_failed = collections.Counter(), False
    for operation in (result.ok() for result in schema.get_all_operations()):
        if operation.path.removeprefix("/v3/") in valid_requests.OMITTED or operation.path not in (
            sys.argv[2:] or document["paths"]
        ):
            continue
        for problem in explore(operation, node, statuses):
            print(f"{operation.label}: {problem}", file=sys.stderr)
            has_failed = True
        node.clean_up()
    print(json.dumps(statuses))
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
