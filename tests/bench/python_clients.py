# SPDX-License-Identifier: Apache-2.0
"""Compares client/python with other asyncio clients of etcd, against the same node."""

import contextlib
import functools
import json
import os
import socket
import subprocess
import sys

from clusters import BUILD, DELAYED_PEER, NEW, ROOT, Etcd, require, run

OURS = "strongroom"
OTHERS = {"aetcd": "1.0.0", "etcetra": "0.1.19", "etcd-client-py": "0.5.1"}


@functools.cache
def interpreter(library):
    """Gives each library its own environment, because their requirements conflict."""
    directory = BUILD / "tests" / "bench" / library
    python = directory / "bin" / "python"
    if not python.exists():
        run(sys.executable, "-m", "venv", directory)
    run(
        python,
        "-m",
        "pip",
        "install",
        ROOT / "client" / "python" if library == OURS else f"{library}=={OTHERS[library]}",
        env={**os.environ, "STRONGROOM_STATIC_LIBRARY": str(BUILD / "client" / "lib" / "libstrongroom.a")},
    )
    return python


@contextlib.contextmanager
def without_tls(cluster, target):
    address = f"127.0.0.1:{cluster.address(NEW, DELAYED_PEER).split(':')[1]}"

    def is_listening():
        with socket.socket() as probe:
            require(probe.connect_ex(("127.0.0.1", int(address.split(":")[1]))) == 0, "the proxy is not listening")

    with subprocess.Popen(
        [cluster.tool, "proxy", "--listen", address, "--endpoints", f"https://{target}", *cluster.credentials],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as proxy:
        try:
            cluster.retry(is_listening)
            yield address
        finally:
            proxy.kill()


def python_calls(cluster, options, op):
    """The value is our rate. The note has the others, and each client's own CPU time for a call."""
    pythons = {library: interpreter(library) for library in (OURS, *OTHERS)}
    if isinstance(cluster, Etcd):
        del pythons["etcd-client-py"]  # it needs the proxy, which offers no ALPN, and etcd requires that
    leader, results = cluster.address(cluster.leader_first()[0]), {}
    for library, python in pythons.items():
        with without_tls(cluster, leader) if library == "etcd-client-py" else contextlib.nullcontext(leader) as address:
            results[library] = json.loads(
                run(
                    python,
                    ROOT / "tests" / "bench" / "python_load.py",
                    library,
                    op,
                    options.seconds,
                    address,
                    cluster.operator,
                )
            )
    ours = results.pop(OURS)
    others = ", ".join(f"{name} {one['rate']:,.0f}/s ({one['cpu_us']:.0f} µs)" for name, one in results.items())
    advantage = ours["rate"] / max(one["rate"] for one in results.values())
    return {"value": ours["rate"], "note": f"({ours['cpu_us']:.0f} µs), {advantage:.1f} times the fastest of {others}"}
