# SPDX-License-Identifier: Apache-2.0
"""Runs the tests; without options, the part quick.

Missing packages are installed, but no service is enabled or started. The output of each job, and a table of their
durations, are in build/test-logs. The last line is "N passed, N failed", and the exit code is 0 only if nothing
failed. A test program counts as one test, and so does a pytest function.
"""

import argparse
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from harness.runner import durations, environment, parts, passes
from harness.runner.job import ROOT
from harness.runner.plan import Plan
from harness.runner.report import Report
from harness.runner.scheduler import Scheduler

LOGS = ROOT / "build" / "test-logs"
SETTINGS = LOGS / "settings.json"  # of the last run, for --failed
MEASURED = LOGS / durations.RECORDED.name
MEMORY = "/dev/shm"
GIB = 1 << 30
GIB_PER_PROCESSOR = 2  # of memory for its jobs, and again of MEMORY for their files
SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1",
    "UBSAN_OPTIONS": "print_stacktrace=1",
    # GCC 12's runtime can misjudge the size of a loaded module's thread-local storage, and then aborts.
    "TSAN_OPTIONS": "halt_on_error=1:intercept_tls_get_addr=0:second_deadlock_stack=1"
    f":suppressions='{ROOT}/tests/tsan.suppressions'",
}
IGNORED_VARIABLES = ("PYTEST_ADDOPTS", "PYTEST_PLUGINS", "STRONGROOM_BUILD", "STRONGROOM_LIBRARY_BUILD")


