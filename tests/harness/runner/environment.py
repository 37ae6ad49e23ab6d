# SPDX-License-Identifier: Apache-2.0
"""Separates the tests, and every process that they start, from the settings of the user who runs them.

isolate() replaces os.environ, so a child cannot inherit a variable by accident. Only the programs that download and
build other software get the user's environment, because they need its proxies, mirrors, and caches.

    environment.py PROGRAM [ARGUMENT ...]     runs a test program that way
"""

import atexit
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile

# The variables that configure the tests themselves. docs/testing.md describes them.
ALLOWED = (
    "STRONGROOM_BUILD",
    "STRONGROOM_CHAOS_MINUTES",
    "STRONGROOM_CHAOS_ROUND_SECONDS",
    "STRONGROOM_COVERAGE",
    "STRONGROOM_FAULTS",
    "STRONGROOM_FLIPS",
    "STRONGROOM_PREVIOUS_BUILD",
    "STRONGROOM_IMAGE_ARCHIVE",
    "STRONGROOM_KILL_ROUNDS",
    "STRONGROOM_LIBRARY_BUILD",
    "STRONGROOM_PEERS",
    "STRONGROOM_PICTURES",
    "STRONGROOM_RANDOM_S",
    "STRONGROOM_ROOTS",
    "STRONGROOM_RUN_SEED",
    "STRONGROOM_SEED",
    "STRONGROOM_SIMULATION_MINUTES",
    "STRONGROOM_SOAK",
    "STRONGROOM_TEST_SEED",
    "STRONGROOM_TEST_SEEDS",
    "STRONGROOM_YEARS_MINUTES",
    "ASAN_OPTIONS",
    "TSAN_OPTIONS",
    "UBSAN_OPTIONS",
)
FIXED = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    "PYTHONDONTWRITEBYTECODE": "1",
    "ETCDCTL_API": "3",
    # The tests use OpenSSL's defaults, like Debian. The system's file can select other algorithms, and so change what a
    # test covers and costs: with OpenSSL 3.0, a key exchange with P-384 takes 20 times as long as one with X25519.
    "OPENSSL_CONF": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",  # no test may use the role of the machine that runs it
    # Azure and Google Cloud have no such switch, so their metadata services are at a closed port.
    "AZURE_POD_IDENTITY_AUTHORITY_HOST": "http://127.0.0.1:9",
    "GCE_METADATA_HOST": "127.0.0.1:9",
    # gRPC for Python polls its sockets during a call, and otherwise at this interval. By default, a channel whose calls
    # all fail immediately needs 5 s for each step of reconnecting. The variable is read at import.
    "GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS": "20",
}
OPEN_FILES = 65536

USER = dict(os.environ)  # the environment before isolate()


def isolate():
    """Gives this process and its children the allowed variables, an empty home directory, and a known umask, limit on
    open files, and signal disposition. Call it once, before importing grpc."""
    os.environ.clear()
    os.environ.update({name: USER[name] for name in ALLOWED if name in USER}, **FIXED)
    tempfile.tempdir = None  # Python has cached TMPDIR
    os.environ["HOME"] = tempfile.mkdtemp(prefix="strongroom-home-")
    atexit.register(shutil.rmtree, os.environ["HOME"], ignore_errors=True)
    os.umask(0o022)
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, OPEN_FILES), hard))
    # nohup and a shell's & ignore these signals. A child inherits that, but does not inherit a handler.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


def user_program(name):
    """Returns the path of a program that the user may have installed anywhere, such as go or node, or None."""
    return shutil.which(name, path=USER.get("PATH"))


if __name__ == "__main__":
    isolate()
    # The program gets Ctrl-C too. On a KeyboardInterrupt, Python would kill it while it cleans up.
    signal.signal(signal.SIGINT, lambda *_: None)
    code = subprocess.call(sys.argv[1:])
    if code < 0:
        sys.exit(f"{sys.argv[1]} failed: {signal.strsignal(-code)}")
    sys.exit(code)
