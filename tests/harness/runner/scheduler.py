# SPDX-License-Identifier: Apache-2.0
"""Runs all jobs from one queue (decision 0359).

A run is shortest if no processor is ever idle. But tests on real nodes fail if their nodes wait too long for a
processor, and their needs differ widely: one mostly sleeps, and the next keeps a processor busy. So:

1. A foreground job's *load* is its recorded processor time divided by its wall time. Such jobs start until their loads
   add up to most of the processors.
2. Background jobs run at the lowest priority, one for each processor, and so use whatever remains.
3. Steps and gates start first, and then the longest jobs, so that none runs alone at the end.

Each job has a process group, which is killed when the job ends. It has no session of its own, because Linux can divide
the processors equally among sessions, whatever their priorities (see "The autogroup feature" in sched(7)).
"""

import contextlib
import dataclasses
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from harness.runner.durations import UNKNOWN, Duration
from harness.runner.job import ROOT, Attempt, Priority

FOREGROUND_SHARE = 0.75  # of the processors; the last job that starts exceeds it
LOAD_MIN = 0.2  # even a job that mostly sleeps has bursts, and needs memory
POLL_S = 0.02
PROGRESS_INTERVAL_S = 20
STOP_TIMEOUT_S = 30  # for interrupted tests to remove their mounts and namespaces


def load_of(duration):
    return max(duration.cpu_s / duration.wall_s, LOAD_MIN) if duration.wall_s > 0 else 1


def choose(ready, running, durations, processors):
    """Returns the job of ready that should start beside those of running, or None."""

    def rank(job):
        duration = durations.get(job.name, UNKNOWN)
        # The wall time of a background job shows only how busy the foreground was.
        return job.is_step, job.is_gate, duration.cpu_s if job.priority is Priority.BACKGROUND else duration.wall_s

    if any(job.priority is Priority.ALONE for job in running):
        return None
    load = sum(load_of(durations.get(job.name, UNKNOWN)) for job in running if job.priority is Priority.FOREGROUND)
    has_capacity = {
        Priority.FOREGROUND: load < FOREGROUND_SHARE * processors,
        Priority.BACKGROUND: sum(job.priority is Priority.BACKGROUND for job in running) < processors,
        Priority.ALONE: not running,
    }
    return max((job for job in ready if has_capacity[job.priority]), key=rank, default=None)


@dataclasses.dataclass
class Process:
    popen: subprocess.Popen
    started: float  # monotonic seconds
    temporary: pathlib.Path

    def signal(self, number):
        # What a job has started with sudo may not be signaled.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.popen.pid, number)

    def reap(self):
        """Returns the Duration if the process has exited, and otherwise None."""
        pid, status, usage = os.wait4(self.popen.pid, os.WNOHANG)
        if pid == 0:
            return None
        self.popen.returncode = os.waitstatus_to_exitcode(status)
        self.signal(signal.SIGKILL)
        return Duration(time.monotonic() - self.started, usage.ru_utime + usage.ru_stime)


class Scheduler:
    """report is a report.Report. The jobs' temporary directories are below disk or memory."""

    def __init__(self, report, durations, processors, disk, memory):
        self.report = report
        self.durations = durations
        self.processors = processors
        self.disk = disk
        self.memory = memory
        self.waiting = []
        self.running = {}  # Job: Process
        self.passed = set()
        self.has_failed_gate = False

    def run(self, jobs):
        """Returns the jobs that did not finish, because a gate or a job that they need has failed."""
        self.add(jobs)
        progress_at = time.monotonic() + PROGRESS_INTERVAL_S
        try:
            self.start_jobs()
            # The other gates still finish, so that one run shows all their findings.
            while any(self.is_wanted(job) for job in self.running):
                time.sleep(POLL_S)
                if self.reap_jobs():
                    self.start_jobs()
                if time.monotonic() >= progress_at:
                    progress_at = time.monotonic() + PROGRESS_INTERVAL_S
                    self.report.print_progress(self.running, len(self.waiting))
            return [*self.running, *self.waiting]
        finally:
            self.stop_jobs()

    def add(self, jobs):
        for job in jobs:
            if not self.report.has_passed(job):
                self.waiting.append(job)
            else:
                self.passed.add(job)

    def is_wanted(self, job):
        return job.is_gate or not self.has_failed_gate

    def start_jobs(self):
        ready = [job for job in self.waiting if self.is_wanted(job) and self.passed.issuperset(job.needs)]
        while job := choose(ready, [*filter(self.is_wanted, self.running)], self.durations, self.processors):
            ready.remove(job)
            self.waiting.remove(job)
            self.start(job)

    def start(self, job):
        # The name is short, because tests create Unix sockets below it.
        temporary = pathlib.Path(tempfile.mkdtemp(prefix="", dir=self.disk if job.is_on_disk else self.memory))
        self.report.begin(job)
        words = job.command(Attempt(temporary, self.report.path(job, "xml"), self.report.failed_tests(job)))
        with open(self.report.path(job, "log"), "w") as log:
            popen = subprocess.Popen(
                ["nice", "-n", "19" if job.priority is Priority.BACKGROUND else "0", *map(str, words)],
                cwd=ROOT,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=0,
            )
        self.running[job] = Process(popen, time.monotonic(), temporary)

    def reap_jobs(self):
        """Returns whether any job has finished."""
        finished = {job: duration for job, process in self.running.items() if (duration := process.reap())}
        for job, duration in finished.items():
            process = self.running.pop(job)
            if self.report.record(job, process.popen.returncode, duration, process.temporary):
                self.passed.add(job)
                self.add(job.expand(self.report.path(job, "log").read_text()) if job.expand else [])
            elif job.is_gate:
                self.has_failed_gate = True
            shutil.rmtree(process.temporary, ignore_errors=True)
            if all(other.suite != job.suite for other in (*self.running, *self.waiting)):
                self.report.print_suite(job.suite)
        return bool(finished)

    def stop_jobs(self):
        deadline = time.monotonic() + STOP_TIMEOUT_S
        try:
            for process in self.running.values():
                process.signal(signal.SIGINT)
            for process in self.running.values():
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.popen.wait(max(deadline - time.monotonic(), 0))
        finally:  # also after a second Ctrl-C
            for process in self.running.values():
                process.signal(signal.SIGKILL)
