# SPDX-License-Identifier: Apache-2.0
"""Defines the values that calls take and return. native/result.c depends on the fields of Record and Event."""

import contextlib
import dataclasses
import datetime
import enum
import json
from typing import Any, NamedTuple, TypeAlias

from . import errors
from ._json import serializable

Data: TypeAlias = str | bytes  #: a str is encoded as UTF-8

_EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
_MILLISECOND = datetime.timedelta(milliseconds=1)


def time_of(ms: int) -> datetime.datetime:
    return _EPOCH + ms * _MILLISECOND


def ms_of(time: datetime.datetime) -> int:
    if time.utcoffset() is None:
        raise ValueError("the time needs a time zone")
    return max((time - _EPOCH) // _MILLISECOND, 0)


@serializable
class Record(NamedTuple):
    key: bytes
    value: bytes
    create_revision: int
    mod_revision: int
    version: int  #: 1 on creation, and incremented by each put
    lease: int  #: 0: none

    @property
    def is_blob(self) -> bool:
        """Whether value only describes a blob, which open_blob reads."""
        return self.value.startswith(b"strongroom-blob:1 size=")

    def json(self) -> Any:
        """Parses the value as JSON, or raises Invalid."""
        with contextlib.suppress(ValueError):  # that error holds the record, and so must not become the context
            return json.loads(self.value)
        raise errors.Invalid("the value is not JSON")


@serializable
class Event(NamedTuple):
    record: Record  #: of a deletion: only key and mod_revision
    deleted: bool
    previous: Record | None  #: only with previous=True


@serializable
class Origin(NamedTuple):
    """When and by whom a version was written in the system from which it was imported. The texts may be empty."""

    time: datetime.datetime  #: retention counts from it
    author: str
    on_behalf_of: str
    purpose: str


@serializable
class Change(NamedTuple):
    """One version in the history of a key. Its three texts describe the call that wrote it, and may be empty."""

    record: Record
    deleted: bool
    time: datetime.datetime
    size: int
    author: str
    on_behalf_of: str
    purpose: str
    end_user_verified: bool = False  #: a token proved on_behalf_of; otherwise the call only claimed it
    origin: Origin | None = None  #: what an import has stated, which the cluster has not verified


def change_of(
    record: Record,
    deleted: bool,
    time_ms: int,
    size: int,
    author: str,
    on_behalf_of: str,
    purpose: str,
    end_user_verified: bool,
    origin: tuple[int, str, str, str] | None,
) -> Change:
    stated = None if origin is None else Origin(time_of(origin[0]), *origin[1:])
    return Change(record, deleted, time_of(time_ms), size, author, on_behalf_of, purpose, end_user_verified, stated)


class FeedType(enum.IntEnum):
    """What a consumer of the change feed must do to keep its copy of the records correct."""

    PUT = 1  #: store the record
    DELETE = 2  #: delete the record
    HIDE = 3  #: delete the subject's records, or stop using them
    RESTORE = 4  #: delete them; a PUT of each of its records follows
    ERASE = 5  #: delete them, and everything that was derived from them
    PURGE = 6  #: delete the record's versions before before_revision


@serializable
class FeedChange(NamedTuple):
    """One change in the change feed. A field that does not apply to its type is empty, 0, or None."""

    type: FeedType
    revision: int  #: its place in the feed; a PUT may have an earlier mod_revision
    time: datetime.datetime  #: when it was committed
    key: bytes  #: PUT, DELETE, and PURGE
    subject: bytes  #: HIDE, RESTORE, and ERASE: a prefix, such as b"person/4711/"
    version: Change | None  #: PUT and DELETE
    before_revision: int  #: PURGE


def feed_change_of(
    kind: int,
    revision: int,
    time_ms: int,
    key: bytes,
    subject: bytes,
    version: tuple[Any, ...] | None,
    before_revision: int,
) -> FeedChange:
    return FeedChange(
        FeedType(kind),
        revision,
        time_of(time_ms),
        key,
        subject,
        None if version is None else change_of(*version),
        before_revision,
    )


@serializable
class FeedPage(NamedTuple):
    changes: list[FeedChange]  #: any page can have none
    position: bytes  #: store it atomically with the effect of the changes, also if there are none
    more: bool  #: False: the feed has reached the current revision
    complete_revision: int  #: all changes up to it have been returned; 0: the records at the start are not complete yet
    retained: bool  #: one retention or hold covers the keys. If not, a compaction can invalidate the position


@serializable
class Response(NamedTuple):
    """The result of one operation of a transaction."""

    records: list[Record]
    total: int  #: keys in the range, ignoring the limit; or keys deleted
    more: bool


@serializable
@dataclasses.dataclass(frozen=True, slots=True)
class TxnResult:
    """It is true if all conditions held."""

    succeeded: bool
    revision: int
    responses: list[Response]

    def __bool__(self) -> bool:
        return self.succeeded


@serializable
class InterruptedWrite(NamedTuple):
    """A canceled write that may have taken effect."""

    key: Data | None  #: as it was passed; None for a transaction, a revocation, or the commit of a blob
    request_id: bytes | None  #: for repeat; None with etcd


@serializable
class Fence(NamedTuple):
    """An acquired lock. A write with fence=... raises Expired unless the lock is still held."""

    token: int  #: each later holder has a greater one
    lease: int
    key: bytes


@serializable
class BlobInfo(NamedTuple):
    size: int
    mod_revision: int
    digest: bytes  #: the SHA-256 of the SHA-256 hashes of its chunks
    media_type: str  #: empty if the upload had none


@serializable
class Retention(NamedTuple):
    until: datetime.date | None  #: the last day of the subject's retention, in UTC; None: its period applies
    pending_id: int  #: of the action that would shorten the retention; 0: there is none


class ErasureState(enum.IntEnum):
    NONE = 0  #: none was requested, it was canceled, or the subject was written again
    HIDDEN = 1  #: in its grace period: it can still be canceled
    DESTROYING = 2
    COMPLETE = 3


@serializable
class Erasure(NamedTuple):
    state: ErasureState
    time: datetime.datetime | None  #: when the subject was hidden or deleted
    due: datetime.datetime | None  #: when the grace period ends
    records: int
    held: bool  #: a legal hold blocks it


def erasure_of(state: int, time_ms: int, due_ms: int, records: int, held: bool) -> Erasure:
    return Erasure(
        ErasureState(state), time_of(time_ms) if time_ms else None, time_of(due_ms) if due_ms else None, records, held
    )
