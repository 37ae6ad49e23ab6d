# SPDX-License-Identifier: Apache-2.0
"""Defines the rows of the benchmark, in the order in which they run.

The rows of a group share one cluster of each system. A row's function measures one pass on one cluster, checks the
result, and returns a dictionary with the figure as "value".
"""

import concurrent.futures
import dataclasses
import json
import os
import signal
import statistics
import time
import typing

import people
import transfers
from bulk import NODE_MIB, export, revert
from clusters import BUILD, NEW, RESTORED, VOTERS, Load, Strongroom, evict_from_cache, read_into_cache, require, run
from index_builds import idle_build
from patients import patients
from python_clients import python_calls
from record_size import record_bytes
from records import indexed, records
from responses import feed, list_across
from scale import audit_search, audit_since, erasure_bytes, erasure_latency
from shares import under_attack
from tokens import token_gets

KB, MB = 1 << 10, 1 << 20
RECORD = 2 * KB
# The options of each group's clusters.
GROUPS = {
    "records": {"subjects": True, "backups": "scheduled"},
    "erasure": {"subjects": True, "backups": "on request"},
    "indexes": {"subjects": True, "backups": "scheduled"},
    "blobs": {},
    "responses": {"subjects": True, "backups": "scheduled"},
    "feed": {"subjects": True, "backups": "scheduled"},
    "tokens": {"subjects": True, "backups": "scheduled"},
    "patients": {"subjects": True, "backups": "scheduled"},
    # With the default retention, a new member would replay the Raft log of a small store instead of copying its state.
    "people": {
        "subjects": True,
        "voters": (1,),
        "backups": "on request",
        "settings": {"raft.log_retention_bytes": 64 * MB},
    },
    "bulk": {"subjects": True, "voters": (1,), "settings": {"memory_limit_bytes": NODE_MIB * MB}},
    "audit": {"subjects": True, "voters": (1,)},
    "fhir": {"subjects": True, "voters": (1,), "backups": "on request"},
    "small": {},
    "python": {},
    "shares": {},
    "large": {"backups": "on request"},
    "cloud": {"delays_us": (2000, 500)},
    "overload": {},
    "steady": {"backups": "scheduled"},
    "steady-2k": {"backups": "scheduled"},
}
SCALE_GROUPS = {"erasure", "audit", "fhir", "responses", "feed"}  # compared only with an older build
# The groups that have a table of their own, and what that compares them with.
OWN_TABLES = {
    "indexes": ("PostgreSQL", "before"),
    "patients": ("PostgreSQL", "before"),
    "people": ("PostgreSQL", "before"),
    "bulk": ("PostgreSQL",),
    "blobs": ("before",),
    "tokens": (),
}
BUILD_LOADS = {
    "people-build-light": ("100 audited gets per second", {"clients": 8, "rate": 100}),
    "people-build-1": ("the audited gets of 1 client", {"clients": 1}),
    "people-build-64": ("the audited gets of 64 clients", {"clients": 64}),
}
# The rows that a system does not run.
OMITTED = {
    "etcd": {"get-at", "shares"},
    "before": {"get-at", "shares", "people-small"},
    "PostgreSQL": {
        "people-small",
        "people-test",
        "people-rotation",
        "people-member",
        "people-export-p99",
        "build",
        *BUILD_LOADS,
    },
}
LARGE_KEYS, HISTORY_EVENTS = 534_000, 150_000
STEADY_RATE, COMPACTION_INTERVAL_S = 6000, 15


@dataclasses.dataclass
class Row:
    group: str
    title: str
    unit: str  # a rate ends with "/s"; for any other unit, less is better
    function: typing.Callable
    once: bool = False  # too long to repeat, or without variation
    arguments: dict = dataclasses.field(default_factory=dict)


def scaled(options, count):
    return max(int(count * options.scale), min(count, 1000))


