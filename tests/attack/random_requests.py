# SPDX-License-Identifier: Apache-2.0
"""Builds random requests for every method that the server serves, from the descriptors of their messages.

Random bytes would never name a user or a key. So each field draws from a few values that exist in a ProtectedCluster, or
that an earlier request may have created. A new method needs no code here, unless it has a new kind of name."""

from harness import messages as m
from harness.auth.declared import DECLARED

# The class of the request, by the path of its method.
REQUESTS = {method.path: m.BY_C_NAME[method.request] for method in DECLARED}

PASSWORD = "chosen by the thief"
LEASE = 7  # a protected key is attached to it
USERS = ["root", "officer", "app", "rota", "mallory"]
ROLES = ["root", "care", "care", "rota", "rota", "extra", "export", "compact", "privacy-officer"]
SUBJECTS = ["person/a/", "person/b/", "person/held/"]
RANGES = [
    ("person/a/summary", ""),
    ("person/b/summary", ""),
    ("person/a/letter", ""),
    ("notes/1", ""),
    ("rota/1", ""),
    ("rota/1", ""),
    ("person/", "person0"),
    ("person/a/", "person/a0"),
    ("notes/", "notes0"),
    ("rota/", "rota0"),
    ("\0", "\0"),
    ("o", "q"),
]
VALUES = {
    "user": USERS,
    "role": ROLES,
    "subject": SUBJECTS,
    "password": [PASSWORD],
    "reason": ["routine"],
    "retain_until": ["2001-02-03", "2151-03-14"],
    "case_name": ["inquest"],
    "index": ["nhs", "probe"],
    "keys": ["person/*/summary", "person/a/summary", "notes/", "*/*/summary", "rota/"],
    "paths": ["$.nhs", "$.safeguarding"],
    "values": ["1"],
    "value": ["1", '{"nhs": "1"}'],
    "content": ["safeguarding " * 100],
    "lease": [0, LEASE, LEASE + 1],
    "TTL": [3600],
    "revision": [0, 0, 4, 8],
    "start_revision": [1],
    "zone": ["a", "d"],
    "peer_address": ["127.0.0.1:1"],
    "peerURLs": ["https://127.0.0.1:1"],
    "kind": ["data", "backup"],
    "target": ["far"],
}
DECLARATIONS = [
    {
        "access.users[0].name": "rota",
        "access.users[0].roles[0]": "extra",
        "access.roles[0].name": "extra",
        "access.roles[0].read[0]": "person/",
    },
    {"access.roles[0].name": "rota", "access.roles[0].readwrite[0]": ""},
    {"access.users[0].name": "rota", "access.users[0].password": "true"},
    {"access.prune": "true"},
    {"approval.approvers[2].name": "Mallory", "approval.approvers[2].identities[0]": "rota"},
    {"approval.unapproved_erasures_per_day": "1000"},
    {
        "indexes[0].name": "probe",
        "indexes[0].keys": "person/a/summary",
        "indexes[0].fields[0].paths[0]": "$.safeguarding",
    },
]


class Requests:
    """member is the node that requests may name, as (name, ID). get_policy returns the cluster's PolicyState."""

    def __init__(self, random, member, get_policy):
        self.random, self.member, self.get_policy = random, member, get_policy

    def build(self, path):
        request = REQUESTS[path]()
        if path.endswith("Policy/Apply"):
            self.edit_policy(request)
        else:
            self.fill(request, path, 0)
        return request

    def edit_policy(self, request):
        settings = {one.path: one.value for one in self.get_policy().settings}
        path, kind = self.random.choice(list(settings)), self.random.randrange(3)
        if kind == 0:
            settings.update(self.random.choice(DECLARATIONS))
        elif kind == 1:
            settings[path] = self.random.choice(["0", "1", "1s", "false", "rota"])
        else:
            del settings[path]
        for path, value in settings.items():
            request.settings.add(path=path, value=value)

    def candidates(self, path, field):
        """The fields `name` and `id` mean something else in each service."""
        if field.type == field.TYPE_BOOL:
            return [False, True]
        if field.enum_type:
            return [value.number for value in field.enum_type.values]
        if field.name == "name" and path.endswith("Identity"):
            return [
                "app",
                "leaver",
                "leaver",
            ]  # test_identities.py has the revocation of the administrators who repair each round
        if field.name == "name":
            return (
                ROLES
                if "/Role" in path
                else USERS
                if "Auth/" in path
                else [self.member[0], "n9"]
                if "Cluster/" in path
                else ["person/a", "notes", "rota"]
                if "/v3" in path
                else VALUES["index"]
            )
        if field.name.lower() in ("id", "memberid", "member_id", "targetid"):
            return (
                [LEASE, LEASE + 1]
                if "Lease/" in path
                else [self.get_policy().last_id]
                if "Policy/" in path
                else [self.member[1]]
            )
        return VALUES.get(field.name, [])

    def fill(self, message, path, depth):
        message.SetInParent()
        chosen = [self.random.choice(list(oneof.fields)).name for oneof in message.DESCRIPTOR.oneofs]
        bounds = dict(zip(("key", "range_end"), self.random.choice(RANGES)))
        for field in message.DESCRIPTOR.fields:
            is_repeated = field.label == field.LABEL_REPEATED
            if field.containing_oneof and field.name not in chosen:
                continue
            if field.message_type:
                if depth < 3 and (
                    field.containing_oneof
                    or field.name == "fields"
                    or self.random.random() < (0.5 if is_repeated else 0.8)
                ):
                    inner = getattr(message, field.name)
                    self.fill(inner.add() if is_repeated else inner, path, depth + 1)
                continue
            values = [bounds[field.name]] if field.name in bounds else self.candidates(path, field)
            values = [value for value in values if isinstance(value, str) == (field.cpp_type == field.CPPTYPE_STRING)]
            if not values:
                continue
            value = self.random.choice(values)
            value = value.encode() if field.type == field.TYPE_BYTES else value
            if is_repeated:
                getattr(message, field.name).append(value)
            else:
                setattr(message, field.name, value)
