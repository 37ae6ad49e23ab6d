# SPDX-License-Identifier: Apache-2.0
"""Implements what differs between the two clients: who runs the library's event loop, and how a caller waits."""

import abc
import asyncio
import atexit
import concurrent.futures
import contextlib
import contextvars
import functools
import importlib
import inspect
import logging
import select
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, ClassVar, NamedTuple

from . import _native, _token, errors


class Caller(NamedTuple):
    """Whom and what a call is for. native/start.c depends on the order of the fields."""

    user: str | None = None
    purpose: str | None = None
    correlation_id: str | None = None
    end_user_token: str | None = None

    def __repr__(self) -> str:
        """Omits the token, because error trackers record local variables."""
        return f"Caller{self[:3]}"


_open: set[_native.Connection] = set()
_HUBS = {"gevent.select": "gevent.hub", "eventlet.green.select": "eventlet.hubs"}  # by the module of select.select
_POLL_SECONDS = 0.005


@atexit.register
def _close_all() -> None:
    """Sends the last cancellations, and stops the threads before OpenSSL is unloaded."""
    for connection in _open.copy():
        connection.close()


def _wait_in_greenlet(call: _native.Call, hub_module: str) -> None:
    """Returns at once in the hub, which may run a signal handler or a finalizer, and can only block."""
    hub = sys.modules[hub_module].get_hub()
    if sys.modules["greenlet"].getcurrent() is getattr(hub, "greenlet", hub):
        return
    while not call.is_done():
        try:
            descriptor = call.fileno()
        except OSError:  # none is free. Raising would hide that a write may take effect
            select.select([], [], [], _POLL_SECONDS)
            continue
        if hub_module == "gevent.hub":
            importlib.import_module("gevent.socket").wait_read(descriptor)
        else:
            select.select([descriptor], [], [])


@contextlib.contextmanager
def _logging_failure() -> Iterator[None]:
    try:
        yield
    except Exception:
        logging.getLogger("strongroom").exception("on_promoted has failed")


class Link(abc.ABC):
    """The connection of a client in one process."""

    has_thread: ClassVar[bool]

    def __init__(
        self, settings: tuple[Any, ...], on_promoted: Callable[[str], object] | None, tokens: _token.Source | None
    ) -> None:
        if tokens is None:
            self.connection = _native.Connection(self.has_thread, -1, *settings)
        else:
            with _token.start(functools.partial(tokens.get, self._get_token)) as requests:
                self.connection = _native.Connection(self.has_thread, requests.fileno(), *settings)
        self._on_promoted = on_promoted  # runs in an empty context, without the end user of the first call
        _open.add(self.connection)

    def _get_token(self, provider: _token.TokenProvider) -> object:
        """Runs on the thread of _token.py."""
        return provider()

    @abc.abstractmethod
    def start_revoke(self, caller: Caller | None, lease: int) -> object:
        """Starts a revocation that nothing cancels."""

    def abandon(self, caller: Caller | None, lease: int) -> None:
        """Revokes a lease that is still renewed, because an exception from a signal handler prevented its release."""
        if self.connection.lease_left_ms(lease) > 0:
            with contextlib.suppress(errors.Error):
                self.start_revoke(caller, lease)

    def discard(self) -> None:
        """Closes the connection, on any thread."""
        self.connection.close()
        _open.discard(self.connection)


class SyncLink(Link):
    """A thread of the extension runs the event loop. It never runs Python code."""

    has_thread = True

    def __init__(
        self, settings: tuple[Any, ...], on_promoted: Callable[[str], object] | None, tokens: _token.Source | None
    ) -> None:
        if inspect.iscoroutinefunction(on_promoted):
            raise TypeError("only an AsyncClient can await on_promoted")
        if tokens is not None and inspect.iscoroutinefunction(tokens.provider):
            raise TypeError("only an AsyncClient can await token_provider")
        super().__init__(settings, on_promoted, tokens)
        if on_promoted is not None:
            threading.Thread(
                target=contextvars.Context().run,
                args=(self._follow, on_promoted),
                name="strongroom-promotions",
                daemon=True,
            ).start()

    def _follow(self, on_promoted: Callable[[str], object]) -> None:
        with contextlib.suppress(errors.Closed):
            while True:
                try:
                    self.wait(self.connection.call(None, None, (_native.AWAIT_PROMOTION,), {}))
                except errors.Replaced as promotion:
                    with _logging_failure():
                        on_promoted(str(promotion))

    @staticmethod
    def wait(call: _native.Call) -> Any:
        """Lets other greenlets run if gevent or eventlet has patched the standard library."""
        if (module := select.select.__module__) in _HUBS:
            _wait_in_greenlet(call, _HUBS[module])
        return call.result()

    def start_revoke(self, caller: Caller | None, lease: int) -> _native.Call:
        call = self.connection.call(None, caller, (_native.REVOKE,), {"number": lease})
        call.detach()
        return call

    def revoke(self, caller: Caller | None, lease: int) -> None:
        self.wait(self.start_revoke(caller, lease))


