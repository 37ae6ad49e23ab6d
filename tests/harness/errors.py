# SPDX-License-Identifier: Apache-2.0
"""Determines the outcome of an error as docs/reference/errors.md describes, so that tests can check nodes against it."""

import pathlib
import re

from harness import messages

DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "errors.md"
INFO_TYPE = "type.googleapis.com/google.rpc.ErrorInfo"


def _rows():
    """Returns (codes, texts, whether the request took effect) for each row of the table, in order."""
    section = DOCUMENT.read_text().split("\n## With etcd's clients\n")[1]
    lines = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("| `")]
    return [
        (set(re.findall(r"`(\w+)`", what)), re.findall(r'"([^"]+)"', what), happened.strip())
        for what, happened, *_ in lines
    ]


ROWS = _rows()


def did_it_happen(code, text):
    """Returns "yes", "no", or "unknown" according to the table, or None if it does not list the error."""
    return next(
        (
            happened
            for codes, texts, happened in ROWS
            if code in codes and (not texts or any(part in text for part in texts))
        ),
        None,
    )


def info_of(error):
    """Returns the metadata of the ErrorInfo in a gRPC error, and its reason under the key "reason". None: it has none."""
    packed = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin")
    if packed is None:
        return None
    status = messages.ErrorStatus.FromString(packed)
    (detail,) = status.details
    assert detail.type_url == INFO_TYPE
    info = messages.ErrorInfo.FromString(detail.value)
    assert info.domain == "strongroom"
    return {"reason": info.reason} | {entry.key: entry.value for entry in info.metadata}


def abort(context, code, text, reason, **metadata):
    """Fails a call of a fake server as a node would."""
    info = messages.ErrorInfo(
        reason=reason, domain="strongroom", metadata=[{"key": key, "value": value} for key, value in metadata.items()]
    )
    status = messages.ErrorStatus(
        code=code.value[0], message=text, details=[{"type_url": INFO_TYPE, "value": info.SerializeToString()}]
    )
    context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
    context.abort(code, text)


def had_no_effect(error):
    """Returns whether a write that failed with this error has not taken effect and never will."""
    if info := info_of(error):
        return info["outcome"] == "not_applied"
    return did_it_happen(error.code().name, error.details()) == "no"
