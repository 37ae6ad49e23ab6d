# SPDX-License-Identifier: Apache-2.0
"""Records the result of each suite of tests/run, and prints the summary of the run.

    report.py record LOGS SUITE EXIT_CODE SECONDS
    report.py progress LOGS
    report.py summarize LOGS

record reads SUITE.log in the directory LOGS, and the JUnit report SUITE.xml if there is one. It writes SUITE.results,
and either SUITE.passed or SUITE.failed, which lists the tests to run again; an empty list means all.
progress prints one line about the suites for which a file SUITE.running exists.
"""

import collections
import json
import os
import pathlib
import re
import sys
from xml.etree import ElementTree

EXIT_SKIPPED = 77
EXIT_TESTS_FAILED = (1, 8)  # of pytest and CTest; any other code is a failure that their report does not explain
DETAILED_MAX = 10  # failures of a suite whose output is printed
DETAIL_LINES = 60
LISTED_MAX = 15  # failures in the summary, which must fit on a screen
REASON_CHARACTERS = 320
# What the compilers, the sanitizers, cmocka, and our programs print for a failure. The most specific is first.
REASONS = (r"^SUMMARY: \w+Sanitizer.*", r"^\[  ERROR   \] --- .*(\n\[   LINE   \] .*)?", r"^\[   LINE   \] .*",
           r"^(critical|warning)  .*", r"^quickstart: .*",
           r"^.*\berror\b:.*", r"^\S+:\d+: .*", r"^.*\b(FAILED|failed|fatal)\b.*")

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
    return f"tests/{module.replace('.', '/')}.py::{name}"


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
    return f"{count['passed']} passed, {count['failed']} failed" + f", {count['skipped']} skipped" * (count["skipped"] > 0)


def ends_the_suite(result):
    """Whether pytest may have omitted other tests because of this failure."""
    return result.name.endswith(".py") or "crashed while running" in result.reason


def record(logs, suite, code, seconds):
    """Prints one line, and the output of the tests that failed."""
    log = (logs / f"{suite}.log").read_text(errors="replace")
    cases = read_report(logs / f"{suite}.xml")
    failures = [case for case in cases if case[0].status == "failed"]
    is_complete = code in EXIT_TESTS_FAILED and failures and not any(ends_the_suite(result) for result, _ in failures)
    outcome = counts(result for result, _ in cases) if cases else {0: "ok", EXIT_SKIPPED: "skipped"}.get(code, "FAILED")
    if code == EXIT_SKIPPED and not cases:
        cases = [(Result("skipped", suite, last_line(log), seconds), "")]
    elif code != 0 and not (failures and code in EXIT_TESTS_FAILED):
        failures.append((Result("failed", suite, reason_in(log), seconds), log))
        cases.append(failures[-1])
    elif not cases:
        cases = [(Result("passed", suite, "", seconds), "")]
    (logs / f"{suite}.results").write_text(json.dumps([result for result, _ in cases]))
    (logs / f"{suite}.failed").unlink(missing_ok=True)
    names = dict.fromkeys(result.name for result, _ in failures if is_complete)
    (logs / f"{suite}.{'failed' if failures else 'passed'}").write_text("".join(f"{name}\n" for name in names))
    print(f"{suite}: {outcome} ({seconds} s)")
    for result, output in failures[:DETAILED_MAX]:
        print(f"\n---- {result.name} ----", *output.splitlines()[-DETAIL_LINES:], sep="\n")


def progress_of(log):
    """Returns the name of a running suite, and how far it is if its log shows that."""
    marks = PROGRESS.findall(log.read_text(errors="replace")) if log.exists() else []
    return f"{log.stem} {''.join(marks[-1])}" if marks else log.stem


def print_progress(logs):
    suites = [progress_of(marker.with_suffix(".log")) for marker in sorted(logs.glob("*.running"))]
    print("running:", ", ".join(suites) or "between two suites")


def shorten(reason):
    """Fits a reason on one line. Its start names the statement, and its end usually has the cause, such as a command's
    error, so it loses its temporary directories first, and then its middle."""
    text = re.sub(r"[\w./-]*/sr-tests-[^\s'\"]*/", "", " ".join(reason.split()))
    half = REASON_CHARACTERS // 2
    return text if len(text) <= REASON_CHARACTERS else f"{text[:half]} ... {text[-half:]}"


def print_failures(logs, suites):
    failures = [(suite, result) for suite, results in suites.items() for result in results if result.status == "failed"]
    for suite, result in failures[:LISTED_MAX]:
        name = result.name if result.name == suite else f"{result.name} ({suite})"
        print(f"FAILED {name}: {shorten(result.reason)}")
    if len(failures) > LISTED_MAX:
        print(f"... and {len(failures) - LISTED_MAX} more, listed in {os.path.relpath(logs)}/*.failed")
    if failures:
        print("Output:", *(os.path.relpath(logs / f"{suite}.log") for suite in dict(failures)))
        print("To run only these tests again: tests/run --failed")


def summarize(logs):
    """Returns the exit code of the run."""
    suites = {path.stem: [Result(*row) for row in json.loads(path.read_text())] for path in sorted(logs.glob("*.results"))}
    results = [result for suite in suites.values() for result in suite]
    if not results:
        print("No test failed in the last run.")
        return 0
    print()
    for reason, count in collections.Counter(result.reason for result in results if result.status == "skipped").items():
        print(f"skipped {count}: {reason[:REASON_CHARACTERS]}")
    print_failures(logs, suites)
    print(counts(results))
    statuses = {result.status for result in results}
    return int("failed" in statuses or "passed" not in statuses)


if __name__ == "__main__":
    if sys.argv[1] == "record":
        record(pathlib.Path(sys.argv[2]), sys.argv[3], int(sys.argv[4]), int(sys.argv[5]))
    elif sys.argv[1] == "progress":
        print_progress(pathlib.Path(sys.argv[2]))
    else:
        sys.exit(summarize(pathlib.Path(sys.argv[2])))
