# SPDX-License-Identifier: Apache-2.0
"""The Python client for Strongroom and other servers of etcd's v3 API. Start with Client or AsyncClient."""

from . import errors, txn
from ._async import AsyncClient, AsyncListing, AsyncWatch
from ._blob import AsyncBlobReader, AsyncBlobWriter, BlobReader, BlobWriter
from ._driver import interrupted_writes, on_behalf_of
from ._json import to_jsonable
from ._sync import Client, Listing, Watch
from ._types import (
    BlobInfo,
    Change,
    Erasure,
    ErasureState,
    Event,
    FeedChange,
    FeedPage,
    FeedType,
    Fence,
    InterruptedWrite,
    Origin,
    Record,
    Response,
    Retention,
    TxnResult,
)
from .errors import Error

__all__ = [
    "AsyncBlobReader",
    "AsyncBlobWriter",
    "AsyncClient",
    "AsyncListing",
    "AsyncWatch",
    "BlobInfo",
    "BlobReader",
    "BlobWriter",
    "Change",
    "Client",
    "Erasure",
    "ErasureState",
    "Error",
    "Event",
    "FeedChange",
    "FeedPage",
    "FeedType",
    "Fence",
    "InterruptedWrite",
    "Listing",
    "Origin",
    "Record",
    "Response",
    "Retention",
    "TxnResult",
    "Watch",
    "errors",
    "interrupted_writes",
    "on_behalf_of",
    "to_jsonable",
    "txn",
]
