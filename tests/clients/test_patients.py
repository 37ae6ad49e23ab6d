# SPDX-License-Identifier: Apache-2.0
"""Tests the work of a care application on three nodes from `strongroom cluster init`: whole patients in one
transaction, indexes, blobs, legal holds, and erasure."""

import base64
import contextlib
import itertools
import json
import pathlib
import random
import ssl
import urllib.error
import urllib.request
import uuid

import pytest

from harness import dev_node
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.faults.near_limits import LIMITS
from harness.initialized import Initialized, run

CA, APP = "r/operator/ca.crt", "r/operator/app"
SETUP = """role add compact
role grant-permission compact read person/ --prefix
user grant-role root compact
index create nhs --keys person/*/Patient --field $.identifier[*].value --unique
index create observed --keys person/*/Observation/* --field $.effectiveDateTime
index create code --keys person/*/ --field $.code.coding[*].code
user add app --no-password
role add care
role grant-permission care readwrite person/ --prefix
role grant-permission care erase person/ --prefix
user grant-role app care"""


def output(done, code=0):
    assert done.returncode == code, done.stderr
    return done.stdout


def lines(done):
    return list(map(json.loads, output(done).splitlines()))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("patients")
    (directory / "backups").mkdir()
    with contextlib.chdir(directory), contextlib.ExitStack() as stack:
        made = Initialized(
            stack, "--subjects=person/*/", "--audit-reads=person/", f"--backup=file://{directory}/backups"
        )
        output(run("cert", "create-client", "app", "--dir=r/operator"))
        made.start_all()
        wait_for(lambda: made.root("user", "list").returncode == 0, "the cluster")
        for line in SETUP.splitlines():
            if action := lines(made.root(*line.split(), "--json"))[0].get("pending_id"):
                output(made.call("r/operator/officer", "pending", "confirm", str(action)))
        yield made


def url(cluster, node=1):
    return f"https://127.0.0.{node}:{cluster.ports['2379']}"


def connect(strongroom, cluster, node=1):
    return strongroom.Client(
        url(cluster, node),
        only_endpoints=True,
        ca=CA,
        certificate=f"{APP}.crt",
        private_key=f"{APP}.key",
        timeout=WAIT_TIMEOUT_S,
    )


@pytest.fixture
def client(strongroom, cluster):
    with connect(strongroom, cluster) as made:
        yield made.on_behalf_of("dr-jones", purpose="direct-care")


def post(cluster, path, body, node=1, **headers):
    tls = ssl.create_default_context(cafile=CA)
    tls.load_cert_chain(f"{APP}.crt", f"{APP}.key")
    request = urllib.request.Request(f"{url(cluster, node)}/v3/{path}", json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, context=tls, timeout=WAIT_TIMEOUT_S) as response:
        return json.load(response)


def b64(text):
    return base64.b64encode(text.encode()).decode()


def patient(*numbers):
    return json.dumps({"resourceType": "Patient", "identifier": [{"system": "nhs", "value": one} for one in numbers]})


def observation(chooser, size, code="8867-4"):
    time = "20%02d-%02d-%02dT10:%02d:%02dZ" % tuple(chooser.randint(1, most) for most in (26, 12, 28, 59, 59))
    text = json.dumps(
        {
            "resourceType": "Observation",
            "status": "final",
            "effectiveDateTime": time,
            "code": {"coding": [{"system": "http://loinc.org", "code": code}]},
            "component": [{"value": chooser.randrange(999), "unit": "kg"} for _ in range(8)],
            "note": "",
        }
    )
    return text[:-2] + chooser.randbytes(size).hex()[: max(size - len(text), 0)] + '"}'


def new_id(chooser):
    return uuid.UUID(int=chooser.getrandbits(128))


def keys(records):
    return [record.key.decode() for record in records]


def newest_first(client, person, **query):
    return [
        json.loads(record.value)["effectiveDateTime"]
        for record in client.find("observed", all=True, prefix=person, descending=True, **query)
    ]


def load(client, txn, number, count):
    """Writes a patient whose resources have a median of 824 bytes. Returns the subject, and the times of observations."""
    chooser = random.Random(number)
    person = f"person/{new_id(chooser)}/"
    records = {
        f"{person}Observation/{new_id(chooser)}": observation(chooser, int(824 * chooser.lognormvariate(0, 1.2)))
        for _ in range(count - 1)
    }
    times = [json.loads(value)["effectiveDateTime"] for value in records.values()]
    records[person + "Patient"] = patient(number)
    written = client.transaction([txn.version(person + "Patient") == 0], itertools.starmap(txn.put, records.items()))
    assert {record.key.decode(): (record.value.decode(), record.mod_revision) for record in client.list(person)} == {
        key: (value, written.revision) for key, value in records.items()
    }
    return person, sorted(times, reverse=True)


