# SPDX-License-Identifier: Apache-2.0
"""The Python client for Strongroom and other servers of etcd's v3 API. Start with Client or AsyncClient."""

from . import errors, txn
from ._async import AsyncClient, AsyncWatch
from ._blob import AsyncBlobReader, AsyncBlobWriter, BlobReader, BlobWriter
from ._driver import on_behalf_of
from ._sync import Client, Watch
from ._types import BlobInfo, Change, Erasure, ErasureState, Event, Fence, Index, Record, Response, TxnResult
from .errors import Error

__all__ = ["AsyncBlobReader", "AsyncBlobWriter", "AsyncClient", "AsyncWatch", "BlobInfo", "BlobReader", "BlobWriter",
           "Change", "Client", "Erasure", "ErasureState", "Error", "Event", "Fence", "Index", "Record", "Response",
           "TxnResult", "Watch", "errors", "on_behalf_of", "txn"]
