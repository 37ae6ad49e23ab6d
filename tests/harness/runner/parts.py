# SPDX-License-Identifier: Apache-2.0
"""Defines the parts of tests/run. Each is a function that adds its jobs to a plan.Plan, and its docstring is its help.

deploy/dependencies has the packages of each part, and .github/workflows/ci.yml names those that CI runs.
"""

import os
import re
import subprocess

from harness.runner.job import ROOT, Priority
from harness.runner.plan import PYTHON, files_in, isolated
from upgrade.version import previous_commit

PRODUCT = ["node/all", "client/all", "cli/all"]
HELPERS = ["tests/harness/programs/all", "tests/backup/all"]
SIMULATORS = "build/release/tests/simulation"
SEEDS_PER_JOB = 15

# The tests that also run on nodes with AddressSanitizer: those with hostile input, and each kind of takeover.
ASAN_KEYWORDS = (
    "(etcdctl or bad_input or test_token_checks or test_token_access or test_node_report or test_list_pending"
    " or test_console_port) and not library"
)
ASAN_TAKEOVERS = [
    "tests/cluster/backup/test_takeover_merge.py::test_a_restore_repeats_a_second_erasure_that_the_keys_lack",
    "tests/cluster/backup/test_takeover_merge.py::"
    "test_a_recovery_from_a_stale_disk_has_the_changes_that_were_backed_up_later",
    "tests/cluster/backup/test_takeover.py::test_a_restore_supersedes_a_later_promotion_that_has_not_seen_it",
    "tests/cluster/failover/test_promote.py::test_failover_fencing_and_rebuilding",
]
# The fixtures of tests/backup/conftest.py that start a server for the entire process.
SERVER_FIXTURES = re.compile(r"def \w+\([^)]*\b(ceph|s3|new_s3|locked|swift|server_of)\b|getfixturevalue|s3_cases")

# ---- Shared by several parts ----


def nodes(plan, *targets, preset="release"):
    """Returns what a test on real nodes needs."""
    return [plan.build(preset, *PRODUCT, *HELPERS, *targets, is_urgent=True)]


def previous_release(plan):
    """Returns the job that builds the previous release. All parts share one."""
    words = ["env", "-C", "tests", *PYTHON, "-m", "upgrade.previous_release"]
    existing = next((job for job in plan.jobs if job.suite == "build-previous"), None)
    return existing or plan.tool("build-previous", "", *words, is_step=True, priority=Priority.BACKGROUND)


def life(plan, seed, years):
    """The test isolates itself, after it has found the previous release in the user's cache."""

    def command(attempt):
        variables = [f"STRONGROOM_BUILD={ROOT}/build/release", f"TMPDIR={attempt.temporary}"]
        return ["env", *variables, "tests/lifetime/run", "--seed", seed, "--years", years]

    plan.add(plan.part, "", command, needs=[*nodes(plan), previous_release(plan)])


def minutes(variable, default):
    return int(os.environ.get(variable, default))


def simulate(plan, preset, seeds):
    """A failing seed prints how to run it again."""
    program = f"build/{preset}/tests/simulation/simulate"
    options = {"needs": [plan.build(preset, "simulate")], "priority": Priority.BACKGROUND}
    if plan.is_soak:
        seconds = 60 * minutes("STRONGROOM_SIMULATION_MINUTES", 120)
        for first in plan.seed * 1000, plan.seed * 1000 + (1 << 50):
            plan.program("simulation", f"from-{first}", program, "--seed", first, "--seconds", seconds, **options)
        return
    for first in range(1, seeds, SEEDS_PER_JOB):
        plan.program("simulation", f"from-{first}", program, "--seed", first, "--seeds", SEEDS_PER_JOB, **options)


def sanitized_library(plan, preset):
    """Runs the client library and the Python extension of the preset against nodes of the release build."""
    plan.pytest_by_file(
        f"library-{preset}",
        ["tests/cluster/clients/test_library_api.py", "tests/clients/test_python.py"],
        arguments=["-k", "on_a_node or against_strongroom"],
        env=[f"STRONGROOM_LIBRARY_BUILD={ROOT}/build/{preset}"],
        needs=[*nodes(plan), plan.build(preset, "tests/library/all")],
    )


