# SPDX-License-Identifier: Apache-2.0
"""A model of Cloud Storage's JSON API.

It follows the API reference and "Perform resumable uploads", not our client. It rejects operations and parameters that
it does not implement, so that no test passes because one was ignored.
"""

import dataclasses
import datetime
import json
import re
import secrets
import urllib.parse

from harness.cloud.bucket import TOKEN_CREDENTIALS
from harness.cloud.gcs_bucket import GcsBucket, checksums
from harness.cloud.model import DAY_S, Model, Response, ServiceError, download, http_date, require
from harness.cloud.store import Copy

CHUNK_UNIT = 256 * 1024
PATH = re.compile(r"(?P<root>/upload|/download|)/storage/v1/b/(?P<bucket>[^/]+)(?P<objects>/o(/(?P<key>[^/]+))?)?")
PARAMETERS = {
    "alt",
    "fields",
    "prettyPrint",
    "projection",
    "prefix",
    "startOffset",
    "endOffset",
    "pageToken",
    "maxResults",
    "versions",
    "softDeleted",
    "generation",
    "ifGenerationMatch",
    "uploadType",
    "name",
    "upload_id",
}


@dataclasses.dataclass
class Session:
    """A resumable upload. No listing shows it."""

    query: dict
    resource: dict
    data: Copy
    result: dict = None
    cancelled: bool = False


def project(value, fields):
    """Applies the parameter fields, such as "items(name,retention/mode),nextPageToken"."""
    if not fields:
        return value
    if isinstance(value, list):
        return [project(item, fields) for item in value]
    wanted, depth, start = {}, 0, 0
    for at, character in enumerate(fields + ","):
        depth += (character == "(") - (character == ")")
        if character == "," and depth == 0:
            name, group, path = re.fullmatch(r"([\w-]+)(?:\((.*)\)|/(.*))?", fields[start:at]).groups()
            wanted.setdefault(name, []).append(group or path or "")
            start = at + 1
    return {name: project(value[name], ",".join(inner)) for name, inner in wanted.items() if name in value}


def json_response(value, query, status=200):
    text = json.dumps(project(value, query.get("fields")), indent=None if query.get("prettyPrint") == "false" else 2)
    return Response(status, {"Content-Type": "application/json; charset=UTF-8"}, text.encode())


def get_bucket(bucket, request):
    return json_response(bucket.resource(), request.query)


def list_objects(bucket, request):
    query = request.query
    kinds = {"current", "version"} if query.get("versions") == "true" else {"current"}
    if query.get("softDeleted") == "true":
        require("version" not in kinds, 400, "invalid", "versions and softDeleted exclude each other")
        require(bucket.soft_delete_days, 400, "invalid", "Soft delete policy is required to list soft-deleted versions")
        kinds = {"soft-deleted"}
    listed = [
        copy
        for copy in bucket.copies()
        if copy.kind in kinds
        and copy.key.startswith(query.get("prefix", ""))
        and query.get("startOffset", "") <= copy.key < (query.get("endOffset") or "\U0010ffff")
    ]
    page, token = bucket.page(listed, query.get("pageToken"), query.get("maxResults"))
    found = {
        "kind": "storage#objects",
        "nextPageToken": token,
        "items": [bucket.object_resource(copy) for copy in page],
    }
    return json_response({name: value for name, value in found.items() if value}, query)


def check_generation(query, copy):
    if "ifGenerationMatch" in query:
        require(int(query["ifGenerationMatch"]) == (copy.generation if copy else 0), 412, "conditionNotMet")


def select(bucket, request):
    found = bucket.find_all(request.key, "current")
    if "generation" in request.query:
        found = [
            copy
            for copy in bucket.find_all(request.key, "current", "version")
            if str(copy.generation) == request.query["generation"]
        ]
    require(found, 404, "notFound", f"No such object: {bucket.name}/{request.key}")
    check_generation(request.query, found[0])
    return found[0]


def get_object(bucket, request):
    return json_response(bucket.object_resource(select(bucket, request)), request.query)


def download_object(bucket, request):
    copy = select(bucket, request)
    headers = {
        "ETag": f"C{copy.generation:x}EAE=",
        "Last-Modified": http_date(copy.created),
        "X-Goog-Generation": copy.generation,
        "X-Goog-Stored-Content-Length": len(copy.content),
        "X-Goog-Hash": "crc32c={crc32c},md5={md5Hash}".format(**checksums(copy.content)),
    }
    require(request.headers.get("if-match", headers["ETag"]).strip('"') == headers["ETag"], 412, "conditionNotMet")
    return download(copy.content, request.headers.get("range"), headers, "requestedRangeNotSatisfiable")


