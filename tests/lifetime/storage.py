# SPDX-License-Identifier: Apache-2.0
"""An S3 server without versions or authentication, which keeps its objects in a directory and counts its requests.

Backups expire by the timestamps that the target reports. The kernel would stamp a directory target with the real time,
whereas this server runs in the test's process, and so follows the shifted clock.
"""

import collections
import email.utils
import os
import re
import threading
import time
import urllib.parse
import uuid

from harness.backup.fake_bucket import serving

PORT = 9000
ENDPOINT = f"http://127.0.0.1:{PORT}"
REGION = "us-east-1"
PAGE_ENTRIES = 1000
_lock = threading.RLock()  # not a field, because a Storage is pickled


def folder_of(key):
    """Returns the kind of an object or a prefix, such as "heartbeats" or "full", regardless of its cluster."""
    found = re.match(r"(?:[0-9a-f]{16}/)?([a-z-]+)/", key)
    return found[1] if found else "other"


def element(name, *children, **fields):
    return f"<{name}>{''.join(element(key, str(value)) for key, value in fields.items())}{''.join(children)}</{name}>"


def document(name, *children, status=200, **fields):
    return status, {}, element(name, *children, **fields).encode()


class Storage:
    def __init__(self, directory):
        self.dir = directory
        self.buckets = collections.defaultdict(dict)  # name: {key: (size in bytes, Unix time of the upload)}
        self.uploads = {}  # ID: {part number: bytes}
        self.requests = collections.Counter()  # by folder_of
        self.listed = collections.Counter()  # the entries of all listings, by folder_of

    def serving(self):
        return serving(self.respond, port=PORT)

    def objects(self, bucket, prefix=""):
        """Returns {key: Unix time of the upload}."""
        with _lock:
            return {key: stored for key, (_, stored) in self.buckets[bucket].items() if key.startswith(prefix)}

    def take_counts(self):
        """Returns the counters of requests and of listed entries since the last call."""
        with _lock:
            counts = self.requests, self.listed
            self.requests, self.listed = collections.Counter(), collections.Counter()
            return counts

    def put(self, bucket, key, body):
        with _lock:
            path = self.dir / bucket / key
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(body)
            self.buckets[bucket][key] = len(body), time.time()

    def delete(self, bucket, key):
        with _lock:
            if self.buckets[bucket].pop(key, None):
                os.remove(self.dir / bucket / key)

    def copy(self, source, destination, prefix):
        with _lock:
            for key in self.objects(source, prefix):
                self.put(destination, key, (self.dir / source / key).read_bytes())

    def respond(self, method, path, query, body, headers):
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if len(body) < int(headers.get("Content-Length", 0)):  # the node was killed during the upload
            return document("Error", status=400, Code="IncompleteBody")
        with _lock:
            self.requests[folder_of(key or query.get("prefix", ""))] += 1
            if not key:
                return self._describe(bucket, query)
            if headers.get("If-None-Match") == "*" and key in self.buckets[bucket]:
                return document("Error", status=412, Code="PreconditionFailed")
            if "uploads" in query or "uploadId" in query:
                return self._multipart(method, bucket, key, query, body)
            if method == "PUT":
                self.put(bucket, key, body)
                return 200, {"ETag": self._etag(bucket, key)}, b""
            if method == "DELETE":
                self.delete(bucket, key)
                return 204, {}, b""
            return self._get(bucket, key, headers.get("Range"))

    def _etag(self, bucket, key):
        return f'"{self.buckets[bucket][key][1]}"'

    def _get(self, bucket, key, wanted):
        if key not in self.buckets[bucket]:
            return document("Error", status=404, Code="NoSuchKey")
        size, stored = self.buckets[bucket][key]
        headers = {"ETag": self._etag(bucket, key), "Last-Modified": email.utils.formatdate(stored, usegmt=True)}
        body = (self.dir / bucket / key).read_bytes()
        if not wanted:
            return 200, headers, body
        first, last = wanted.removeprefix("bytes=").split("-")
        first, last = int(first), min(int(last or size), size - 1)
        if first >= size:
            return document("Error", status=416, Code="InvalidRange")
        return 206, {**headers, "Content-Range": f"bytes {first}-{last}/{size}"}, body[first : last + 1]

    def _multipart(self, method, bucket, key, query, body):
        if "uploads" in query:
            upload = uuid.uuid4().hex
            self.uploads[upload] = {}
            return document("InitiateMultipartUploadResult", UploadId=upload)
        if query["uploadId"] not in self.uploads:
            return document("Error", status=404, Code="NoSuchUpload")
        if method == "PUT":
            self.uploads[query["uploadId"]][int(query["partNumber"])] = body
            return 200, {"ETag": f'"{query["partNumber"]}"'}, b""
        parts = self.uploads.pop(query["uploadId"])
        if method == "DELETE":
            return 204, {}, b""
        self.put(bucket, key, b"".join(parts[number] for number in sorted(parts)))
        return document("CompleteMultipartUploadResult", ETag=self._etag(bucket, key))

    def _describe(self, bucket, query):
        if "object-lock" in query:
            return document("Error", status=404, Code="ObjectLockConfigurationNotFoundError")
        if "location" in query:
            return document("LocationConstraint")
        if "versioning" in query:
            return document("VersioningConfiguration")
        if "uploads" in query:
            return document("ListMultipartUploadsResult", IsTruncated="false")
        return self._list(bucket, query) if query else (200, {}, b"")

    def _list(self, bucket, query):
        assert "delimiter" not in query, "this server does not group keys"
        prefix = query.get("prefix", "")
        after = query.get("continuation-token") or query.get("key-marker") or query.get("start-after", "")
        keys = sorted(key for key in self.objects(bucket, prefix) if key > after)
        page = keys[: int(query.get("max-keys", PAGE_ENTRIES))]
        self.listed[folder_of(prefix)] += len(page)
        root, entry, marker, fields = "ListBucketResult", "Contents", "NextContinuationToken", {}
        if "versions" in query:
            root, entry, marker = "ListVersionsResult", "Version", "NextKeyMarker"
            fields = {"VersionId": "null", "IsLatest": "true"}
        entries = []
        for key in page:
            size, stored = self.buckets[bucket][key]
            modified = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(stored))
            entries.append(element(entry, Key=key, Size=size, LastModified=modified, **fields))
        more = {"IsTruncated": "true", marker: page[-1]} if len(page) < len(keys) else {"IsTruncated": "false"}
        return document(root, *entries, **more)
