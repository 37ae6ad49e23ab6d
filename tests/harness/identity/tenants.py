# SPDX-License-Identifier: Apache-2.0
"""A cluster of many tenants, whose access follows from three roles and the claims of identity tokens."""

from harness.identity.cluster import Denied, TokenCluster

END_USER = "strongroom-end-user-token"
STRICT = {"strongroom-strict": "true"}  # so that the errors of etcd have reasons too
ROLES = [
    {
        "name": "application",
        "readwrite": ["tenant/*/"],
        "erase": ["tenant/*/"],
        "require_permitted_end_user": ["tenant/"],
    },
    {"name": "manager", "readwrite": ["tenant/{org}/"], "erase": ["tenant/{org}/"]},
    {"name": "carer", "readwrite": ["tenant/{org}/person/{caseload}/"]},
    {"name": "loader", "readwrite": ["tenant/"]},
]
USERS = [{"name": "app", "roles": ["application"]}, {"name": "rota", "roles": ["loader"]}]
RULES = [
    {"claim": "job", "value": "manager", "roles": ["manager"]},
    {"claim": "job", "value": "carer", "roles": ["carer"]},
    {"claim": "job", "value": "agency", "roles": ["carer"], "end_users_only": True},
]


class TenantCluster(TokenCluster):
    """The certificate app needs a permitted end user. The certificate rota may read and write all tenants."""

    def __init__(self, directory, size=1):
        super().__init__(directory, size, settings={"rules": RULES})
        self.top_level["access"] = {"users": USERS, "roles": ROLES}
        self.top_level["indexes"] = [{"name": "ward", "keys": "tenant/*/person/*/", "fields": [{"paths": ["$.ward"]}]}]
        for node in self.nodes:
            node.subjects = ["tenant/*/person/*/"]
            node.audit = {"enabled": True, "read_prefixes": ["tenant/*/person/"]}
            node.write_config()

    def through_application(self, account="pat", **claims):
        """Returns the options of `call` for an end user with these claims."""
        headers = {END_USER: self.issuer.end_user_token(account, **claims), "purpose": "care"}
        return {"token": None, "client": "app", "headers": headers}

    def signed_in(self, account="pat", **claims):
        """The same for a person who calls with their own token."""
        return {"token": self.issuer.token(account, None, **claims)}

    def reason(self, caller, path, **request):
        """Returns "ok", or the reason of the error."""
        try:
            self.call(path=path, **{**caller, "headers": {**caller.get("headers", {}), **STRICT}}, **request)
        except Denied as denial:
            return str(denial).partition(":")[0]
        return "ok"
