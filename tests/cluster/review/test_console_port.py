# SPDX-License-Identifier: Apache-2.0
"""The console port: its files, its callers, its certificates, and its settings."""

import json
import pathlib
import shutil
import ssl

import pytest

from harness.audit.cluster import search
from harness.cluster import Cluster, Pki, wait_for
from harness.console.cluster import CLIENT_ID, JSON, ConsoleCluster, connect_console, enable_console, fetch

WEB = pathlib.Path(__file__).parents[3] / "node/console/web"
TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
DESCRIBE = "/v3/strongroom/auth/describe-caller"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Its client port requires certificates."""
    cluster = ConsoleCluster(tmp_path_factory.mktemp("console"))
    cluster.auth["client_certificates"] = "required"
    cluster.nodes[0].write_config()
    with cluster:
        yield cluster


def test_files_need_no_credentials(site):
    files = {f"/{path.relative_to(WEB)}": path for path in WEB.rglob("*") if path.suffix in TYPES}
    for url, path in {**files, "/?code=1": WEB / "index.html"}.items():
        response = fetch(site, "GET", url)
        assert (response.body, response.headers.get_content_type()) == (path.read_bytes(), TYPES[path.suffix])
        assert (response.headers["cache-control"], response.headers["x-content-type-options"]) == (
            "no-store",
            "nosniff",
        )
    assert fetch(site, "HEAD", "/").headers["content-security-policy"] == (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        f"connect-src 'self' {site.nodes[0].console_url} {site.issuer.url}; base-uri 'none'; form-action 'none'; "
        "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
    )


def test_config_shows_how_to_sign_in(site):
    config = json.loads(fetch(site, "GET", "/config.json").body)
    assert config.pop("version")
    assert config == {
        "cluster": site.name,
        "urls": [site.nodes[0].console_url],
        "idle_timeout_ms": 900000,
        "has_certificate": False,
        "issuers": [{"name": "corp", "issuer": site.issuer.name, "scope": "openid", **site.entry["console"]}],
    }
    assert json.loads(fetch(site, "GET", "/config.json", client="app").body)["has_certificate"]


def test_callers_must_be_allowed_to_read_the_audit_log(site):
    officer = site.issuer.token("pat", ["privacy-officer"])
    assert site.console_outcome(officer) == site.console_outcome(None, client="officer") == "ok"
    assert site.console_outcome(None) == "USER_EMPTY"
    assert site.console_outcome(None, client="app") == "CONSOLE_DENIED"
    assert site.console_outcome(site.issuer.token("nurse"), client="root") == "CONSOLE_DENIED"
    assert site.console_outcome(officer, "strongroom/history/list", key=b"person/1/name") == "PERMISSION_DENIED"
    with pytest.raises(OSError):
        site.describe(officer)  # the client port still requires a certificate

    def denials():
        return [entry["outcome"] for entry in search(site, "--denied", "--operation", "auth.sign_in", client="root")]

    wait_for(lambda: denials() == ["CONSOLE_DENIED"] * 2, "entries for only the callers with credentials")


def test_one_administrator_closes_the_console_to_an_issuer_and_two_open_it(tmp_path):
    with ConsoleCluster(tmp_path) as cluster:
        token = cluster.issuer.token("pat", ["privacy-officer"])
        assert cluster.request_issuers({key: value for key, value in cluster.entry.items() if key != "console"}) is None
        pending = cluster.request_issuers(cluster.entry)
        assert (cluster.outcome(token), cluster.console_outcome(token)) == ("ok", "CONSOLE_DENIED")
        assert CLIENT_ID.encode() not in fetch(cluster, "GET", "/config.json").body
        cluster.run("officer", f"pending confirm {pending}")
        assert cluster.console_outcome(token) == "ok"
        assert cluster.request_issuers(
            {**cluster.entry, "console": {**cluster.entry["console"], "token_url": "https://a.example/t"}}
        )


def test_without_authentication_and_then_without_a_quorum(tmp_path):
    cluster = Cluster(tmp_path, 3)
    enable_console(cluster)
    try:
        cluster.start()
        assert fetch(cluster, "POST", DESCRIBE, JSON, client="app").status == 200
        assert b"USER_EMPTY" in fetch(cluster, "POST", DESCRIBE, JSON).body
        assert b"CONSOLE_DENIED" in fetch(cluster, "POST", DESCRIBE, {**JSON, "Authorization": "Bearer a.b.c"}).body
        for node in cluster.nodes[1:]:
            node.kill()
        assert fetch(cluster, "GET", "/").status == fetch(cluster, "GET", "/config.json").status == 200
    finally:
        cluster.close()


def test_a_certificate_of_another_ca_is_presented_and_renewed(tmp_path):
    public = Pki(tmp_path / "public")
    for name in ("web", "renewed"):
        public.node(name)
    public.client("root")
    with ConsoleCluster(
        tmp_path, console={"certificate": public.path("web.crt"), "private_key": public.path("web.key")}
    ) as cluster:

        def call_as_root(pki):
            """Returns the certificate of the server."""
            context = cluster.tls_context("root", pki, alpn=None)
            context.load_verify_locations(public.path("ca.crt"))
            with connect_console(cluster, context=context) as web:
                cluster.describe(None, connection=web, headers=JSON)
                return ssl.DER_cert_to_PEM_cert(web.sock.getpeercert(True)).encode()

        assert call_as_root(cluster.pki) == public.read("web.crt")
        with pytest.raises(OSError):
            call_as_root(public)
        ports = {
            port["name"]: port for port in cluster.call(None, "strongroom/node/tls-status", client="root")["ports"]
        }
        assert ports["console"]["cas"] == ports["client"]["cas"] and "CN=web" in ports["console"]["chain"][0]["subject"]
        assert not ports["console"].get("client_certificate_optional")
        for suffix in ("crt", "key"):
            shutil.move(public.path(f"renewed.{suffix}"), public.path(f"web.{suffix}"))
        wait_for(lambda: call_as_root(cluster.pki) == public.read("web.crt"), "the renewed certificate")

        # A faulty renewal prevents neither a reload nor a start, but is reported.
        node = cluster.nodes[0]
        shutil.move(public.path("root.key"), public.path("web.key"))
        cluster.run("root", "cluster reload")
        node.stop()
        assert "console.certificate" in node.run_once("--check").stderr
        cluster.start()
        assert call_as_root(cluster.pki) == cluster.pki.read("n1.crt")


def test_invalid_settings_are_reported(tmp_path):
    cluster = Cluster(tmp_path, 1)
    node = cluster.nodes[0]

    def check(**settings):
        enable_console(cluster, **settings)
        done = node.run_once("--check")
        return done.stderr if done.returncode else ""

    assert check(urls=["https://a.example", "https://10.0.0.1:8443"]) == ""
    for host in (
        "a.example:443",
        "A.example",
        "a.example/",
        "*.example",
        "a;b",
        "a:080",
        "a:65536",
        "127.1",
        "u@a",
        "a..b",
        "",
    ):
        assert "must be https://host or" in check(urls=[f"https://{host}"]), host
    assert "requires console.private_key" in check(certificate="/missing.crt")
    assert "console.certificate" in check(certificate="/missing.crt", private_key="/missing.key")
    assert "client.listen uses the same port" in check(listen=f"127.0.0.1:{node.client_port}")
