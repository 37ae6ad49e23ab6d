# SPDX-License-Identifier: Apache-2.0
"""Implements the lifetime of a client, also across fork, and the end user and cancellation of its calls."""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import os
import pathlib
import threading
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Generic, Self, TypeAlias, TypeVar

from . import _native, errors
from ._link import AsyncLink, Caller, Link, SyncLink
from ._token import Source, TokenProvider
from ._types import InterruptedWrite

Path: TypeAlias = str | os.PathLike[str]
_L = TypeVar("_L", bound=Link)
_T = TypeVar("_T")
#: Receives the value of a call that had succeeded when its caller was interrupted.
Late: TypeAlias = Callable[[Any], object] | None

_WRITES = {
    _native.PUT,
    _native.DELETE,
    _native.COMMIT,
    _native.REVOKE,
    _native.COUNTER_ADD,
    _native.JOURNAL_APPEND,
    _native.BLOB_COMMIT,
    _native.ERASE,
    _native.ERASE_CANCEL,
    _native.HOLD,
    _native.HOLD_RELEASE,
    _native.RETENTION_SET,
}
_caller: contextvars.ContextVar[Caller | None] = contextvars.ContextVar("caller", default=None)
_collectors: contextvars.ContextVar[tuple[list[InterruptedWrite], ...]] = contextvars.ContextVar(
    "collectors", default=()
)


def _make_caller(
    user: str | None, purpose: str | None, correlation_id: str | None, end_user_token: str | None
) -> Caller:
    if user is not None and end_user_token is not None:
        raise errors.Invalid("pass either the end user or end_user_token")
    if not user and not end_user_token:
        raise errors.Invalid("the end user is empty")
    return Caller(user, purpose, correlation_id, end_user_token)


@contextlib.contextmanager
def on_behalf_of(
    user: str | None = None,
    *,
    purpose: str | None = None,
    correlation_id: str | None = None,
    end_user_token: str | None = None,
) -> Iterator[None]:
    """Names the end user of the calls that this thread or task makes in the block. Prefer Client.on_behalf_of."""
    token = _caller.set(_make_caller(user, purpose, correlation_id, end_user_token))
    try:
        yield
    finally:
        try:
            _caller.reset(token)
        except ValueError:
            raise RuntimeError(
                "the block of on_behalf_of ended in another context, so its calls may lack the end user: "
                "use client.on_behalf_of(user)"
            ) from None


