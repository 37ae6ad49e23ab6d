# SPDX-License-Identifier: Apache-2.0
"""Collects the jobs of a run, and knows how to run a build, a program, CTest, and pytest as a job."""

import dataclasses
import json
import os
import re

from harness.runner.job import ROOT, Job, Priority
from harness.runner.report import SANITIZER_LOG

# Each file has its own pytest, which would otherwise compile the harness again.
PYTHON = ["/usr/bin/python3", "-E", "-s", "-X", f"pycache_prefix={ROOT}/build/pycache"]
PYTEST = [*PYTHON, "-m", "pytest", "-p", "no:cacheprovider", "-v", "-rs", "--tb=short", "--durations=5"]
# pytest needs its temporary directory before it imports a file, so this mark is found in the text.
ON_DISK = "pytest.mark.on_disk"


def isolated(attempt, *words):
    """Returns a command that runs words with the environment that environment.py allows."""
    return [*PYTHON, "tests/harness/runner/environment.py", "env", f"TMPDIR={attempt.temporary}", *words]


def files_in(*folders):
    """Returns the files of pytest in and below these folders of tests, relative to ROOT."""
    return sorted(str(path.relative_to(ROOT)) for one in folders for path in (ROOT / "tests" / one).rglob("test_*.py"))


def file_of(test):
    return test.partition("::")[0]


class Plan:
    """The methods add jobs, and pass their other keyword arguments on to Job."""

    def __init__(self, parts, is_soak, seed, processors):
        self.parts = parts  # the names of all that run
        self.is_soak = is_soak
        self.seed = seed
        self.processors = processors
        self.part = ""  # to which new jobs belong
        self.jobs = []
        self._builds = {}  # (preset, is_urgent): (Job, its set of targets)

    def add(self, suite, case, command, **options):
        self.jobs.append(Job(suite, case, command, part=self.part, **options))
        return self.jobs[-1]

    def build(self, preset, *targets, is_urgent=False):
        """Returns the job that builds the targets, together with those that other parts need. An urgent build runs in
        the foreground, because the tests on real nodes wait for it."""
        if (preset, is_urgent) not in self._builds:
            self._add_build(preset, is_urgent)
        job, all_targets = self._builds[preset, is_urgent]
        all_targets.update(targets)
        return job

    def _add_build(self, preset, is_urgent):
        targets = set()
        script = f"""cmake --preset {preset} -DSTRONGROOM_WERROR={"ON" if os.environ.get("CI") else "OFF"}
                     exec cmake --build build/{preset} -j {self.processors} --target "$@" """
        job = Job(
            f"build-{preset}-nodes" if is_urgent else f"build-{preset}",
            "",
            lambda _: ["sh", "-ec", script, "build", *sorted(targets)],
            Priority.FOREGROUND if is_urgent else Priority.BACKGROUND,
            is_step=True,
        )
        self.jobs.append(job)
        self._builds[preset, is_urgent] = job, targets
        if (preset, not is_urgent) in self._builds:  # two builds cannot run in one directory at once
            self._builds[preset, False][0].needs.append(self._builds[preset, True][0])

    def tool(self, suite, case, *words, **options):
        """Runs a program that downloads or builds, and so needs the user's environment."""
        return self.add(suite, case, lambda _: words, **options)

    def program(self, suite, case, *words, **options):
        return self.add(suite, case, lambda attempt: isolated(attempt, *words), **options)

    def skip(self, suite, reason):
        return self.tool(suite, "", "sh", "-c", 'echo "$0"; exit 77', reason)

    def ctest(self, suite, preset, targets, *selection):
        """Runs each test that CTest's options select as a job. Only the configured build can list them."""
        ctest = ["ctest", "--test-dir", f"build/{preset}", "--output-on-failure", "--no-tests=error"]

        def job_of(test):
            labels = next((one["value"] for one in test["properties"] if one["name"] == "LABELS"), [])
            only = ["--tests-regex", f"^{re.escape(test['name'])}$"]
            return dataclasses.replace(
                listing,
                case=test["name"].removeprefix("unit."),
                command=lambda attempt: isolated(attempt, *ctest, *only),
                priority=Priority.BACKGROUND if "single-threaded" in labels else Priority.FOREGROUND,
                is_step=False,
                expand=None,
            )

        def expand(output):
            tests = json.loads(output)["tests"]
            assert tests, f"CTest has no tests for {suite}"
            return [job_of(test) for test in tests]

        words = [*ctest, "--show-only=json-v1", *selection]
        listing = self.tool(suite, "", *words, needs=[self.build(preset, *targets)], is_step=True, expand=expand)

    def pytest(self, suite, case, tests, *, preset="release", arguments=(), env=(), **options):
        """Runs tests in one process, on the nodes of the preset. env is a list of NAME=VALUE."""

        def command(attempt):
            variables = [f"STRONGROOM_BUILD={ROOT}/build/{preset}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", *env]
            if preset == "asan":
                log_path = f"log_path={attempt.temporary / SANITIZER_LOG}"
                variables += [f"{name}={os.environ[name]}:{log_path}" for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS")]
            paths = [f"--basetemp={attempt.temporary}/t", f"--junitxml={attempt.junit}"]
            return ["env", *variables, *PYTEST, *paths, *arguments, *(attempt.selected or tests)]

        if self.is_soak:
            arguments = [*arguments, "-s"]
            options |= {"priority": Priority.ALONE, "is_on_disk": True}
        files = [path for test in tests if (path := ROOT / file_of(test)).is_file()]
        options.setdefault("is_on_disk", any(ON_DISK in path.read_text() for path in files))
        return self.add(suite, case, command, **options)

    def pytest_by_file(self, suite, tests, **options):
        for file in dict.fromkeys(map(file_of, tests)):
            case = file.removeprefix("tests/").removeprefix(f"{suite}/").removesuffix(".py")
            self.pytest(suite, case, [test for test in tests if file_of(test) == file], **options)