def parse_options():
    groups = {"parts of --all": parts.IN_CI, "parts of --extended": parts.EXTENDED, "other parts": parts.OTHERS}
    epilog = "\n".join(
        f"{title}:\n" + "".join(f"  {name:14}{part.__doc__}\n" for name, part in group.items())
        for title, group in groups.items()
    )
    parser = argparse.ArgumentParser(
        "tests/run", description=__doc__, epilog=epilog, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--all", action="store_true", help="what CI runs")
    parser.add_argument("--extended", action="store_true", help="what CI does not run; updates tests/last-passed.tsv")
    parser.add_argument("--soak", action="store_true", help="both, with the randomized tests for hours")
    parser.add_argument(
        "--only",
        action="append",
        choices=parts.PARTS,
        metavar="PART",
        help="no other part, even with the options above; may be repeated",
    )
    parser.add_argument("--failed", action="store_true", help="what failed in the last run, or was not reached")
    parser.add_argument("--record", action="store_true", help="copy the last run's times to tests/durations.tsv")
    options = parser.parse_args()
    if (options.failed or options.record) and len(sys.argv) > 2:
        parser.error("--failed and --record accept no other option")
    if (options.failed and not SETTINGS.exists()) or (options.record and not MEASURED.exists()):
        parser.error("there is no earlier run")
    if options.only and len(options.only) > 1 and not parts.OTHERS.keys().isdisjoint(options.only):
        parser.error(f"{' and '.join(parts.OTHERS)} cannot be combined with other parts")
    return options


def selected_parts(options):
    if options.only:
        return list(dict.fromkeys(options.only))
    in_ci = parts.IN_CI if options.all or options.soak else {}
    extended = parts.EXTENDED if options.extended or options.soak else {}
    return [*in_ci, *extended] or ["quick"]


def new_variables(is_soak):
    """Returns the variables that configure the tests of a new run."""
    # All runs of a commit inject the same faults, and the next commit gets others.
    seed = int(time.time()) if is_soak else int((passes.git("rev-parse", "HEAD") or "1")[:8], 16)
    variables = {name: os.environ[name] for name in environment.ALLOWED if name in os.environ}
    return variables | {"STRONGROOM_RUN_SEED": str(seed), "STRONGROOM_SOAK": "yes" if is_soak else ""}


def count_processors():
    """A machine with many processors may lack the memory to use them all."""
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / GIB
    return max(1, min(len(os.sched_getaffinity(0)), round(memory_gib / GIB_PER_PROCESSOR)))


def can_use_memory(processors):
    """Tests sync a lot, which costs time and shows nothing unless the disk is their subject. Some also build and run
    programs in their directories."""
    if not os.access(MEMORY, os.W_OK):
        return False
    status = os.statvfs(MEMORY)
    has_space = status.f_bavail * status.f_frsize >= GIB_PER_PROCESSOR * processors * GIB
    return has_space and not status.f_flag & os.ST_NOEXEC


@contextlib.contextmanager
def temporary_directory(parent):
    with tempfile.TemporaryDirectory(prefix="sr-tests-", dir=parent, ignore_cleanup_errors=True) as path:
        yield pathlib.Path(path).resolve()


def run_parts(names, report):
    """Returns the jobs that were not reached."""
    processors = count_processors()
    plan = Plan(names, bool(os.environ["STRONGROOM_SOAK"]), int(os.environ["STRONGROOM_RUN_SEED"]), processors)
    for name in names:
        plan.part = name
        parts.PARTS[name](plan)
    report.announce("started; the output of each job is in build/test-logs")
    with (
        # Since Debian 13, /tmp is in memory too.
        temporary_directory(os.environ.get("TMPDIR") or "/var/tmp") as disk,
        temporary_directory(MEMORY if can_use_memory(processors) else disk) as memory,
    ):
        return Scheduler(report, durations.read(durations.RECORDED), processors, disk, memory).run(plan.jobs)


def record_passes(options, commit, report, unfinished):
    """commit: that of the checkout when the run started, or None if the run cannot stand for one."""
    rows = {name: [name] for name in selected_parts(options) if name in parts.EXTENDED}
    if "tidy" in (options.only or []):  # the base of later runs; --all must leave the checkout unchanged
        rows["tidy"] = ["tidy"]
    if options.soak and not options.only:
        rows["soak"] = selected_parts(options)
    if rows and (commit is None or commit != passes.clean_commit()):
        print("tests/last-passed.tsv is unchanged, because the checkout had changes, or a variable altered the tests")
        return
    for row, names in rows.items():
        results = [report.results_of_part(name) for name in names]
        if all(job.part not in names for job in unfinished) and passes.record(row, commit, results):
            print(f"recorded in tests/last-passed.tsv that {row} has passed at {commit}; commit that file")
        else:
            print(f"{row} is not recorded as passed, because it has failed, or was skipped")


def run(options):
    commit = None if passes.are_tests_altered() else passes.clean_commit()
    # This precedes the installation. If that fails, --failed must not continue the run before this one.
    if not options.failed:
        shutil.rmtree(LOGS, ignore_errors=True)
        LOGS.mkdir()
        SETTINGS.write_text(json.dumps({"parts": selected_parts(options), "variables": new_variables(options.soak)}))
    settings = json.loads(SETTINGS.read_text())
    arguments = [word for name in settings["parts"] for word in ("--part", name)]
    if code := subprocess.call(["deploy/dependencies", *arguments]):
        return code  # it has printed the reason
    os.environ.update(settings["variables"] | SANITIZER_OPTIONS)
    for name in IGNORED_VARIABLES:
        os.environ.pop(name, None)

    report = Report(LOGS)
    unfinished = run_parts(settings["parts"], report)
    if not options.failed:
        record_passes(options, commit, report, unfinished)
    return report.summarize(unfinished)


def main():
    options = parse_options()
    if options.record:
        durations.write(durations.RECORDED, durations.read(durations.RECORDED) | durations.read(MEASURED))
        return
    os.chdir(ROOT)
    # The jobs are in process groups of their own, so only the scheduler can stop them. It uses SIGINT, which they must
    # not inherit as ignored. SIGHUP stays ignored under nohup.
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda number, _: sys.exit(128 + number))
    LOGS.parent.mkdir(exist_ok=True)
    with open(LOGS.parent / "test.lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("tests/run: another run is in progress in this checkout")
        sys.exit(run(options))


if __name__ == "__main__":
    main()
