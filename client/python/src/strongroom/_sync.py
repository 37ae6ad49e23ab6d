# SPDX-License-Identifier: Apache-2.0
"""Implements the calls of Client. Generated from _async.py by make-sync: do not edit."""

import collections
import contextlib
import datetime
import math
from collections.abc import Iterator, Callable, Iterable
from typing import Any, Self

from . import _native, errors, txn
from ._blob import BlobReader, BlobWriter
from ._driver import SyncDriver, Future
from ._types import (Change, Data, Erasure, Event, Fence, Index, Record, Response, TxnResult, erasure_of, ms_of,
                     time_of)


class Watch:
    """Iterates over events. An interrupted wait loses nothing. Only one caller may wait at a time."""

    def __init__(self, client: SyncDriver, handle: _native.Handle, revision: int, timeout: float | None) -> None:
        self.revision = revision  #: after which the events start
        self._client, self._timeout = client, timeout
        self._handle: _native.Handle | None = handle
        self._items: collections.deque[Event] = collections.deque()
        self._pending: Future | None = None

    def close(self) -> None:
        """Ends the iteration, also for a caller that is waiting."""
        handle, self._handle = self._handle, None
        if handle is not None:
            handle.close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        while not self._items and (handle := self._handle) is not None:
            pending = self._pending = self._pending or self._client._begin(
                _native.NEXT, timeout=self._timeout, handle=handle)
            try:
                items = self._client._wait(pending)
            except errors.Error:
                if pending.done():
                    self._pending = None
                if self._handle is None:
                    break
                raise
            if self._pending is pending:
                self._items.extend(items or ())
                self._pending = None
            if items is None:
                self.close()
        if self._handle is None:
            raise StopIteration
        return self._items.popleft()


