# SPDX-License-Identifier: Apache-2.0
"""A model of Azure Blob Storage's block blobs, and of Resource Manager's view of storage accounts.

It follows the REST reference, not our client. It rejects operations and parameters that it does not implement, so
that no test passes because one was ignored. URLs are /ACCOUNT/CONTAINER/BLOB, as on Azurite.
"""

import base64
import email.utils
import hashlib
import json
import re
import urllib.parse
from xml.etree import ElementTree

from harness.cloud import azure_auth
from harness.cloud.azure_container import ACCOUNT_SETTINGS, Container, copy_id, elements, etag, xml_response
from harness.cloud.bucket import TOKEN_CREDENTIALS
from harness.cloud.model import Model, Response, ServiceError, download, http_date, require

PARAMETERS = {
    "restype",
    "comp",
    "prefix",
    "marker",
    "maxresults",
    "include",
    "versionid",
    "snapshot",
    "blockid",
    "blocklisttype",
    "timeout",
    *azure_auth.SAS_PARAMETERS,
}


def md5(content):
    return base64.b64encode(hashlib.md5(content).digest()).decode()


def flag(value):
    return "true" if value else "false"


def account_information(container, _):
    return Response(
        200,
        {
            "x-ms-sku-name": "Standard_GRS" if container.secondary_location else "Standard_LRS",
            "x-ms-account-kind": "StorageV2",
            "x-ms-is-hns-enabled": flag(container.hierarchical),
        },
    )


def container_properties(container, _):
    return Response(
        200,
        {
            "x-ms-has-immutability-policy": flag(container.retention_days),
            "x-ms-has-legal-hold": flag(container.hold),
            "x-ms-immutable-storage-with-versioning-enabled": flag(container.object_lock),
        },
    )


def check_if_match(request, copy):
    if wanted := request.headers.get("if-match"):
        require(copy and wanted.strip('"') in ("*", etag(copy)), 412, "ConditionNotMet")


def select(container, request):
    """Returns the blob, version, or snapshot that @request names."""
    if "versionid" in request.query:
        found = [
            copy
            for copy in container.find_all(request.key, "current", "version")
            if copy.has_version_id and copy_id(copy) == request.query["versionid"]
        ]
    elif "snapshot" in request.query:
        found = [
            copy for copy in container.find_all(request.key, "snapshot") if copy_id(copy) == request.query["snapshot"]
        ]
    else:
        found = container.find_all(request.key, "current")
    require(found, 404, "BlobNotFound")
    check_if_match(request, found[0])
    return found[0]


def identity_headers(copy):
    return {
        "ETag": f'"{etag(copy)}"',
        "Last-Modified": http_date(copy.created),
        "x-ms-version-id": copy_id(copy) if copy.has_version_id else None,
    }


def get_blob(container, request):
    copy = select(container, request)
    headers = {
        **identity_headers(copy),
        "x-ms-blob-type": "BlockBlob",
        "x-ms-legal-hold": "true" if copy.hold else None,
        **{f"x-ms-meta-{name}": value for name, value in copy.metadata.items()},
    }
    if copy.retain_until:
        headers["x-ms-immutability-policy-until-date"] = http_date(copy.retain_until)
        headers["x-ms-immutability-policy-mode"] = (copy.lock_mode or "Unlocked").lower()
    if request.method == "HEAD":
        return Response(
            200, {**headers, "Content-MD5": copy.md5, "x-ms-access-tier": copy.storage_class or "Hot"}, copy.content
        )
    require(copy.storage_class != "Archive", 409, "BlobArchived")
    byte_range = request.headers.get("x-ms-range") or request.headers.get("range")
    headers["x-ms-blob-content-md5" if byte_range else "Content-MD5"] = copy.md5
    return download(copy.content, byte_range, headers, "InvalidRange")


def requested_lock(container, headers):
    if "x-ms-immutability-policy-until-date" not in headers:
        return {}
    require(container.object_lock, 400, "VersionLevelWormNotEnabled")  # the reference names no error code for this
    until = email.utils.parsedate_to_datetime(headers["x-ms-immutability-policy-until-date"]).timestamp()
    mode = headers.get("x-ms-immutability-policy-mode", "Unlocked").capitalize()
    require(mode in ("Unlocked", "Locked") and until > container.server.now(), 400, "InvalidHeaderValue")
    return {"retain_until": until, "lock_mode": mode}


def set_immutability_policy(container, request):
    copy, lock = select(container, request), requested_lock(container, request.headers)
    require(lock, 400, "MissingRequiredHeader")
    if copy.lock_mode == "Locked" and copy.retain_until > container.server.now():
        is_weaker = lock["lock_mode"] != "Locked" or lock["retain_until"] < copy.retain_until
        require(not is_weaker, 409, "BlobImmutableDueToPolicy")
    copy.retain_until, copy.lock_mode = lock["retain_until"], lock["lock_mode"]
    return Response(200)