def delete_object(bucket, request):
    copy = select(bucket, request)
    if "generation" in request.query:
        bucket.check_mutable(copy)
        bucket.discard(copy)
    else:
        bucket.retire(copy, replaced=False)
    return Response(204)


def patch_object(bucket, request):
    """Changes only the retention. Without an override, that may be extended, but not shortened or changed in its mode."""
    copy, retention = select(bucket, request), json.loads(request.body)["retention"]
    require(bucket.object_lock, 400, "invalid", "object retention is not enabled for the bucket")
    until = datetime.datetime.fromisoformat(retention["retainUntilTime"]).timestamp()
    require(until > bucket.server.now(), 400, "invalid")
    if (copy.retain_until or 0) > bucket.server.now():
        require(until >= copy.retain_until and retention["mode"] == (copy.lock_mode or "Unlocked"), 403, "forbidden")
    copy.retain_until, copy.lock_mode = until, retention["mode"]
    return json_response(bucket.object_resource(copy), request.query)


def validate(bucket, query, resource):
    """Checks the description and the precondition of a new object. Returns its key and the fields of its Copy."""
    key = query.get("name") or resource.get("name")
    require(key, 400, "required")
    fields = {"metadata": resource.get("metadata", {}), "storage_class": resource.get("storageClass")}
    require(fields["storage_class"] in (None, "STANDARD", "NEARLINE", "COLDLINE", "ARCHIVE"), 400, "invalid")
    if retention := resource.get("retention"):
        require(bucket.object_lock, 400, "invalid", "object retention is not enabled for the bucket")
        until = datetime.datetime.fromisoformat(retention["retainUntilTime"]).timestamp()
        require(retention["mode"] in ("Unlocked", "Locked") and until > bucket.server.now(), 400, "invalid")
        fields.update(retain_until=until, lock_mode=retention["mode"])
    check_generation(query, bucket.find(key))
    return key, fields


def commit(bucket, query, resource, content, headers):
    key, fields = validate(bucket, query, resource)
    claimed = dict(re.findall(r"(\w+)=([^,\s]+)", headers.get("x-goog-hash", "")))
    for field, actual in checksums(content).items():
        name = field.removesuffix("Hash")
        for value in resource.get(field), claimed.get(name):
            require(
                value in (None, actual),
                400,
                "invalid",
                f'Provided {name.upper()} "{value}" doesn\'t match calculated {name.upper()} "{actual}".',
            )
    if old := bucket.find(key):
        require(
            not {"delete", "objects.delete"} & set(bucket.denied), 403, "forbidden", "storage.objects.delete is denied"
        )
        require(
            not bucket.write_interval_s or bucket.server.now() - old.created >= bucket.write_interval_s,
            429,
            "rateLimitExceeded",
        )
    return bucket.object_resource(bucket.store(key, content, **fields))


def insert_object(bucket, request):
    resource, content = {}, request.body
    if request.query["uploadType"] == "multipart":
        match = re.fullmatch(r'multipart/related; *boundary="?([^"]{1,70})"?', request.headers.get("content-type", ""))
        require(match, 400, "badContent")
        parts = (b"\r\n" + request.body).split(b"\r\n--" + match[1].encode())
        require(len(parts) == 4 and parts[3].startswith(b"--"), 400, "invalid", "expected two parts")
        (head, text), (_, content) = (part.split(b"\r\n\r\n", 1) for part in parts[1:3])
        require(b"application/json" in head, 400, "badContent")
        resource = json.loads(text)
    return json_response(commit(bucket, request.query, resource, content, request.headers), request.query)


def start_session(bucket, request):
    require(not request.body or "application/json" in request.headers.get("content-type", ""), 400, "badContent")
    server, resource, upload_id = bucket.server, json.loads(request.body or "{}"), secrets.token_urlsafe(90)
    key, _ = validate(bucket, request.query, resource)
    data = bucket.add(key, b"", form="unfinished", expires=server.now() + 7 * DAY_S)
    server.sessions[upload_id] = Session(request.query, resource, data)
    query = urllib.parse.urlencode({**request.query, "upload_id": upload_id})
    return Response(200, {"Location": f"{server.endpoint}{request.path}?{query}", "X-GUploader-UploadID": upload_id})


def session_of(bucket, request):
    session = bucket.server.sessions.get(request.query["upload_id"])
    require(session, 404, "notFound")
    require(not session.cancelled, 499, "clientClosedRequest")
    require(session.result or session.data in bucket.copies(), 410, "gone")
    return session


