# SPDX-License-Identifier: Apache-2.0
"""Records the result of each job of tests/run, and prints the progress and the summary of the run.

A job has these files in the directory of the logs:

    JOB.log     its output
    JOB.xml     its JUnit report, if it writes one
    JOB.passed  empty; `tests/run --failed` omits the job. A step or a skipped job has none.
    JOB.failed  the tests to run again; an empty list means all
"""

import collections
import os
import re
import time
from xml.etree import ElementTree

from harness.runner import durations

EXIT_SKIPPED = 77
EXIT_TESTS_FAILED = (1, 8)  # of pytest and CTest; any other code is a failure that their report does not explain
SANITIZER_LOG = "sanitizer"  # a sanitizer's log_path in the temporary directory of a job
DETAILED_MAX = 30  # failures whose output is printed
DETAIL_LINES = 60
LISTED_MAX = 15  # failures in the summary, which must fit on a screen
REASON_CHARACTERS = 320
# What the compilers, the sanitizers, cmocka, and our programs print for a failure. The most specific is first.
REASONS = (
    r"^SUMMARY: \w+Sanitizer.*",
    r"^\[  ERROR   \] --- .*(\n\[   LINE   \] .*)?",
    r"^\[   LINE   \] .*",
    r"^(critical|warning)  .*",
    r"^quickstart: .*",
    r"^.*\berror\b:.*",
    r"^\S+:\d+: .*",
    r"^.*\b(FAILED|failed|fatal)\b.*",
)

# How ninja, CTest, and pytest show their progress in a log.
PROGRESS = re.compile(r"^\[(\d+/\d+)\] |^ *(\d+/\d+) Test |\[ *(\d+%)\]", re.M)

Result = collections.namedtuple("Result", "status name reason seconds")


def reason_in(output):
    """Returns the line of a failed program's output that explains the failure best."""
    for pattern in REASONS:
        if found := re.search(pattern, output, re.M):
            return re.sub(r"\[ +\w+ +\] --- |: error: Failure!", "", found[0])
    return last_line(output)


def last_line(output):
    return (output.strip().splitlines() or ["no output"])[-1]


def name_of(case):
    """Returns the name that selects the test in CTest or pytest."""
    module, name = case.get("classname"), case.get("name")
    if module == name:
        return name
    if not module:  # the module could not be imported
        return f"tests/{name.replace('.', '/')}.py"
    words = module.split(".")
    classes = [word for word in words if word[0].isupper()]
    return "::".join([f"tests/{'/'.join(words[: len(words) - len(classes)])}.py", *classes, name])


def parse(case):
    """Returns the Result of a JUnit test case, and its output."""
    name, seconds = name_of(case), float(case.get("time") or 0)
    output = case.findtext("system-out") or ""
    problem = next((child for child in case if child.tag in ("failure", "error")), None)
    if problem is not None and name.startswith("tests/"):
        errors = re.findall(r"^E +(\S.*)", problem.text or "", re.M)
        message = problem.get("message", "")
        reason = errors[0] if errors and problem.tag == "error" else message.partition("\n")[0]
        # The first line of a gRPC error names only its class.
        if status := re.search(r"status = StatusCode\.(\w+)\s+details = (.*)", message + "\n".join(errors)):
            reason = f"{status[1]}: {status[2]}" if reason.endswith("terminated with:") else reason
        # The summary may be all that is left of a run, and an exception's text alone rarely identifies the statement.
        if places := re.findall(r"^tests/\S*?([\w-]+\.py:\d+): in ", problem.text or "", re.M):
            reason = f"{', '.join(dict.fromkeys(places[:2] + places[-1:]))}: {reason}"
        return Result("failed", name, reason, seconds), problem.text or ""
    if problem is not None:
        return Result("failed", name, reason_in(output), seconds), output
    if (skipped := case.find("skipped")) is not None:
        status = "failed" if case.get("status") == "notrun" else "skipped"  # CTest did not find the program
        return Result(status, name, skipped.get("message", ""), seconds), output
    return Result("passed", name, "", seconds), ""


def read_report(path):
    try:
        return [parse(case) for case in ElementTree.parse(path).iter("testcase")]
    except (FileNotFoundError, ElementTree.ParseError):
        return []


def counts(results):
    count = collections.Counter(result.status for result in results)
    return f"{count['passed']} passed, {count['failed']} failed" + f", {count['skipped']} skipped" * (
        count["skipped"] > 0
    )


def ends_the_job(result):
    """Whether pytest may have omitted other tests because of this failure."""
    return result.name.endswith(".py")


def results_of(name, code, seconds, log, cases):
    """Returns the (Result, output) of each test of the job name. cases are those of its JUnit report."""
    has_failures = any(result.status == "failed" for result, _ in cases)
    if code == EXIT_SKIPPED and not cases:
        return [(Result("skipped", name, last_line(log), seconds), "")]
    if code != 0 and not (has_failures and code in EXIT_TESTS_FAILED):
        return [*cases, (Result("failed", name, reason_in(log), seconds), log)]
    return cases or [(Result("passed", name, "", seconds), "")]


def shorten(reason):
    """Fits a reason on one line. Its start names the statement, and its end usually has the cause, such as a command's
    error, so it loses its temporary directories first, and then its middle."""
    text = re.sub(r"[\w./-]*/sr-tests-[^\s'\"]*/", "", " ".join(reason.split()))
    half = REASON_CHARACTERS // 2
    return text if len(text) <= REASON_CHARACTERS else f"{text[:half]} ... {text[-half:]}"