def quick(plan, preset="release", seeds=30):
    """unit tests, 30 simulated clusters, and tests/quick.txt, which tests each guarantee on real nodes"""
    tests = re.findall(r"^tests/.*", (ROOT / "tests/quick.txt").read_text(), re.M)
    plan.pytest_by_file("guarantees", tests, preset=preset, needs=nodes(plan, preset=preset), is_on_disk=True)
    plan.ctest("unit", preset, ["tests/unit/all", "test_simulation"])
    simulate(plan, preset, seeds)


# ---- The parts of CI ----


def lint(plan):
    """layers, cited tests, retired words, formats, generated files, Python, shell scripts, playbooks, and workflows"""
    for name in "layers", "cited-tests", "words", "scripts", "playbooks":
        plan.program("lint", name, f"tests/lint/{name}", is_gate=True)
    for generator in "proto/public/generate", "client/go/make-api", "client/python/make-sync":
        plan.program("lint", generator, generator, "--check", is_gate=True)
    packages = ["client/python/src/strongroom", "client/python/examples"]
    plan.program("lint", "python-types", "mypy", "--strict", "--cache-dir", "build/mypy", *packages, is_gate=True)
    for name in "python", "workflows":
        plan.tool("lint", name, f"tests/lint/{name}", is_gate=True)
    for language in subprocess.check_output([ROOT / "tests/lint/format", "--list"], text=True).split():
        plan.tool("lint", f"format-{language}", "tests/lint/format", language, is_gate=True)


def docs(plan):
    """the documentation site: its links, and the completeness of its reference"""
    build = plan.build("release", "strongroomd", "strongroom", "reference_tables", is_urgent=True)
    plan.pytest_by_file("docs", files_in("docs"), needs=[build], is_gate=True)


def tidy(plan, *arguments):
    """clang-tidy on the changed files: see tests/lint/tidy"""
    # clang-tidy cannot read the precompiled headers of the release preset. It needs only the generated ones.
    build = plan.build("dev", "sr_proto_generated")
    plan.tool(plan.part, "", "tests/lint/tidy", *arguments, needs=[build], priority=Priority.BACKGROUND)


def unit(plan):
    """unit tests of the release build, and of this runner; beside asan, only those that a sanitizer changes"""
    programs = ["build/release/node/strongroomd", "build/release/cli/strongroom"]
    build = plan.build("release", "strongroomd", "strongroom")
    plan.program("hardening", "", "tests/lint/hardened", *programs, needs=[build])
    plan.program("runner", "", "env", "-C", "tests", *PYTHON, "-m", "unittest", "unit.test_runner")
    if "asan" in plan.parts and not plan.is_soak:
        plan.ctest("unit", "release", ["unit-unsanitized"], "--label-regex", "unsanitized")
    else:
        plan.ctest("unit", "release", ["tests/unit/all", "test_simulation"])


def asan(plan):
    """unit tests, the library, takeovers, and some tests on real nodes, under AddressSanitizer and UBSan"""
    plan.ctest("unit-asan", "asan", ["tests/unit/all", "test_simulation"])
    sanitized_library(plan, "asan")
    needs = [plan.build("asan", "strongroomd", "strongroomd_next", "strongroomd_false_index", "strongroom")]
    plan.pytest("cluster-asan", "", ["tests/cluster"], preset="asan", arguments=["-k", ASAN_KEYWORDS], needs=needs)
    plan.pytest("takeovers-asan", "nodes", ASAN_TAKEOVERS, preset="asan", needs=needs)
    simulator = ["build/asan/tests/simulation/takeovers/simulate_takeovers", "--seeds", 8]
    needs = [plan.build("asan", "simulate_takeovers")]
    plan.program("takeovers-asan", "simulation", *simulator, needs=needs, priority=Priority.BACKGROUND)


def tsan(plan):
    """unit tests of what has threads, and the library, under ThreadSanitizer"""
    plan.ctest("unit-tsan", "tsan", ["unit-threaded"], "--label-exclude", "single-threaded|bulky")
    sanitized_library(plan, "tsan")


def models(plan):
    """the protocol models in docs/models"""
    plan.program("models", "", "docs/models/check", *["--soak"] * plan.is_soak, priority=Priority.BACKGROUND)


