# SPDX-License-Identifier: Apache-2.0
"""Runs the cases of s3_cases.py on Ceph, with the fixtures of conftest.py."""

from backup.s3_cases import *  # noqa: F403
