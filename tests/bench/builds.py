# SPDX-License-Identifier: Apache-2.0
"""Builds this version and an older one to compare with, and provides a directory to run them in."""

import contextlib
import pathlib
import shutil
import signal
import sys
import tempfile

from systems import ROOT, run, log


def add_arguments(parser):
    older = parser.add_mutually_exclusive_group()
    older.add_argument("--against", metavar="COMMIT", help="an older version; built in build/against")
    older.add_argument("--beside", metavar="CHECKOUT", type=pathlib.Path,
                       help="an older version that is checked out there")
    parser.add_argument("--dir", default="/var/tmp", help="the data goes into a new directory in it")
    parser.add_argument("--json", type=pathlib.Path, help="write all numbers there, as they come")
    parser.add_argument("--from-json", type=pathlib.Path, help="measure nothing: take these numbers")
    parser.add_argument("--write", action="store_true", help="write docs/benchmarks.md")


def build(checkout, *more):
    directory = checkout / "build" / "release"
    log(f"building {directory}")
    if not (directory / "build.ninja").exists():
        run("cmake", "--preset", "release", "--log-level=WARNING", cwd=checkout, stdout=sys.stderr)
    run("cmake", "--build", directory, "--target", "strongroomd", "strongroom", *more, "--", "--quiet",
        stdout=sys.stderr)


def built_commit(name):
    commit = run("git", "-C", ROOT, "rev-parse", "--verify", f"{name}^{{commit}}",
                 capture_output=True).stdout.strip()
    checkout = ROOT / "build" / "against" / commit[:12]
    if not (checkout / "build").exists():
        shutil.rmtree(checkout, ignore_errors=True)
        run("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, checkout)
        run("git", "-C", checkout, "checkout", "--quiet", "--detach", commit)
    build(checkout)
    return checkout


def prepare(options):
    """Builds what is missing. Returns the checkout of the older version, or None."""
    build(ROOT, "strongroom-load")
    if options.against:
        return built_commit(options.against)
    return options.beside.resolve() if options.beside else None


@contextlib.contextmanager
def workplace(options):
    """Yields a temporary directory and an ExitStack that is unwound before its removal, also on SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="strongroom-bench-", dir=options.dir) as directory, \
            contextlib.ExitStack() as stack:
        yield pathlib.Path(directory), stack