def simulation(plan):
    """clusters in virtual time, from 120 seeds and with planted bugs; takeovers; and years of backups"""

    def add(case, path, *arguments):
        needs = [plan.build("release", os.path.basename(path))]
        plan.program("simulation", case, f"{SIMULATORS}/{path}", *arguments, needs=needs, priority=Priority.BACKGROUND)

    simulate(plan, "release", 120)
    first, count = (plan.seed * 10000, 2000) if plan.is_soak else (1, SEEDS_PER_JOB)
    add("repairs", "simulate", "--repairs", "--seed", first, "--seeds", count)
    add("planted-bugs", "test_planted_bugs")
    add("takeovers", "takeovers/test_takeovers")
    if plan.is_soak:
        add("new-takeovers", "takeovers/simulate_takeovers", "--seed", plan.seed * 10000, "--seeds", 5000)
        length = ["--seed", plan.seed, "--minutes", minutes("STRONGROOM_YEARS_MINUTES", 60)]
    else:
        length = ["--seed", 0, "--years", 2, "--seeds", 4, "--curves"]
    add("years", "years/years", "--jobs", 2, *length)


def cluster(plan):
    """real nodes under real clients"""
    needs = nodes(plan, "tests/library/all", "tests/bench/all", "reference_tables")
    plan.pytest_by_file("cluster", files_in("cluster"), needs=needs)
    plan.pytest_by_file("clients", files_in("clients"), needs=needs)


def upgrade(plan):
    """a rolling upgrade from the previous release, which is built from the repository's history"""
    plan.pytest_by_file("upgrade", files_in("upgrade"), needs=[*nodes(plan), previous_release(plan)])


def lifetime(plan):
    """one cluster through a compressed year that has every kind of event, in a fixed order"""
    life(plan, seed=1, years=1)


def conformance(plan):
    """all six client libraries behind a faulty proxy; each needs its language's toolchain"""
    plan.pytest_by_file("conformance", files_in("conformance"), needs=nodes(plan))


def differential(plan):
    """the same calls to a real etcd and to us, and etcd's client for Go"""
    plan.pytest_by_file("differential", files_in("differential", "peers"), needs=nodes(plan))


def contract(plan):
    """the installed .proto files and the OpenAPI document: stubs, schemathesis, and incompatible changes"""
    plan.pytest_by_file("contract", files_in("contract"), needs=nodes(plan, "reference_tables"))


def console(plan):
    """the web console in Chromium, with a real identity provider, and its accessibility"""
    plan.pytest_by_file("console", files_in("console"), needs=nodes(plan))


def attack(plan):
    """attacks by unauthenticated clients, applications, local users, and compromised members"""
    plan.pytest_by_file("attack", files_in("attack"), needs=nodes(plan, "tests/attack/all"))


def backup(plan):
    """real S3 servers, also over a bad network, and emulators and models of Azure and Cloud Storage"""
    files = files_in("backup")
    sharing = [file for file in files if SERVER_FIXTURES.search((ROOT / file).read_text())]
    plan.pytest("backup", "servers", sharing, needs=nodes(plan), is_on_disk=True)
    plan.pytest_by_file("backup", [file for file in files if file not in sharing], needs=nodes(plan))


def fuzz(plan):
    """every decoder of external input, for 3 s from a fixed seed; in a soak for 10 minutes from a new one"""
    length = [plan.seed, 600] if plan.is_soak else [1, 3]
    for source in sorted((ROOT / "tests/fuzz").glob("fuzz_*.c")):
        name = source.stem.removeprefix("fuzz_")
        plan.program("fuzz", name, "tests/fuzz/run", name, *length, needs=[plan.build("fuzz", source.stem)])


def power_cut(plan):
    """the log and the store on a disk that loses what was not synced (as root)"""
    as_root = [] if os.geteuid() == 0 else ["sudo", "-n"]
    if subprocess.run(["env", *as_root, "true"], capture_output=True).returncode != 0:
        plan.skip("power-cut", "power cuts need root")
        return
    for writer in "raftlog_writer", "store_writer", "subject_writer", "index_writer":

        def command(attempt, writer=writer):
            words = ["tests/power-cut/run", "--rounds", 300 if plan.is_soak else 10, writer]
            return isolated(attempt, *as_root, "env", f"TMPDIR={attempt.temporary}", *words)  # sudo removes TMPDIR

        plan.add("power-cut", writer, command, needs=[plan.build("release", "tests/power-cut/all")], is_on_disk=True)