def fill(cluster, keys):
    per_call = max(min(32, MB // keys["value_bytes"] // 4), 1)
    return cluster.load("fill", cluster.leader_first()[:1], clients=16, per_call=per_call, **keys)["revision"]


def key_space(cluster, options, size):
    """Returns the load generator's options for the keys with values of @size, which are written on first use."""
    keys = {"first_key": size * 10**6, "keys": scaled(options, min(50_000, 100 * MB // size)), "value_bytes": size}
    if size not in cluster.filled:
        cluster.filled[size] = fill(cluster, keys)
        time.sleep(options.settle)
    return keys


def large_set(cluster, options, count=LARGE_KEYS):
    """Returns the options for the first @count keys of the large set, which is written on first use."""
    if not cluster.filled:
        total, history = scaled(options, LARGE_KEYS), scaled(options, HISTORY_EVENTS) - 1
        revision = fill(cluster, {"keys": total - history, "value_bytes": RECORD})
        fill(cluster, {"first_key": total - history, "keys": history, "value_bytes": RECORD})
        cluster.filled["history"] = {"first_key": total - history, "stride": history // 64, "revision": revision + 1}
        cluster.wait_until_serving()
        time.sleep(2 * options.settle)
    return {"keys": scaled(options, count), "value_bytes": RECORD}


def measured(cluster, op, nodes, **load):
    """Runs the load generator. The value is calls per second."""
    before = cluster.cpu_s()
    result = cluster.load(op, nodes, **load)
    return {
        **result,
        "value": result["calls"] / result["seconds"],
        "cpu_us": (cluster.cpu_s() - before) * 1e6 / result["calls"],
    }


def timed(cluster, action):
    cpu_s, started = cluster.cpu_s(), time.monotonic()
    action()
    return {"value": time.monotonic() - started, "cpu_us": (cluster.cpu_s() - cpu_s) * 1e6}


def current_revision(cluster):
    return cluster.load("count", first_key=10**12, stride=0, calls=1)["revision"]


# ---- Single keys ----


def puts(cluster, options, size, clients):
    keys = key_space(cluster, options, size)
    before = current_revision(cluster)
    result = measured(
        cluster, "put", cluster.leader_first(), clients=clients, milliseconds=options.seconds * 1000, **keys
    )
    require(current_revision(cluster) - before == result["calls"], "the revision does not match the number of puts")
    return result


def gets(cluster, options, size, **load):
    keys = key_space(cluster, options, size)
    for i in VOTERS:
        read_into_cache(cluster.database(i))
    return measured(cluster, "get", cluster.leader_first(), milliseconds=options.seconds * 1000, **keys, **load)


def connections(cluster, options, resume):
    result = gets(cluster, options, 256, clients=6, reconnect=1, resume=resume)
    return {**result, "note": f"{result['resumed'] / result['calls']:.0%} resumed" if resume else ""}


def fan_out(cluster, options):
    watchers, events = 1000, max(int(100 * options.seconds), 1)
    leader = cluster.leader_first()[:1]
    with Load(cluster, "watch", leader, clients=watchers, stride=0, per_call=1, events=events) as watch:
        require(watch.process.stdout.readline() == "watching\n", "the watchers were not created")
        result = timed(cluster, lambda: (cluster.load("put", leader, calls=events), watch.result()))
    return {"value": watchers * events / result["value"], "cpu_us": result["cpu_us"] / (watchers * events)}


def failover(cluster, options, number):
    """The longest time without a successful put. Puts start every 2 ms, even while earlier ones are pending."""
    keys = key_space(cluster, options, 256)
    time.sleep(options.settle)  # for the node that the previous pass restarted
    leader, *followers = cluster.leader_first()
    with Load(cluster, "put", followers, clients=8192, connections=2, rate=500, **keys) as load:
        time.sleep(0.5)
        cluster.processes[leader].send_signal(number)
        time.sleep(0.01)
        load.process.terminate()
        result = load.result(may_fail=True, timeout=60)
    cluster.kill_node(leader)
    cluster.resume()
    return {**result, "value": result["longest_gap_s"]}


def blobs(cluster, options, verb):
    """Transfers one blob with the command. Its chunks are the values that the puts of 1 MB write, because
    compression dominates both. The value is chunks per second."""
    count, source = key_space(cluster, options, MB)["keys"], cluster.dir / "blob"
    command = [cluster.tool, "--endpoints", ",".join(map(cluster.address, VOTERS)), *cluster.credentials]
    if not source.exists():
        values = (json.loads(line).get("value", "") for line in run(*command, "export").splitlines())
        source.write_text("".join([value for value in values if len(value) == MB][:count]))
    require(source.stat().st_size == count * MB, "the values of 1 MB were not found")
    if verb == "put" or "blob" not in cluster.filled:
        result = cluster.filled["blob"] = timed(cluster, lambda: run(*command, "blob", "put", "blob", "--file", source))
    copy = source.with_name("copy")
    download = timed(cluster, lambda: run("sh", "-c", '"$@" > "$0"', copy, *command, "blob", "get", "blob"))
    require(copy.read_bytes() == source.read_bytes(), "the blob differs from its source")
    copy.unlink()
    result = result if verb == "put" else download
    return {"value": count / result["value"], "cpu_us": result["cpu_us"] / count}


def get_by_time(cluster, options):
    """Alternates `strongroom get --at` with `--revision`, for the time at which this row first ran."""
    key_space(cluster, options, 256)
    command = [
        BUILD / "cli" / "strongroom",
        "--endpoints",
        ",".join(map(cluster.address, VOTERS)),
        *cluster.credentials,
    ]
    if "time" not in cluster.filled:
        run(*command, "put", "timed", "then")
        cluster.filled["time"] = json.loads(run(*command, "history", "timed", "--json"))
        cluster.load("put", clients=64, milliseconds=options.seconds * 500, **key_space(cluster, options, 256))
        run(*command, "put", "timed", "now")
    times = {"--at": [], "--revision": []}
    for _ in range(max(int(10 * options.seconds), 1)):
        for option, field in (("--at", "time"), ("--revision", "mod_revision")):
            started = time.monotonic()
            require(run(*command, "get", "timed", option, cluster.filled["time"][field]) == "then", "a wrong version")
            times[option].append(time.monotonic() - started)
    at, revision = map(statistics.median, times.values())
    return {"value": at * 1000, "note": f"{at / revision:.2f} times `get --revision`"}


# ---- The large set ----


def database_size(cluster, options):
    keys = large_set(cluster, options)["keys"]
    size = None
    while size != cluster.database_bytes():
        size = cluster.database_bytes()
        time.sleep(3)  # longer than either system buffers a write
    return {"value": size / 1e6, "note": f"{size / keys:,.0f} B per record"}


def uncompressed_size(cluster, options):
    if cluster.name != "Strongroom":
        return database_size(cluster, options)
    plain = Strongroom(
        "plain", cluster.dir.with_name("plain"), options.port_base + 300, settings={"storage.compression_min_bytes": 0}
    )
    try:
        plain.start()
        return database_size(plain, options)
    finally:
        plain.close()


def warm_leader(cluster):
    leader = cluster.leader_first()[0]
    read_into_cache(cluster.database(leader))
    return [leader]


def ranges(cluster, options, op, count, limit=0):
    keys = large_set(cluster, options, count)
    result = measured(cluster, op, warm_leader(cluster), per_call=limit, milliseconds=options.seconds * 500, **keys)
    return {**result, "value": result["p50_ms"]}


def first_count(cluster, options):
    """Must run before the other ranges, because Strongroom caches what a count has scanned."""
    keys = large_set(cluster, options, 100_000)
    result = measured(cluster, "count", warm_leader(cluster), calls=1, **keys)
    return {**result, "value": result["p50_ms"]}


def all_pages(cluster, options):
    keys = large_set(cluster, options, 100_000)
    result = measured(cluster, "pages", warm_leader(cluster), per_call=500, **keys)
    return {**result, "value": result["seconds"] * 1000, "cpu_us": result["cpu_us"] * result["calls"]}


def resuming_watchers(cluster, options):
    """Each watcher has ten keys of the history, and a last event after it, so it must read the entire history."""
    large_set(cluster, options)
    history = cluster.filled["history"]
    if "last events" not in cluster.filled:
        cluster.filled["last events"] = fill(cluster, {**history, "keys": 64, "value_bytes": RECORD})
        time.sleep(options.settle)
    result = measured(
        cluster, "watch", warm_leader(cluster), clients=64, per_call=10, events=11, value_bytes=RECORD, **history
    )
    return {**result, "value": result["seconds"] * 1000, "cpu_us": result["cpu_us"] * result["calls"]}


def cold_gets(cluster, options):
    keys = large_set(cluster, options)
    for i in VOTERS:
        evict_from_cache(cluster.database(i), cluster.processes[i].pid)
    return measured(cluster, "get", VOTERS, clients=64, calls=keys["keys"] // 50, **keys)


def check_copy(cluster, options, node):
    keys = large_set(cluster, options)
    cluster.load("count", [node], calls=1, **keys)
    cluster.load("get", [node], clients=16, calls=1000, **keys)


def warm_all(cluster, options):
    large_set(cluster, options)
    os.sync()
    for i in VOTERS:
        read_into_cache(cluster.database(i))


def backup(cluster, options):
    warm_all(cluster, options)
    result = timed(cluster, cluster.back_up)
    # A running cluster keeps replacing its heartbeats, so those files may be gone when they are read.
    cluster.filled["backup"] = [
        path for path in (cluster.dir / "backups").rglob("*") if path.is_file() and "heartbeats" not in path.parts
    ]
    return {**result, "note": f"{sum(path.stat().st_size for path in cluster.filled['backup']) / 1e6:,.0f} MB"}


def restore(cluster, options):
    if "backup" not in cluster.filled:
        backup(cluster, options)
    command = cluster.restorer()
    people.warm(cluster.dir / "backups")
    started = time.monotonic()
    run(*command)
    cluster.start_node(RESTORED)
    try:
        cluster.wait_until_serving([RESTORED])
        seconds = time.monotonic() - started
        check_copy(cluster, options, RESTORED)
    finally:
        cluster.kill_node(RESTORED)
    run("rm", "-r", cluster.data(RESTORED))
    return {"value": seconds}


def new_member(cluster, options):
    warm_all(cluster, options)
    member = cluster.add_member()

    def join():
        cluster.start_node(NEW)
        cluster.wait_until_voter(member)
        cluster.wait_until_serving([NEW])

    try:
        result = timed(cluster, join)
        check_copy(cluster, options, NEW)
    finally:
        cluster.kill_node(NEW)
        cluster.remove_member(member)
    return result


def restart(cluster, options):
    large_set(cluster, options)
    follower = cluster.leader_first()[-1]
    cluster.kill_node(follower)
    read_into_cache(cluster.database(follower))
    started = time.monotonic()
    cluster.start_node(follower)
    cluster.wait_until_serving([follower])
    return {"value": time.monotonic() - started, "note": f"then {cluster.memory_mib(follower):,.0f} MiB of memory"}


# ---- Sustained load ----


def overload(cluster, options):
    """Offers twice the peak rate, while another client renews ten leases with a TTL of 3 s."""
    keys = key_space(cluster, options, RECORD)
    nodes = cluster.leader_first()
    peak = measured(cluster, "put", nodes, clients=256, milliseconds=options.seconds * 4000, **keys)
    cluster.load("grant", keys=10, ttl=3)
    with Load(cluster, "renew", clients=30, connections=3, keys=10, rate=10) as renewals:
        result = measured(
            cluster,
            "put",
            nodes,
            may_fail=True,
            clients=30_000,
            connections=30,
            rate=2 * peak["value"],
            milliseconds=options.seconds * 8000,
            **keys,
        )
        renewals.process.terminate()
        renewals.result(may_fail=True)
    leases = cluster.load("renew", keys=10, calls=10)
    applied = current_revision(cluster) - peak["revision"]
    require(
        result["calls"] <= applied <= result["calls"] + result["errors"], "a rejected put was applied, or one is lost"
    )
    return {
        **result,
        "note": (
            f"{result['value'] / peak['value']:.0%} of its peak, p99 {result['p99_ms']:,.0f} ms; {result['rejected']:,} "
            f"rejected (p99 {result['rejected_p99_ms']:,.0f} ms), {result['errors']:,} failed; "
            f"{leases['term'] - peak['term']} elections, {leases['lost_leases']} leases lost"
        ),
    }


def steady(cluster, options, size):
    """The p99 latency at a constant rate, with compactions, and with a full backup after a quarter of the time."""
    keys = key_space(cluster, options, size)
    seconds = options.steady_seconds
    started = time.monotonic()

    def back_up():
        time.sleep(seconds / 4)
        return timed(cluster, cluster.back_up)["value"]

    cpu_s = cluster.cpu_s()
    with (
        Load(
            cluster, "put", clients=30_000, connections=30, rate=STEADY_RATE, milliseconds=seconds * 1000, **keys
        ) as load,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        backed_up = pool.submit(back_up)
        for due in range(COMPACTION_INTERVAL_S, int(seconds), COMPACTION_INTERVAL_S):
            time.sleep(max(started + due - time.monotonic(), 0))
            cluster.retry(lambda: cluster.load("compact", revision=current_revision(cluster), calls=1), 0.5)
        result = load.result(may_fail=True)
        cpu_s, lag = cluster.cpu_s() - cpu_s, cluster.compaction_lag()
    # The load generator can end just before the last calls are due.
    unsent = max(int(STEADY_RATE * (seconds - 0.1)) - result["calls"] - result["errors"] - result["rejected"], 0)
    return {
        **result,
        "value": result["p99_ms"],
        "cpu_us": cpu_s * 1e6 / result["calls"],
        "note": (
            f"{result['errors'] + result['rejected'] + unsent:,} calls failed in {seconds:g} s, slowest "
            f"{max(result['slowest_ms']):,} ms; backup {backed_up.result():.1f} s; "
            f"database {cluster.database_bytes() / 1e6:,.0f} MB"
            + ("" if lag is None else f"; compaction {lag / STEADY_RATE:.0f} s behind")
        ),
    }


def row(group, title, unit, function, once=False, **arguments):
    return Row(group, title, unit, function, once, arguments)


ROWS = {
    **{
        f"record-{op}{suffix}": row("records", f"{title}, {who}", "/s", records, op=op, clients=clients)
        for op, title in (
            ("get", "audited get"),
            ("list", "audited list of 50"),
            ("mix", "90 % audited get, 10 % put"),
            ("put", "put"),
            ("update", "read-modify-write"),
        )
        for suffix, clients, who in (("-1", 1, "1 client"), ("", 64, "64 clients"))
    },
    "across-1": row("responses", "audited list of 200 across 4 people, 1 client", "/s", list_across, clients=1),
    "across": row("responses", "audited list of 200 across 4 people, 64 clients", "/s", list_across, clients=64),
    "feed": row("feed", "audited change feed, records", "/s", feed),
    "token-get": row(
        "tokens", "audited get with an RS256 token of 1 KB, 64 clients", "/s", token_gets, clients=64, holder="caller"
    ),
    "caseload-get": row(
        "tokens",
        "audited get within an end user's caseload of 50, 64 clients",
        "/s",
        token_gets,
        clients=64,
        holder="end user",
    ),
    **{
        f"index-{op}{suffix}": row("indexes", f"{title}, {who}", "/s", indexed, op=op, clients=clients)
        for op, title in (
            ("find", "audited unique lookup"),
            ("within", "audited lookup of 10 of a subject's 50 records"),
            ("put", "indexed put"),
            ("change", "put that changes the indexed value"),
        )
        for suffix, clients, who in (("-1", 1, "1 client"), ("", 64, "64 clients"))
    },
    "build": row("indexes", "online index build on an idle cluster, records", "/s", idle_build, once=True),
    "patient-1": row("patients", "a patient of 250 resources, 1 client", "/s", patients, clients=1),
    "patient": row("patients", "a patient of 250 resources, 4 clients", "/s", patients, clients=4),
    "people-size": row("people", "a record with its index entries", "B", transfers.record_bytes, once=True),
    "people-export": row("people", "export, records", "/s", transfers.export, once=True),
    "people-export-p99": row(
        "people",
        "p99 of audited gets during an uncached export",
        "ms",
        transfers.gets_during_uncached_export,
        once=True,
    ),
    "people-backup": row("people", "full backup", "s", people.backup, once=True),
    "people-restore": row("people", "restore, until a lookup succeeds", "s", people.restore, once=True),
    "people-small": row(
        "people", f"the same with {people.SMALL_NODE_MIB} MiB", "s", people.restore_on_small_node, once=True
    ),
    "people-test": row("people", "`backup test`", "s", people.restore_test, once=True),
    "people-member": row("people", "new member, until a lookup succeeds", "s", people.new_member, once=True),
    "people-rotation": row("people", "data key rotation", "s", people.rotation, once=True),
    "people-build": row("people", "online build of a third index, records", "/s", people.build, once=True),
    **{
        name: row("people", f"the same beside {who}", "/s", people.build_beside_gets, once=True, **load)
        for name, (who, load) in BUILD_LOADS.items()
    },
    "people-import": row("people", "import of new subjects, records", "/s", transfers.import_records, once=True),
    "blob-put": row("blobs", "blob upload, 1 client", "MiB/s", blobs, verb="put"),
    "blob-get": row("blobs", "blob download, 1 client", "MiB/s", blobs, verb="get"),
    "export": row("bulk", "export of 1 million records", "/s", export, once=True),
    "revert": row("bulk", "revert of 100,000 of them", "/s", revert, once=True),
    "erase-10k": row("erasure", "written for one erasure, 10,000 subjects", "MB", erasure_bytes, subjects=10_000),
    "erase-1m": row("erasure", "written for one erasure, 1 million subjects", "MB", erasure_bytes, subjects=10**6),
    "erase-p99": row(
        "erasure",
        "p99 of other calls during one erasure per second, 1 million subjects",
        "times normal",
        erasure_latency,
        subjects=10**6,
    ),
    **{
        name: row("audit", f"`{command}`, 10 million entries", "ms", audit_search, once=True, command=command)
        for name, command in (
            ("search-key", "audit search --key"),
            ("search-subject", "audit search --prefix"),
            ("search-end-user", "audit search --on-behalf-of"),
            ("export-subject", "export --subject"),
        )
    },
    "search-since": row("audit", "`audit search --since`, 10 million entries", "ms", audit_since, once=True),
    "fhir-node": row("fhir", "a FHIR record on a node", "B", record_bytes, once=True, place="node"),
    "fhir-backup": row("fhir", "a FHIR record in a full backup", "B", record_bytes, once=True, place="backup"),
    "get-1": row("small", "get of 256 B, 1 client", "/s", gets, size=256, clients=1),
    "get": row("small", "get of 256 B, 64 clients", "/s", gets, size=256, clients=64),
    "get-2k": row("small", "get of 2 KB, 64 clients", "/s", gets, size=RECORD, clients=64),
    "connect": row("small", "new TLS connections", "/s", connections, resume=0),
    "reconnect": row("small", "TLS connections that offer a session", "/s", connections, resume=1),
    "put-1": row("small", "put of 256 B, 1 client", "/s", puts, size=256, clients=1),
    "put": row("small", "put of 256 B, 64 clients", "/s", puts, size=256, clients=64),
    "watch": row("small", "events for 1,000 watchers of one key", "/s", fan_out),
    "failover": row("small", "failover after kill -9", "s", failover, number=signal.SIGKILL),
    "failover-silent": row("small", "failover from a silent leader", "s", failover, number=signal.SIGSTOP),
    "put-2k": row("small", "put of 2 KB, 64 clients", "/s", puts, size=RECORD, clients=64),
    "put-16k": row("small", "put of 16 KB, 64 clients", "/s", puts, size=16 * KB, clients=64),
    "put-1m": row("small", "put of 1 MB, 8 clients", "/s", puts, size=MB, clients=8),
    "get-at": row("small", "the command `get --at`", "ms", get_by_time),
    "python-get": row("python", "get of 256 B from Python, 64 tasks", "/s", python_calls, op="get"),
    "python-put": row("python", "put of 256 B from Python, 64 tasks", "/s", python_calls, op="put"),
    "cloud-1": row("cloud", "put with cloud latency, 1 client", "/s", puts, size=RECORD, clients=1),
    "cloud": row("cloud", "put with cloud latency, 64 clients", "/s", puts, size=RECORD, clients=64),
    "size": row("large", "database size for 1.09 GB", "MB", database_size, once=True),
    "size-plain": row("large", "database size without compression", "MB", uncompressed_size, once=True),
    "first-count": row("large", "first count of 100,000 keys after loading them", "ms", first_count, once=True),
    "count": row("large", "count of 100,000 keys", "ms", ranges, op="count", count=100_000),
    "limit": row("large", "limit 1 of 400,000 keys", "ms", ranges, op="range", count=400_000, limit=1),
    "page": row("large", "first page (500) of 100,000 keys", "ms", ranges, op="range", count=100_000, limit=500),
    "pages": row("large", "all 100,000 keys in pages", "ms", all_pages),
    "list": row("large", "list of 10,000 keys", "ms", ranges, op="range", count=10_000),
    "stream": row("large", "RangeStream of 100,000 keys", "ms", ranges, op="stream", count=100_000),
    "resume": row("large", "64 watchers resume behind 150,000 events", "ms", resuming_watchers),
    "backup": row("large", "backup of 1.09 GB", "s", backup, once=True),
    "restore": row("large", "restore of 1.09 GB", "s", restore, once=True),
    "member": row("large", "new member with 1.09 GB", "s", new_member, once=True),
    "restart": row("large", "restart after kill -9 with 1.09 GB", "s", restart, once=True),
    "cold": row("large", "get with a cold page cache, 64 clients", "/s", cold_gets),
    "overload": row("overload", "puts at twice the peak rate", "/s", overload, once=True),
    "shares": row(
        "shares", "put of 256 B, 64 clients, during the worst attack by another user", "/s", under_attack, once=True
    ),
    "steady": row("steady", "p99 at 6,000 puts/s of 256 B", "ms", steady, once=True, size=256),
    "steady-2k": row("steady-2k", "p99 at 6,000 puts/s of 2 KB", "ms", steady, once=True, size=RECORD),
}
