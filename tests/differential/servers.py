# SPDX-License-Identifier: Apache-2.0
"""Two servers that get the same calls: a real etcd and a Strongroom."""

import os
import queue
import re
import ssl
import subprocess

import grpc

from differential.gateway import PATHS, Gateway
from harness import messages as m
from harness.cluster import WAIT_TIMEOUT_S, Cluster, free_port, wait_for

# Maps each method to its service and response type.
METHODS = {
    "Range": ("KV", m.RangeResponse),
    "RangeStream": ("KV", m.RangeStreamResponse),
    "Put": ("KV", m.PutResponse),
    "DeleteRange": ("KV", m.DeleteRangeResponse),
    "Txn": ("KV", m.TxnResponse),
    "Compact": ("KV", m.CompactionResponse),
    "HashKV": ("Maintenance", m.HashKVResponse),
    "Status": ("Maintenance", m.StatusResponse),
    "LeaseGrant": ("Lease", m.LeaseGrantResponse),
    "LeaseRevoke": ("Lease", m.LeaseRevokeResponse),
    "LeaseTimeToLive": ("Lease", m.LeaseTimeToLiveResponse),
    "LeaseLeases": ("Lease", m.LeaseLeasesResponse),
    "Lock": ("v3lockpb.Lock", m.LockResponse),
    "Unlock": ("v3lockpb.Lock", m.UnlockResponse),
    "Campaign": ("v3electionpb.Election", m.CampaignResponse),
    "Proclaim": ("v3electionpb.Election", m.ProclaimResponse),
    "Leader": ("v3electionpb.Election", m.LeaderResponse),
    "Resign": ("v3electionpb.Election", m.ResignResponse),
    **{
        name: ("Auth", getattr(m, f"{name if name.startswith('Auth') else 'Auth' + name}Response"))
        for name in [
            "AuthEnable",
            "AuthDisable",
            "AuthStatus",
            "Authenticate",
            "UserAdd",
            "UserGet",
            "UserList",
            "UserDelete",
            "UserChangePassword",
            "UserGrantRole",
            "UserRevokeRole",
            "RoleAdd",
            "RoleGet",
            "RoleList",
            "RoleDelete",
            "RoleGrantPermission",
            "RoleRevokePermission",
        ]
    },
}


class Server:
    """A client for one of the two servers."""

    def __init__(self, channel):
        self.channel = channel
        self.calls = {}
        for method, (service, response) in METHODS.items():
            kind = channel.unary_stream if method == "RangeStream" else channel.unary_unary
            service = service if "." in service else f"etcdserverpb.{service}"
            self.calls[method] = kind(
                f"/{service}/{method}", lambda request: request.SerializeToString(), response.FromString
            )
        self.watch = channel.stream_stream(
            "/etcdserverpb.Watch/Watch", lambda request: request.SerializeToString(), m.WatchResponse.FromString
        )
        wait_for(lambda: self.is_ready(), "a server")
        status = self.send("Status", m.StatusRequest())
        self.version = tuple(int(part) for part in re.findall(r"\d+", status.version)[:2])

    def is_ready(self):
        return isinstance(self.send("Range", m.RangeRequest(key=b"x")), m.RangeResponse)

    def send(self, method, request, token=None):
        """Returns the response message, or an error's code and text."""
        try:
            metadata = (("token", token),) if token else None
            response = self.calls[method](request, timeout=WAIT_TIMEOUT_S, metadata=metadata)
            return merged(response) if method == "RangeStream" else response
        except grpc.RpcError as error:
            return error.code().name, error.details()

    def close(self):
        self.channel.close()


def merged(parts):
    """Merges the messages of a RangeStream into a Range response."""
    whole = m.RangeResponse()
    for part in parts:
        assert not whole.HasField("header"), "a message comes behind the last one"
        whole.MergeFrom(part.range_response)
    return whole


class Watch:
    """A watcher that goes on while other calls are made."""

    def __init__(self, server, request, token=None):
        self.requests = queue.SimpleQueue()
        self.requests.put(m.WatchRequest(create_request=request))
        self.call = server.watch(
            iter(self.requests.get, None), timeout=WAIT_TIMEOUT_S, metadata=(("token", token),) if token else None
        )
        created = next(self.call)
        self.found = [(created.created, created.canceled, created.cancel_reason)]
        self.is_over = created.canceled

    def events(self, last):
        """Returns everything received up to an event at revision @last."""
        while not self.is_over:
            response = next(self.call)
            self.found += response.events
            if response.canceled:
                self.found.append(response.compact_revision)
            self.is_over = response.canceled or any(event.kv.mod_revision >= last for event in response.events)
        return self.close()

    def close(self):
        """Returns what was received."""
        self.requests.put(None)
        self.call.cancel()
        return self.found