def commit(container, request, content, **fields):
    headers, old = request.headers, container.find(request.key)
    metadata = {
        name.removeprefix("x-ms-meta-"): value for name, value in headers.items() if name.startswith("x-ms-meta-")
    }
    require(all(name.isidentifier() for name in metadata), 400, "InvalidMetadata")
    tier = headers.get("x-ms-access-tier")
    require(tier in (None, "Hot", "Cool", "Cold", "Archive"), 400, "InvalidHeaderValue")
    require(not (old and headers.get("if-none-match") == "*"), 409, "BlobAlreadyExists")
    check_if_match(request, old)
    copy = container.store(
        request.key, content, metadata=metadata, storage_class=tier, **fields, **requested_lock(container, headers)
    )
    return Response(201, {**identity_headers(copy), "Content-MD5": md5(request.body)})


def put_blob(container, request):
    require(request.headers.get("x-ms-blob-type") == "BlockBlob", 400, "MissingRequiredHeader")
    return commit(container, request, request.body, md5=md5(request.body))


def decode_block_id(text):
    try:
        block_id = base64.b64decode(text, validate=True)
    except ValueError:
        block_id = b""
    require(0 < len(block_id) <= 64, 400, "InvalidBlockId")
    return block_id


def put_block(container, request):
    require(request.body, 400, "InvalidHeaderValue", "Content-Length is 0")
    if old := container.find(request.key):
        require(old.storage_class != "Archive", 409, "BlobArchived")
        if not container.object_lock:
            container.check_mutable(old)
    container.add_block(request.key, decode_block_id(request.query.get("blockid", "")), request.body)
    return Response(201, {"Content-MD5": request.headers.get("content-md5")})


def block_lists(container, key):
    copies = {"Committed": container.find(key), "Uncommitted": container.find(key, "unfinished")}
    return {name: copy.blocks if copy else {} for name, copy in copies.items()}


def put_block_list(container, request):
    root, lists = ElementTree.fromstring(request.body), block_lists(container, request.key)
    lists["Latest"] = {**lists["Committed"], **lists["Uncommitted"]}
    require(root.tag == "BlockList" and all(entry.tag in lists for entry in root), 400, "InvalidXmlDocument")
    ids = [decode_block_id(entry.text) for entry in root]
    parts = [lists[entry.tag].get(block_id) for entry, block_id in zip(root, ids)]
    require(None not in parts, 400, "InvalidBlockList")
    return commit(
        container,
        request,
        b"".join(parts),
        blocks=dict(zip(ids, parts)),
        md5=request.headers.get("x-ms-blob-content-md5"),
    )  # stored, but not verified


def get_block_list(container, request):
    require(container.find_all(request.key, "current", "unfinished"), 404, "BlobNotFound")
    text = ""
    for name, blocks in block_lists(container, request.key).items():
        if request.query.get("blocklisttype", "committed") in ("all", name.lower()):
            entries = "".join(
                f"<Block>{elements({'Name': base64.b64encode(block_id).decode(), 'Size': len(content)})}</Block>"
                for block_id, content in blocks.items()
            )
            text += f"<{name}Blocks>{entries}</{name}Blocks>" if entries else f"<{name}Blocks />"
    return xml_response(200, f"<BlockList>{text}</BlockList>")


def delete_current(container, request):
    copy, snapshots = select(container, request), container.find_all(request.key, "snapshot")
    mode = request.headers.get("x-ms-delete-snapshots")
    require(mode in (None, "include"), 400, "InvalidHeaderValue")
    require(mode or not snapshots, 409, "SnapshotsPresent")
    if "hdi_isfolder" in copy.metadata:
        require(
            not any(other.key.startswith(copy.key + "/") for other in container.copies()), 409, "DirectoryIsNotEmpty"
        )
    container.retire(copy, replaced=False)
    for other in container.find_all(request.key, "snapshot", "unfinished"):
        container.discard(other)


def delete_blob(container, request):
    upload = container.find(request.key, "unfinished")
    if "versionid" in request.query or "snapshot" in request.query:
        require("x-ms-delete-snapshots" not in request.headers, 400, "InvalidHeaderValue")
        copy = select(container, request)
        require(copy.form != "current", 403, "OperationNotAllowedOnRootBlob")
        container.check_mutable(copy)
        container.discard(copy)
    elif upload and not container.find(request.key):
        container.discard(upload)
    else:
        delete_current(container, request)
    return Response(202, {"x-ms-delete-type-permanent": flag(not container.soft_delete_days)})


