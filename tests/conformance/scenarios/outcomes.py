# SPDX-License-Identifier: Apache-2.0
"""Each write takes effect at most once, and the library reports no more about its outcome than it can know."""

import copy
import json
import threading

import pytest

from conformance.driver import transaction
from conformance.proxy import DISCONNECT, SILENCE, faults
from conformance.proxy.messages import bad_gateway, rejection
from harness.cluster import free_port, wait_for

REQUEST_ID, CANCEL = "strongroom-request-id", "strongroom-request-cancel"
SHORT_MS = 300  # the timeout of a call that cannot succeed


class Outcomes:
    @pytest.mark.parametrize("instead", [DISCONNECT, bad_gateway()], ids=["disconnect", "502"])
    def test_a_response_is_lost_after_the_commit(self, store, proxy, client, subject, instead):
        plan, note = f"{subject}plan", f"{subject}note"
        lost = faults.lose_first_responses(proxy, [*faults.WRITES, "range"], instead)
        put = client.put(key=plan, value=b"rest")
        created = client.txn(
            **transaction([{"key": note, "mod_revision": 0}], [{"op": "put", "key": note, "value": b""}])
        )
        store.check_written_once(subject, {plan: put["revision"], note: created["revision"]})
        assert created["succeeded"] and client.get(key=plan)["record"]["value"] == b"rest"
        assert client.delete(key=note)["deleted"] == 1
        client.erase(subject=subject, reason="requested")
        client.cancel_erasure(subject=subject, reason="a mistake")
        client.hold(subject=subject, case="inquest-17", reason="a claim")
        assert client.release_hold(subject=subject, case="inquest-17", reason="closed")["pending"]
        assert len(lost) >= 8
        assert [entry["operation"] for entry in store.applied(subject)] == [
            "put",
            "txn",
            "delete_range",
            "erasure.erase",
            "erasure.cancel",
            "policy.hold",
            "policy.release_hold",
        ]

    def test_the_library_fails_without_its_request_ids(self, store, proxy, client, subject):
        """Tests the suite. To the cluster, this is the same library with the code for request IDs removed."""
        proxy.removed.add(REQUEST_ID)
        with pytest.raises(AssertionError, match="a write was applied twice"):
            self.test_a_response_is_lost_after_the_commit(store, proxy, client, subject, DISCONNECT)

    def test_equal_writes_are_not_mistaken_for_retries(self, store, direct, subject):
        for put in [direct.start("put", key=f"{subject}dose", value=b"given") for _ in range(8)]:
            put.result()
        assert store.values(f"{subject}dose") == [b"given"] * 8

    def test_a_lost_response_that_was_too_large_to_keep(self, store, proxy, client, subject):
        store.write({f"{subject}large": bytes(100_000)})
        faults.lose_first_responses(proxy, ["txn"])
        steps = [{"op": "put", "key": f"{subject}plan", "value": b"rest"}, {"op": "get", "key": f"{subject}large"}]
        client.start("txn", **transaction([], steps)).error(
            kind="response_lost", reason="RESULT_NOT_STORED", outcome="applied"
        )
        assert store.values(f"{subject}plan") == [b"rest"]

    def test_a_rejected_retry_leaves_the_outcome_unknown(self, store, proxy, client, subject):
        key = f"granted/{subject}"

        def grant():
            store.call("auth/role/grant", name="care", perm={"permType": "READWRITE", "key": key.encode()})
            store.cluster.wait_ready()  # its linearizable reads make each node apply the change

        def revoke(_):
            store.call("auth/role/revoke", role="care", key=key.encode())

        grant()
        faults.lose_first_responses(proxy, ["put"], then=revoke)
        put = client.start("put", key=key, value=b"rest")
        put.error(kind="outcome_unknown", outcome="unknown")
        client.start("put", key=key, value=b"rest", repeat=put.id).error(kind="outcome_unknown", outcome="unknown")
        grant()
        store.check_written_once(key, {key: client.put(key=key, value=b"rest", repeat=put.id)["revision"]})

    def test_a_settled_rejection_resolves_the_outcome(self, store, proxy, client, subject):
        profile = json.dumps({"nhs": subject}).encode()
        store.write({f"{subject}profile": profile})
        lost = faults.lose_first_responses(proxy, ["put"], only_ok=False)
        client.start("put", key="person/second/profile", value=profile).error(kind="duplicate", outcome="not_applied")
        assert lost and store.records("person/second/") == []

    def test_a_new_error_is_handled_by_its_details(self, store, proxy, client, subject):
        key, retries = f"{subject}plan", iter(["any_node", "other_node"])

        def reject_twice(request):
            retry = next(retries, None)
            return rejection(request, "NEW", outcome="not_applied", retry=retry) if retry else proxy.forward(request)

        proxy.rules["put"] = reject_twice
        store.check_written_once(subject, {key: client.put(key=key, value=b"")["revision"]})
        proxy.rules["put"] = lambda request: rejection(request, "NEW", outcome="not_applied", retry="never", limit="7")
        assert (
            client.rejected("put", key=key, value=b"").error(reason="NEW", outcome="not_applied")["details"]["limit"]
            == "7"
        )
        proxy.rules["put"] = lambda request: rejection(request, "NEW", outcome="unknown", retry="never")
        client.start("put", key=key, value=b"").error(kind="outcome_unknown", outcome="unknown")

    def test_a_deadline_after_the_commit(self, store, proxy, client, subject):
        def withhold_response(request):
            response = proxy.forward(request)
            return response if request.metadata(CANCEL) else SILENCE

        proxy.rules["put"] = withhold_response
        for doublings in range(8):  # on a busy machine, the deadline can also expire before the commit
            key = f"{subject}{doublings}"
            put = client.start("put", key=key, value=b"rest", timeout_ms=SHORT_MS << doublings)
            if put.error() and store.records(key):
                break
        put.error(kind="outcome_unknown", outcome="unknown")
        del proxy.rules["put"]
        store.check_written_once(key, {key: client.put(key=key, value=b"rest", repeat=put.id)["revision"]})

    def test_a_write_that_reached_no_node_is_not_applied(self, connect, subject):
        client = connect([f"https://127.0.0.1:{free_port()}"])
        client.start("put", key=f"{subject}plan", value=b"", timeout_ms=SHORT_MS).error(outcome="not_applied")

    def test_a_read_is_canceled_or_times_out(self, proxy, client, subject):
        held = faults.swallow(proxy, ["range"])
        get = client.start("get", key=f"{subject}plan")
        wait_for(lambda: held, "the request")
        client.cancel(get)
        get.error(kind="canceled")
        client.start("get", key=f"{subject}plan", timeout_ms=SHORT_MS).error(kind="timeout")
        del proxy.rules["range"]
        assert client.get(key=f"{subject}plan")["record"] is None

    @pytest.mark.parametrize("arrives_first", [False, True], ids=["arrives last", "arrives first"])
    def test_a_canceled_write_cannot_follow_a_newer_one(self, store, proxy, client, subject, arrives_first):
        key, may_cancel = f"{subject}plan", threading.Event()
        held = faults.swallow(proxy, ["put"])
        put = client.start("put", key=key, value=b"canceled")
        wait_for(lambda: held, "the first attempt")

        def delay_cancellation(request):
            if request.metadata(CANCEL):
                return proxy.forward(request) if may_cancel.is_set() else bad_gateway()
            return SILENCE if request.body == held[0].body else proxy.forward(request)

        proxy.rules["put"] = delay_cancellation
        client.cancel(put)
        assert put.error(outcome="unknown")["kind"] in ("canceled", "outcome_unknown")
        client.start("put", key=key, value=b"too early", timeout_ms=SHORT_MS).error(outcome="not_applied")
        if arrives_first:
            wait_for(lambda: proxy.forward(held[0]).is_ok, "the canceled write")
        may_cancel.set()
        client.put(key=key, value=b"newer")
        proxy.forward(held[0])
        assert store.values(key) == [b"canceled"] * arrives_first + [b"newer"]
        assert {entry["on_behalf_of"] for entry in store.entries(key)} == {"dr-jones"}

    @pytest.mark.parametrize(
        "obstacle, arrives_first",
        [("alarm", False), ("alarm", True), ("hidden subject", False), ("permission", False), ("permission", True)],
    )
    def test_a_cancellation_passes_an_obstacle(self, store, proxy, client, subject, obstacle, arrives_first):
        """The cluster would reject the write when it is canceled, but no longer when its last attempt arrives."""
        key, responses = f"{subject}plan" if obstacle != "permission" else f"granted/{subject}plan", []

        def obstruct(begins):
            if obstacle == "alarm":
                store.call("maintenance/alarm", action="ACTIVATE" if begins else "DEACTIVATE", alarm="NOSPACE")
            elif obstacle == "permission":
                store.call(
                    "auth/role/grant",
                    name="care",
                    perm={"key": key.encode(), "permType": "READ" if begins else "READWRITE"},
                )
            else:
                store.call(
                    f"strongroom/erasure/{'erase' if begins else 'cancel'}", subject=subject.encode(), reason="a test"
                )
            store.cluster.wait_ready()  # its linearizable reads make each node apply the change

        def record_cancellations(request):
            if not request.metadata(CANCEL):
                return SILENCE if request.body == held[0].body else proxy.forward(request)
            responses.append(response := proxy.forward(request))
            return response

        if obstacle == "permission":
            obstruct(False)
        store.write({key: b"first"})
        held = faults.swallow(proxy, ["put"])
        put = client.start("put", key=key, value=b"canceled")
        wait_for(lambda: held, "the first attempt")
        proxy.rules["put"] = record_cancellations
        if arrives_first:
            wait_for(lambda: proxy.forward(held[0]).is_ok, "the canceled write")
        try:
            obstruct(True)
            client.cancel(put)
            put.error(outcome="unknown")
            client.delete(key=f"plain/{subject}")  # it waits for the cancellation, but not for the end of the obstacle
            assert responses
            if obstacle == "permission":
                assert not any(response.is_ok for response in responses), "a stored response needs the permission"
        finally:
            obstruct(False)
        client.put(key=key, value=b"newer")
        proxy.forward(held[0])
        assert store.values(key) == [b"first"] + [b"canceled"] * arrives_first + [b"newer"]

    def test_a_cancellation_is_retried_until_its_caller_has_a_user(self, store, proxy, client, subject):
        key, responses = f"{subject}plan", []

        def cancel_without_user(request):
            if not request.metadata(CANCEL):
                return SILENCE if request.body == held[0].body else proxy.forward(request)
            if len(responses) < 4:  # more than the attempts that a library makes to renew a login
                request = copy.copy(request)
                request.certificate = "gateway"
            responses.append(response := proxy.forward(request))
            return response

        held = faults.swallow(proxy, ["put"])
        put = client.start("put", key=key, value=b"canceled")
        wait_for(lambda: held, "the first attempt")
        proxy.rules["put"] = cancel_without_user
        client.cancel(put)
        put.error(outcome="unknown")
        client.put(key=key, value=b"newer")
        proxy.forward(held[0])
        assert store.values(key) == [b"newer"]

    def test_an_empty_prefix_deletes_nothing(self, client):
        """If the library sent the range of all keys, the call would be denied instead."""
        client.start("delete", key="", prefix=True).error(kind="invalid", outcome="not_applied")