class Report:
    def __init__(self, logs):
        self.logs = logs
        self.started = time.monotonic()
        self.results = {}  # Job: a list of Result
        self.durations = {}  # Job: Duration
        self.detailed = 0

    def path(self, job, suffix):
        return self.logs / f"{job.name}.{suffix}"

    def announce(self, text):
        minutes, seconds = divmod(int(time.monotonic() - self.started), 60)
        print(f"{minutes:3}:{seconds:02}  {text}", flush=True)

    # ---- One job ----

    def has_passed(self, job):
        return self.path(job, "passed").exists()

    def failed_tests(self, job):
        path = self.path(job, "failed")
        return path.read_text().splitlines() if path.exists() else []

    def begin(self, job):
        self.path(job, "log").parent.mkdir(parents=True, exist_ok=True)
        for suffix in "xml", "passed":
            self.path(job, suffix).unlink(missing_ok=True)

    def record_duration(self, job, duration):
        self.durations[job] = duration
        path = self.logs / durations.RECORDED.name
        # --failed repeats only some tests of a job, so the first measurement is the better one.
        durations.write(path, {job.name: duration} | (durations.read(path) if path.exists() else {}))

    def record(self, job, code, duration, temporary):
        """Prints the output of the tests that failed, and returns whether there is none."""
        # A sanitizer's report ends a node, but a test that kills nodes might not notice.
        for path in temporary.glob(f"{SANITIZER_LOG}.*"):
            with open(self.path(job, "log"), "ab") as file:
                file.write(path.read_bytes())
            code = os.EX_SOFTWARE
        log = self.path(job, "log").read_text(errors="replace")
        cases = results_of(job.name, code, duration.wall_s, log, read_report(self.path(job, "xml")))
        failures = {result: output for result, output in cases if result.status == "failed"}
        self.results[job] = [result for result, _ in cases if failures or not job.is_step]
        self.record_duration(job, duration)

        is_complete = not any(result.name == job.name or ends_the_job(result) for result in failures)
        names = dict.fromkeys(result.name for result in failures if is_complete)
        self.path(job, "failed").unlink(missing_ok=True)
        if failures:
            self.path(job, "failed").write_text("".join(f"{name}\n" for name in names))
        elif any(result.status == "passed" for result in self.results[job]):
            self.path(job, "passed").touch()
        for result, output in failures.items():
            self.announce(f"FAILED {result.name} ({job.suite})")
            if self.detailed < DETAILED_MAX:
                self.detailed += 1
                print(*output.splitlines()[-DETAIL_LINES:], "", sep="\n", flush=True)
        if job.shows_output and not failures:
            print(log, flush=True)
        return not failures

    # ---- The run ----

    def results_of_part(self, part):
        return [result for job, results in self.results.items() if job.part == part for result in results]

    def progress_of(self, job):
        """Returns the name of a running job, and how far it is if its log shows that."""
        marks = PROGRESS.findall(self.path(job, "log").read_text(errors="replace"))
        return f"{job.name} {''.join(marks[-1])}" if marks else job.name

    def print_progress(self, running, waiting_count):
        self.announce(f"{waiting_count} jobs waiting; running: {', '.join(map(self.progress_of, running))}")

    def print_suite(self, suite):
        """Both times are sums over its jobs, which overlap with each other and with those of other suites."""
        jobs = [job for job in self.results if job.suite == suite]
        results = [result for job in jobs for result in self.results[job]]
        wall_s = sum(self.durations[job].wall_s for job in jobs)
        cpu_s = sum(self.durations[job].cpu_s for job in jobs)
        self.announce(f"{suite}: {counts(results) if results else 'ok'} ({wall_s:.0f} s wall, {cpu_s:.0f} s CPU)")

    def print_failures(self):
        failures = [(job, one) for job, results in self.results.items() for one in results if one.status == "failed"]
        for job, result in failures[:LISTED_MAX]:
            print(f"FAILED {result.name} ({os.path.relpath(self.path(job, 'log'))}): {shorten(result.reason)}")
        if len(failures) > LISTED_MAX:
            print(f"... and {len(failures) - LISTED_MAX} more, in the files *.failed of {os.path.relpath(self.logs)}")
        if failures:
            print("To run only these tests again, and those that were not reached: tests/run --failed")

    def summarize(self, unfinished):
        """Returns the exit code of the run. unfinished are the jobs that it did not reach."""
        results = [result for results in self.results.values() for result in results]
        if not results and not unfinished:
            print("No test failed in the last run.")
            return 0
        cpu_s = sum(duration.cpu_s for duration in self.durations.values())
        self.announce(f"finished, with {cpu_s / 60:.1f} minutes of CPU time\n")
        for reason, count in collections.Counter(one.reason for one in results if one.status == "skipped").items():
            print(f"skipped {count}: {reason[:REASON_CHARACTERS]}")
        if unfinished:
            print(f"{len(unfinished)} jobs were not reached, because an earlier one has failed")
        self.print_failures()
        print(counts(results))
        has_tested = any(self.logs.rglob("*.passed"))  # before --failed, too
        return int(any(result.status == "failed" for result in results) or not has_tested or bool(unfinished))