def put_chunk(bucket, request):
    session = session_of(bucket, request)
    if session.result:
        return json_response(session.result, session.query)
    match = re.fullmatch(r"bytes (?:(\d+)-(\d+)|\*)/(?:(\d+)|\*)", request.headers.get("content-range", ""))
    require(match, 400, "invalid", "invalid Content-Range")
    (first, last, total), data = (text and int(text) for text in match.groups()), session.data
    require(len(request.body) == (0 if first is None else last + 1 - first), 400, "invalid", "wrong size")
    if first is not None:
        require(first <= len(data.content), 400, "invalid", "the chunk leaves a gap")
        require(last + 1 == total or len(request.body) % CHUNK_UNIT == 0, 400, "invalid", "not a multiple of 256 KiB")
        data.content += request.body[len(data.content) - first :][: bucket.persist_bytes]  # repeated bytes are ignored
    if len(data.content) != total:
        return Response(308, {"Range": f"bytes=0-{len(data.content) - 1}" if data.content else None})
    session.result = commit(bucket, session.query, session.resource, data.content, request.headers)
    bucket.discard(data)
    return json_response(session.result, session.query)


def cancel_session(bucket, request):
    session = session_of(bucket, request)
    if session.result:
        return json_response(session.result, session.query)
    session.cancelled = True
    bucket.discard(session.data)
    return Response(499)


# Maps a name to (method, resource, action, function). See resource_of.
OPERATIONS = {
    "buckets.get": ("GET", "bucket", None, get_bucket),
    "objects.list": ("GET", "objects", "list", list_objects),
    "objects.get": ("GET", "object", "read", get_object),
    "objects.download": ("GET", "content", "read", download_object),
    "objects.patch": ("PATCH", "object", "write", patch_object),
    "objects.delete": ("DELETE", "object", "delete", delete_object),
    "objects.insert": ("POST", "upload", "write", insert_object),
    "resumable.start": ("POST", "sessions", "write", start_session),
    "resumable.put": ("PUT", "session", None, put_chunk),
    "resumable.cancel": ("DELETE", "session", None, cancel_session),
}


def resource_of(path, query):
    if path["root"] == "/upload":
        if "upload_id" in query:
            return "session"
        return {"resumable": "sessions", "multipart": "upload", "media": "upload"}.get(query.get("uploadType"))
    if path["key"]:
        return "content" if query.get("alt") == "media" else "object"
    return "objects" if path["objects"] else "bucket"


class GcsModel(Model):
    THROTTLED = ServiceError(429, "rateLimitExceeded")
    DENIED = ServiceError(403, "forbidden", "Permission denied on resource (or it may not exist).")
    INVALID_PARAMETER = "invalid"

    def __init__(self, directory, tls=False):
        super().__init__(directory, tls)
        self.sessions = {}

    def make_bucket(self, name=None, **settings):
        name = name or f"bucket-{next(self.numbers)}"
        bucket = GcsBucket(
            self, name, f"gs://{name}", settings.get("location", GcsBucket.location).lower(), TOKEN_CREDENTIALS
        )
        bucket.configure(**settings)
        self.buckets[name] = bucket
        return bucket

    def end_sessions(self):
        """Discards all unfinished uploads. Their next requests get 410."""
        with self.lock:
            for session in self.sessions.values():
                session.data.expires = self.now()

    def classify(self, request):
        if path := PATH.fullmatch(request.path):
            request.key = urllib.parse.unquote(path["key"] or "") or request.query.get("name", "")
            wanted = (request.method, resource_of(path, request.query))
            request.operation = next((name for name, entry in OPERATIONS.items() if entry[:2] == wanted), "")

    def render(self, error):
        detail = {"message": error.message, "domain": "global", "reason": error.code}
        return json_response(
            {"error": {"code": error.status, "message": error.message, "errors": [detail]}}, {}, error.status
        )

    def execute(self, request):
        if not request.operation:
            return Response(404, {}, b"Not Found")
        try:
            return self.dispatch(request)
        except ServiceError as error:
            if request.operation != "objects.download":
                raise
            # The errors of a download are not JSON.
            return Response(error.status, {"Content-Type": "text/html; charset=UTF-8"}, error.message.encode())

    def dispatch(self, request):
        _, resource, action, function = OPERATIONS[request.operation]
        require(set(request.query) <= PARAMETERS, 400, "invalidParameter")
        if resource != "session":  # its URL is its credential
            require(request.token, 401, "required")
            require(self.accepts_token(request), 401, "authError", "Invalid Credentials")
        bucket = self.buckets.get(PATH.fullmatch(request.path)["bucket"])
        require(bucket, 404, "notFound", "The specified bucket does not exist.")
        require(not {action, request.operation} & set(bucket.denied), 403, self.DENIED.code, self.DENIED.message)
        return function(bucket, request)
