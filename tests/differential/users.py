# SPDX-License-Identifier: Apache-2.0
"""Generates random sequences of user calls and permission changes. Each element is (user, method, request)."""

from differential.calls import Calls
from harness import messages as m

USERS = ["ann", "bob", "root"]
ROLES = ["one", "two", "root"]
PASSWORDS = ["1", "2"]


class UserCalls(Calls):
    def user(self):
        return self.random.choice(USERS)

    def role(self):
        return self.random.choice(ROLES)

    def add_user(self):
        return m.AuthUserAddRequest(name="" if self.rarely(20) else self.user(), password=self.random.choice(PASSWORDS))

    def change_password(self):
        return m.AuthUserChangePasswordRequest(name=self.of("ann", "bob"), password=self.random.choice(PASSWORDS))

    def grant_permission(self):
        return m.AuthRoleGrantPermissionRequest(
            name=self.role(), perm=m.Permission(key=self.key(), range_end=self.end(), permType=self.random.randrange(3))
        )

    def draw(self, length):
        changes = [
            ("UserAdd", self.add_user, 3),
            ("UserChangePassword", self.change_password, 1),
            ("UserDelete", lambda: m.AuthUserDeleteRequest(name=self.user()), 1),
            ("UserGet", lambda: m.AuthUserGetRequest(name=self.user()), 2),
            ("UserList", m.AuthUserListRequest, 1),
            ("RoleList", m.AuthRoleListRequest, 1),
            ("UserGrantRole", lambda: m.AuthUserGrantRoleRequest(user=self.user(), role=self.role()), 6),
            ("UserRevokeRole", lambda: m.AuthUserRevokeRoleRequest(name=self.user(), role=self.role()), 1),
            ("RoleAdd", lambda: m.AuthRoleAddRequest(name=self.role()), 3),
            ("RoleDelete", lambda: m.AuthRoleDeleteRequest(role=self.role()), 1),
            ("RoleGet", lambda: m.AuthRoleGetRequest(role=self.role()), 2),
            ("RoleGrantPermission", self.grant_permission, 8),
            (
                "RoleRevokePermission",
                lambda: m.AuthRoleRevokePermissionRequest(role=self.role(), key=self.key(), range_end=self.end()),
                1,
            ),
            ("AuthStatus", m.AuthStatusRequest, 1),
        ]
        calls = [
            ("Put", self.put, 5),
            ("Range", self.plain_range, 5),
            ("Txn", self.txn, 3),
            ("DeleteRange", self.delete, 3),
            ("RangeStream", self.plain_range, 1),
            ("LeaseGrant", self.grant, 3),
            ("LeaseRevoke", self.revoke, 1),
            ("LeaseTimeToLive", self.time_to_live, 2),
            ("Compact", self.compaction, 1),
            ("Watch", self.watch, 2),
            ("UserGet", lambda: m.AuthUserGetRequest(name=self.user()), 1),
            ("RoleGet", lambda: m.AuthRoleGetRequest(role=self.role()), 1),
        ]
        drawn = []
        if not self.rarely(4):  # otherwise few users would get any permission
            drawn = [
                ("root", "UserAdd", m.AuthUserAddRequest(name="ann", password=PASSWORDS[0])),
                ("root", "RoleAdd", m.AuthRoleAddRequest(name="one")),
                ("root", "UserGrantRole", m.AuthUserGrantRoleRequest(user="ann", role="one")),
            ]
        for _ in range(length):
            changes_users = self.rarely(2)
            kinds = changes if changes_users else calls
            method, make, _ = self.random.choices(kinds, [weight for *_, weight in kinds])[0]
            who = "root" if changes_users and not self.rarely() else self.user()
            drawn.append((who, method, make()))
        return drawn
