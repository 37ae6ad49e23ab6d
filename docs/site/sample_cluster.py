# SPDX-License-Identifier: Apache-2.0
"""Collects /metrics from a temporary cluster on this machine.

Some metrics have no series, and so no labels, in a plain cluster. This one therefore has a backup target and a standby.
"""

import contextlib
import os
import pathlib
import socket
import subprocess
import tempfile
import time
import urllib.request

import yaml

TIMEOUT_S = 120
AWAITED = ("standby_lag_seconds", "peer_up", "restore_test_duration_seconds", "key_overdue")


def reserve_port(stack):
    """Returns a port that only a listener with SO_REUSEADDR, such as a node, can use until stack is closed."""
    reservation = stack.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation.getsockname()[1]


def configuration(work, name, addresses):
    tls = {"certificate": f"{work}/{name}.crt", "private_key": f"{work}/{name}.key", "ca": f"{work}/ca.crt"}
    members = [
        {
            "name": role,
            "zone": role,
            "region": role,
            "role": role,
            "peer_address": own["peer"],
            "client_urls": [f"https://{own['client']}"],
        }
        for role, own in addresses.items()
    ]
    return {
        "name": name,
        "data_dir": f"{work}/{name}",
        "encryption": {"master_key": {"file": f"{work}/master.key"}},
        "cluster": {
            "name": "sample",
            "bootstrap_delay": 0,
            "failover_operators": ["failover"],
            "members": members,
            "initial_policy": f"{work}/policy.yaml",
        },
        "client": {"listen": addresses[name]["client"], "threads": 1, "tls": dict(tls)},
        "peer": {"listen": addresses[name]["peer"], "tls": dict(tls)},
        "admin": {"listen": addresses[name]["admin"]},
        "raft": {"election_timeout": "300ms"},
        "unstable": {"log_segment_bytes": 1 << 20},
        "storage": {"disk_reserve_bytes": 1 << 20},
        "log": {"level": "warn"},
    }


def scrape(address):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f"http://{address}/metrics", timeout=10
        ) as page:
            return page.read().decode()
    except OSError:
        return ""


def metrics(command, daemon):
    """Returns the voter's /metrics, once each of AWAITED has a series."""
    with contextlib.ExitStack() as stack:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        addresses = {
            name: {port: f"127.0.0.1:{reserve_port(stack)}" for port in ("client", "peer", "admin")}
            for name in ("voter", "standby")
        }
        environment = {"PATH": os.environ["PATH"], "HOME": work}  # no profile, and no NOTIFY_SOCKET
        for words in (
            "cert create-ca --dir .",
            "key generate master --out master.key",
            "key generate recovery --out recovery.pub",
            *(f"cert create-node {name} --dir . --ip 127.0.0.1" for name in addresses),
        ):
            subprocess.run([command, *words.split()], cwd=work, env=environment, check=True, capture_output=True)
        (work / "target").mkdir()
        log = stack.enter_context(open(work / "log", "ab"))
        nodes = []
        (work / "policy.yaml").write_text(
            yaml.safe_dump(
                {
                    "backup": {
                        "recovery_keys": [f"{work}/recovery.pub"],
                        "targets": [{"name": "sample", "url": f"file://{work}/target"}],
                    }
                }
            )
        )
        for name in addresses:
            (work / f"{name}.yaml").write_text(yaml.safe_dump(configuration(work, name, addresses)))
            permit = [command, "node", "permit-bootstrap", "--config", work / f"{name}.yaml"]
            subprocess.run(permit, env=environment, check=True, capture_output=True)
            nodes.append(
                stack.enter_context(
                    subprocess.Popen([daemon, "--config", work / f"{name}.yaml"], env=environment, stderr=log)
                )
            )
            stack.callback(nodes[-1].kill)
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            page = scrape(addresses["voter"]["admin"])
            missing = [name for name in AWAITED if f"\nstrongroom_{name}{{" not in page]
            if not missing:  # a call creates the series of its method
                subprocess.run(
                    [command, "member", "list", "--node-config", work / "voter.yaml"],
                    env=environment,
                    check=True,
                    capture_output=True,
                )
                return scrape(addresses["voter"]["admin"])
            if time.monotonic() > deadline or any(node.poll() is not None for node in nodes):
                raise SystemExit(
                    f"the sample cluster did not report {', '.join(missing)}:\n{(work / 'log').read_text()}"
                )
            time.sleep(0.1)