class Client(SyncDriver):
    """A client of one cluster. Each call retries on any node until its timeout, and each write takes effect once.

    Common arguments:
    - timeout: in seconds; math.inf waits forever.
    - revision, at: reads the records as they were at that revision or time.
    - stale: reads from one node, even without quorum.
    - fence: raises Expired unless this lock is held.
    - repeat: the request_id of the OutcomeUnknown that the same call has raised.
    """

    # ---- Keys ----

    def get(self, key: Data, *, revision: int = 0, at: datetime.datetime | None = None, stale: bool = False,
                  timeout: float | None = None) -> Record | None:
        """Returns the record, or None."""
        if at is not None:
            revision = self._revision(revision, at, timeout)
        record: Record | None = self._call(_native.GET, key, b"", stale and _native.STALE, timeout, revision)
        return record

    def put(self, key: Data, value: Data, *, lease: int = 0, fence: Fence | None = None,
                  repeat: bytes | None = None, timeout: float | None = None) -> int:
        """Returns the revision of the write."""
        revision: int = self._call(_native.PUT, key, value, 0, timeout, 0, lease, fence, repeat)
        return revision

    def delete(self, key: Data, *, prefix: bool = False, fence: Fence | None = None, repeat: bytes | None = None,
                     timeout: float | None = None) -> int:
        """Returns the number of deleted keys."""
        return int(self._call(_native.DELETE, key, b"", prefix and _native.PREFIX, timeout, 0, 0, fence, repeat))

    def count(self, prefix: Data, *, timeout: float | None = None) -> int:
        """Returns the number of keys with the prefix, including those of blobs and indexes."""
        return int((self._call(_native.GET_RANGE, prefix, b"", _native.PREFIX | _native.COUNT_ONLY, timeout))[1])

    def list(self, prefix: Data, *, end: Data | None = None, revision: int = 0,
                   at: datetime.datetime | None = None, keys_only: bool = False, stale: bool = False,
                   reserved: bool = False, timeout: float | None = None) -> Iterator[Record]:
        """Yields the records with the prefix, or from there to end, in key order and at one revision.

        Skips the keys of chunks and indexes unless reserved. The timeout applies to each batch.
        """
        flags = (end is None) * _native.PREFIX | keys_only * _native.KEYS_ONLY | stale * _native.STALE
        revision = self._revision(revision, at, timeout)
        with contextlib.closing(_native.Handle()) as handle:
            self._call(_native.RANGE, prefix, b"", flags, timeout, revision, end=end or b"", handle=handle)
            while records := self._call(_native.NEXT, timeout=timeout, handle=handle):
                for record in records:
                    if reserved or not _native.is_reserved(record.key):
                        yield record

    @contextlib.contextmanager
    def watch(self, key: Data, *, prefix: bool = False, revision: int = 0, previous: bool = False,
                    idle_timeout: float = math.inf, timeout: float | None = None) -> Iterator[Watch]:
        """Provides an iterator of each change once and in order, from revision or from now, even if nodes fail.

        It raises Timeout after idle_timeout seconds without an event, and may then be used again.
        """
        flags = prefix * _native.PREFIX | previous * _native.PREVIOUS
        with contextlib.closing(_native.Handle()) as handle:
            start = self._call(_native.WATCH, key, b"", flags, timeout, revision, handle=handle)
            with contextlib.closing(Watch(self, handle, start, idle_timeout)) as events:
                yield events

    # ---- Transactions ----

    def transaction(self, conditions: Iterable[txn.Condition], then: Iterable[txn.Operation],
                          otherwise: Iterable[txn.Operation] = (), *, fence: Fence | None = None,
                          repeat: bytes | None = None, timeout: float | None = None) -> TxnResult:
        """Atomically runs `then` if all conditions hold, and else `otherwise`. See the module txn."""
        succeeded, revision, responses = self._call(
            _native.COMMIT, timeout=timeout, fence=fence, repeat=repeat,
            items=(*conditions, *then, txn._ELSE, *otherwise))
        return TxnResult(succeeded, revision, [Response(*response) for response in responses])

    def counter_add(self, key: Data, amount: int = 1, *, fence: Fence | None = None, repeat: bytes | None = None,
                          timeout: float | None = None) -> int:
        """Adds to a decimal number, and returns the sum. A repeat raises Timeout if the original had no effect."""
        return int(self._call(_native.COUNTER_ADD, key, b"", 0, timeout, 0, 0, fence, repeat, number=amount))

    def journal_append(self, name: Data, entry: Data, *, fence: Fence | None = None, repeat: bytes | None = None,
                             timeout: float | None = None) -> int:
        """Appends an entry under "name/", without gaps, and returns its number. A repeat is as for counter_add."""
        return int(self._call(_native.JOURNAL_APPEND, name, entry, 0, timeout, 0, 0, fence, repeat))

    # ---- Leases and locks ----

    def _obtain(self, give_back: Callable[[Any], object], *arguments: Any, **more: Any) -> Any:
        """Makes a call that obtains a resource. If the caller is interrupted, the resource is given back."""
        pending = self._begin(*arguments, **more)
        try:
            return self._wait(pending)
        except BaseException:
            pending.add_done_callback(lambda done: done.exception() or give_back(done.result()))
            raise

    def grant(self, ttl: int, *, renew: bool = True, timeout: float | None = None) -> int:
        """Returns the ID of a new lease of ttl seconds, which the client keeps alive if renew."""
        granted = self._obtain(lambda late: self._begin(_native.REVOKE, number=late[0]), _native.GRANT,
                                     flags=0 if renew else _native.NO_RENEWAL, timeout=timeout, number=ttl)
        return int(granted[0])

    def renew(self, lease: int, *, timeout: float | None = None) -> int:
        """Renews a lease now, keeps it alive, and returns its TTL."""
        return int((self._call(_native.RENEW, timeout=timeout, number=lease))[1])

    def revoke(self, lease: int, *, repeat: bytes | None = None, timeout: float | None = None) -> None:
        """Deletes a lease and its keys. Renewal stops whatever the outcome."""
        self._call(_native.REVOKE, timeout=timeout, repeat=repeat, number=lease)

    def lease_left(self, lease: int) -> float:
        """Returns the seconds for which a lease that this client keeps alive cannot expire. Sends no request."""
        return self._connection.lease_left_ms(lease) / 1000

    @contextlib.contextmanager
    def lease(self, ttl: int, *, timeout: float | None = None) -> Iterator[int]:
        """Provides the ID of a lease that is kept alive in the block. It is then revoked, or else expires."""
        lease = self.grant(ttl, timeout=timeout)
        try:
            yield lease
        finally:
            with contextlib.suppress(errors.Error):
                self.revoke(lease)

    @contextlib.contextmanager
    def lock(self, name: Data, *, ttl: int = 10, value: Data = b"", wait: bool = True,
                   timeout: float | None = math.inf) -> Iterator[Fence]:
        """Holds a lock, or leads an election and publishes value, in the block. Pass the result as fence to writes.

        Raises Unavailable if it is held and not wait. Raises Expired at the end of the block if it was lost.
        """
        fence = Fence(*self._obtain(
            lambda late: self._begin(_native.RELEASE, fence=late), _native.CAMPAIGN, name, value,
            0 if wait else _native.TRY, timeout if wait or timeout != math.inf else None, number=ttl))
        try:
            yield fence
        finally:
            is_lost = self.lease_left(fence.lease) == 0
            try:
                self._call(_native.RELEASE, fence=fence)
                is_lost = False
            except errors.NotFound:
                is_lost = True
            except errors.Error:
                pass  # the lock expires
        if is_lost:
            raise errors.Expired("the lock was lost before the end of the block")

    def leader(self, name: Data, *, timeout: float | None = None) -> Record | None:
        """Returns the record of the lock's holder, with its published value, or None."""
        record: Record | None = self._call(_native.LEADER, name, timeout=timeout)
        return record

    # ---- History ----

    def _revision(self, revision: int, at: datetime.datetime | None, timeout: float | None) -> int:
        if at is not None and revision != 0:
            raise ValueError("revision and at are mutually exclusive")
        return revision if at is None else self.revision_at(at, timeout=timeout)

    def revision_at(self, time: datetime.datetime, *, timeout: float | None = None) -> int:
        """Returns the revision that was current at the time. Raises Compacted if that is no longer retained."""
        return int(self._call(_native.REVISION_AT, timeout=timeout, number=ms_of(time)))

    def history(self, key: Data, *, prefix: bool = False, keys_only: bool = False, page_size: int = 100,
                      timeout: float | None = None) -> Iterator[Change]:
        """Yields the retained changes of each key, newest first."""
        flags = prefix * _native.PREFIX | keys_only * _native.KEYS_ONLY
        token = b""
        while token is not None:
            changes, token = self._call(_native.HISTORY, key, token, flags, timeout, limit=page_size)
            for record, deleted, time_ms, *rest in changes:
                yield Change(record, deleted, time_of(time_ms), *rest)

    # ---- Indexes ----

    def put_indexed(self, key: Data, value: Data, terms: Iterable[tuple[Index, Data]], *, lease: int = 0,
                          fence: Fence | None = None, repeat: bytes | None = None, timeout: float | None = None) -> int:
        """Writes a record that indexes find only by these terms. A repeat is as for counter_add."""
        return int(self._call(_native.INDEXED_PUT, key, value, 0, timeout, 0, lease, fence, repeat,
                                    items=tuple((index.name, index.secret, term) for index, term in terms)))

    def delete_indexed(self, key: Data, *, fence: Fence | None = None, repeat: bytes | None = None,
                             timeout: float | None = None) -> bool:
        """Deletes a record and its terms. Returns whether it existed."""
        return bool(self._call(_native.INDEXED_DELETE, key, b"", 0, timeout, 0, 0, fence, repeat))

    def lookup(self, index: Index, term: Data, *, revision: int = 0, at: datetime.datetime | None = None,
                     timeout: float | None = None) -> Iterator[Record]:
        """Yields the records that have the term, in key order and at one revision."""
        revision = self._revision(revision, at, timeout)
        after, more = b"", True
        while more:
            records, _, more, current = self._call(_native.LOOKUP, after, b"", 0, timeout, revision,
                                                         items=((index.name, index.secret, term),))
            revision = revision or current
            for record in records:
                after = record.key
                yield record

    # ---- Blobs ----

    @contextlib.contextmanager
    def create_blob(self, key: Data, *, fence: Fence | None = None,
                          timeout: float | None = None) -> Iterator[BlobWriter]:
        """Provides a file to write. The key changes atomically at the end of the block; an exception aborts it."""
        with contextlib.closing(_native.Handle()) as handle:
            self._call(_native.BLOB_CREATE, key, timeout=timeout, handle=handle)
            writer = BlobWriter(self, handle, fence, timeout)
            yield writer
            if writer.info is None:
                writer.commit()

    @contextlib.contextmanager
    def open_blob(self, key: Data, *, revision: int = 0, at: datetime.datetime | None = None,
                        timeout: float | None = None) -> Iterator[BlobReader]:
        """Provides a seekable file of verified bytes. Later changes to the key do not affect it."""
        revision = self._revision(revision, at, timeout)
        with contextlib.closing(_native.Handle()) as handle:
            info = self._call(_native.BLOB_OPEN, key, b"", 0, timeout, revision, handle=handle)
            yield BlobReader(self, handle, info, timeout)

    def delete_blob(self, key: Data, *, fence: Fence | None = None, repeat: bytes | None = None,
                          timeout: float | None = None) -> bool:
        """Deletes a blob, and aborts uploads to it. Returns whether it existed."""
        return bool(self._call(_native.BLOB_DELETE, key, b"", 0, timeout, 0, 0, fence, repeat))

    # ---- Erasure. The audit log stores the reason, so it must not identify the person. ----

    def erase(self, subject: Data, reason: str, *, repeat: bytes | None = None,
                    timeout: float | None = None) -> Erasure:
        """Hides a subject, such as "person/4711/". After the cluster's grace period, its key is destroyed."""
        return erasure_of(*self._call(_native.ERASE, subject, reason, timeout=timeout, repeat=repeat))

    def cancel_erasure(self, subject: Data, reason: str, *, repeat: bytes | None = None,
                             timeout: float | None = None) -> None:
        """Makes a hidden subject visible again."""
        self._call(_native.ERASE_CANCEL, subject, reason, timeout=timeout, repeat=repeat)

    def erasure(self, subject: Data, *, timeout: float | None = None) -> Erasure:
        """Returns the state of a subject's erasure."""
        return erasure_of(*self._call(_native.ERASE_STATUS, subject, timeout=timeout))
