# SPDX-License-Identifier: Apache-2.0
"""No erasure is complete on Google Cloud Storage until the policy states that soft delete is off."""

import re
import urllib.parse

from harness.backup.fake_bucket import Bucket, serving
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import deployment as deployment, erase, put, start_with_subjects, status, wait_complete


class CloudStorage(Bucket):
    """An unversioned bucket with Google's header. As there, no response shows whether it keeps deleted objects."""

    def listing(self, query):
        if "versioning" in query:
            return "<VersioningConfiguration/>"
        if "uploads" in query:
            return "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated></ListMultipartUploadsResult>"
        entries = [
            f"<Contents><Key>{path.removeprefix('/bucket/')}</Key><Size>{len(data)}</Size></Contents>"
            for path, data in sorted(self.objects.copy().items())
            if path.startswith("/bucket/" + query.get("prefix", ""))
        ]
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(entries)}</ListBucketResult>"

    def serve(self, method, path, query, body, request_headers):
        code, headers, content = self.respond(method, path, query, body)
        if path.rstrip("/") == "/bucket":
            code, content = 200, self.listing(dict(urllib.parse.parse_qsl(query, keep_blank_values=True))).encode()
        elif code == 200 and (wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", request_headers.get("Range", ""))):
            first, last = int(wanted[1]), min(int(wanted[2] or len(content)), len(content) - 1)
            headers["Content-Range"] = f"bytes {first}-{last}/{len(content)}"
            code, content = 206, content[first : last + 1]
        return code, {**headers, "X-GUploader-UploadID": "ABPtcP"}, content


def test_an_erasure_waits_until_soft_delete_is_known_to_be_off(deployment, tmp_path):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    credentials = tmp_path / "credentials"
    credentials.write_text("[default]\naws_access_key_id = test\naws_secret_access_key = test\n")
    credentials.chmod(0o600)
    with serving(CloudStorage().serve) as endpoint:
        target = {"name": "google", "url": "s3://bucket/records", "endpoint": endpoint}
        node.backup["targets"] = [{**target, "credentials_file": str(credentials)}]
        start_with_subjects(cluster)
        put(node, b"person/1/notes", b"x")
        cluster.strongroom("backup", "create")
        erase(cluster, "person/1/", "--wait", "0")
        wait_for(lambda: "soft_delete_disabled" in status(node).holders[-1].error, "soft delete to be reported")
        [found] = cli_json(cluster, "erase", "status", "person/1/")
        assert found["state"] == "destroying"
        cluster.apply_policy({"backup.targets": [{**target, "soft_delete_disabled": True}]})
        wait_complete(node, 1)
