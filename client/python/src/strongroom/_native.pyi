# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable
from typing import Any, TypeVar

_Future = TypeVar("_Future")

class Handle:
    """Owns the stream or blob of the call that it is first passed to. Destroying it closes it."""
    def close(self) -> None: ...

class Connection:
    """Owns a client of libstrongroom. Its owner must close it, but not from a completion."""
    def __init__(self, own_loop: bool, endpoints: str | None, ca: str | None, certificate: str | None,
                 private_key: str | None, user: str | None, password: str | None, zone: str | None, region: str | None,
                 timeout_ms: int, only_endpoints: bool, from_environment: bool,
                 on_promoted: Callable[[str], object] | None, /) -> None: ...
    def call(self, future: _Future, caller: tuple[str | None, ...] | None, operation: int, key: str | bytes = ...,
             value: str | bytes = ..., flags: int = ..., timeout: float | None = ..., revision: int = ...,
             lease: int = ..., fence: tuple[int, int, bytes] | None = ..., repeat: bytes | None = ...,
             end: str | bytes = ..., limit: int = ..., number: int = ..., items: tuple[Any, ...] = ...,
             handle: Handle = ...) -> _Future:
        """Starts a call, and returns the future, which gets the outcome unless it is done by then."""
    def dispatch(self) -> int:
        """Returns the number of calls that are still pending."""
    def close(self) -> None: ...
    def shutdown(self) -> None: ...
    def fileno(self) -> int: ...
    def lease_left_ms(self, lease: int, /) -> int: ...

def is_reserved(key: str | bytes, /) -> bool: ...

GET: int
GET_RANGE: int
PUT: int
DELETE: int
COMMIT: int
REVISION_AT: int
HISTORY: int
RANGE: int
WATCH: int
NEXT: int
GRANT: int
RENEW: int
REVOKE: int
CAMPAIGN: int
RELEASE: int
LEADER: int
COUNTER_ADD: int
JOURNAL_APPEND: int
BLOB_CREATE: int
BLOB_WRITE: int
BLOB_COMMIT: int
BLOB_OPEN: int
BLOB_READ: int
BLOB_DELETE: int
INDEXED_PUT: int
INDEXED_DELETE: int
LOOKUP: int
ERASE: int
ERASE_CANCEL: int
ERASE_STATUS: int
PREFIX: int
STALE: int
KEYS_ONLY: int
COUNT_ONLY: int
DESCENDING: int
PREVIOUS: int
NO_RENEWAL: int
TRY: int
