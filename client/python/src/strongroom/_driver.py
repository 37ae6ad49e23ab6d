# SPDX-License-Identifier: Apache-2.0
"""Implements what differs between the two clients: who runs the library's event loop, and how a caller waits."""

import asyncio
import atexit
import concurrent.futures
import contextlib
import contextvars
import os
import threading
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any, ClassVar, Self, TypeAlias

from . import _native

Path: TypeAlias = str | os.PathLike[str]
Future: TypeAlias = "asyncio.Future[Any] | concurrent.futures.Future[Any]"

_caller: contextvars.ContextVar[tuple[str | None, ...] | None] = contextvars.ContextVar("caller", default=None)
current_caller = _caller.get
_open: set[_native.Connection] = set()


@contextlib.contextmanager
def on_behalf_of(user: str, *, purpose: str | None = None, correlation_id: str | None = None) -> Iterator[None]:
    """Names the end user in the audit entries of the calls that this thread or task starts in the block."""
    token = _caller.set((user, purpose, correlation_id))
    try:
        yield
    finally:
        _caller.reset(token)


def _close(connection: _native.Connection) -> None:
    connection.close()
    _open.discard(connection)


@atexit.register
def _close_all() -> None:
    """Stops the library's threads, which must not run completions while the interpreter shuts down."""
    for connection in list(_open):
        _close(connection)


def _close_collected(connection: _native.Connection, loop: asyncio.AbstractEventLoop | None) -> None:
    """The garbage collector may run inside a completion, where a client cannot be closed."""
    if connection.fileno() < 0:  # closed, or inherited by fork
        return
    if loop is None or loop.is_closed():
        threading.Thread(target=_close, args=(connection,), name="strongroom-close").start()
    else:
        asyncio.run_coroutine_threadsafe(_close_on_loop(connection, loop), loop)


async def _close_on_loop(connection: _native.Connection, loop: asyncio.AbstractEventLoop) -> None:
    if connection.fileno() < 0:
        return
    loop.remove_reader(connection.fileno())
    connection.shutdown()
    while connection.dispatch():  # only this thread may complete the futures
        pass
    await asyncio.shield(loop.run_in_executor(None, _close, connection))


class _Driver:
    _own_loop: ClassVar[bool]

    def __init__(self, endpoints: str | Sequence[str] | None = None, *, ca: Path | None = None,
                 certificate: Path | None = None, private_key: Path | None = None, user: str | None = None,
                 password: str | None = None, zone: str | None = None, region: str | None = None,
                 timeout: float = 10, only_endpoints: bool = False,
                 on_promoted: Callable[[str], object] | None = None) -> None:
        """Connects in the background. Without endpoints, missing settings come from the STRONGROOM_* variables.

        timeout is the default for each call, in seconds, including its retries. Stale reads prefer the members in
        region, even standbys. With on_promoted, the client follows a promoted cluster and passes a message to that
        function, on the library's thread or the event loop. The function must not wait for a call or close the client.
        """
        if not 0.001 <= timeout < 4e6:
            raise ValueError("timeout must be from 0.001 to 4,000,000 seconds")
        self._loop = asyncio.get_running_loop() if self._own_loop else None
        ca, certificate, private_key = (None if path is None else os.fspath(path)
                                        for path in (ca, certificate, private_key))
        joined = endpoints if endpoints is None or isinstance(endpoints, str) else ",".join(endpoints)
        self._connection = _native.Connection(self._own_loop, joined, ca, certificate, private_key, user, password,
                                              zone, region, int(timeout * 1000), only_endpoints, endpoints is None,
                                              on_promoted)
        self._start = self._connection.call
        _open.add(self._connection)
        weakref.finalize(self, _close_collected, self._connection, self._loop).atexit = False
        if self._loop is not None:
            self._loop.add_reader(self._connection.fileno(), self._connection.dispatch)

    def _begin(self, *arguments: Any, **more: Any) -> Future:
        """Starts a call whose outcome survives the interruption of _wait."""
        future: Future = concurrent.futures.Future() if self._loop is None else self._loop.create_future()
        future.add_done_callback(lambda done: done.exception())  # asyncio would log one that is never retrieved
        return self._start(future, current_caller(), *arguments, **more)


class SyncDriver(_Driver):
    """The library's thread completes the futures. Callers wait on a lock, without the GIL, so Ctrl-C works."""

    _own_loop = False

    def _call(self, *arguments: Any, **more: Any) -> Any:
        return self._start(concurrent.futures.Future[Any](), current_caller(), *arguments, **more).result()

    def _wait(self, future: Any) -> Any:
        return future.result()

    def close(self) -> None:
        """Fails the calls in flight. Leases and locks are left to expire."""
        _close(self._connection)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncDriver(_Driver):
    """The event loop polls the library's descriptor. There is no thread."""

    _own_loop = True
    _loop: asyncio.AbstractEventLoop
    _closing: asyncio.Task[None] | None = None

    def _call(self, *arguments: Any, **more: Any) -> Any:
        return self._start(asyncio.Future(loop=self._loop), current_caller(), *arguments, **more)

    def _wait(self, future: Any) -> Any:
        return asyncio.shield(future)

    async def close(self) -> None:
        """Fails the calls in flight. Leases and locks are left to expire."""
        self._closing = self._closing or self._loop.create_task(_close_on_loop(self._connection, self._loop))
        await asyncio.shield(self._closing)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
