# SPDX-License-Identifier: Apache-2.0
"""Implements the file objects of blobs. Only one thread or task may use each at a time."""

import io
import os
from typing import Any

from . import _native, errors
from ._driver import AsyncDriver, SyncDriver
from ._types import BlobInfo, Fence

_CHUNK = 1 << 20


class _Reader:
    def __init__(
        self,
        client: AsyncDriver | SyncDriver,
        handle: _native.Handle,
        info: tuple[int, int, bytes, str],
        timeout: float | None,
    ) -> None:
        self.info = BlobInfo(*info)
        self._client, self._handle, self._timeout = client, handle, timeout
        self._position = 0
        self._chunk, self._chunk_offset = b"", 0

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        position = offset + {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.info.size}[whence]
        if position < 0:
            raise ValueError("negative seek position")
        self._position = position
        return position

    def _end(self, size: int | None) -> int:
        return self.info.size if size is None or size < 0 else min(self._position + size, self.info.size)

    def _buffered(self, start: int, end: int) -> bytes:
        offset = self._chunk_offset
        return self._chunk[start - offset : end - offset] if start >= offset else b""

    def _fetch(self, offset: int) -> Any:
        return self._client._call(
            _native.BLOB_READ, timeout=self._timeout, limit=_CHUNK, number=offset, handle=self._handle
        )


class BlobReader(_Reader, io.BufferedIOBase):
    """A binary file. Its attribute info has the size, the digest, and the media type."""

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def peek(self, size: int = 0, /) -> bytes:
        return self._buffered(self._position, self._position + io.DEFAULT_BUFFER_SIZE)

    def read(self, size: int | None = -1, /) -> bytes:
        parts, at, end = [], self._position, self._end(size)
        while at < end:
            if part := self._buffered(at, end):
                parts.append(part)
                at += len(part)
            else:
                self._chunk, self._chunk_offset = self._fetch(at), at
        self._position = at
        return b"".join(parts)

    def read1(self, size: int = -1, /) -> bytes:
        return self.read(_CHUNK if size < 0 else size)


class AsyncBlobReader(_Reader):
    """Like BlobReader. A read that is canceled does not change the position."""

    async def read(self, size: int | None = -1, /) -> bytes:
        parts, at, end = [], self._position, self._end(size)
        while at < end:
            if part := self._buffered(at, end):
                parts.append(part)
                at += len(part)
            else:
                self._chunk, self._chunk_offset = await self._fetch(at), at
        self._position = at
        return b"".join(parts)


class _Writer:
    def __init__(
        self, client: AsyncDriver | SyncDriver, handle: _native.Handle, fence: Fence | None, timeout: float | None
    ) -> None:
        self.revision = 0  #: set by the commit
        self._upload = b""
        self._size = 0
        self._client, self._handle, self._fence, self._timeout = client, handle, fence, timeout
        self._is_intact = True  # false from the start of a write until it succeeds

    def tell(self) -> int:
        return self._size

    def _use(self, operation: int, **more: Any) -> Any:
        if not self._is_intact:
            raise errors.Invalid("an earlier write to the blob failed or was interrupted")
        self._is_intact = operation != _native.BLOB_WRITE
        return self._client._call(operation, timeout=self._timeout, handle=self._handle, **more)


class BlobWriter(_Writer, io.BufferedIOBase):
    """A binary file. Closing it neither commits nor aborts the upload: the end of the block does."""

    def writable(self) -> bool:
        return True

    def write(self, data: Any, /) -> int:
        value = data if isinstance(data, bytes) else memoryview(data).tobytes()
        self._use(_native.BLOB_WRITE, value=value)
        self._is_intact = True
        self._size += len(value)
        return len(value)

    def commit(self, *, repeat: bytes | None = None) -> int:
        """Commits before the end of the block, so that an OutcomeUnknown can be resolved. Returns the revision."""
        self.revision = self._use(_native.BLOB_COMMIT, fence=self._fence, repeat=repeat)
        return self.revision

    def finish(self) -> bytes:
        """Returns the upload, a secret, for txn.publish_blob. The end of the block then does not commit it.

        Raises Invalid if the writer has a fence: pass that to the transaction instead.
        """
        self._upload = self._use(_native.BLOB_FINISH, fence=self._fence)
        return self._upload


class AsyncBlobWriter(_Writer):
    """Like BlobWriter. After a write is canceled, the upload cannot be committed."""

    async def write(self, data: bytes | bytearray | memoryview, /) -> int:
        value = data if isinstance(data, bytes) else memoryview(data).tobytes()
        await self._use(_native.BLOB_WRITE, value=value)
        self._is_intact = True
        self._size += len(value)
        return len(value)

    async def commit(self, *, repeat: bytes | None = None) -> int:
        self.revision = await self._use(_native.BLOB_COMMIT, fence=self._fence, repeat=repeat)
        return self.revision

    async def finish(self) -> bytes:
        self._upload = await self._use(_native.BLOB_FINISH, fence=self._fence)
        return self._upload
