# SPDX-License-Identifier: Apache-2.0
"""Tests Patroni, which stores its leader lock in Strongroom under a lease. Another server acquires it when the lease
expires."""

import pathlib
import tempfile
import time

import pytest

from clients import postgres
from harness.cluster import wait_for

pytestmark = pytest.mark.skipif(postgres.why_not() is not None, reason=str(postgres.why_not()))


@pytest.fixture
def directory():
    """A directory outside pytest's, which PostgreSQL's user cannot enter."""
    with tempfile.TemporaryDirectory(prefix="sr-postgres-") as path:
        pathlib.Path(path).chmod(0o755)
        yield path


@pytest.fixture
def servers(guarded, directory):
    pair = [postgres.Postgres(directory, name, guarded, "service", "only-for-tests") for name in ("pg1", "pg2")]
    try:
        yield pair
    finally:
        for server in pair:
            server.kill()


def wait_leader(servers):
    wait_for(lambda: any(server.takes_writes() for server in servers), "a leading PostgreSQL")
    return next(server for server in servers if server.leads())


def test_postgresql_fails_over_and_so_do_we(guarded, servers):
    for server in servers:
        server.start()
    first = wait_leader(servers)
    second = next(server for server in servers if server is not first)
    second.wait_follows(first)
    first.sql("create table notes (text text); insert into notes values ('before')")

    # Killing Strongroom's leader does not affect the PostgreSQL primary.
    ours = guarded.wait_leader()
    ours.kill()
    until = time.monotonic() + postgres.TTL_S + 5  # longer than its lease would last without renewal
    while time.monotonic() < until:
        assert first.leads(), first.log_path.read_text()[-4000:]
        time.sleep(0.5)
    first.sql("insert into notes values ('between')")
    ours.start()
    guarded.wait_ready()

    # Killing the primary lets its lease expire, and the replica takes over with all data.
    first.kill()
    wait_for(second.takes_writes, "the other PostgreSQL to lead")
    second.sql("insert into notes values ('after')")
    assert second.sql("select string_agg(text, ' ') from notes") == "before between after"

    # The old primary rejoins as a replica.
    first.start()
    first.wait_follows(second)


def test_a_lost_lease_does_not_demote(guarded, servers):
    server = servers[0]
    server.start()
    wait_leader([server])

    def lease():
        found = guarded.etcdctl_json("get", f"/service/{server.dir.parent.name}/leader")
        return found.get("kvs", [{}])[0].get("lease")

    lost = wait_for(lease, "the key of the leader")
    started = server.sql("select pg_postmaster_start_time()")
    guarded.etcdctl("lease", "revoke", f"{lost:x}")
    wait_for(lambda: lease() not in (None, lost), "the key with another lease")
    assert server.takes_writes() and server.sql("select pg_postmaster_start_time()") == started
    assert "demot" not in server.log_path.read_text().lower()
