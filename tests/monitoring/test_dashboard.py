# SPDX-License-Identifier: Apache-2.0
"""Tests the mixin, and runs each dashboard query on a Prometheus whose certificate cannot read records."""

import json
import os
import pathlib
import subprocess
import time

import pytest

from harness.alerts import ALERT_RULES, promtool
from harness.backup.restore import BackedUpCluster
from harness.cluster import ROOT, Pki
from harness.runner.environment import USER, user_program
from monitoring.sketch import sketch
from monitoring.watching import Prometheus, light_load

DASHBOARD = json.loads((ROOT / "deploy" / "dashboard.json").read_text())
PICTURES = os.environ.get("STRONGROOM_PICTURES")


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    cluster = BackedUpCluster(tmp_path_factory.mktemp("guarded"), standbys=1).cluster
    cluster.monitoring = Pki(cluster.dir / "monitoring")
    cluster.monitoring.client("app")
    for node in cluster.nodes:
        config = node.config()
        config["admin"]["tls"] = {**config["client"]["tls"], "ca": cluster.monitoring.path("ca.crt")}
        node.config = config.copy
        node.write_config()
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_the_mixin_has_rules_and_dashboard(tmp_path):
    rules, dashboards = json.loads(
        subprocess.check_output(
            [
                "jsonnet",
                "-J",
                ROOT / "deploy",
                "-e",
                "local m = (import 'mixin.libsonnet') + "
                "{_config+: {strongroomDocsUrl: 'https://x/'}}; [m.prometheusAlerts, m.grafanaDashboards]",
            ]
        )
    )
    assert dashboards == {"strongroom.json": DASHBOARD}
    assert json.dumps(rules).count("https://x/docs/") == len(ALERT_RULES)
    (tmp_path / "rules").write_text(json.dumps(rules))
    promtool("check", "rules", tmp_path / "rules")


def test_the_dashboard_fits_the_schemas_of_grafana():
    def go(*words, text=""):
        return subprocess.run(
            ["go", *words], cwd=ROOT / "tests/monitoring/grafana", input=text, text=True, capture_output=True, env=USER
        )

    if user_program("go") is None or go("mod", "download").returncode != 0:
        pytest.skip("Grafana's SDK needs Go and its modules")
    text = json.dumps(DASHBOARD)
    checked = go("run", ".", text=text)
    assert checked.returncode == 0, checked.stderr
    for field in "graphTooltip", "gridPos", "legendFormat", "fillOpacity", "steps":
        assert "typo" in go("run", ".", text=text.replace(field, "typo")).stderr, field


def test_each_port_takes_its_own_ca_only(guarded):
    def gets_in(pki, port):
        return (
            subprocess.run(
                [
                    "curl",
                    "-sf",
                    "--cacert",
                    guarded.pki.path("ca.crt"),
                    "--cert",
                    pki.path("app.crt"),
                    "--key",
                    pki.path("app.key"),
                    f"https://127.0.0.1:{port}/livez",
                ],
                check=False,
            ).returncode
            == 0
        )

    node = guarded.nodes[0]
    assert gets_in(guarded.monitoring, node.admin_port) and not gets_in(guarded.monitoring, node.client_port)
    assert gets_in(guarded.pki, node.client_port) and not gets_in(guarded.pki, node.admin_port)


def test_each_query_has_data(guarded):
    tls = {
        "ca_file": guarded.pki.path("ca.crt"),
        "cert_file": guarded.monitoring.path("app.crt"),
        "key_file": guarded.monitoring.path("app.key"),
    }
    span, drawn = 45 if PICTURES else 5, []
    with Prometheus(guarded, 1, scheme="https", tls_config=tls) as prometheus, light_load(guarded.nodes[0]):
        prometheus.wait("min(rate(strongroom_puts_total[5s])) > 0")
        time.sleep(span)
        metric, label = DASHBOARD["templating"]["list"][1]["query"].removeprefix("label_values(")[:-1].split(", ")
        (name,) = prometheus.get(f"label/{label}/values", **{"match[]": metric})
        for panel in DASHBOARD["panels"]:
            (target,) = panel["targets"]
            query = target["expr"].replace("$cluster", name).replace("$__rate_interval", "5s")
            query = f"({query}) >= 0"  # NaN is no data
            prometheus.wait(query)
            start, legend = time.time() - span, target.get("legendFormat", "").strip("{}")
            found = prometheus.get("query_range", query=query, start=start, end=start + span, step=1)["result"]
            lines = {
                legend and each["metric"][legend]: [((at - start) / span, float(value)) for at, value in each["values"]]
                for each in found
            }
            assert len(lines) == len(found) > 0, panel["title"]
            drawn.append((panel, lines))
    (pathlib.Path(PICTURES or guarded.dir) / "dashboard.svg").write_text(sketch(drawn))
