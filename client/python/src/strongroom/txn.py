# SPDX-License-Identifier: Apache-2.0
"""Builds the conditions and operations of Client.transaction.

client.transaction([txn.mod_revision("plan") == seen.mod_revision], [txn.put("plan", text)], [txn.get("plan")])
"""

from collections.abc import Iterable
from typing import Generic, NoReturn, TypeVar

from . import _native, errors
from ._types import Data


class _Step(tuple[str, Data, Data, int, int, int]):
    """(kind, key, value, number, field or flags, relation), as add_step in native/start.c reads it."""

    def __bool__(self) -> NoReturn:
        raise TypeError(
            "only the cluster evaluates a transaction, so `and`, `or`, `not`, and `a < b < c` do not work: "
            "list the conditions, all of which must hold"
        )


class Condition(_Step):
    """The result of comparing a Field."""


class Operation(_Step):
    """The result of get, put, or delete."""


_T = TypeVar("_T", bound=int | Data)
_ELSE = Operation(("e", b"", b"", 0, 0, 0))


def _steps(
    conditions: Iterable[Condition], then: Iterable[Operation], otherwise: Iterable[Operation]
) -> tuple[_Step, ...]:
    checks, operations = tuple(conditions), (*then, _ELSE, *otherwise)
    if not (set(map(type, checks)) <= {Condition} and set(map(type, operations)) == {Operation}):
        raise TypeError("a transaction takes a list of conditions, and one or two lists of operations")
    return (*checks, *operations)


class Field(Generic[_T]):
    """A field of a record. Comparing it with ==, !=, <, or > makes a condition. A missing key's numbers are 0."""

    def __init__(self, key: Data, field: int | None) -> None:
        self._key, self._field = key, field

    def __bool__(self) -> NoReturn:
        raise TypeError("a field has no truth value: compare it")

    def _compare(self, relation: int, other: int | Data) -> Condition:
        if self._field is None and not isinstance(other, int):
            return Condition(("v", self._key, other, 0, 0, relation))
        if self._field is not None and isinstance(other, int):
            return Condition(("i", self._key, b"", other, self._field, relation))
        raise TypeError("compare a value with str or bytes, and any other field with int")

    def __eq__(self, other: _T) -> Condition:  # type: ignore[override]
        return self._compare(0, other)

    def __gt__(self, other: _T) -> Condition:
        return self._compare(1, other)

    def __lt__(self, other: _T) -> Condition:
        return self._compare(2, other)

    def __ne__(self, other: _T) -> Condition:  # type: ignore[override]
        return self._compare(3, other)


def version(key: Data) -> Field[int]:
    """A version can recur after a delete, a promotion, or a restore. To detect a change, compare mod_revision."""
    return Field(key, 0)


def create_revision(key: Data) -> Field[int]:
    return Field(key, 1)


def mod_revision(key: Data) -> Field[int]:
    return Field(key, 2)


def lease(key: Data) -> Field[int]:
    return Field(key, 4)


def value(key: Data) -> Field[Data]:
    """A condition on the value of a missing key never holds."""
    return Field(key, None)


def get(key: Data, *, prefix: bool = False, limit: int = 0) -> Operation:
    return Operation(("g", key, b"", limit, prefix * _native.PREFIX, 0))


def put(key: Data, value: Data, *, lease: int = 0, previous: bool = False) -> Operation:
    return Operation(("p", key, value, lease, previous * _native.PREVIOUS, 0))


def _check_deleted_prefix(key: Data, prefix: bool) -> None:
    """An empty prefix is far more likely an unset variable than a request to delete every record."""
    if prefix and len(key) == 0:
        raise errors.Invalid("an empty prefix would delete every record")


def delete(key: Data, *, prefix: bool = False, previous: bool = False) -> Operation:
    _check_deleted_prefix(key, prefix)
    return Operation(("d", key, b"", 0, prefix * _native.PREFIX | previous * _native.PREVIOUS, 0))


def publish_blob(key: Data, upload: bytes, *, lease: int = 0) -> Operation:
    """Puts the upload that BlobWriter.finish has returned for this key."""
    return Operation(("b", key, upload, lease, 0, 0))


def copy_blob(source: Data, key: Data, *, lease: int = 0) -> Operation:
    """Puts the blob that source had before the transaction. No data is copied."""
    return Operation(("c", source, key, lease, 0, 0))


def move_blob(source: Data, key: Data, *, lease: int = 0) -> Operation:
    return Operation(("m", source, key, lease, 0, 0))
