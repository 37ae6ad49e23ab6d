# SPDX-License-Identifier: Apache-2.0
"""Encodes the position in a list. A cursor is untrusted input: it can narrow a range, but never widen it.

It has no revision, because a forged one would reveal deleted records.
"""

import base64

from . import errors
from ._types import Data

_UNBOUNDED = b"\0"


def _bytes(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))


class Span:
    """The keys from start to end, excluding end, that a list has yet to yield."""

    def __init__(self, prefix: Data, end: Data | None, descending: bool, cursor: str | None) -> None:
        self.start = _bytes(prefix)
        self._omitted = self.start if end is None else b""
        self._direction = "d" if descending else "a"
        stem = self.start.rstrip(b"\xff")
        self.end = _bytes(end) if end is not None else stem[:-1] + bytes([stem[-1] + 1]) if stem else _UNBOUNDED
        if not self.end:  # in a request, it would select only the key `start`
            raise errors.Invalid("end must not be empty")
        if cursor and descending:
            self.end = self._decode(cursor)
            if self.end == _UNBOUNDED:  # the lowest key of all: nothing is left
                self.start = self.end = b"\0\0"
        elif cursor:
            self.start = self._decode(cursor) + b"\0"

    def cursor_after(self, key: bytes) -> str:
        return self._direction + base64.urlsafe_b64encode(key[len(self._omitted) :]).decode().rstrip("=")

    def _decode(self, cursor: str) -> bytes:
        try:
            key = self._omitted + base64.urlsafe_b64decode(cursor[1:] + "==")
        except ValueError:
            key = b""
        if not key or self.cursor_after(key) != cursor or key < self.start or _UNBOUNDED != self.end <= key:
            raise errors.Invalid("the cursor is not from this list")
        return key
