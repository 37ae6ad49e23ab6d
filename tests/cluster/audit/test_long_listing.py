# SPDX-License-Identifier: Apache-2.0
"""Tests a search of moved audit entries at a healthy target that has the segments of many years."""

import contextlib
import time
import urllib.parse

from harness.audit.cluster import configure
from harness.audit.moved import BUDGET, move_all
from harness.backup.fake_bucket import serving
from harness.backup.restore import BackedUpCluster
from lifetime.storage import Storage, element

SLOW_PAGES, PAGE_SEGMENTS, PAGE_S = 46, 100, 0.5  # longer than a node waits for a target that hangs


class OldStorage:
    """Starts each listing of the segments with slow pages of another cluster's, once `is_old` is set."""

    def __init__(self, directory):
        self.storage, self.is_old = Storage(directory), False

    def respond(self, method, path, query, body, headers):
        fields = dict(urllib.parse.parse_qsl(query))
        token = fields.pop("continuation-token", "slow0")
        if not (self.is_old and fields.get("prefix") == "audit/" and "list-type" in fields and "slow" in token):
            return self.storage.respond(method, path, query, body, headers)
        page = int(token.removeprefix("slow"))
        if page == SLOW_PAGES:
            return self.storage.respond(method, path, urllib.parse.urlencode(fields), body, headers)
        time.sleep(PAGE_S)
        rows = [
            element(
                "Contents",
                Key=f"audit/{1:016x}/{n + 1:016x}-{1:016x}-{n:016x}-{1:016x}-{9:016x}.srl",
                Size="9",
                LastModified="2027-01-01T00:00:00.000Z",
            )
            for n in range(page * PAGE_SEGMENTS, (page + 1) * PAGE_SEGMENTS)
        ]
        result = element("ListBucketResult", *rows, IsTruncated="true", NextContinuationToken=f"slow{page + 1}")
        return 200, {}, result.encode()


def test_a_listing_that_makes_progress_is_not_abandoned(tmp_path):
    storage, site = OldStorage(tmp_path / "s3"), BackedUpCluster(tmp_path, size=1)
    with serving(storage.respond) as url, contextlib.closing(site.cluster) as cluster:
        [node] = site.nodes
        node.environment = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
        node.backup["targets"] = [{"name": "far", "url": "s3://bucket", "endpoint": url, "region": "us-east-1"}]
        configure(site.nodes, budget_bytes=BUDGET)
        cluster.start()
        cluster.put("person/first/notes", "text")
        move_all(cluster)
        assert node.stop() == 0  # it would otherwise keep a listing
        storage.is_old = True
        cluster.start()
        found = cluster.strongroom("audit", "search", "--key", "person/first/notes", "--writes").stdout
        assert "put person/first/notes" in found
