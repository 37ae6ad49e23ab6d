# SPDX-License-Identifier: Apache-2.0
"""Compares users, roles, and permissions with a real etcd. Uses only the newest release, because older ones have
gaps in their permission checks."""

import os

import pytest

from differential.calls import bind
from differential.differences import MEANT, comparable
from differential.servers import Etcd, Pair, Strongroom
from differential.shrink import shrink
from differential.users import PASSWORDS, UserCalls
from harness import messages as m
from harness.external.go import program
from harness.runner.soak import SOAK

SEQUENCES = 500 if SOAK else 10
CALLS = 40


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    etcd = program("etcd")
    directory = tmp_path_factory.mktemp("users")
    pair = Pair(Strongroom(directory, 3), Etcd(directory, etcd))
    yield pair
    pair.close()


class Users:
    """The logged-in users and their tokens for each server."""

    def __init__(self, pair):
        self.pair = pair
        self.tokens = {}
        self.failed_logins = set()  # failed to log in; repeated wrong passwords are slow
        self.must("UserAdd", m.AuthUserAddRequest(name="root", password="1"))
        self.must("RoleAdd", m.AuthRoleAddRequest(name="root"))
        self.must("UserGrantRole", m.AuthUserGrantRoleRequest(user="root", role="root"))
        self.must("AuthEnable", m.AuthEnableRequest())
        self.log_in("root", "1")

    def must(self, method, request):
        responses = self.send("root", method, request)
        assert not any(isinstance(response, tuple) for response in responses), responses

    def send(self, user, method, request, as_json=False):
        if method in ("UserAdd", "UserChangePassword"):
            self.failed_logins.discard(request.name)
        tokens = self.tokens.get(user, ("none", "none"))
        if method == "Watch":  # whether it is created
            return [watch.close()[0] for watch in self.pair.watch(request, tokens)]
        return self.pair.send(method, request, as_json, tokens)

    def log_in(self, user, password):
        """Returns both responses without the tokens."""
        responses = self.pair.send("Authenticate", m.AuthenticateRequest(name=user, password=password))
        if not any(isinstance(response, tuple) for response in responses):
            self.tokens[user] = tuple(response.token for response in responses)
            for response in responses:
                response.ClearField("token")
        else:
            self.failed_logins.add(user)
        return responses

    def close(self):
        self.must("AuthDisable", m.AuthDisableRequest())
        for server in (self.pair.ours, self.pair.theirs):
            for user in server.send("UserList", m.AuthUserListRequest()).users:
                server.send("UserDelete", m.AuthUserDeleteRequest(name=user))
            for role in server.send("RoleList", m.AuthRoleListRequest()).roles:
                server.send("RoleDelete", m.AuthRoleDeleteRequest(role=role))


def difference(pair, calls, as_json):
    base = pair.begin()
    users = Users(pair)
    try:
        for user, method, request in calls:
            if user not in users.tokens and user not in users.failed_logins:
                ours, theirs = map(comparable, users.log_in(user, PASSWORDS[0]))
                if ours != theirs:
                    return "Authenticate", ours, theirs
            ours, theirs = map(comparable, users.send(user, method, bind(request, base), as_json))
            if ours != theirs:
                if not any(knows(request, ours, theirs) for knows in MEANT.values()):
                    return f"{method} by {user}", ours, theirs
                if not (isinstance(ours, tuple) and isinstance(theirs, tuple)):
                    return None  # the states have diverged
    finally:
        users.close()
    return None


def test_same_rights(pair, record_property):
    first = int(os.environ.get("STRONGROOM_SEED", 1))
    for seed in range(first, first + SEQUENCES):
        calls = UserCalls(seed).draw(CALLS)
        as_json = seed % 4 == 0
        if found := difference(pair, calls, as_json):
            calls = shrink(calls, lambda some: difference(pair, some, as_json) is not None)
            what, ours, theirs = difference(pair, calls, as_json) or found
            steps = "\n".join(f"{user}: {name} {{ {str(request)} }}" for user, name, request in calls)
            pytest.fail(
                f"STRONGROOM_SEED={seed}: {what} differs after\n{steps}\n"
                f"etcd {pair.theirs.version}:\n{theirs}\nStrongroom:\n{ours}",
                pytrace=False,
            )
    record_property("figures", f"{SEQUENCES} sequences, etcd {pair.theirs.version}")
