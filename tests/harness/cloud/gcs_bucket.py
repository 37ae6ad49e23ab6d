# SPDX-License-Identifier: Apache-2.0
"""What Cloud Storage keeps when an object is replaced or deleted, and how the JSON API describes it.

Sources: "Object Versioning", "Soft delete", "Object Retention Lock", "Bucket Lock", and the resource representations.
"""

import base64
import ctypes
import datetime
import functools
import hashlib

from harness.cloud.model import DAY_S, require
from harness.cloud.store import ModelBucket


@functools.cache
def crc32c_function():
    """Python has no CRC32C. That of e2fsprogs is fast, and independent of the one under test."""
    function = ctypes.CDLL("libext2fs.so.2").ext2fs_crc32c_le
    function.argtypes, function.restype = (ctypes.c_uint32, ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint32
    return function


def checksums(content):
    crc = crc32c_function()(0xFFFFFFFF, content, len(content)) ^ 0xFFFFFFFF
    return {
        "crc32c": base64.b64encode(crc.to_bytes(4, "big")).decode(),
        "md5Hash": base64.b64encode(hashlib.md5(content).digest()).decode(),
    }


def timestamp(seconds):
    return (
        datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    )


class GcsBucket(ModelBucket):
    location = "europe-west2"
    data_locations = ()  # the regions of a configurable dual-region
    updated = 0  # when the bucket reports that its settings last changed
    write_interval_s = 0  # replacing a younger object gives 429; the hosted service documents 1 second
    persist_bytes = None  # the most that one request adds to a resumable upload

    def configure(self, **settings):
        return super().configure(**{"updated": self.server.now(), **settings})

    def check_mutable(self, copy, destroyed=True):
        require(
            not (self.hold or copy.hold),
            403,
            "forbidden",
            f"Object '{self.name}/{copy.key}' is under active Temporary hold",
        )
        until = self.locked_until(copy)
        require(
            not destroyed or until <= self.server.now(),
            403,
            "retentionPolicyNotMet",
            f"Object '{self.name}/{copy.key}' is subject to bucket's retention policy or object retention "
            f"until {timestamp(until)}",
        )

    def retire(self, copy, replaced):
        self.check_mutable(copy, destroyed=not self.versioning)  # a retained object may become noncurrent
        if self.versioning:
            copy.form, copy.noncurrent_since = "version", self.server.now()
        else:
            self.discard(copy)

    def resource(self):
        found = {
            "kind": "storage#bucket",
            "name": self.name,
            "location": self.location.upper(),
            "locationType": "region" if "-" in self.location else "multi-region",
            "updated": timestamp(self.updated),
            "softDeletePolicy": {"retentionDurationSeconds": str(int(self.soft_delete_days * DAY_S))},
        }
        if self.data_locations:
            found.update(
                locationType="dual-region",
                customPlacementConfig={"dataLocations": [name.upper() for name in self.data_locations]},
            )
        if self.versioning:
            found["versioning"] = {"enabled": True}
        if self.object_lock:
            found["objectRetention"] = {"mode": "Enabled"}
        if self.retention_days:
            found["retentionPolicy"] = {"retentionPeriod": str(int(self.retention_days * DAY_S))}
        if self.hold:
            found["defaultEventBasedHold"] = True
        if self.hierarchical:
            found["hierarchicalNamespace"] = {"enabled": True}
        return found

    def object_resource(self, copy):
        """64-bit numbers are strings, and unset fields are omitted."""
        times = {
            "timeCreated": copy.created,
            "updated": copy.created,
            "timeDeleted": copy.noncurrent_since,
            "softDeleteTime": copy.deleted,
            "hardDeleteTime": copy.expires,
            "retentionExpirationTime": self.locked_until(copy),
        }
        found = {
            "kind": "storage#object",
            "bucket": self.name,
            "name": copy.key,
            "generation": str(copy.generation),
            "metageneration": "1",
            "size": str(len(copy.content)),
            "storageClass": copy.storage_class or "STANDARD",
            "metadata": copy.metadata,
            "temporaryHold": copy.hold,
            "eventBasedHold": self.hold,
            **checksums(copy.content),
            **{name: timestamp(value) for name, value in times.items() if value},
        }
        if copy.retain_until:
            found["retention"] = {"mode": copy.lock_mode or "Unlocked", "retainUntilTime": timestamp(copy.retain_until)}
        return {name: value for name, value in found.items() if value}
