# SPDX-License-Identifier: Apache-2.0
"""Runs a client's token_provider whenever the library requests a token.

The library's threads never call Python, so a request is one byte on a socket. The response is one packet: "+" and the
token, or "-" and the reason. Closing the client shuts the socket down, so it never waits for the provider.
"""

import contextlib
import contextvars
import os
import socket
import threading
from collections.abc import Awaitable, Callable
from typing import TypeAlias

from . import _native

TokenProvider: TypeAlias = Callable[[], str | Awaitable[str]]

_RESPONSE_BYTES_MAX = 32768  # the library rejects a token long before that


class Source:
    """A client's provider, and its last token. That outlasts a fork, so a new worker can start during an outage of the issuer."""

    def __init__(self, provider: TokenProvider) -> None:
        self.provider = provider
        self._last: tuple[object, int] | None = None  # with the value of forks() in the process that has used it

    def get(self, run: Callable[[TokenProvider], object]) -> object:
        try:
            token = run(self.provider)
        except Exception:
            if self._last is None or self._last[1] == _native.forks():
                raise  # the library already has the last token, and reports this failure
            token = self._last[0]
        self._last = token, _native.forks()
        return token


def _response(provider: Callable[[], object]) -> bytes:
    try:
        token = provider()
        if not isinstance(token, str):
            return f"-token_provider returned {type(token).__name__} instead of str".encode()
        return b"+" + token.encode()
    except Exception as error:  # its message may quote a token or a client secret
        return f"-token_provider raised {type(error).__name__}".encode()


def _serve(requests: socket.socket, provider: Callable[[], object], process: int) -> None:
    with requests, contextlib.suppress(OSError):
        # Unlike a thread, a greenlet survives a fork. Its copy must leave the parent's requests alone.
        while requests.recv(1, socket.MSG_PEEK) and _native.forks() == process:
            requests.recv(1)
            response = _response(provider)
            if _native.forks() == process:
                requests.send(response[:_RESPONSE_BYTES_MAX], socket.MSG_NOSIGNAL)


def start(provider: Callable[[], object]) -> socket.socket:
    """Starts a thread, and returns the socket for the library. The thread ends with that socket."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    ours.settimeout(None)  # despite socket.setdefaulttimeout
    os.set_blocking(theirs.fileno(), True)  # despite gevent
    threading.Thread(
        target=contextvars.Context().run,
        args=(_serve, ours, provider, _native.forks()),
        name="strongroom-tokens",
        daemon=True,
    ).start()
    return theirs
