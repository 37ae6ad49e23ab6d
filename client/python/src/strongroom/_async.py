# SPDX-License-Identifier: Apache-2.0
"""Implements the calls of AsyncClient. After a change, run client/python/make-sync, which derives _sync.py."""

import collections
import contextlib
import datetime
import json
import math
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable
from time import monotonic
from typing import Any, Self

from . import _native, errors, txn
from ._blob import AsyncBlobReader, AsyncBlobWriter
from ._cursor import Span
from ._driver import AsyncDriver, captures_caller
from ._types import (
    Change,
    Data,
    Erasure,
    Event,
    FeedPage,
    Fence,
    Record,
    Response,
    Retention,
    TxnResult,
    change_of,
    erasure_of,
    feed_change_of,
    ms_of,
)

_BATCH_RECORDS_MAX = 1000


class AsyncWatch:
    """Iterates over events. An interrupted wait loses nothing. Only one caller may wait at a time."""

    def __init__(self, client: AsyncDriver, handle: _native.Handle, revision: int, timeout: float | None) -> None:
        self.revision = revision  #: after which the events start
        self._client, self._timeout = client, timeout
        self._handle: _native.Handle | None = handle
        self._items: collections.deque[Event] = collections.deque()

    def close(self) -> None:
        """Ends the iteration, also for a caller that is waiting."""
        handle, self._handle = self._handle, None
        if handle is not None:
            handle.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        while not self._items and (handle := self._handle) is not None:
            try:
                self._items.extend(
                    await self._client._call(
                        _native.NEXT, timeout=self._timeout, handle=handle, late=self._items.extend
                    )
                )
            except errors.Error:
                if self._handle is not None:
                    raise
        if self._handle is None:
            raise StopAsyncIteration
        return self._items.popleft()


class AsyncListing:
    """Iterates over the records of a list or a lookup."""

    def __init__(self, items: AsyncGenerator[Record | str, None]) -> None:
        self._items = items  # the records, and then the cursor, which is empty after the last page
        self._cursor: str | None = None
        self._is_closed = False

    @property
    def cursor(self) -> str | None:
        """Where the next page starts, or None if there is none. Raises RuntimeError until the iteration is complete."""
        if self._cursor is None:
            raise RuntimeError("the cursor is known only after an iteration to the end of the page")
        return self._cursor or None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Record:
        async for item in self._items:
            if not isinstance(item, str):
                return item
            self._cursor = item
        if self._cursor is None and not self._is_closed:
            raise errors.Closed("an error or a cancellation has ended the list")
        raise StopAsyncIteration

    async def aclose(self) -> None:
        """Ends the iteration early."""
        self._is_closed = True
        await self._items.aclose()


