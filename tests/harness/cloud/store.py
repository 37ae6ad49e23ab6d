# SPDX-License-Identifier: Apache-2.0
"""The settings and contents of a bucket in a model.

A bucket is a list of copies. At most one copy of a key is current. Deletion either removes a copy or marks it as
soft-deleted with an expiry, which later changes of the settings do not affect.
"""

import base64
import dataclasses
import json

from harness.cloud.bucket import Bucket
from harness.cloud.model import DAY_S, ServiceError


@dataclasses.dataclass(eq=False)
class Copy:
    """Times are in seconds, by the server's clock. Tests may set hold, retain_until, and storage_class."""

    key: str
    content: bytes = dataclasses.field(repr=False)
    generation: int  # unique and increasing: the time of creation in microseconds
    form: str = "current"  # or "version", "snapshot", or "unfinished"; soft delete does not change it
    metadata: dict = dataclasses.field(default_factory=dict)
    storage_class: str = None
    retain_until: float = 0
    lock_mode: str = None  # "Unlocked" or "Locked"
    hold: bool = False
    noncurrent_since: float = 0
    deleted: float = 0
    expires: float = 0
    # Azure only:
    has_version_id: bool = False
    md5: str = None
    blocks: dict = dataclasses.field(default_factory=dict, repr=False)

    @property
    def kind(self):
        return "soft-deleted" if self.deleted else self.form

    @property
    def created(self):
        return self.generation / 1e6


class ModelBucket(Bucket):
    """The class attributes are the settings, for make_bucket() and configure().

    Subclasses provide retire(copy, replaced), which ends the life of a current copy by the rules of their service.
    """

    versioning = False
    soft_delete_days = 0  # both hosted services default to 7 in their consoles
    object_lock = False  # Azure's version-level immutability, or Cloud Storage's object retention
    retention_days = 0  # locks all objects, from their creation
    hold = False  # holds all objects
    hierarchical = False
    location = None
    denied = frozenset()  # names of operations, or "read", "write", "delete", and "list"
    page_size = 1000
    empty_pages = False  # an empty page precedes each page of a listing

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._copies, self._generation = [], 0

    # ---- For tests ----

    def configure(self, **settings):
        with self.server.lock:
            for name, value in settings.items():
                assert hasattr(type(self), name), f"unknown setting {name}"
                setattr(self, name, value)

    def copies(self, prefix=None):
        """Returns all copies whose names start with @prefix; without it, also those outside the target."""
        with self.server.lock:
            now = self.server.now()
            self._copies = [copy for copy in self._copies if not 0 < copy.expires <= now]
            return [copy for copy in self._copies if prefix is None or copy.key.startswith(self.key(prefix))]

    def names(self, prefix=""):
        """Returns the sorted names of the current objects."""
        return sorted(copy.key.removeprefix(self.key("")) for copy in self.copies(prefix) if copy.kind == "current")

    def current(self, name):
        return self.find(self.key(name))

    def read(self, name):
        return self.current(name).content

    def write(self, name, content):
        with self.server.lock:
            return self.store(self.key(name), content)

    def delete(self, name):
        """Deletes only the current object, as another tool or a lifecycle rule would."""
        with self.server.lock:
            self.retire(self.current(name), replaced=False)

    # ---- For the services ----

    def find_all(self, key, *kinds):
        return [copy for copy in self.copies() if copy.key == key and copy.kind in kinds]

    def find(self, key, kind="current"):
        return next(iter(self.find_all(key, kind)), None)

    def add(self, key, content, **fields):
        self._generation = max(self._generation + 1, int(self.server.now() * 1e6))
        self._copies.append(Copy(key, content, self._generation, **fields))
        return self._copies[-1]

    def store(self, key, content, **fields):
        if old := self.find(key):
            self.retire(old, replaced=True)
        return self.add(key, content, **fields)

    def discard(self, copy):
        if self.soft_delete_days and copy.form != "unfinished":
            copy.deleted = self.server.now()
            copy.expires = copy.deleted + self.soft_delete_days * DAY_S
        else:
            self._copies.remove(copy)

    def locked_until(self, copy):
        return max(copy.retain_until, copy.created + self.retention_days * DAY_S if self.retention_days else 0)

    def page(self, copies, marker, limit):
        """Returns one page of @copies, and the next marker or "". A marker is a position, so it survives deletions.
        It always contains characters that must be encoded in a URL."""

        def position(copy):
            return [copy.key, copy.form == "current", copy.generation]

        def encode(*state):
            return "2!+/=" + base64.b64encode(json.dumps(state).encode()).decode()

        try:
            start, after_empty = (
                json.loads(base64.b64decode(marker.removeprefix("2!+/="), validate=True)) if marker else ([], False)
            )
        except ValueError:
            raise ServiceError(400, self.server.INVALID_PARAMETER, "invalid marker") from None
        if self.empty_pages and not after_empty:
            return [], encode(start, True)
        rest = sorted((copy for copy in copies if position(copy) >= start), key=position)
        size = min(int(limit or self.page_size), self.page_size)
        return rest[:size], encode(position(rest[size]), False) if len(rest) > size else ""
