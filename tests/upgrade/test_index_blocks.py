# SPDX-License-Identifier: Apache-2.0
"""Tests that the real release 0.9.0 finds every index entry in a directory that this version has written at level 1. It
cannot read blocks of several entries, so no way of building the table may write one before the level rises."""

import json
import random

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.takeover import wait_announced
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.members import LEVEL

RECORDS = 120


def change(site, model, seed):
    """Gives half of the records new values, and deletes a range."""
    rng = random.Random(seed)
    request = rpc_pb2.TxnRequest()
    for number in rng.sample(range(RECORDS), RECORDS // 2):
        key = f"bed/{number:03}/state"
        model[key] = f"{rng.getrandbits(64):016x}"
        request.success.add().request_put.CopyFrom(
            rpc_pb2.PutRequest(key=key.encode(), value=json.dumps({"tag": model[key]}).encode())
        )
    with site.first.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Txn(request, timeout=WAIT_TIMEOUT_S)
    site.run_command("del", f"bed/0{seed}", "--prefix")
    for key in [key for key in model if key.startswith(f"bed/0{seed}")]:
        del model[key]


def check(site, model):
    assert site.run_command("find", "tag", "--all", "--keys-only").stdout.split() == sorted(model, key=model.get)
    taken = json.dumps({"tag": min(model.values())})
    assert site.run_command("put", "bed/other/state", taken, check=False).returncode != 0


@pytest.mark.parametrize("site", [1], indirect=True)
def test_the_previous_release_serves_the_indexes_until_the_level_rises(site):
    node, model = site.first, {}
    plain = node.config_path.read_text()
    held = plain.replace("cluster:\n", "cluster:\n  max_feature_level: 1\n")

    def restart(config, program=None):
        assert node.stop() == 0, node.log()
        node.config_path.write_text(config)
        node.program = program
        site.begin()
        check(site, model)

    def is_backed_up(revision):
        [target] = site.json("backup status", check=False)["targets"]
        return max(target[kind].get("revision", 0) for kind in ("full", "incremental")) >= revision

    def restore():
        revision = site.cluster.revision()
        wait_for(lambda: is_backed_up(revision), "the backup")
        wait_announced(site.target, node.stored_cluster_id())
        site.end()
        site.run_command(*site.words()[1:])
        site.begin()

    def rotate():
        site.run_command("key", "rotate", "data")
        site.cluster.wait_ready()

    site.run_command(
        "index", "create", "tag", "--keys", "bed/*/state", "--field", "$.tag", "--unique", program=site.old_command
    )
    change(site, model, 0)
    for seed, rebuild in enumerate([rotate, restore], 1):
        restart(held)
        rebuild()
        change(site, model, seed)
        restart(plain, site.old_daemon)
        change(site, model, seed + 4)
    restart(plain)
    site.wait_level(LEVEL)
    for seed, rebuild in enumerate([lambda: None, restore, rotate], 7):
        rebuild()
        change(site, model, seed)
        restart(plain)