# Maps a name to (methods, restype, comp, action, function). Operations on blobs have no restype.
OPERATIONS = {
    "GetAccountInformation": ("GET HEAD", "account", "properties", None, account_information),
    "GetContainerProperties": ("GET HEAD", "container", None, None, container_properties),
    "ListBlobs": ("GET", "container", "list", "list", Container.list_blobs),
    "GetBlob": ("GET", None, None, "read", get_blob),
    "GetBlobProperties": ("HEAD", None, None, "read", get_blob),
    "GetBlockList": ("GET", None, "blocklist", "read", get_block_list),
    "PutBlob": ("PUT", None, None, "write", put_blob),
    "PutBlock": ("PUT", None, "block", "write", put_block),
    "PutBlockList": ("PUT", None, "blocklist", "write", put_block_list),
    "SetBlobImmutabilityPolicy": ("PUT", None, "immutabilityPolicies", "write", set_immutability_policy),
    "DeleteBlob": ("DELETE", None, None, "delete", delete_blob),
}


def split_path(request):
    """Returns the account, the container, and the key."""
    return [*urllib.parse.unquote(request.path).split("/", 3), "", ""][1:4]


class AzureModel(Model):
    THROTTLED = ServiceError(503, "ServerBusy")
    DENIED = ServiceError(403, "AuthorizationPermissionMismatch")
    INVALID_PARAMETER = "InvalidQueryParameterValue"

    def make_bucket(self, name=None, account=None, bearer=False, **settings):
        """Creates a Container, by default in a new account. Its credentials are the account's key, or with @bearer a
        token, which is valid for all accounts."""
        number = next(self.numbers)
        name, account = name or f"container-{number}", account or f"account{number}"
        with self.lock:
            for other in self.containers_of(account):
                settings = {**{setting: getattr(other, setting) for setting in ACCOUNT_SETTINGS}, **settings}
            container = Container(
                self,
                name,
                f"azure://{account}/{name}",
                settings.get("location", Container.location),
                TOKEN_CREDENTIALS if bearer else azure_auth.key_credentials(account),
            )
            self.buckets[account, name] = container
            container.configure(**settings)
        return container

    def containers_of(self, account):
        return [container for container in self.buckets.values() if container.account == account]

    def classify(self, request):
        if request.method == "GET" and request.path.startswith("/subscriptions/"):
            request.operation = "StorageAccounts.GetProperties"
            return
        request.key = split_path(request)[2]
        for name, (methods, restype, comp, _, _) in OPERATIONS.items():
            if (
                request.method in methods.split()
                and bool(request.key) == (restype is None)
                and (restype, comp) == (request.query.get("restype"), request.query.get("comp"))
            ):
                request.operation = name

    def render(self, error):
        return xml_response(
            error.status,
            f"<Error>{elements({'Code': error.code, 'Message': error.message})}</Error>",
            {"x-ms-error-code": error.code},
        )

    def authenticate(self, request, account, container, action):
        if "authorization" not in request.headers:
            require("sig" in request.query, 401, "NoAuthenticationInformation")
            azure_auth.verify_sas(account, container, request, action)
            return
        require("x-ms-version" in request.headers, 400, "MissingRequiredHeader")
        if request.token is None:
            azure_auth.verify_shared_key(account, request)
        else:
            require(self.accepts_token(request), 401, "InvalidAuthenticationInfo")

    def execute(self, request):
        if request.operation == "StorageAccounts.GetProperties":
            try:
                status, body = 200, self.storage_account(request)
            except ServiceError as error:
                status, body = error.status, {"error": {"code": error.code, "message": error.message}}
            return Response(status, {"Content-Type": "application/json"}, json.dumps(body).encode())
        require(request.operation, 400, "InvalidUri")
        require(set(request.query) <= PARAMETERS, 400, "UnsupportedQueryParameter")
        account, name, _ = split_path(request)
        *_, action, function = OPERATIONS[request.operation]
        self.authenticate(request, account, name, action)
        container = self.buckets.get((account, name))
        require(container, 404, "ContainerNotFound")
        if {action, request.operation} & set(container.denied):
            return self.render(self.DENIED)
        if "content-md5" in request.headers:
            require(request.headers["content-md5"] == md5(request.body), 400, "Md5Mismatch")
        return function(container, request)

    def storage_account(self, request):
        require(request.token and self.accepts_token(request), 401, "InvalidAuthenticationToken")
        require("api-version" in request.query, 400, "MissingApiVersionParameter")
        match = re.fullmatch(
            r"(.*)/providers/Microsoft\.Storage/storageAccounts/(\w+)", urllib.parse.unquote(request.path)
        )
        found = match and self.containers_of(match[2])
        require(found and found[0].resource_group.lower() == match[1].lower(), 404, "ResourceNotFound")
        container = found[0]
        require(request.operation not in container.denied, 403, "AuthorizationFailed")
        properties = {"primaryLocation": container.location, "isHnsEnabled": container.hierarchical}
        if container.secondary_location:
            properties["secondaryLocation"] = container.secondary_location
        return {"id": request.path, "name": container.account, "location": container.location, "properties": properties}
