# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of client/python on the installed package, against Strongroom and against etcd.

STRONGROOM_LIBRARY_BUILD selects another build, such as a sanitized one, for the library and the extension.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import zipfile

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S, ROOT, STRONGROOM
from harness.dev_node import run
from harness.etcd import Etcd
from harness.external import conda, pypi
from harness.library import python
from harness.runbook import blocks_of


def run_tests(directory, tests, interpreter=None, packages=(), **env):
    """packages are further directories for PYTHONPATH."""
    build = pathlib.Path(os.environ.get("STRONGROOM_LIBRARY_BUILD", BUILD)).resolve()
    env = {
        **os.environ,
        **env,
        "PYTHONPATH": ":".join(map(str, [python.package(build), *packages])),
        "STRONGROOM_COMMAND": STRONGROOM,
        "TMPDIR": directory,
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_PLUGINS": "strongroom.testing",
        "PYTHONMALLOC": "malloc",
        # The interpreter does not free everything at exit.
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0",
    }
    subprocess.run(
        [
            interpreter or python.interpreter(build, directory),
            "-B",
            "-X",
            "dev",
            "-m",
            "pytest",
            "-qs",
            "-p",
            "no:cacheprovider",
            "--tb=short",
            "-W",
            "error::pytest.PytestUnraisableExceptionWarning",
            python.SOURCE / "tests" / tests,
        ],
        env=env,
        check=True,
        timeout=LONG_TIMEOUT_S,
    )


def test_against_strongroom(tmp_path):
    run_tests(tmp_path, "")


def test_against_etcd(tmp_path):
    with Etcd(tmp_path / "etcd") as etcd:
        run_tests(tmp_path, "test_etcd_api.py", STRONGROOM_TEST_ETCD=f"http://127.0.0.1:{etcd.port}")


def test_the_readme():
    program = "\n".join(blocks_of(python.SOURCE / "README.md", "python"))
    [index] = re.findall(r"strongroom (index create .*)", (python.SOURCE / "README.md").read_text())
    output = run(
        STRONGROOM,
        "dev",
        "--audit",
        "--subjects",
        "person/*/",
        "--retention-years=0",
        "--",
        "sh",
        "-c",
        f'"$0" {index} >&2 && "$@"',
        STRONGROOM,
        sys.executable,
        "-c",
        program,
        env={"PYTHONPATH": python.package()},
    ).stdout
    assert output.splitlines() == blocks_of(python.SOURCE / "README.md", "text")[0].splitlines()


FASTAPI = """
import asyncio, json, fastapi, strongroom
app, client = fastapi.FastAPI(), strongroom.Client(timeout=60)
client.put("text", "v")
client.put("binary", b"\\xff")

@app.get("/undeclared")
def undeclared():
    return {"changes": list(client.history("text"))}

@app.get("/declared")
def declared() -> list[strongroom.Record]:
    return [client.get("text")]

@app.get("/converted")
def converted():
    return strongroom.to_jsonable(client.get("binary"))

async def send(message):
    if "body" in message:
        print(message["body"].decode())

for path in "/undeclared", "/declared", "/converted", "/openapi.json":
    asyncio.run(app({"type": "http", "method": "GET", "path": path, "query_string": b"", "headers": []}, None, send))
"""


def test_a_fastapi_route_returns_results():
    output = run(STRONGROOM, "dev", "--", sys.executable, "-c", FASTAPI, env={"PYTHONPATH": python.package()}).stdout
    undeclared, (text,), binary, description = map(json.loads, output.splitlines())
    assert undeclared["changes"][0]["record"] == text and (text["key"], text["value"]) == ("text", "v")
    assert binary["value_base64"] == "/w==" and "/declared" in description["paths"]


