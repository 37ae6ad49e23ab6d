# SPDX-License-Identifier: Apache-2.0
from asyncio import Future
from typing import Any

class Call:
    """A call that has started. Destroying it cancels it, unless it is detached."""
    def result(self) -> Any:
        """Waits without the GIL, and returns the value or raises the error."""
    def cancel(self) -> bytes | None:
        """Finishes the call now. Returns its request ID, which may be zero, unless it certainly had no effect."""
    def detach(self) -> None: ...
    def is_done(self) -> bool: ...
    def fileno(self) -> int:
        """Returns a descriptor that is readable once the call has finished."""

class Handle:
    """Owns the stream or blob of the call that it is first passed to. Destroying it closes it."""
    def close(self) -> None: ...

class Connection:
    """Owns a client of libstrongroom. Destroying it closes it. In the child of a fork, it acts as closed."""
    def __init__(
        self,
        has_thread: bool,
        token_socket: int,
        endpoints: str | None,
        ca: str | None,
        certificate: str | None,
        private_key: str | None,
        user: str | None,
        password: str | None,
        zone: str | None,
        region: str | None,
        timeout_ms: int,
        only_endpoints: bool,
        has_callback: bool,
        no_follow: bool,
        token_file: str | None,
        /,
    ) -> None: ...
    def call(
        self,
        future: Future[None] | None,
        caller: tuple[str | None, ...] | None,
        arguments: tuple[Any, ...],
        more: dict[str, Any],
        /,
    ) -> Call:
        """Starts a call, or raises its error. It needs a future if, and only if, the connection has no thread.

        The arguments, by position or by name in more, are: operation, key, value, flags, timeout, revision, lease,
        fence, repeat, end, limit, number, items, and handle. Only the first is required.
        """
    def dispatch(self) -> list[Future[None]]:
        """Returns the futures of the calls that have finished, also during Call.cancel and shutdown."""
    def handle(self) -> Handle: ...
    def shutdown(self) -> bool:
        """Finishes all calls without blocking. Returns whether the connection was open."""
    def close(self) -> None: ...
    def fileno(self) -> int: ...
    def lease_left_ms(self, lease: int, /) -> int: ...

def operation_name(operation: int, /) -> str:
    """Returns the name of one of the constants from GET to AWAIT_PROMOTION."""

def forks() -> int:
    """Returns a number that increases in the child of a fork."""

GET: int
GET_RANGE: int
PUT: int
DELETE: int
COMMIT: int
REVISION_AT: int
HISTORY: int
CHANGES: int
RANGE: int
WATCH: int
NEXT: int
GRANT: int
RENEW: int
REVOKE: int
CAMPAIGN: int
LEADER: int
COUNTER_ADD: int
JOURNAL_APPEND: int
BLOB_CREATE: int
BLOB_WRITE: int
BLOB_COMMIT: int
BLOB_OPEN: int
BLOB_READ: int
BLOB_FINISH: int
EXPORT_SUBJECT: int
FIND: int
ERASE: int
ERASE_CANCEL: int
HOLD: int
HOLD_RELEASE: int
RETENTION_SET: int
RETENTION_GET: int
ERASE_STATUS: int
AWAIT_PROMOTION: int  # raises Replaced; only one may wait
PREFIX: int
STALE: int
KEYS_ONLY: int
COUNT_ONLY: int
DESCENDING: int
OLDEST_FIRST: int
PREVIOUS: int
NO_RENEWAL: int
TRY: int