class Etcd(Server):
    def __init__(self, directory, program="etcd"):
        port = free_port()
        urls = [f"http://127.0.0.1:{number}" for number in (port, free_port())]
        command = [
            program,
            "--data-dir",
            f"{directory}/etcd",
            "--log-level",
            "error",
            "--unsafe-no-fsync",
            "--bcrypt-cost",
            "4",
            "--listen-client-urls",
            urls[0],
            "--advertise-client-urls",
            urls[0],
            "--listen-peer-urls",
            urls[1],
            "--initial-advertise-peer-urls",
            urls[1],
            "--initial-cluster",
            f"default={urls[1]}",
        ]
        with open(f"{directory}/etcd.log", "wb") as log:
            self.process = subprocess.Popen(
                command, stdout=log, stderr=log, env={**os.environ, "GOMAXPROCS": "1", "GOGC": "400"}
            )
        super().__init__(grpc.insecure_channel(f"127.0.0.1:{port}"))
        self.gateway = Gateway(f"127.0.0.1:{port}")

    def knows(self, method):
        return method != "HashKV" or self.version >= (3, 6)  # older ones hash other deletions

    def send(self, method, request, token=None):
        is_old = method == "RangeStream" and self.version < (3, 7)
        return super().send("Range" if is_old else method, request, token)

    def close(self):
        super().close()
        self.process.kill()
        self.process.wait()


class Strongroom(Server):
    """With several nodes, requests go to a follower."""

    def __init__(self, directory, size=1):
        self.cluster = Cluster(directory, size, election_timeout_ms=2000, storage={"compression_min_bytes": 64})
        self.cluster.start()
        node = (self.cluster.followers() or self.cluster.nodes)[0]
        super().__init__(node.channel())
        pki = self.cluster.pki
        tls = ssl.create_default_context(cafile=pki.path("ca.crt"))
        tls.load_cert_chain(pki.path("app.crt"), pki.path("app.key"))
        self.gateway = Gateway(f"127.0.0.1:{node.client_port}", tls)

    def close(self):
        super().close()
        self.cluster.close()


class Pair:
    """Both servers, kept at the same revision at the start of each sequence."""

    def __init__(self, ours, theirs):
        self.ours, self.theirs = ours, theirs

    def send(self, method, request, as_json=False, tokens=(None, None)):
        """Returns both servers' responses, as messages or JSON."""
        as_json = as_json and method in PATHS
        return [
            (server.gateway if as_json else server).send(method, request, token)
            for server, token in zip((self.ours, self.theirs), tokens)
        ]

    def watch(self, request, tokens=(None, None)):
        return Watch(self.ours, request, tokens[0]), Watch(self.theirs, request, tokens[1])

    def events(self, request, watches):
        """Returns the events that each server's watch received, up to a change of its first key."""
        key, last = request.key or b"\0", 0
        while last < max(1, request.start_revision):
            put = self.send("Put", m.PutRequest(key=key))[0]
            deleted = self.send("DeleteRange", m.DeleteRangeRequest(key=key))[0]
            sees_deletes = m.WatchCreateRequest.NODELETE not in request.filters
            last = (deleted if sees_deletes else put).header.revision
        return [watch.events(last) for watch in watches]

    def begin(self):
        """Leave no key, no lease and no history. Returns the revision that both have then."""
        for server in (self.ours, self.theirs):
            for lease in server.send("LeaseLeases", m.LeaseLeasesRequest()).leases:
                server.send("LeaseRevoke", m.LeaseRevokeRequest(ID=lease.ID))
        put = m.PutRequest(key=b"x")
        responses = self.send("Put", put)
        assert not any(isinstance(response, tuple) for response in responses), responses
        revisions = [response.header.revision for response in responses]
        while revisions[0] != revisions[1]:
            behind = revisions.index(min(revisions))
            revisions[behind] = [self.ours, self.theirs][behind].send("Put", put).header.revision
        self.send("DeleteRange", m.DeleteRangeRequest(key=b"\0", range_end=b"\0"))
        self.send("Compact", m.CompactionRequest(revision=revisions[0] + 1))
        return revisions[0] + 1

    def close(self):
        self.ours.close()
        self.theirs.close()