# ---- The parts outside CI ----

ALONE_ON_DISK = {"priority": Priority.ALONE, "is_on_disk": True}


def tidy_all(plan):
    """clang-tidy on everything but the tests"""
    tidy(plan, "--all")


def tsan_bulky(plan):
    """the unit tests whose data makes them slow under ThreadSanitizer"""
    plan.ctest("unit-tsan-bulky", "tsan", ["unit-threaded"], "--label-regex", "bulky")


def lifetime_long(plan):
    """one cluster through eight compressed years, in an order that the seed of the run selects"""
    life(plan, plan.seed, years=8)


def peers(plan):
    """like differential, but also with the newest etcd, and the storage tests of Kubernetes"""
    plan.pytest_by_file("peers", files_in("differential", "peers"), env=["STRONGROOM_PEERS=yes"], needs=nodes(plan))


def providers(plan):
    """the identity tokens of real Keycloak, kube-apiserver, and Vault"""
    plan.pytest_by_file("providers", files_in("systems/identity"), needs=nodes(plan), **ALONE_ON_DISK)


def monitoring(plan):
    """the status page in Chromium, and the dashboard on Prometheus; in a soak also alerts in chaos"""
    plan.pytest_by_file("monitoring", files_in("monitoring"), needs=nodes(plan, "tests/bench/all"))


def containers(plan):
    """the image, the Compose file, and the chart on a real Kubernetes (as root)"""
    if os.geteuid() != 0:
        plan.skip("containers", "the tests of containers need root")
        return
    plan.pytest("containers", "", files_in("containers"), needs=[*nodes(plan), previous_release(plan)], **ALONE_ON_DISK)


def systems(plan):
    """the README in fresh roots of Debian; deploy/release; its packages and the runbooks with systemd (as root)"""
    if os.geteuid() != 0:
        plan.skip("systems", "the tests of systems need root")
        return
    release = plan.tool("release", "", "deploy/release", is_step=True, **ALONE_ON_DISK)
    files = [file for file in files_in("systems") if file not in files_in("systems/identity")]
    plan.pytest_by_file("packages", files, needs=[*nodes(plan), release], **ALONE_ON_DISK)
    for suite in "bookworm", "trixie", "testing", "experimental":
        plan.tool("systems", suite, "tests/systems/run", suite, **ALONE_ON_DISK)


def speed(plan):
    """a table of this build beside the previous release; no number fails it"""
    words = ["tests/bench/run", "--against", previous_commit(), "--no-etcd", "--rows", "small"]
    plan.tool("speed", "", *words, shows_output=True, **ALONE_ON_DISK)


def coverage(plan):
    """a table of the lines in each folder that a plain run executes; no percentage fails it"""
    os.environ["STRONGROOM_COVERAGE"] = "yes"
    # This is no step, because --failed must keep the counters of the tests that have passed.
    reset = plan.tool("coverage", "reset", "find", "build", "-path", "build/coverage/*.gcda", "-delete")
    quick(plan, "coverage", SEEDS_PER_JOB)
    plan.build("coverage", is_urgent=True).needs.append(reset)
    # It runs alone, and so also after the unit tests, whose jobs do not exist yet.
    plan.tool("coverage", "table", "tests/coverage-table", needs=list(plan.jobs), shows_output=True, **ALONE_ON_DISK)


def by_name(*parts):
    return {part.__name__.replace("_", "-"): part for part in parts}


IN_CI = by_name(
    lint, docs, tidy, unit, asan, tsan, models, simulation, cluster, upgrade, lifetime, conformance, differential,
    contract, console, attack, backup, fuzz, power_cut,
)  # fmt: skip
EXTENDED = by_name(tidy_all, tsan_bulky, lifetime_long, peers, providers, monitoring, containers, systems, speed)
OTHERS = by_name(quick, coverage)
PARTS = IN_CI | EXTENDED | OTHERS
