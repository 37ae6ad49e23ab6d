# SPDX-License-Identifier: Apache-2.0
"""Shared Key and shared access signatures (SAS), from "Authorize with Shared Key" and "Create a service SAS" in the
Azure Storage REST reference. The tests also sign requests to Azurite with this code, which checks it independently."""

import base64
import email.utils
import hmac
import time
import urllib.parse

from harness.cloud.model import require

API_VERSION = "2023-11-03"
ACCOUNT_KEY = base64.b64encode(bytes(range(192, 256))).decode()
SIGNED_HEADERS = (
    "content-encoding",
    "content-language",
    "content-length",
    "content-md5",
    "content-type",
    "date",
    "if-modified-since",
    "if-match",
    "if-none-match",
    "if-unmodified-since",
    "range",
)
SAS_PARAMETERS = {"sp", "st", "se", "spr", "sv", "sr", "sig"}


def key_credentials(account):
    return f"AccountName={account};AccountKey={ACCOUNT_KEY}"


def sign(lines):
    return base64.b64encode(hmac.digest(base64.b64decode(ACCOUNT_KEY), "\n".join(lines).encode(), "sha256")).decode()


def shared_key(account, request):
    """Returns the Authorization header of @request."""
    headers = {name: value for name, value in request.headers.items() if (name, value) != ("content-length", "0")}
    query = {name.lower(): value for name, value in request.query.items()}
    return f"SharedKey {account}:" + sign(
        [
            request.method,
            *(headers.get(name, "") for name in SIGNED_HEADERS),
            *(f"{name}:{headers[name].strip()}" for name in sorted(headers) if name.startswith("x-ms-")),
            f"/{account}{request.path}",
            *(f"{name}:{query[name]}" for name in sorted(query)),
        ]
    )


def verify_shared_key(account, request):
    date = request.headers.get("x-ms-date") or request.headers.get("date")
    require(
        date and abs(email.utils.parsedate_to_datetime(date).timestamp() - time.time()) < 15 * 60,
        403,
        "AuthenticationFailed",
        "the date is missing or too old",
    )
    require(request.headers["authorization"] == shared_key(account, request), 403, "AuthenticationFailed")


def sas_time(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def sas_signature(account, container, fields):
    return sign(
        [
            *(fields.get(name, "") for name in ("sp", "st", "se")),
            f"/blob/{account}/{container}",
            *(fields.get(name, "") for name in ("si", "sip", "spr", "sv", "sr")),
            *[""] * 7,
        ]
    )  # the snapshot, the encryption scope, and five response headers


def make_sas(account, container, permissions="racwdxli", lifetime_s=3600):
    """Returns the query string of a SAS for one container."""
    fields = {"sp": permissions, "se": sas_time(time.time() + lifetime_s), "sv": API_VERSION, "sr": "c"}
    return urllib.parse.urlencode({**fields, "sig": sas_signature(account, container, fields)})


def verify_sas(account, container, request, action):
    query = request.query
    require(
        query["sig"] == sas_signature(account, container, query) and query["se"] > sas_time(time.time()),
        403,
        "AuthenticationFailed",
    )
    # No permission of a service SAS covers the container itself.
    require(request.operation != "GetContainerProperties", 403, "AuthorizationFailure")
    needed = {"read": "r", "write": "w", "list": "l", "delete": "x" if "versionid" in query else "d", None: ""}[action]
    if "x-ms-immutability-policy-until-date" in request.headers:
        needed += "i"
    require(set(needed) <= set(query["sp"]), 403, "AuthorizationPermissionMismatch")
