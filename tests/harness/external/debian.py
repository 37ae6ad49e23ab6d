# SPDX-License-Identifier: Apache-2.0
"""Unpacks Debian's packages into the cache. This is for those that conflict with what the machine may need: installing a
syslog daemon, for example, removes any other."""

import platform
import re

from harness.external.cache import cached, digest, download


def unpack(*packages):
    """Returns a root directory with @packages, and with their dependencies that the machine lacks. Skips the test if they
    cannot be downloaded."""
    what = " ".join(packages)
    plan = download(what, "apt-get", "install", "--simulate", "--no-install-recommends", *packages)
    needed = sorted({*packages, *re.findall(r"^Inst (\S+)", plan, re.MULTILINE)})

    def fill(directory):
        download(what, "apt-get", "download", *needed, cwd=directory)
        for archive in list(directory.glob("*.deb")):
            download(what, "dpkg", "--extract", archive, directory / "root")
            archive.unlink()

    release = platform.freedesktop_os_release()["PRETTY_NAME"]
    return cached(f"debian-{packages[0]}-{digest(release, *needed)}", fill) / "root"