def test_a_source_distribution_builds_without_the_libraries_of_the_server(tmp_path):
    """pkg-config finds only three packages, and the import fails if the library needs a symbol of another."""
    for name in ("openssl", "libssl", "libcrypto", "libnghttp2", "libprotobuf-c"):
        shutil.copy(f"{run('pkg-config', '--variable=pcfiledir', name).stdout.strip()}/{name}.pc", tmp_path)
    # The build type None does not optimize, which saves time.
    env = {"PKG_CONFIG_LIBDIR": tmp_path, "PKG_CONFIG_PATH": "", "CMAKE_BUILD_TYPE": "None", "CFLAGS": "-O0"}
    assert "libuv" in run("cmake", "-S", ROOT, "-B", tmp_path / "all", env=env, code=1).stdout
    source = tmp_path / "source"  # setuptools assembles the distribution in the source tree
    for folder in ("base", "proto", "client"):
        shutil.copytree(ROOT / folder, source / folder)
    for name in ("CMakeLists.txt", "LICENSE"):
        shutil.copy(ROOT / name, source)
    run(
        sys.executable,
        "-m",
        "build",
        "--no-isolation",
        "--outdir",
        tmp_path,
        source / "client" / "python",
        env=env,
        cwd=tmp_path,
    )
    (wheel,) = tmp_path.glob("strongroom-*-cp311-abi3-*.whl")
    zipfile.ZipFile(wheel).extractall(tmp_path / "site")
    run(
        STRONGROOM,
        "dev",
        "--",
        sys.executable,
        "-c",
        "import strongroom; strongroom.Client().put('k', 'v')",
        env={"PYTHONPATH": tmp_path / "site"},
    )


GREENLETS = """
import contextlib, os, resource, signal, strongroom
main = green.getcurrent()
client = strongroom.Client(timeout=60, on_promoted=print)
with client.watch("k", idle_timeout=60) as events:
    waiting = green.spawn(next, events)
    green.sleep(0)
    client.put("k", "v")  # runs only if the other greenlet has yielded
    assert (waiting.get if hasattr(waiting, "get") else waiting.wait)().record.value == b"v"
with client.lock("lock"):
    with green.Timeout(0.2, False), client.lock("lock", ttl=6000):
        raise AssertionError
with client.lock("lock", timeout=60):
    pass

written = []
signal.signal(signal.SIGALRM, lambda *_: written.append(client.put("k", "from the hub")) if green.getcurrent() is not main
              else signal.setitimer(signal.ITIMER_REAL, 0.01))
signal.setitimer(signal.ITIMER_REAL, 0.01)
with green.Timeout(60):
    while not written:
        green.sleep(0.05)

resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
with contextlib.suppress(OSError):
    while True:
        os.dup(1)
with client.watch("k", idle_timeout=60) as events:
    writing = green.spawn(client.put, "k", "without a free descriptor")
    assert next(events).record.value == b"without a free descriptor"
"""


@pytest.mark.parametrize(
    "patch",
    [
        "import gevent as green, gevent.monkey; gevent.monkey.patch_all()",
        "import eventlet as green; green.monkey_patch()",
    ],
    ids=["gevent", "eventlet"],
)
def test_greenlets(patch):
    run(STRONGROOM, "dev", "--", sys.executable, "-c", patch + GREENLETS, env={"PYTHONPATH": python.package()})


THREADS = """
import concurrent.futures, sys, strongroom
with strongroom.Client(timeout=60) as client, concurrent.futures.ThreadPoolExecutor(8) as pool:
    assert len(set(pool.map(lambda i: client.put("k", "v"), range(500)))) == 500
print(sys._is_gil_enabled())
"""


def test_the_same_extension_serves_the_latest_python(tmp_path):
    """The other tests use Debian's Python, whose pytest is too old for this one."""
    version = (ROOT / ".python-version").read_text().strip()
    runner = pypi.install("pytest==9.2.0", "iniconfig==2.3.1", "packaging==26.4", "pluggy==1.7.0", "Pygments==3.0.0")
    run_tests(tmp_path, "", interpreter=conda.install(f"python={version}", "python"), packages=[runner])


def test_a_free_threaded_python_keeps_the_gil_off(tmp_path):
    free = conda.install("python-freethreading=3.14", "python")
    package = shutil.copytree(python.SOURCE / "src" / "strongroom", tmp_path / "strongroom")
    run(
        "cc",
        "-shared",
        "-fPIC",
        "-o",
        package / "_native.so",
        *python.SOURCE.glob("native/*.c"),
        f"-I{ROOT}/client/lib",
        f"-I{free.parents[1]}/include/python3.14t",
        BUILD / "client" / "lib" / "libstrongroom.a",
        "-lnghttp2",
        "-lssl",
        "-lcrypto",
        "-lprotobuf-c",
    )
    assert run(STRONGROOM, "dev", "--", free, "-c", THREADS, env={"PYTHONPATH": tmp_path}).stdout == "False\n"
