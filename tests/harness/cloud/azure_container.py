# SPDX-License-Identifier: Apache-2.0
"""What Azure Blob Storage keeps when a blob is replaced or deleted, and how List Blobs reports it.

Sources: "Blob versioning", "Soft delete for blobs", "Version-level WORM policies", and "List Blobs".
"""

import time
from xml.sax.saxutils import escape

from harness.cloud.azure_auth import make_sas
from harness.cloud.model import DAY_S, Response, http_date, require
from harness.cloud.store import ModelBucket

RESOURCE_GROUP = "/subscriptions/00000000-0000-0000-0000-000000000001/resourceGroups/backups"
ACCOUNT_SETTINGS = {"versioning", "soft_delete_days", "hierarchical", "location", "secondary_location"}
INCLUDE_FOR_FORM = {"version": "versions", "snapshot": "snapshots", "unfinished": "uncommittedblobs"}
INCLUDES = {*INCLUDE_FOR_FORM.values(), "deleted", "metadata", "immutabilitypolicy", "legalhold"}


def copy_id(copy):
    """Returns the ID of a version or a snapshot."""
    seconds, micros = divmod(copy.generation, 10**6)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f".{micros:06}0Z"


def etag(copy):
    return f"0x{copy.generation:X}"


def elements(fields):
    return "".join(
        f"<{name}>{escape(str(value))}</{name}>" if value != "" else f"<{name} />"
        for name, value in fields.items()
        if value is not None
    )


def xml_response(status, text, headers=None):
    """The service starts its XML with a byte order mark."""
    return Response(
        status,
        {"Content-Type": "application/xml", **(headers or {})},
        f'\ufeff<?xml version="1.0" encoding="utf-8"?>{text}'.encode(),
    )


class Container(ModelBucket):
    location = "uksouth"
    secondary_location = None  # of a geo-redundant account
    resource_group = RESOURCE_GROUP
    page_size = 5000

    @property
    def account(self):
        return self.root_url.split("/")[2]

    def configure(self, **settings):
        """ACCOUNT_SETTINGS apply to all containers of the account. object_lock implies versioning."""
        if settings.get("object_lock"):
            settings["versioning"] = True
        with self.server.lock:
            super().configure(**settings)
            for other in self.server.containers_of(self.account):
                ModelBucket.configure(other, **{name: settings[name] for name in ACCOUNT_SETTINGS & set(settings)})

    def sas(self, *arguments, **options):
        """See make_sas."""
        return make_sas(self.account, self.name, *arguments, **options)

    def snapshot(self, name):
        with self.server.lock:
            return self.add(self.key(name), self.read(name), form="snapshot")

    def stage(self, name, block_id, content):
        """Leaves an uncommitted block. @block_id is bytes, not yet in base64."""
        with self.server.lock:
            self.add_block(self.key(name), block_id, content)

    def add_block(self, key, block_id, content):
        upload = self.find(key, "unfinished") or self.add(key, b"", form="unfinished")
        require(all(len(other) == len(block_id) for other in upload.blocks), 400, "InvalidBlobOrBlock")
        upload.blocks[block_id] = content
        upload.content = b"".join(upload.blocks.values())
        upload.expires = self.server.now() + 7 * DAY_S

    def check_mutable(self, copy):
        require(not (self.hold or copy.hold), 409, "BlobImmutableDueToLegalHold")
        require(self.locked_until(copy) <= self.server.now(), 409, "BlobImmutableDueToPolicy")

    def store(self, key, content, **fields):
        if self.object_lock and self.retention_days and not fields.get("retain_until"):
            fields.update(retain_until=self.server.now() + self.retention_days * DAY_S, lock_mode="Unlocked")
        copy = super().store(key, content, has_version_id=self.versioning, **fields)
        if upload := self.find(key, "unfinished"):
            self.discard(upload)
        for other in self.find_all(key, "soft-deleted"):
            if other.form == "current":
                other.form = "snapshot"
        while self.hierarchical and (key := key.rpartition("/")[0]) and not self.find(key):
            self.add(key, b"", metadata={"hdi_isfolder": "true"})
        return copy

    def retire(self, copy, replaced):
        if not (replaced and self.object_lock):  # a locked version may get a successor
            self.check_mutable(copy)
        if self.versioning or copy.has_version_id:
            copy.form, copy.has_version_id = "version", True
        else:
            self.discard(copy)

    def is_listed(self, copy, include):
        if copy.deleted and "deleted" not in include:
            return False
        if copy.form == "unfinished" and self.find(copy.key):
            return False  # the blocks belong to the existing blob, and get no entry of their own
        return copy.form == "current" or INCLUDE_FOR_FORM[copy.form] in include

    def entry(self, copy, include):
        identity = {"Name": copy.key, "Snapshot": copy_id(copy) if copy.form == "snapshot" else None}
        if copy.has_version_id:
            identity.update(VersionId=copy_id(copy), IsCurrentVersion="true" if copy.form == "current" else None)
        properties = {"Content-Length": 0, "BlobType": "BlockBlob"}
        if copy.form != "unfinished":
            properties.update(
                {
                    "Creation-Time": http_date(copy.created),
                    "Last-Modified": http_date(copy.created),
                    "Etag": etag(copy),
                    "Content-Length": len(copy.content),
                    "Content-MD5": copy.md5 or "",
                    "AccessTier": copy.storage_class or "Hot",
                }
            )
        if self.hierarchical:
            properties["ResourceType"] = "directory" if "hdi_isfolder" in copy.metadata else "file"
        if copy.deleted:
            identity["Deleted"] = "true"
            properties.update(
                DeletedTime=http_date(copy.deleted),  # the days are rounded down
                RemainingRetentionDays=int((copy.expires - self.server.now()) // DAY_S),
            )
        if copy.retain_until and "immutabilitypolicy" in include:
            properties.update(
                ImmutabilityPolicyUntilDate=http_date(copy.retain_until),
                ImmutabilityPolicyMode=(copy.lock_mode or "Unlocked").lower(),
            )
        if copy.hold and "legalhold" in include:
            properties["LegalHold"] = "true"
        metadata = f"<Metadata>{elements(copy.metadata)}</Metadata>" if "metadata" in include else ""
        return (
            f"<Blob>{elements(identity)}<Properties>{elements(properties)}</Properties>{metadata}<OrMetadata /></Blob>"
        )

    def list_blobs(self, request):
        query = request.query
        include = set(query["include"].split(",")) if "include" in query else set()
        require(include <= INCLUDES, 400, "InvalidQueryParameterValue")
        require(int(query.get("maxresults", 1)) > 0, 400, "OutOfRangeQueryParameterValue")
        listed = [
            copy
            for copy in self.copies()
            if copy.key.startswith(query.get("prefix", "")) and self.is_listed(copy, include)
        ]
        page, marker = self.page(listed, query.get("marker"), query.get("maxresults"))
        echo = elements({name: query.get(name.lower()) for name in ("Prefix", "Marker", "MaxResults")})
        blobs = f"<Blobs>{''.join(self.entry(copy, include) for copy in page)}</Blobs>" if page else "<Blobs />"
        return xml_response(
            200,
            f'<EnumerationResults ServiceEndpoint="{self.server.endpoint}/{self.account}/" '
            f'ContainerName="{self.name}">{echo}{blobs}{elements({"NextMarker": marker})}'
            "</EnumerationResults>",
        )