def erase(cluster, client, person):
    with pytest.raises(Exception, match="until a second person approves"):
        client.erase(person, "article 17")
    output(cluster.call("r/operator/officer", "pending", "confirm", person, "--reason=checked", "--yes"))
    wait_for(lambda: client.erasure(person).state.name == "COMPLETE", "the erasure")


def test_patients_are_loaded_corrected_merged_held_and_erased(strongroom, cluster, client):
    txn, errors = strongroom.txn, strongroom.errors
    # Synthea's patients have a median of 247 resources, and up to 1,116.
    (ada, times), (alias, more_times), (bo, _), *_ = [
        load(client, txn, f"900{i}", count) for i, count in enumerate((1116, 247, 520, 130, 40))
    ]
    stored = client.count("person/")
    with pytest.raises(errors.Duplicate):
        client.transaction([], [txn.put("person/new/note", "{}"), txn.put("person/new/Patient", patient("1", "9000"))])
    assert client.count("person/") == stored and not keys(client.find("nhs", "1"))

    [seen] = client.find("nhs", "9000")
    for number, is_first in (("9100", True), ("9200", False)):
        saved = client.transaction(
            [txn.mod_revision(seen.key) == seen.mod_revision], [txn.put(seen.key, patient(number))]
        )
        assert saved.succeeded == is_first
    assert [keys(client.find("nhs", number)) for number in ("9000", "9100", "9200")] == [[], [ada + "Patient"], []]

    assert newest_first(client, ada, limit=20) == times[:20]
    assert newest_first(client, ada, start="2026-01-01") == [time for time in times if time > "2026"]

    letters = {"letters/1": (ada, b"Dear Ada"), "letters/2": (alias, random.Random(1).randbytes(3 << 19))}
    for name, (person, data) in letters.items():
        with client.create_blob(person + name) as letter:
            letter.write(data)
    records, steps = list(client.list(alias)), []
    for record in records:
        key = record.key.decode().replace(alias, ada)
        value = patient("9100", "9001") if key.endswith("/Patient") else record.value
        if record.is_blob:  # it needs a key that only its new subject has
            with client.open_blob(record.key) as source, client.create_blob(key) as copy:
                copy.write(source.read())
        else:
            steps.append(txn.put(key, value))
        steps.append(txn.delete(record.key))
    assert client.transaction([txn.mod_revision(record.key) == record.mod_revision for record in records], steps)
    assert client.count(alias) == 0

    output(cluster.root("hold", "place", ada, "--case", "claim", "--reason", "claim 17"))
    with pytest.raises(errors.Rejected, match="legal hold"):
        client.erase(ada, "article 17")
    for person in (bo, alias):
        erase(cluster, client, person)
        assert not keys(client.list(person)) and not newest_first(client, person)
    assert [keys(client.find("nhs", number)) for number in ("9001", "9002")] == [[ada + "Patient"], []]

    compact(cluster, client.put("person/new/Patient", patient("9002")))
    assert newest_first(client, ada) == sorted(times + more_times, reverse=True)
    assert [change.record.value.decode() for change in client.history(ada + "Patient")] == [
        patient("9100", "9001"),
        patient("9100"),
        patient("9000"),
    ]
    for name, (_, data) in letters.items():
        with client.open_blob(ada + name) as letter:
            assert letter.read() == data
    exported = lines(cluster.root("export", "--subject", ada))
    assert [line["key"] for line in exported if line["type"] == "blob"] == [ada + name for name in letters]


def etcdctl(cluster, *words, stem=APP, code=0):
    return dev_node.run(
        "etcdctl",
        f"--endpoints={url(cluster)}",
        f"--cacert={CA}",
        f"--cert={stem}.crt",
        f"--key={stem}.key",
        f"--dial-timeout={WAIT_TIMEOUT_S}s",
        f"--command-timeout={WAIT_TIMEOUT_S}s",
        *words,
        code=code,
    )


def compact(cluster, revision):
    etcdctl(cluster, "compact", "--physical", str(revision), stem="r/operator/root")


