# SPDX-License-Identifier: Apache-2.0
"""Each call does what it promises while nothing fails."""

import json
import random

import pytest

from conformance.driver import transaction
from conformance.store import standard


class Features:
    def test_records(self, store, direct, subject):
        key, data = f"{subject}Zoë 李 +%?#", bytes(range(256))
        assert direct.get(key=key)["record"] is None
        first = direct.put(key=key, value=data)["revision"]
        store.check_written_once(subject, {key: first})
        direct.put(key=key, value=b"")  # JSON omits an empty value
        assert store.values(key) == [data, b""]
        assert standard([direct.get(key=key)["record"]]) == store.records(subject)
        assert direct.get(key=key, revision=first)["record"]["value"] == data

    def test_deletes(self, store, direct, subject):
        store.write({subject + name: b"v" for name in ("a", "a/1", "a/2", "a0")})
        assert [direct.delete(key=f"{subject}a")["deleted"] for _ in range(2)] == [1, 0]
        assert direct.delete(key=f"{subject}a/", prefix=True)["deleted"] == 2
        assert [record["key"] for record in store.records(subject)] == [f"{subject}a0"]

    def test_transactions(self, store, direct, subject):
        plan, note, new = (subject + name for name in ("plan", "note", "new"))
        revision = store.write({plan: b"rest", note: b""})
        then = [{"op": "put", "key": plan, "value": b"walk"}, {"op": "delete", "key": note}, {"op": "get", "key": plan}]
        # JSON omits 0 and empty values by default, and these conditions must not vanish with them.
        holding = [
            {"key": plan, "mod_revision": revision},
            {"key": new, "mod_revision": 0},
            {"key": note, "value": b""},
        ]
        for failing in ({"mod_revision": 0}, {"mod_revision": revision - 1}, {"value": b""}, {"value": b"other"}):
            result = direct.txn(**transaction([*holding, {"key": plan, **failing}], then, [{"op": "get", "key": note}]))
            assert not result["succeeded"] and standard(result["records"]) == store.records(note)
        result = direct.txn(**transaction(holding, then))
        assert result["succeeded"] and standard(result["records"]) == store.records(subject)
        assert result["revision"] == result["records"][0]["mod_revision"]
        assert store.values(plan) == [b"rest", b"walk"]

    def test_history(self, store, direct, subject):
        key = f"{subject}plan"
        first = store.write({key: b"rest", f"{key}s": b"another key"})
        second = direct.put(key=key, value=b"walk")["revision"]
        direct.delete(key=key, on_behalf_of="ann", purpose="correction")
        changes = direct.history(key=key)["changes"]
        assert [
            tuple(change[name] for name in ("value", "deleted", "author", "on_behalf_of", "purpose"))
            for change in changes
        ] == [
            (b"", True, "app", "ann", "correction"),
            (b"walk", False, "app", "dr-jones", "direct-care"),
            (b"rest", False, "root", "", ""),
        ]
        assert [change["mod_revision"] for change in changes[1:]] == [second, first]

    def test_a_unique_index(self, store, direct, subject):
        number = f"{subject} Zoë"
        profile = json.dumps({"nhs": number}).encode()
        direct.put(key=f"{subject}profile", value=profile)
        assert standard(direct.find(index="nhs", values=[number])["records"]) == store.records(subject)
        error = direct.start("put", key="person/second/profile", value=profile).error(
            kind="duplicate", reason="INDEX_DUPLICATE", outcome="not_applied"
        )
        assert error["details"]["index"] == "nhs"
        assert store.records("person/second/") == []

    @pytest.mark.parametrize("size", [0, 1 << 20, (5 << 20) + 1])
    def test_blobs(self, store, direct, subject, tmp_path, size):
        key, data = f"{subject}scan", random.Random(size).randbytes(size)
        (tmp_path / "in").write_bytes(data)
        revision = direct.put_blob(key=key, path=tmp_path / "in", media_type="image/png")["revision"]
        store.check_written_once(subject, {key: revision})
        result = direct.get_blob(key=key, path=tmp_path / "out")
        assert (result["size"], result["media_type"]) == (size, "image/png")
        assert len({data, store.blob(key), (tmp_path / "out").read_bytes()}) == 1

    def test_an_erasure(self, store, direct, subject):
        store.write({f"{subject}plan": b"rest"})
        assert (
            direct.erase(subject=subject, reason="requested")["state"]
            == direct.erasure(subject=subject)["state"]
            == "hidden"
        )
        assert store.records(subject) == []
        direct.rejected("put", key=f"{subject}plan", value=b"walk").error(
            reason="SUBJECT_HIDDEN", outcome="not_applied"
        )
        direct.cancel_erasure(subject=subject, reason="a mistake")
        state = direct.erasure(subject=subject)
        assert (state["state"], state["held"]) == ("none", False)
        assert store.values(f"{subject}plan") == [b"rest"]

    def test_an_erasure_that_needs_an_approval(self, store, direct, subject):
        subject = subject.replace("person/", "person/retained-")
        store.write({f"{subject}plan": b"rest"})
        direct.start("erase", subject=subject, reason="requested").error(reason="ERASURE_PENDING")
        assert store.values(f"{subject}plan") == [b"rest"]
        store.call("strongroom/erasure/approve", "officer", subject=subject.encode(), reason="checked")
        assert direct.erasure(subject=subject)["state"] == "hidden"

    def test_a_hold(self, store, direct, subject):
        store.write({f"{subject}plan": b"rest"})
        direct.hold(subject=subject, case="inquest-17", reason="a claim")
        [entry] = store.applied(subject)
        assert 'reason="a claim"' in entry["detail"] and 'case_name="inquest-17"' in entry["detail"]
        assert direct.release_hold(subject=subject, case="inquest-17", reason="closed")["pending"]
        assert direct.erasure(subject=subject)["held"]
        direct.rejected("erase", subject=subject, reason="requested").error(
            reason="SUBJECT_HELD", outcome="not_applied"
        )
        assert len(store.records(subject)) == 1

    def test_typed_errors(self, store, direct, subject, tmp_path):
        direct.rejected("put", key="forbidden", value=b"").error(
            kind="denied", reason="PERMISSION_DENIED", outcome="not_applied"
        )
        twice = transaction([], [{"op": "put", "key": f"{subject}plan", "value": b""}] * 2)
        direct.rejected("txn", **twice).error(kind="invalid", reason="DUPLICATE_KEY", outcome="not_applied")
        direct.start("find", index="missing", values=["1"]).error(kind="not_found", reason="INDEX_NOT_FOUND")
        direct.start("get_blob", key=f"{subject}scan", path=tmp_path / "out").error(
            kind="not_found", reason="BLOB_NOT_FOUND"
        )
        assert store.records("forbidden") == store.records(subject) == []

    def test_the_load_of_the_benchmark_counts_real_calls(self, store, direct, subject):
        load = {"keys": [f"{subject}a", f"{subject}b"], "value": b"v", "in_flight": 64, "seconds": 0.1}
        store.write(dict.fromkeys(load["keys"], b""))
        puts, gets = (direct.start("load", call=call, **load).result()["calls"] for call in ("put", "get"))
        assert sum(record["version"] - 1 for record in store.records(subject)) == puts
        assert sum(entry["operation"] == "range" for entry in store.entries(subject)) >= gets
