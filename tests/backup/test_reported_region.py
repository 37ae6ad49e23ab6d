# SPDX-License-Identifier: Apache-2.0
"""Tests when the compliance report accepts a bucket as a copy outside the cluster's region."""

import contextlib

import pytest

from harness.audit.report import Report
from harness.backup.ceph import REGION
from harness.backup.fleet import Fleet


@pytest.mark.parametrize("region, result", [("home", "proved"), (REGION, "not verifiable")])
def test_only_a_bucket_in_another_listed_region_is_proof(s3, tmp_path, region, result):
    fleet = Fleet(s3, tmp_path)
    with contextlib.closing(fleet.cluster) as cluster:
        for node in cluster.nodes:
            node.region = region
        for node in cluster.nodes:
            node.write_config()
        fleet.start()
        Report(cluster).expect("standbys", "not verifiable", "no backup is known to be in another region")
        cluster.apply_policy({"backup.allowed_regions": ["home", REGION]})
        report = Report(cluster)
        assert report.sections["standbys"]["result"] == result and f"Target far, in {REGION}," in report.conclusion(
            "standbys"
        )