@captures_caller
class AsyncClient(AsyncDriver):
    """A client of one cluster. Each call retries on any node until its timeout, and each write takes effect once.

    Common arguments:
    - timeout: in seconds; math.inf waits forever.
    - revision, at: reads the records as they were at that revision or time.
    - stale: reads from one node, even without quorum.
    - fence: raises Expired unless this lock is held.
    - repeat: the request_id of the OutcomeUnknown that the same call has raised, or of an InterruptedWrite.
    """

    # ---- Keys ----

    async def get(
        self,
        key: Data,
        *,
        revision: int = 0,
        at: datetime.datetime | None = None,
        stale: bool = False,
        timeout: float | None = None,
    ) -> Record | None:
        """Returns the record, or None."""
        if at is not None:
            revision = await self._revision(revision, at, timeout)
        record: Record | None = await self._call(_native.GET, key, b"", stale and _native.STALE, timeout, revision)
        return record

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        lease: int = 0,
        fence: Fence | None = None,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> int:
        """Returns the revision of the write."""
        revision: int = await self._call(_native.PUT, key, value, 0, timeout, 0, lease, fence, repeat)
        return revision

    async def delete(
        self,
        key: Data,
        *,
        prefix: bool = False,
        fence: Fence | None = None,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> int:
        """Returns the number of deleted keys. A prefix must not be empty."""
        txn._check_deleted_prefix(key, prefix)
        return int(await self._call(_native.DELETE, key, b"", prefix and _native.PREFIX, timeout, 0, 0, fence, repeat))

    async def count(self, prefix: Data, *, timeout: float | None = None) -> int:
        """Returns the number of keys with the prefix."""
        return int((await self._call(_native.GET_RANGE, prefix, b"", _native.PREFIX | _native.COUNT_ONLY, timeout))[1])

    def list(
        self,
        prefix: Data,
        *,
        end: Data | None = None,
        limit: int | None = None,
        descending: bool = False,
        cursor: str | None = None,
        revision: int = 0,
        at: datetime.datetime | None = None,
        keys_only: bool = False,
        stale: bool = False,
        timeout: float | None = None,
    ) -> AsyncListing:
        """Yields the records with the prefix, or from there to end, in key order and at one revision.

        If limit ends the iteration, the result's cursor continues it, in any process. The timeout applies to each batch.
        """
        if limit is not None and limit < 1:
            raise errors.Invalid("limit must be at least 1")
        span = Span(prefix, end, descending, cursor)
        flags = descending * _native.DESCENDING | keys_only * _native.KEYS_ONLY | stale * _native.STALE

        async def items() -> AsyncGenerator[Record | str, None]:
            count, last = 0, b""
            with self._handle() as handle:
                await self._call(
                    _native.RANGE,
                    span.start,
                    b"",
                    flags,
                    timeout,
                    await self._revision(revision, at, timeout),
                    end=span.end,
                    handle=handle,
                    limit=min(limit + 1, _BATCH_RECORDS_MAX) if limit else 0,
                )
                while records := await self._call(_native.NEXT, timeout=timeout, handle=handle):
                    for record in records:
                        if count == limit:
                            yield span.cursor_after(last)
                            return
                        count, last = count + 1, record.key
                        yield record
            yield ""

        return AsyncListing(items())

    @contextlib.asynccontextmanager
    async def watch(
        self,
        key: Data,
        *,
        prefix: bool = False,
        revision: int = 0,
        previous: bool = False,
        idle_timeout: float = math.inf,
        timeout: float | None = None,
    ) -> AsyncIterator[AsyncWatch]:
        """Provides an iterator of each change once and in order, from revision or from now, even if nodes fail.

        It raises Timeout after idle_timeout seconds without an event, and may then be used again.
        """
        flags = prefix * _native.PREFIX | previous * _native.PREVIOUS
        with self._handle() as handle:
            start = await self._call(_native.WATCH, key, b"", flags, timeout, revision, handle=handle)
            with contextlib.closing(AsyncWatch(self, handle, start, idle_timeout)) as events:
                yield events

    # ---- Transactions ----

    async def transaction(
        self,
        conditions: Iterable[txn.Condition],
        then: Iterable[txn.Operation],
        otherwise: Iterable[txn.Operation] = (),
        *,
        fence: Fence | None = None,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> TxnResult:
        """Atomically runs `then` if all conditions hold, and else `otherwise`. See the module txn."""
        succeeded, revision, responses = await self._call(
            _native.COMMIT, timeout=timeout, fence=fence, repeat=repeat, items=txn._steps(conditions, then, otherwise)
        )
        return TxnResult(succeeded, revision, [Response(*response) for response in responses])

    async def update(self, key: Data, modify: Callable[[Record | None], Data], *, timeout: float | None = None) -> int:
        """Replaces a record with the value that modify computes from it, and returns the revision of the write.

        modify gets None if the key does not exist. If another write comes first, it runs again with the new record, so
        it must have no side effects. It can raise to write nothing. The record keeps its lease.

        Raises Timeout if conflicts outlast the timeout. After OutcomeUnknown, only a read shows whether it was written.
        """
        deadline = monotonic() + (self._timeout if timeout is None else timeout)
        record = await self.get(key, timeout=timeout)
        while True:
            is_unchanged = txn.mod_revision(key) == (record.mod_revision if record else 0)
            put = txn.put(key, modify(record), lease=record.lease if record else 0)
            result = await self.transaction([is_unchanged], [put], [txn.get(key)], timeout=timeout)
            if result.succeeded:
                return result.revision
            if monotonic() >= deadline:
                raise errors.Timeout("deadline exceeded: other writes kept changing the record")
            record = next(iter(result.responses[0].records), None)

    async def counter_add(
        self,
        key: Data,
        amount: int = 1,
        *,
        fence: Fence | None = None,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> int:
        """Adds to a decimal number, and returns the sum. A repeat raises Timeout if the original had no effect."""
        return int(await self._call(_native.COUNTER_ADD, key, b"", 0, timeout, 0, 0, fence, repeat, number=amount))

    async def journal_append(
        self,
        name: Data,
        entry: Data,
        *,
        fence: Fence | None = None,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> int:
        """Appends an entry under "name/", without gaps, and returns its number. A repeat is as for counter_add."""
        return int(await self._call(_native.JOURNAL_APPEND, name, entry, 0, timeout, 0, 0, fence, repeat))

    # ---- Leases and locks ----

    async def grant(self, ttl: int, *, renew: bool = True, timeout: float | None = None) -> int:
        """Returns the ID of a new lease of ttl seconds, which the client keeps alive if renew."""
        granted = await self._call(
            _native.GRANT,
            flags=0 if renew else _native.NO_RENEWAL,
            timeout=timeout,
            number=ttl,
            late=lambda late: self._link().start_revoke(self._caller, late[0]),
        )
        return int(granted[0])

    async def renew(self, lease: int, *, timeout: float | None = None) -> int:
        """Renews a lease now, keeps it alive, and returns its TTL."""
        return int((await self._call(_native.RENEW, timeout=timeout, number=lease))[1])

    async def revoke(self, lease: int, *, repeat: bytes | None = None, timeout: float | None = None) -> None:
        """Deletes a lease and its keys. Renewal stops whatever the outcome."""
        await self._call(_native.REVOKE, timeout=timeout, repeat=repeat, number=lease)

    def lease_left(self, lease: int) -> float:
        """Returns the seconds for which a lease that this client keeps alive cannot expire. Sends no request."""
        return self._link().connection.lease_left_ms(lease) / 1000

    @contextlib.asynccontextmanager
    async def lease(self, ttl: int, *, timeout: float | None = None) -> AsyncIterator[int]:
        """Provides the ID of a lease that is kept alive in the block. It is then revoked, or else expires."""
        link = self._link()  # the child of a fork must not revoke the parent's lease
        lease, _ = await self._call(
            _native.GRANT, timeout=timeout, number=ttl, late=lambda late: link.start_revoke(self._caller, late[0])
        )
        try:
            yield lease
        finally:
            try:
                with contextlib.suppress(errors.Error):
                    await link.revoke(self._caller, lease)
            finally:
                link.abandon(self._caller, lease)

    @contextlib.asynccontextmanager
    async def lock(
        self, name: Data, *, ttl: int = 10, value: Data = b"", wait: bool = True, timeout: float | None = math.inf
    ) -> AsyncIterator[Fence]:
        """Holds a lock, or leads an election and publishes value, in the block. Pass the result as fence to writes.

        Raises Unavailable if it is held and not wait. Raises Expired at the end of the block if it was lost.
        """
        link = self._link()
        token, lease, key = await self._call(
            _native.CAMPAIGN,
            name,
            value,
            0 if wait else _native.TRY,
            timeout if wait or timeout != math.inf else None,
            number=ttl,
            late=lambda late: link.start_revoke(self._caller, late[1]),
        )
        try:  # no call may precede this, because a signal handler could interrupt it
            yield Fence(token, lease, key)
        finally:
            try:
                is_lost = link.connection.lease_left_ms(lease) == 0
                await link.revoke(self._caller, lease)
                is_lost = False
            except errors.NotFound:
                is_lost = True
            except errors.Error:
                pass  # the lock expires
            finally:
                link.abandon(self._caller, lease)
        if is_lost:
            raise errors.Expired("the lock was lost before the end of the block")

    async def leader(self, name: Data, *, timeout: float | None = None) -> Record | None:
        """Returns the record of the lock's holder, with its published value, or None."""
        record: Record | None = await self._call(_native.LEADER, name, timeout=timeout)
        return record

    # ---- History ----

    async def _revision(self, revision: int, at: datetime.datetime | None, timeout: float | None) -> int:
        if at is not None and revision != 0:
            raise ValueError("revision and at are mutually exclusive")
        return revision if at is None else int(await self._call(_native.REVISION_AT, timeout=timeout, number=ms_of(at)))

    async def revision_at(self, time: datetime.datetime, *, timeout: float | None = None) -> int:
        """Returns the revision that was current at the time. Raises Compacted if that is no longer retained."""
        return await self._revision(0, time, timeout)

    async def history(
        self,
        key: Data,
        *,
        prefix: bool = False,
        keys_only: bool = False,
        oldest_first: bool = False,
        min_revision: int = 0,
        max_revision: int = 0,
        since: datetime.datetime | None = None,
        until: datetime.datetime | None = None,
        page_size: int = 100,
        timeout: float | None = None,
    ) -> AsyncIterator[Change]:
        """Yields the retained changes of each key, by default newest first. All bounds are inclusive.

        Raises Invalid if a lower bound exceeds its upper bound.
        """
        flags = prefix * _native.PREFIX | keys_only * _native.KEYS_ONLY | oldest_first * _native.OLDEST_FIRST
        # The time 0 would mean that there is no upper bound.
        bounds = (
            min_revision,
            max_revision,
            0 if since is None else ms_of(since),
            0 if until is None else max(ms_of(until), 1),
        )
        token = b""
        while token is not None:
            changes, token = await self._call(
                _native.HISTORY, key, token, flags, timeout, limit=page_size, items=bounds
            )
            for change in changes:
                yield change_of(*change)

    async def changes(
        self,
        keys: Data,
        position: bytes = b"",
        *,
        after_revision: int = 0,
        page_size: int = 0,
        timeout: float | None = None,
    ) -> FeedPage:
        """Returns one page of the change feed of a prefix, or of a key pattern such as "person/*/". It does not wait.

        Without a position, the feed starts with a PUT for each current record, or else after after_revision if that is
        set. Then pass the position of the previous page, and the same keys. By default, a page has up to about 1 MiB.

        Raises Compacted if the changes since the position are no longer retained, and Replaced if a takeover has
        invalidated it; details["fork_revision"] then shows where. After both, discard your copy and start again.
        """
        changes, *rest = await self._call(
            _native.CHANGES, keys, position, 0, timeout, revision=after_revision, limit=page_size
        )
        return FeedPage([feed_change_of(*change) for change in changes], *rest)

    # ---- Indexes ----

    def find(
        self,
        index: str,
        *values: str,
        start: str = "",
        end: str = "",
        all: bool = False,
        prefix: Data = b"",
        limit: int | None = None,
        descending: bool = False,
        cursor: str | None = None,
        keys_only: bool = False,
        timeout: float | None = None,
    ) -> AsyncListing:
        """Yields the records with the key prefix that have the values in the first fields of the index.

        start and end bound the next field, excluding end. A time field takes times such as "2026-03". A lookup without a
        value or a bound needs all, so that an empty list of values does not return every person's records.

        They come in the order of their values, and each batch shows the current state. If limit ends the iteration, the
        result's cursor continues it. It shows the last record's subject or, outside a subject, its indexed value.
        """
        if limit is not None and limit < 1:
            raise errors.Invalid("limit must be at least 1")
        if not (values or start or end or all):
            raise errors.Invalid("a lookup needs a value, a bound, or all=True")
        flags = descending * _native.DESCENDING | keys_only * _native.KEYS_ONLY
        query = (index, start, end, *values)

        async def items(token: bytes, left: float) -> AsyncGenerator[Record | str, None]:
            while left > 0:
                records, token = await self._call(
                    _native.FIND, prefix, token, flags, timeout, items=query, limit=min(left, _BATCH_RECORDS_MAX)
                )
                left = left - len(records) if token else 0
                for record in records:
                    yield record
            yield token.hex()

        try:
            return AsyncListing(items(bytes.fromhex(cursor or ""), limit or math.inf))
        except ValueError:
            raise errors.Invalid("the cursor is not from a lookup") from None

    # ---- Blobs ----

    @contextlib.asynccontextmanager
    async def create_blob(
        self,
        key: Data,
        *,
        size: int = 0,
        media_type: str = "",
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> AsyncIterator[AsyncBlobWriter]:
        """Provides a file to write. The key changes atomically at the end of the block; an exception aborts it.

        Pass the size in bytes if it is known. A blob that cannot fit then raises Rejected at once, and more or less
        data raises Invalid.
        """
        with self._handle() as handle:
            await self._call(_native.BLOB_CREATE, key, timeout=timeout, number=size, items=(media_type,), handle=handle)
            writer = AsyncBlobWriter(self, handle, fence, timeout)
            yield writer
            if not (writer.revision or writer._upload):
                await writer.commit()

    @contextlib.asynccontextmanager
    async def open_blob(
        self, key: Data, *, revision: int = 0, at: datetime.datetime | None = None, timeout: float | None = None
    ) -> AsyncIterator[AsyncBlobReader]:
        """Provides a seekable file. Later changes to the key do not affect it."""
        revision = await self._revision(revision, at, timeout)
        with self._handle() as handle:
            info = await self._call(_native.BLOB_OPEN, key, b"", 0, timeout, revision, handle=handle)
            yield AsyncBlobReader(self, handle, info, timeout)

    # ---- Subject access requests ----

    async def export_subject(
        self, subject: Data, *, accesses: bool = True, timeout: float | None = None
    ) -> AsyncIterator[dict[str, Any]]:
        """Yields everything about a subject, such as "person/4711/", as the lines of `strongroom export --subject`.

        The last one is a summary: check its "unreadable", "purge_pending", and "audit". The timeout is for each page. Raises Denied
        without read permission for the subject or, with accesses, for the audit log, and Rejected if it is hidden.
        """
        token = b""
        while token is not None:
            lines, token = await self._call(_native.EXPORT_SUBJECT, subject, token, timeout=timeout, number=accesses)
            for line in lines.splitlines():
                yield json.loads(line)

    # ---- Erasure. The audit log stores the reason, so it must not identify the person. ----

    async def erase(
        self, subject: Data, reason: str, *, repeat: bytes | None = None, timeout: float | None = None
    ) -> Erasure:
        """Hides a subject, such as "person/4711/". After the cluster's grace period, its key is destroyed.

        If the erasure needs an approval, the request is only recorded, and the error has the reason ERASURE_PENDING.
        """
        return erasure_of(*await self._call(_native.ERASE, subject, reason, timeout=timeout, repeat=repeat))

    async def cancel_erasure(
        self, subject: Data, reason: str, *, repeat: bytes | None = None, timeout: float | None = None
    ) -> None:
        """Makes a hidden subject visible again."""
        await self._call(_native.ERASE_CANCEL, subject, reason, timeout=timeout, repeat=repeat)

    async def erasure(self, subject: Data, *, timeout: float | None = None) -> Erasure:
        """Returns the state of a subject's erasure."""
        return erasure_of(*await self._call(_native.ERASE_STATUS, subject, timeout=timeout))

    async def hold(
        self, subject: Data, case: str, reason: str, *, repeat: bytes | None = None, timeout: float | None = None
    ) -> None:
        """Places a case's legal hold, which blocks or suspends the erasure of a subject with records, and retains its history."""
        await self._call(_native.HOLD, subject, reason, items=(case,), timeout=timeout, repeat=repeat)

    async def release_hold(
        self, subject: Data, case: str, reason: str, *, repeat: bytes | None = None, timeout: float | None = None
    ) -> int:
        """Requests the release of a case's hold. Returns the ID of the pending action, or 0 if the hold is released."""
        return int(
            await self._call(_native.HOLD_RELEASE, subject, reason, items=(case,), timeout=timeout, repeat=repeat)
        )

    async def set_retention(
        self,
        subject: Data,
        until: datetime.date,
        reason: str,
        *,
        repeat: bytes | None = None,
        timeout: float | None = None,
    ) -> int:
        """Retains a subject with records through the day `until` in UTC, instead of for its period.

        Returns 0 if the date is in effect. If it shortens the retention, returns the ID of the pending action."""
        return int(
            await self._call(
                _native.RETENTION_SET, subject, reason, items=(until.isoformat(),), timeout=timeout, repeat=repeat
            )
        )

    async def remove_retention(
        self, subject: Data, reason: str, *, repeat: bytes | None = None, timeout: float | None = None
    ) -> int:
        """Removes a subject's retain-until date, so that its period applies again. Returns as set_retention does."""
        return int(await self._call(_native.RETENTION_SET, subject, reason, timeout=timeout, repeat=repeat))

    async def retention(self, subject: Data, *, timeout: float | None = None) -> Retention:
        """Returns a subject's retain-until date. Raises Rejected if the subject has no records, or is hidden."""
        until, pending_id = await self._call(_native.RETENTION_GET, subject, timeout=timeout)
        return Retention(datetime.date.fromisoformat(until) if until else None, pending_id)