class AsyncLink(Link):
    """The event loop that makes the first call polls the library's descriptor. Only a token_provider has a thread."""

    has_thread = False
    loop: asyncio.AbstractEventLoop | None = None
    thread = 0  # that runs the loop
    _follower: asyncio.Task[None] | None = None
    _closing: asyncio.Future[None] | None = None

    def __init__(
        self, settings: tuple[Any, ...], on_promoted: Callable[[str], object] | None, tokens: _token.Source | None
    ) -> None:
        self._is_bound_or_closed = threading.Event()
        super().__init__(settings, on_promoted, tokens)

    def _get_token(self, provider: _token.TokenProvider) -> object:
        """Calls the provider off the event loop, because it may block, and awaits its result on the loop."""

        async def resolve(awaitable: Awaitable[str]) -> str:
            return await awaitable

        self._is_bound_or_closed.wait()
        if (loop := self.loop) is None:
            raise errors.Closed("the client is closed")
        if not inspect.isawaitable(token := provider()):
            return token
        future = asyncio.run_coroutine_threadsafe(resolve(token), loop)
        while not concurrent.futures.wait([future], timeout=1).done:
            if loop.is_closed() or self.connection not in _open:
                future.cancel()
                break
        return future.result()

    def bind(self) -> None:
        loop = asyncio.get_running_loop()
        if loop is self.loop or self._closing is not None or self.connection not in _open:
            return
        if self.loop is not None and not self.loop.is_closed():
            raise RuntimeError("the client belongs to another event loop")
        self.loop, self.thread = loop, threading.get_ident()
        self._is_bound_or_closed.set()
        loop.add_reader(self.connection.fileno(), self.dispatch)
        if self._on_promoted is not None:
            self._follower = loop.create_task(self._follow(self._on_promoted), context=contextvars.Context())

    def dispatch(self) -> None:
        for future in self.connection.dispatch():
            try:
                future.set_result(None)
            except (asyncio.InvalidStateError, RuntimeError):
                pass  # it was canceled, or its event loop is closed

    async def _follow(self, on_promoted: Callable[[str], object]) -> None:
        with contextlib.suppress(errors.Closed):
            while True:
                try:
                    future: asyncio.Future[None] = asyncio.Future()
                    call = self.connection.call(future, None, (_native.AWAIT_PROMOTION,), {})
                    await future
                    call.result()
                except errors.Replaced as promotion:
                    with _logging_failure():
                        if inspect.isawaitable(result := on_promoted(str(promotion))):
                            await result

    def start_revoke(self, caller: Caller | None, lease: int) -> tuple[asyncio.Future[None], _native.Call]:
        future: asyncio.Future[None] = asyncio.Future(loop=self.loop)
        call = self.connection.call(future, caller, (_native.REVOKE,), {"number": lease})
        call.detach()
        return future, call

    async def revoke(self, caller: Caller | None, lease: int) -> None:
        future, call = self.start_revoke(caller, lease)
        await future
        call.result()

    def _shut_down(self) -> None:
        if self.connection.shutdown() and self.loop is not None and not self.loop.is_closed():
            self.loop.remove_reader(self.connection.fileno())
            self.dispatch()
            self._closing = self.loop.run_in_executor(None, super().discard)
        elif self._closing is None:
            super().discard()

    async def close(self) -> None:
        self.bind()
        self._shut_down()
        if self._closing is not None and not self._closing.done():
            await asyncio.shield(self._closing)

    def discard(self) -> None:
        self._is_bound_or_closed.set()
        if self.loop is None or self.loop.is_closed():
            super().discard()
        else:
            self.loop.call_soon_threadsafe(self._shut_down)
