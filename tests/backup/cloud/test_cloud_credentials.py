# SPDX-License-Identifier: Apache-2.0
"""Tests each source of credentials for Azure and Cloud Storage, and their renewal. No output may contain a secret."""

import json
import os

import pytest

from harness.backup.target import outcome_of, start_tool
from harness.cloud.azure import AzureModel
from harness.cloud.azure_auth import ACCOUNT_KEY, key_credentials
from harness.cloud.gcs import GcsModel
from harness.cloud.tokens import AZURE_STORAGE, CLIENT, CLIENT_SECRET, FULL_CONTROL, IMPERSONATION, SECRET, TokenService

PART_BYTES = 5 << 20
on_azure = pytest.mark.parametrize("client", [AzureModel], indirect=True)
on_google = pytest.mark.parametrize("client", [GcsModel], indirect=True)


class Client:
    """Runs target_tool against one bucket, with only the credentials that a test passes."""

    def __init__(self, server):
        self.server, self.bucket = server, server.make_bucket()
        self.path = server.dir / "credentials"
        self.path.touch(0o600)

    def file(self, text):
        self.path.write_text(text)
        return str(self.path)

    def run(self, *arguments, file=None, **settings):
        outcome = outcome_of(
            start_tool(
                self.bucket.url,
                *arguments,
                credentials_file=file and self.file(file),
                **{"max_attempts": 4, **self.bucket.policy_settings, **settings},
            )
        )
        for secret in (SECRET, ACCOUNT_KEY[:12], "sig=", "PRIVATE KEY", "eyJ"):
            assert secret not in outcome.text
        return outcome

    def uploads(self, content=b"content", **settings):
        name = f"object-{len(self.server.log)}"
        (path := self.server.dir / "object").write_bytes(content)
        outcome = self.run("put", name, path, **settings)
        assert outcome.status == "OK", outcome.text
        assert self.bucket.read(name) == content

    def fails(self, status, reason, **settings):
        """The bucket must get no request."""
        outcome = self.run("list", **settings)
        assert outcome.status == status and reason in outcome.message and not self.server.log, outcome.text

    def once(self, action, when=lambda request: True):
        """Calls @action before the server authenticates the first request that satisfies @when."""

        def hook(request):
            with self.server.lock:
                if self.server.hook and when(request):
                    self.server.hook = None
                    action()

        self.server.hook = hook


@pytest.fixture
def tokens(tmp_path):
    with TokenService(tmp_path).running() as service:
        yield service


@pytest.fixture(params=[AzureModel, GcsModel])
def client(request, tmp_path, tokens):
    storage = AZURE_STORAGE if request.param is AzureModel else FULL_CONTROL
    with request.param(tmp_path / "server") as server:
        server.accepts_token = lambda call: (
            tokens.issued.get(call.token)
            == (server.endpoint if call.operation == "StorageAccounts.GetProperties" else storage)
        )
        yield Client(server)


def lines(variables):
    return "".join(f"{name}={value}\n" for name, value in variables.items())


# ---- Both clouds ----


@pytest.mark.parametrize("failures", [[], [404, 410], [429, 503]])
def test_a_metadata_service_is_retried_until_it_is_ready(client, tokens, failures):
    tokens.failures += failures
    client.uploads(environment=tokens.metadata_variables())
    assert len(tokens.issued) == 1


def test_without_credentials_the_error_is_temporary_and_shows_what_to_configure(client):
    client.fails(
        "NETWORK",
        "credentials_file",
        max_attempts=2,
        environment={"AWS_ACCESS_KEY_ID": SECRET, "AWS_SECRET_ACCESS_KEY": SECRET},
    )


def test_a_token_expires_and_the_federated_file_changes_during_an_upload(client, tokens):
    def expire():
        tokens.issued.clear()
        tokens.rotate_federated_token()

    client.once(expire, when=lambda request: len(request.body) == PART_BYTES)
    environment = tokens.entra_variables(
        AZURE_FEDERATED_TOKEN_FILE=str(tokens.token_file),
        GOOGLE_APPLICATION_CREDENTIALS=client.file(tokens.external_account()),
    )
    client.uploads(os.urandom(PART_BYTES + 1000), part_bytes=PART_BYTES, environment=environment)
    assert client.server.hook is None
    # In Cloud Storage, the session's URL authorizes the chunks, so the upload needs no new token.
    assert tokens.issued or isinstance(client.server, GcsModel)


# ---- Azure ----


@on_azure
def test_keys_and_signatures(client):
    account, sas = client.bucket.account, client.bucket.sas()
    endpoint = f"https://{account}.blob.core.windows.net"
    for text in (
        sas,
        f"{endpoint}/{client.bucket.name}?{sas}",
        f"BlobEndpoint={endpoint};SharedAccessSignature={sas}",
        f"AccountName=other;AccountKey=a2V5\n{key_credentials(account)}",
    ):
        client.uploads(file=text)
    for variables in (
        {"AZURE_STORAGE_CONNECTION_STRING": key_credentials(account)},
        {"AZURE_STORAGE_SAS_TOKEN": f"?{sas}"},
        {"AZURE_STORAGE_ACCOUNT": account, "AZURE_STORAGE_KEY": ACCOUNT_KEY},
    ):
        client.uploads(environment=variables)
        client.uploads(file=lines(variables))


