# SPDX-License-Identifier: Apache-2.0
"""The implementation of tests/run.

A *job* is one process, such as a build, a test program, or pytest with one file. Jobs that are reported together form
a *suite*, and a *part* is what `--only` selects.

    main.py       reads the options, and installs the packages
    parts.py      lists the jobs of each part, with the constructors of plan.py
    scheduler.py  runs all jobs from one queue, by the durations of durations.py
    report.py     records their results, and prints the summary
    passes.py     records where the parts outside CI last passed

The tests themselves use environment.py and soak.py. All else needs only Python's standard library.
"""
