# SPDX-License-Identifier: Apache-2.0
"""Tests that a takeover watches the heartbeats while it downloads, and never takes a running cluster
for a lost one (decision 0380)."""

import os
import shutil
import struct
import subprocess

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import UNREACHABLE_TARGET, accept_losses, digest_of
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S
from harness.process import preload

WATCHES = "watching the heartbeats"
DOWNLOADED = "restore: downloaded"


@pytest.fixture
def site(tmp_path, request):
    made = Site(tmp_path, **getattr(request, "param", {}))
    yield made
    made.close()


def fail_with_a_target(site, write=lambda: None):
    """Leaves a cluster that is down, and whose takeover needs consent to the loss of its second target."""
    second = site.add_target("second")
    site.run()
    write()
    site.first.kill()
    shutil.rmtree(second)


def leftovers(spare):
    data_dir = spare.nodes[0].data_dir
    return [path.suffix for path in data_dir.parent.glob(f"{data_dir.name}.*")]


@pytest.mark.parametrize("command", ["restore", "recover"])
def test_the_run_with_accept_watches_again(site, command):
    fail_with_a_target(site)
    backdate(site.first.data_dir)
    spare = site.spare()
    if command == "restore":
        rejected = site.restore_on(spare)
    else:
        rejected = recover(spare, spare.nodes[0], [RecoverySource(site.first)], "--takeover-key", site.key)
    assert WATCHES in rejected.stderr
    assert leftovers(spare) == [], "a work directory would keep a node from joining"
    done = accept_losses(rejected, UNREACHABLE_TARGET)
    assert done.returncode == 0 and WATCHES in done.stderr, done.stderr
    assert leftovers(spare) == []
    spare.start()
    assert spare.get("bed/7") == "free"


# A loaded machine can delay a heartbeat by seconds.
@pytest.mark.parametrize("site", [{"claim_timeout": "15s"}], indirect=True)
def test_an_earlier_silence_does_not_hide_a_cluster_that_has_returned(site):
    second = site.add_target("second")
    site.run()
    site.first.kill()
    spare = site.spare()
    with unreachable(second):
        rejected = site.restore_on(spare)
        site.first.start()
        site.cluster.wait_ready()
        again = accept_losses(rejected, UNREACHABLE_TARGET)
    assert again.returncode == 1 and WATCHES in again.stderr and "is running" in again.stderr, again.stderr
    site.cluster.still_serves()


@pytest.mark.parametrize("site", [{"claim_timeout": "30s"}], indirect=True)
def test_it_downloads_during_the_watch_and_an_interrupted_watch_does_not_count(site):
    site.run()
    site.first.kill()
    spare = site.spare()
    command = [STRONGROOM, "backup", "restore", "--from", site.url, "--recovery-key", site.key]
    command += ["--config", spare.nodes[0].config_path]
    for _ in range(2):
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            lines = [next(line for line in process.stderr if text in line) for text in (WATCHES, DOWNLOADED)]
            process.kill()
        assert leftovers(spare) == [".restoring"], lines


def test_a_large_download_pauses_for_the_consent(site):
    def write():
        with site.first.channel() as channel:
            for i in range(70):
                request = rpc_pb2.PutRequest(key=f"large/{i}".encode(), value=os.urandom(1 << 20))
                rpc_pb2_grpc.KVStub(channel).Put(request, timeout=WAIT_TIMEOUT_S)
        site.cluster.put("bed/7", "taken")
        site.back_up(site.cluster)

    fail_with_a_target(site, write)
    spare = site.spare()
    # Without a heartbeat, the watch is over at once, so the download cannot finish before it.
    shutil.rmtree(site.target / "heartbeats")
    rejected = site.restore_on(spare)
    assert digest_of(rejected, UNREACHABLE_TARGET) and DOWNLOADED not in rejected.stderr
    done = accept_losses(rejected, UNREACHABLE_TARGET)
    assert done.returncode == 0 and DOWNLOADED in done.stderr, done.stderr
    spare.start()
    assert spare.get("bed/7") == "taken"


def restore_an_hour_later(site, spare, *more):
    shift = site.path / "clock-shift"
    shift.write_bytes(struct.pack("q", 3600 * 10**9))
    options = "--from", site.url, "--recovery-key", site.key, "--config", spare.nodes[0].config_path, *more
    variables = {**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(shift)}
    return spare.strongroom("backup", "restore", *options, env=variables, check=False)


@pytest.mark.parametrize("site", [{"claim_timeout": "30s"}], indirect=True)
def test_only_the_run_that_takes_over_waits(site):
    fail_with_a_target(site)
    spare = site.spare()
    rejected = restore_an_hour_later(site, spare)
    assert "stopped watching" in rejected.stderr
    done = restore_an_hour_later(site, spare, "--accept", digest_of(rejected, UNREACHABLE_TARGET))
    assert done.returncode == 0 and WATCHES in done.stderr and "stopped watching" not in done.stderr, done.stderr


@pytest.mark.parametrize("site", [{"claim_timeout": "15s"}], indirect=True)
def test_a_clock_that_is_ahead_does_not_hide_a_running_cluster(site):
    site.run()
    done = restore_an_hour_later(site, site.spare())
    assert done.returncode == 1 and "is running" in done.stderr, done.stderr
    site.cluster.still_serves()