def captures_caller(client: type[_T]) -> type[_T]:
    """Makes each public method read the block of on_behalf_of when it is called, however late its body runs.

    A body therefore must not call a public method.
    """

    def wrap(method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def wrapper(self: Any, /, *arguments: Any, **options: Any) -> Any:
            if self._caller is None and (caller := _caller.get()) is not None:
                self = self._view(caller)
            elif (
                (own := self._caller) is not None
                and not (own.user or own.end_user_token)
                and (caller := _caller.get()) is not None
            ):
                self = self._view(
                    caller._replace(correlation_id=own.correlation_id)
                )  # this view has only a correlation ID
            return method(self, *arguments, **options)

        if inspect.iscoroutinefunction(method):  # for unittest.mock
            if hasattr(inspect, "markcoroutinefunction"):
                inspect.markcoroutinefunction(wrapper)
            else:
                vars(wrapper)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
        return wrapper

    for name, method in list(vars(client).items()):
        if not name.startswith("_"):
            setattr(client, name, wrap(method))
    return client


@contextlib.contextmanager
def interrupted_writes() -> Iterator[list[InterruptedWrite]]:
    """Provides a list of the writes that were canceled in the block, or in its tasks, and may have taken effect."""
    writes: list[InterruptedWrite] = []
    token = _collectors.set((*_collectors.get(), writes))
    try:
        yield writes
    finally:
        _collectors.reset(token)


def _cancel(call: _native.Call, arguments: tuple[Any, ...], late: Late) -> None:
    request_id = call.cancel()
    if request_id is not None and arguments[0] in _WRITES:
        write = InterruptedWrite(arguments[1] if len(arguments) > 1 else None, request_id if any(request_id) else None)
        for writes in _collectors.get():
            writes.append(write)
    if late is not None:
        with contextlib.suppress(errors.Error):
            late(call.result())


class _WriteFuture(asyncio.Future[None]):
    """Cancels its call at once. The task runs only later, and by then another write could have been sent."""

    __slots__ = ("call",)
    call: _native.Call | None  # while a task waits for it

    def cancel(self, msg: Any = None) -> bool:
        if (is_canceled := super().cancel(msg)) and self.call is not None:
            self.call.cancel()
        return is_canceled


class _Links(dict[int, _L]):
    """Maps _native.forks() to the link of that process, and opens it on first use. A client's views share it."""

    def __init__(self, connect: Callable[[], _L]) -> None:
        self._connect = connect
        self.is_closed = False

    def __missing__(self, process: int) -> _L:
        if self.is_closed:
            raise errors.Closed("the client is closed")
        link = self._connect()
        if self.setdefault(process, link) is link:
            weakref.finalize(self, link.discard).atexit = False
        else:  # another thread was faster
            link.discard()
        return self[process]


class _Driver(Generic[_L]):
    _link_type: type[_L]

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        ca: Path | None = None,
        certificate: Path | None = None,
        private_key: Path | None = None,
        user: str | None = None,
        password: str | None = None,
        zone: str | None = None,
        region: str | None = None,
        timeout: float = 10,
        only_endpoints: bool = False,
        on_promoted: Callable[[str], object] | None = None,
        token_file: Path | None = None,
        token_provider: TokenProvider | None = None,
        no_follow: bool = False,
        on_call: Callable[[str], contextlib.AbstractContextManager[object]] | None = None,
    ) -> None:
        """Connects in the background. Without endpoints, missing settings come from the STRONGROOM_* variables.

        timeout is the default for each call, in seconds, including its retries. Stale reads prefer the members in
        region, even standbys.

        The client follows a takeover, which is a promotion, a restore, or a recovery, and passes a message to
        on_promoted: a Client on a separate thread, and an AsyncClient on its event loop, where it may be async. With
        no_follow, calls raise Replaced instead.

        on_call gets the name of each operation, such as "PUT", and returns a context manager that encloses it with
        all of its retries, such as a span of OpenTelemetry.

        Instead of a user, token_file or token_provider gives an identity token, which is renewed in the background.
        The provider runs on a separate thread. That of an AsyncClient may be async, and then runs on its event loop.
        """
        if not 0.001 <= timeout < 4e6:
            raise ValueError("timeout must be from 0.001 to 4,000,000 seconds")
        # The child of a fork uses these settings, whatever its environment and working directory are by then.
        variables = os.environ if endpoints is None else dict[str, str]()

        def setting(name: str, value: Path | None) -> str:
            return variables.get(f"STRONGROOM_{name}", "") if value is None else os.fspath(value)

        files = setting("CACERT", ca), setting("CERT", certificate), setting("KEY", private_key)
        joined = endpoints if endpoints is None or isinstance(endpoints, str) else ",".join(endpoints)
        if not (
            user or token_file or token_provider
        ):  # a credential in the arguments replaces those of the environment
            user, token_file = setting("USER", user), setting("TOKEN_FILE", token_file)
        settings = (
            setting("ENDPOINTS", joined),
            *(file and str(pathlib.Path(file).absolute()) for file in files),
            user,
            setting("PASSWORD", password) if user else password,
            setting("ZONE", zone),
            setting("REGION", region),
            int(timeout * 1000),
            only_endpoints,
            on_promoted is not None,
            no_follow,
            str(pathlib.Path(token_file).absolute()) if token_file else None,
        )
        self._timeout, self._on_call = timeout, on_call
        link_type = self._link_type
        self._caller: Caller | None = None  # set in a view
        tokens = Source(token_provider) if token_provider is not None else None
        self._links = _Links(lambda: link_type(settings, on_promoted, tokens))
        self._link()

    def on_behalf_of(
        self,
        user: str | None = None,
        *,
        purpose: str | None = None,
        correlation_id: str | None = None,
        end_user_token: str | None = None,
    ) -> Self:
        """Returns a client whose calls name this end user in the audit log, whichever thread or task makes them.

        Pass either the name, which is only claimed, or that person's end_user_token, which the cluster verifies.
        The result shares this client's connections, so make one for each request. Closing it does nothing.
        """
        return self._view(_make_caller(user, purpose, correlation_id, end_user_token))

    def with_correlation_id(self, correlation_id: str) -> Self:
        """Returns a view with the same end user, if any, whose calls have this ID, such as a W3C traceparent."""
        return self._view((self._caller or Caller())._replace(correlation_id=correlation_id))

    def _view(self, caller: Caller) -> Self:
        view = object.__new__(type(self))
        vars(view).update(vars(self), _caller=caller)
        return view

    def _link(self) -> _L:
        return self._links[_native.forks()]

    def _handle(self) -> contextlib.closing[_native.Handle]:
        return contextlib.closing(self._link().connection.handle())

    def _enter(self) -> Self:
        if self._caller is not None:  # calls on the original client in the block would have no end user
            raise TypeError("client.on_behalf_of() is not a context manager: make the calls on its result")
        return self

    def _link_to_close(self) -> _L | None:
        if self._caller is not None:
            return None
        self._links.is_closed = True
        return self._links.get(_native.forks())