@on_azure
def test_azure_identities(client, tokens):
    tokens.client_id = CLIENT
    for variables in (
        tokens.entra_variables(AZURE_CLIENT_SECRET=CLIENT_SECRET),
        tokens.entra_variables(AZURE_FEDERATED_TOKEN_FILE=str(tokens.token_file)),
    ):
        client.uploads(environment=variables)
        client.uploads(file=lines(variables))
    client.uploads(environment={**tokens.metadata_variables(), "AZURE_CLIENT_ID": CLIENT})
    output = {
        "accessToken": tokens.issue(AZURE_STORAGE, "eyJ")["access_token"],
        "expiresOn": "2030-01-01 00:00:00.000000",
    }
    client.uploads(credentials_command=f"cat {client.file(json.dumps(output, indent=2))}")


@on_azure
def test_a_rejected_client_secret_is_final(client, tokens):
    tokens.client_id = CLIENT
    client.fails(
        "REJECTED",
        "invalid_client AADSTS7000215",
        environment=tokens.entra_variables(AZURE_CLIENT_SECRET=SECRET, **tokens.metadata_variables()),
    )


@on_azure
def test_the_secret_of_another_account_is_not_used(client, tokens):
    other = {"AZURE_STORAGE_ACCOUNT": "other", "AZURE_STORAGE_SAS_TOKEN": f"sv=1&sig={SECRET}"}
    client.fails("REJECTED", "no key or signature for", file=lines(other), environment=tokens.metadata_variables())
    client.uploads(environment={**other, **tokens.metadata_variables()})
    assert not any("sig" in request.query for request in client.server.log)


@on_azure
def test_resource_manager_gets_a_token_of_its_own(client, tokens):
    region = {
        "allowed_regions": client.bucket.location,
        "resource_group": client.bucket.resource_group,
        "max_attempts": 1,
    }
    for text in (key_credentials(client.bucket.account), json.dumps(tokens.issue(AZURE_STORAGE, "eyJ"))):
        assert "AZURE_CLIENT_SECRET" in client.run("probe", file=text, **region).message
        assert client.run("probe", file=text, environment=tokens.metadata_variables(), **region).status == "OK"
    assert [request.status for request in client.server.requests("StorageAccounts.GetProperties")] == [200, 200]


@on_azure
def test_a_replaced_account_key_is_read(client):
    client.once(lambda: client.file(key_credentials(client.bucket.account)))
    client.uploads(file=f"AccountName={client.bucket.account};AccountKey=b2xk")


# ---- Google Cloud ----


@on_google
def test_google_credentials_from_each_source(client, tokens, tmp_path):
    (path := tmp_path / "token.json").write_text(json.dumps({"id_token": tokens.federated_token}, indent=2))
    in_json = {"file": str(path), "format": {"type": "json", "subject_token_field_name": "id_token"}}
    token = tokens.issue(FULL_CONTROL)
    for text in (
        tokens.service_account(),
        tokens.authorized_user(),
        tokens.external_account(),
        tokens.external_account(credential_source=in_json),
        json.dumps(token),
        token["access_token"] + "\n",
        tokens.external_account(service_account_impersonation_url=tokens.url + IMPERSONATION),
    ):
        client.uploads(file=text)
        client.uploads(credentials_command=f"cat {client.path}")
        client.uploads(environment={"GOOGLE_APPLICATION_CREDENTIALS": str(client.path)})


@on_google
@pytest.mark.parametrize("kind", [TokenService.service_account, TokenService.external_account])
def test_a_replaced_key_or_federated_token_is_read(client, tokens, kind):
    def replace():
        tokens.issued.clear()
        tokens.rotate_federated_token()
        client.file(kind(tokens))

    client.once(replace)
    client.uploads(file=kind(tokens))
    assert client.server.log[0].status == 401


@on_google
def test_unusable_google_credentials(client, tokens):
    revoked, plain = tokens.service_account(), "http://tokens.invalid/"
    for text in (
        tokens.service_account(token_uri=plain),
        tokens.authorized_user(token_uri=plain),
        tokens.external_account(token_url=plain),
        tokens.external_account(service_account_impersonation_url=plain),
    ):
        client.fails("INVALID", "must use HTTPS", file=text)
    client.fails("REJECTED", "invalid_grant", file=revoked)
    client.fails("INVALID", "path of a file", environment={"GOOGLE_APPLICATION_CREDENTIALS": tokens.authorized_user()})
    client.path.chmod(0o644)
    client.fails("REJECTED", "too permissive", environment={"GOOGLE_APPLICATION_CREDENTIALS": client.file(revoked)})
    client.uploads(environment={"GOOGLE_APPLICATION_CREDENTIALS": client.file(tokens.external_account())})
