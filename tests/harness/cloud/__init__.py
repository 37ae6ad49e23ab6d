# SPDX-License-Identifier: Apache-2.0
"""Test servers for azure:// and gs:// targets.

    azure.AzureModel, gcs.GcsModel         our own servers, which follow the vendors' documentation
    emulators.Azurite, emulators.FakeGcs   independent, but without soft delete, enforced locks, or regions

All four have the same interface (bucket.py):

    with AzureModel(tmp_path / "azure") as server:
        bucket = server.make_bucket()
        node.backup["targets"] = [{"name": "far", "url": bucket.url, **bucket.policy_settings, **bucket.node_settings}]

The models start in milliseconds, and also let a test change and inspect a bucket (store.py), move the clock, control
tokens, inject faults, and read the request log (model.py):

    bucket = server.make_bucket(versioning=True)
    bucket.configure(soft_delete_days=7)
    server.advance(days=8)
    assert bucket.copies("subjects/") == []
"""