class SyncDriver(_Driver[SyncLink]):
    _link_type = SyncLink

    def _call(self, *arguments: Any, late: Late = None, is_observed: bool = False, **more: Any) -> Any:
        """Makes a call, which an interruption cancels."""
        if self._on_call is not None and not is_observed:
            with self._on_call(_native.operation_name(arguments[0])):
                return self._call(*arguments, late=late, is_observed=True, **more)
        call = self._link().connection.call(None, self._caller, arguments, more)
        try:
            return SyncLink.wait(call)
        except errors.Error:
            raise
        except BaseException:
            _cancel(call, arguments, late)
            raise

    def close(self) -> None:
        """Fails the calls in flight. Leases and locks are left to expire."""
        if link := self._link_to_close():
            link.discard()

    def __enter__(self) -> Self:
        return self._enter()

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncDriver(_Driver[AsyncLink]):
    _link_type = AsyncLink

    async def _call(self, *arguments: Any, late: Late = None, is_observed: bool = False, **more: Any) -> Any:
        """Makes a call, which the task's cancellation cancels."""
        if self._on_call is not None and not is_observed:
            with self._on_call(_native.operation_name(arguments[0])):
                return await self._call(*arguments, late=late, is_observed=True, **more)
        link = self._links[_native.forks()]
        loop = link.loop  # asyncio.get_running_loop makes a system call in Python 3.11
        if loop is None or link.thread != threading.get_ident() or not loop.is_running():
            link.bind()
        write = _WriteFuture(loop=link.loop) if arguments[0] in _WRITES else None
        future: asyncio.Future[None] = asyncio.Future(loop=link.loop) if write is None else write
        call = link.connection.call(future, self._caller, arguments, more)
        try:
            if write is not None:
                write.call = call
            await future
        except asyncio.CancelledError:
            _cancel(call, arguments, late)
            future.get_loop().call_soon(link.dispatch)
            raise
        finally:
            if write is not None:
                write.call = None
        return call.result()

    async def close(self) -> None:
        """Fails the calls in flight. Leases and locks are left to expire."""
        if link := self._link_to_close():
            await link.close()

    async def __aenter__(self) -> Self:
        return self._enter()

    async def __aexit__(self, *_: object) -> None:
        await self.close()
