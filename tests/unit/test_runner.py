# SPDX-License-Identifier: Apache-2.0
"""Tests the runner with small shell commands as jobs. A fault in it could make a failing run pass.

It uses unittest, because `tests/run --only unit` installs no pytest.
"""

import contextlib
import io
import pathlib
import tempfile
import unittest

from harness.runner import passes
from harness.runner.durations import Duration
from harness.runner.job import Job, Priority
from harness.runner.report import Report, Result
from harness.runner.scheduler import Scheduler, choose

JUNIT = """<testsuite><testcase classname="a.test_b" name="test_good"/>
<testcase classname="a.test_b.TestC" name="test_bad"><failure message="wrong"/></testcase></testsuite>"""


def job(name, script="true", **options):
    """The script gets its temporary directory as $0, the path of its report as $1, and then the selected tests."""
    return Job(name, "", lambda one: ["sh", "-c", script, one.temporary, one.junit, *one.selected], **options)


class Runs(unittest.TestCase):
    def setUp(self):
        self.logs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_jobs(self, *jobs):
        """Returns the exit code and the last line. A second call is like `tests/run --failed`."""
        with contextlib.redirect_stdout(io.StringIO()) as output:
            report = Report(self.logs)
            code = report.summarize(Scheduler(report, {}, 2, self.logs, self.logs).run(jobs))
        return code, output.getvalue().splitlines()[-1]

    def test_each_outcome_is_counted(self):
        jobs = [job("step", is_step=True), job("good"), job("skipped", "exit 77"), job("killed", "kill -9 $$")]
        jobs.append(Job("missing", "", lambda _: ["/nonexistent"]))
        self.assertEqual(self.run_jobs(*jobs), (1, "1 passed, 2 failed, 1 skipped"))

    def test_a_run_that_only_skips_fails(self):
        for _ in range(2):
            self.assertEqual(self.run_jobs(job("step", is_step=True), job("skipped", "exit 77"))[0], 1)

    def test_a_job_runs_only_once_its_build_has_passed(self):
        build = job("build", f"test -e {self.logs}/fixed", is_step=True, expand=lambda _: [job("listed")])
        jobs = [build, job("dependent", needs=[build]), job("independent")]
        self.assertEqual(self.run_jobs(*jobs), (1, "1 passed, 1 failed"))
        (self.logs / "fixed").touch()
        self.assertEqual(self.run_jobs(*jobs), (0, "2 passed, 0 failed"))

    def test_a_failed_gate_ends_all_but_the_other_gates(self):
        gates = [job("bad", "false", is_gate=True), *(job(f"good-{i}", is_gate=True) for i in range(9))]
        endless = job("endless", "exec sleep 600", priority=Priority.BACKGROUND)
        self.assertEqual(self.run_jobs(endless, *gates), (1, "9 passed, 1 failed"))

    def test_only_the_failed_tests_of_a_job_are_repeated(self):
        self.assertEqual(self.run_jobs(job("file", f"echo '{JUNIT}' >$1; exit 1")), (1, "1 passed, 1 failed"))
        again = job("file", 'shift; test "$*" = tests/a/test_b.py::TestC::test_bad')
        self.assertEqual(self.run_jobs(again), (0, "1 passed, 0 failed"))

    def test_a_job_that_ended_early_is_repeated_entirely(self):
        self.assertEqual(self.run_jobs(job("file", f"echo '{JUNIT}' >$1; exit 2")), (1, "1 passed, 2 failed"))
        self.assertEqual(self.run_jobs(job("file", "test $# = 1"))[0], 0)

    def test_the_report_of_a_sanitizer_fails_its_job(self):
        self.assertEqual(self.run_jobs(job("nodes", "echo leak >$0/sanitizer.12")), (1, "0 passed, 1 failed"))

    def test_only_a_part_that_has_passed_is_recorded(self):
        (path := self.logs / "passes").write_text("\t".join(passes.COLUMNS))
        for commit, statuses in ("a", "passed skipped"), ("b", "passed failed"), ("c", "passed, skipped"):
            results = [[Result(status, "", "", 0) for status in part.split()] for part in statuses.split(",")]
            passes.record("part", commit, results, path)
        self.assertEqual(passes.read(path)["part"]["commit"], "a")


class Choices(unittest.TestCase):
    DURATIONS = {"busy": Duration(10, 10), "sleepy": Duration(100, 1), "gate": Duration(1, 1)}

    def chosen(self, ready, running=()):
        return getattr(choose(ready, running, self.DURATIONS, 2), "name", None)

    def test_gates_start_first_and_then_the_longest(self):
        self.assertEqual(self.chosen([job("busy"), job("sleepy"), job("gate", is_gate=True)]), "gate")
        self.assertEqual(self.chosen([job("busy"), job("sleepy")]), "sleepy")

    def test_the_load_limits_only_the_foreground(self):
        self.assertEqual(self.chosen([job("new")], [job("sleepy")] * 4), "new")
        self.assertIsNone(self.chosen([job("new")], [job("sleepy")] * 20))
        self.assertIsNone(self.chosen([job("new")], [job("busy")] * 2))
        self.assertEqual(self.chosen([job("new", priority=Priority.BACKGROUND)], [job("busy")] * 2), "new")

    def test_a_job_can_have_the_machine_to_itself(self):
        alone = job("alone", priority=Priority.ALONE)
        self.assertEqual(self.chosen([alone]), "alone")
        self.assertIsNone(self.chosen([alone], [job("sleepy")]))
        self.assertIsNone(self.chosen([job("sleepy")], [alone]))
