# SPDX-License-Identifier: Apache-2.0
"""What the cluster must contain, according to the responses that the application and the operators have received."""

import collections

# value is None for a deletion. end_user is unique to the call, and so identifies its audit entry.
Version = collections.namedtuple("Version", "revision value end_user")


class Model:
    def __init__(self):
        self.calls = 0
        self.people = []  # the subjects that the application still writes, such as "person/7/"
        self.versions = {}  # key: [Version], oldest first; without those of erased people
        self.accesses = []  # (day, key, end user) of each read and write
        self.held = []  # subjects
        self.erased = {}  # subject: its certificate at the completion of the erasure
        self.revoked = []  # the names of former administrators

    def value(self, key):
        return self.versions[key][-1].value if key in self.versions else None

    def forget(self, subject):
        self.versions = {key: versions for key, versions in self.versions.items() if not key.startswith(subject)}

    def check(self, client):
        """Compares all records of people, and all their versions, with those that the client reads."""
        records = {record.key.decode(): record.value for record in client.list("person/")}
        wrong = [key for key in records.keys() | self.versions.keys() if records.get(key) != self.value(key)]
        assert not wrong, f"records differ from the model: {sorted(wrong)}"
        history = {}
        for change in client.history("person/", prefix=True, oldest_first=True, page_size=1000):
            value = None if change.deleted else change.record.value
            version = Version(change.record.mod_revision, value, change.on_behalf_of)
            history.setdefault(change.record.key.decode(), []).append(version)
        for key in history.keys() | self.versions.keys():
            found, wanted = history.get(key), self.versions.get(key)
            assert found == wanted, f"the history of {key} is {found}, and should be {wanted}"
