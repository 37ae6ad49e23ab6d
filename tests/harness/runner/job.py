# SPDX-License-Identifier: Apache-2.0
"""Describes one process of a test run."""

import dataclasses
import enum
import pathlib
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Priority(enum.Enum):
    # It has threads or servers with timeouts, so it must get a processor when it needs one.
    FOREGROUND = enum.auto()
    # It only computes, and tolerates any delay. It gets the time that the foreground leaves.
    BACKGROUND = enum.auto()
    # It measures speed, or needs most of the machine, so nothing else runs meanwhile.
    ALONE = enum.auto()


@dataclasses.dataclass(frozen=True)
class Attempt:
    """What the command of a job can depend on."""

    temporary: pathlib.Path  # an empty directory, which is removed afterward
    junit: pathlib.Path  # where it may write a JUnit report; without one, the job counts as one test
    selected: list[str]  # the only tests of that report to run; empty: all


@dataclasses.dataclass(eq=False)
class Job:
    """Exit code 77 means that the job was skipped, for the reason that it printed last."""

    suite: str
    case: str  # distinguishes the jobs of a suite; empty if there is only one
    command: Callable[[Attempt], list]  # returns the words to run in ROOT
    priority: Priority = Priority.FOREGROUND
    needs: list["Job"] = dataclasses.field(default_factory=list)  # it runs only after these have passed
    is_step: bool = False  # others need it, so `--failed` repeats it, and it counts as a test only if it fails
    is_gate: bool = False  # it starts before the others, and its failure ends the run
    is_on_disk: bool = False  # its temporary directory must not be in memory
    shows_output: bool = False  # also if it passes, because that is its purpose
    # Gets its output once it has passed, and returns the jobs that were not known before.
    expand: Callable[[str], list["Job"]] | None = None
    part: str = ""  # empty for a build, which the parts share

    @property
    def name(self):
        return f"{self.suite}/{self.case}" if self.case else self.suite