def test_etcdctl_and_json_maintain_an_index_with_one_audit_entry(cluster):
    key = "person/stock/Patient"
    etcdctl(cluster, "put", key, patient("7001"))
    entries = map(json.loads, cluster.root("audit", "search", "--key", key, "--json").stdout.splitlines())
    assert [entry["operation"] for entry in entries if entry["user"] == "app" and key in json.dumps(entry)] == ["put"]
    assert output(cluster.call(APP, "find", "nhs", "7001")) == f"{key}\t{patient('7001')}\n"
    assert "unique index" in etcdctl(cluster, "put", "person/other/Patient", patient("7001"), code=1).stderr
    output(cluster.call(APP, "put", "person/other/Patient", patient("7001")), 4)
    with pytest.raises(urllib.error.HTTPError) as rejected:
        post(cluster, "kv/put", {"key": b64("person/other/Patient"), "value": b64(patient("7001"))})
    assert "unique index" in json.load(rejected.value)["message"]
    post(cluster, "kv/put", {"key": b64(key), "value": b64(patient("7002"))})
    assert [
        kv["key"] for kv in post(cluster, "strongroom/index/find", {"index": "nhs", "values": ["7002"]})["kvs"]
    ] == [b64(key)]
    etcdctl(cluster, "del", key)
    output(cluster.call(APP, "find", "nhs", "--from=7001", "--to=7003"), 3)


def test_an_index_reveals_nothing_of_an_erased_person(cluster, client):
    """This includes a person whose records were deleted first."""
    start = client.put("person/kept/Condition", value := observation(random.Random(1), 0, "asthma"))
    for name in ("erased", "deleted"):
        client.put(f"person/{name}/Condition", value)
    assert len(keys(client.find("code", "asthma"))) == 3
    client.delete("person/deleted/", prefix=True)
    for name in ("erased", "deleted"):
        erase(cluster, client, f"person/{name}/")
    assert keys(client.find("code", "asthma")) == ["person/kept/Condition"]
    changes = [
        change for change in lines(cluster.root("history", "", "--prefix", "--json")) if change["mod_revision"] > start
    ]
    assert all(change["deleted"] and change["key"].endswith("/Condition") for change in changes)
    log = cluster.root("audit", "search", "--json").stdout
    assert "person/erased/Condition" in log and "asthma" not in log


def test_the_largest_transaction(strongroom, cluster):
    """Python and JSON use different nodes, so at least one uses a follower. client/go has its own test."""
    txn, chooser = strongroom.txn, random.Random(2)
    person = f"person/{new_id(chooser)}/"
    names = sorted(f"{person}Observation/{new_id(chooser)}" for _ in range(LIMITS["TXN_OPS_CEILING"]))
    size = LIMITS["REQUEST_BYTES_CEILING"] // len(names) - 2 * len(names[0]) - 18  # 17 bytes of protobuf for each key

    def by_python(records, version):
        assert client.transaction([txn.version(key) == version for key in names], itertools.starmap(txn.put, records))

    def by_json(records, version):
        body = {
            "compare": [{"key": b64(key), "target": "VERSION", "result": "EQUAL", "version": version} for key in names],
            "success": [{"request_put": {"key": b64(key), "value": b64(value)}} for key, value in records],
        }
        first, repeated = (
            post(cluster, "kv/txn", body, node, **{"strongroom-request-id": "1" * 32}) for node in (2, 3)
        )
        assert first["responses"] == repeated["responses"] and len(first["responses"]) == len(names)

    def by_command(records, version):
        pathlib.Path("txn").write_text(
            "".join(
                [
                    *(f"if version {key} = {version}\n" for key in names),
                    *(f"put {key} {json.dumps(value)}\n" for key, value in records),
                ]
            )
        )
        output(cluster.call(APP, "txn", "--file=txn"))

    with (
        connect(strongroom, cluster) as client,
        client.watch(person, prefix=True, previous=True, idle_timeout=WAIT_TIMEOUT_S) as events,
    ):
        for version, write in enumerate((by_python, by_json, by_command)):
            values = [observation(chooser, size, f"v{version}") for _ in names]
            write(zip(names, values), version)
            seen = [event.record for event in itertools.islice(events, len(names))]
            assert [record.value.decode() for record in seen] == values and len({one.mod_revision for one in seen}) == 1
        assert not keys(client.find("code", start="v0", end="v2"))
    assert sorted(output(cluster.call(APP, "find", "code", "v2", "--keys-only")).split()) == names
    assert (
        cluster.root("audit", "search", "--key", names[-1], "--json").stdout.count(
            json.dumps({"use": "put", "key": names[-1]}, separators=(",", ":"))
        )
        == 3
    )
    history = lines(cluster.root("history", person, "--prefix", "--limit=30", "--json"))
    assert [change.get("author") for change in history] == ["app"] * 30

    def backed_up():
        [target] = lines(cluster.root("backup", "status", "--json"))[0]["targets"]
        return max(target[kind].get("revision", 0) for kind in ("full", "incremental"))

    wait_for(lambda: backed_up() >= seen[0].mod_revision, "a backup")
    restore_test = [
        "backup",
        "test",
        f"--from=file://{pathlib.Path.cwd()}/backups",
        "--recovery-key=r/operator/recovery.key",
    ]
    output(run(*restore_test))
    output(cluster.root("backup", "create"))
    output(run(*restore_test))
