# SPDX-License-Identifier: Apache-2.0
"""Tests the files of `cluster init --kubernetes`, and `cluster secrets`. tests/containers installs them."""

import base64
import pathlib
import subprocess

import pytest
import yaml

from harness.cluster import STRONGROOM

OPTIONS = ["--name=r", "--subjects=person/*/", "--audit-reads=person/", "--user=care=person/", "--backup=file:///b"]
INIT = ["cluster", "init", *OPTIONS, "--out=r", "--kubernetes=space", "--node=n1,a", "--node=x,b", "--node=y,c"]


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*words, code=0):
    done = subprocess.run([STRONGROOM, *words], input="", capture_output=True, text=True)
    assert done.returncode == code, done.stderr
    return done


def load(path):
    return yaml.safe_load(pathlib.Path(path).read_text())


def secrets(*words):
    """Returns the files of each Secret, by its name."""
    return {
        made["metadata"]["name"]: {key: base64.b64decode(value) for key, value in made["data"].items()}
        for made in yaml.safe_load_all(run("cluster", "secrets", "r", *words).stdout)
        if made["kind"] == "Secret" and made["metadata"]["namespace"] == "space"
    }


def test_the_values_have_the_policy_of_machines_and_no_secret():
    run(*INIT, "--certificate-name={name}.corp.example")
    run("cluster", "init", *OPTIONS, "--out=m", "--node=n1,a,a", "--node=x,b,b", "--node=y,c,c")
    values, of_machines = load("r/values.yaml"), load("m/operator/policy.yaml")
    for policy in values["policy"], of_machines:  # each cluster has its own keys
        assert len(policy["cluster"].pop("public_keys")) >= 2 and len(policy["backup"].pop("recovery_keys")) == 1
    assert values["policy"] == of_machines
    assert values["members"] == {"n1": {"zone": "a"}, "x": {"zone": "b"}, "y": {"zone": "c"}, "n2": None, "n3": None}
    assert values["config"]["peer"]["certificate_names"] == ["{name}.corp.example"]
    assert "PRIVATE" not in pathlib.Path("r/values.yaml").read_text()
    assert not pathlib.Path("r/operator/policy.yaml").exists()


@pytest.mark.parametrize(
    "option", ["--node=z,a,host", "--node=backup,a", f"--node={'z' * 51},a", "--standby=s,a", "--kubernetes=No"]
)
def test_init_rejects_what_the_chart_cannot_run(option):
    run(*INIT, option, code=2)
    assert not pathlib.Path("r").exists()


def test_the_secrets_are_the_current_files():
    run(*INIT)
    before = secrets()
    assert set(before) == {"r-operator", "r-n1", "r-n1-tls", "r-x", "r-x-tls", "r-y", "r-y-tls"}
    assert set(secrets("--no-certificates")) == {"r-n1", "r-x", "r-y"}
    assert "cluster secrets r |" in run("cert", "renew", "--dir=r").stdout
    after = secrets()
    assert after["r-x"]["master.key"] == before["r-x"]["master.key"] == pathlib.Path("r/x/master.key").read_bytes()
    assert before["r-x-tls"]["tls.key"] != after["r-x-tls"]["tls.key"] == pathlib.Path("r/x/tls/node.key").read_bytes()


def test_a_new_member_gets_its_keys_once():
    run(*INIT)
    made = secrets("n4")
    assert set(made) == {"r-n4", "r-n4-tls"} and made == secrets("n4") and made.items() <= secrets().items()


def test_no_secret_is_printed_while_a_certificate_is_missing():
    run(*INIT)
    done = run("cluster", "secrets", "r", "n4", "n5", "--csr", code=1)
    assert done.stdout == "" and "n4/tls/node.crt" in done.stderr and pathlib.Path("r/n5/tls/node.csr").exists()
    assert run("cluster", "secrets", "r", code=1).stdout == ""
