# SPDX-License-Identifier: Apache-2.0
"""Defines one exception for each error code of libstrongroom.

A write that raises any of them but OutcomeUnknown and ResponseLost had no effect, and will have none.
"""

from collections.abc import Mapping
from types import MappingProxyType


class Error(Exception):
    """The base class. The message never contains a key, a value, or a password."""

    code = ""  #: such as "TIMEOUT"
    reason = ""  #: why the server rejected the last attempt, such as "SUBJECT_HIDDEN"; see docs/reference/errors.md
    outcome = "not_applied"  #: of a write, over all attempts: "not_applied", "unknown", or "applied"
    details: Mapping[str, str] = MappingProxyType({})  #: of the reason, such as {"index": "nhs"}
    hint = ""  #: what to do next
    endpoint = ""  #: the node that was contacted last
    grpc_code = 0  #: set if the message came from the server
    revision = 0  #: for Compacted from a watch: the oldest revision that can be watched
    request_id: bytes | None = None  #: of a write; None if it cannot be repeated


class OutcomeUnknown(Error):
    """The write may have taken effect. Make the same call with repeat=error.request_id, unless that is None."""

    code = "OUTCOME_UNKNOWN"
    outcome = "unknown"


class ResponseLost(Error):
    """The write took effect once, but its response was not kept."""

    code = "RESPONSE_LOST"
    outcome = "applied"


class NotFound(Error, LookupError):
    """The lease, lock, index, or blob does not exist."""

    code = "NOT_FOUND"


class Timeout(Error, TimeoutError):
    """The deadline expired."""

    code = "TIMEOUT"


class Unavailable(Error):
    """No node is available, or the lock is held, and the call was not to wait."""

    code = "UNAVAILABLE"


class Invalid(Error, ValueError):
    """An argument is invalid."""

    code = "INVALID"


class Unauthenticated(Error):
    """The user is unknown, or the password is wrong."""

    code = "UNAUTHENTICATED"


class Denied(Error):
    """The user lacks the permission."""

    code = "DENIED"


class Compacted(Error):
    """The revision, the time, or the position of a change feed is no longer in the history."""

    code = "COMPACTED"


class Expired(Error):
    """The lease, lock, or upload is no longer held."""

    code = "EXPIRED"


class Rejected(Error):
    """The server rejected the call for another reason, such as a full disk."""

    code = "REJECTED"


class Limit(Error):
    """A limit of the library was reached."""

    code = "LIMIT"


class NoMemory(Error):
    """The library is out of memory, descriptors, or threads."""

    code = "NO_MEMORY"


class Closed(Error):
    """The application closed the client or the stream. From a repeat: the canceled write had no effect."""

    code = "CANCELLED"


class Protocol(Error):
    """The server's response is invalid."""

    code = "PROTOCOL"


class Replaced(Error):
    """The client does not follow the cluster that has replaced its own, or a takeover has invalidated a feed's position."""

    code = "REPLACED"


class Corrupt(Error):
    """A stored value or chunk cannot be decoded."""

    code = "CORRUPT"


class Duplicate(Error):
    """Another record has this value in a unique index."""

    code = "DUPLICATE"


_BY_CODE = {kind.code: kind for kind in Error.__subclasses__()}


def _make(
    code: str,
    message: str,
    hint: str,
    endpoint: str,
    grpc_code: int,
    request_id: bytes,
    revision: int,
    reason: str,
    outcome: str,
    details: dict[str, str],
) -> Error:
    error = _BY_CODE.get(code, Error)(message)
    error.code, error.hint, error.endpoint, error.grpc_code, error.revision = code, hint, endpoint, grpc_code, revision
    error.reason, error.outcome, error.details = reason, outcome, details
    error.request_id = request_id if any(request_id) else None
    return error
