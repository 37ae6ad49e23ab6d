# SPDX-License-Identifier: Apache-2.0
"""A small file system on a loop device that can be filled, emptied, frozen, and cut off from power."""

import contextlib
import os
import pathlib
import subprocess
import sys
import time

MIB = 1 << 20
EXT4 = ["mkfs.ext4", "-q", "-F", "-m", "0", "-N", "256", "-J", "size=4"]
BTRFS = ["mkfs.btrfs", "-q", "-f", "-m", "single"]  # needs 128 MiB
# EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH, which loses everything that was not synced.
SHUT_DOWN = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587D, struct.pack('I', 2))"


def run_as_root(*words):
    command = list(words) if os.geteuid() == 0 else ["sudo", "-n", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def missing():
    """Returns why such a disk cannot be created here, or None."""
    if run_as_root("true").returncode != 0:
        return "needs root to mount a disk"
    if run_as_root("losetup", "--find").returncode != 0:
        return "needs a loop device"
    return None


def missing_btrfs():
    """Like missing(), for a disk with Btrfs."""
    if missing() is None and run_as_root("sh", "-c", "command -v mkfs.btrfs").returncode != 0:
        return "needs btrfs-progs"
    return missing() or (None if "btrfs" in pathlib.Path("/proc/filesystems").read_text() else "the kernel lacks Btrfs")


class Disk:
    """A disk mounted at mountpoint and owned by the current user."""

    def __init__(self, mountpoint, size=64 * MIB, sector=512, mkfs=EXT4):
        self.mountpoint = mountpoint
        self.image = mountpoint.with_name(mountpoint.name + ".image")
        self.ballast = mountpoint / "ballast"
        self.mountpoint.mkdir()
        with open(self.image, "wb") as image:
            image.truncate(size)
        if sector == 512:
            self._run(*mkfs, str(self.image))
            self._run("mount", "-o", "loop", str(self.image), str(self.mountpoint))
        else:
            self._run(*mkfs, "-b", str(sector), str(self.image))
            device = self._run("losetup", "--find", "--show", "--sector-size", str(sector), str(self.image))
            try:
                self._run("mount", device, str(self.mountpoint))
            finally:
                self._run("losetup", "--detach", device)  # takes effect at unmount
        self._run("chown", f"{os.getuid()}:{os.getgid()}", str(self.mountpoint))

    @staticmethod
    def _run(*words):
        result = run_as_root(*words)
        assert result.returncode == 0, f"{words}: {result.stderr}"
        return result.stdout.strip()

    def free(self):
        info = os.statvfs(self.mountpoint)
        return info.f_bavail * info.f_frsize

    def fill(self, leave=0):
        """Fills the disk until about `leave` bytes are free. It loops because other processes allocate and free
        space concurrently."""
        with open(self.ballast, "ab") as ballast:
            while self.free() > leave:
                step = max(min(self.free() - leave, 8 * MIB), 4096)
                try:
                    ballast.write(b"\1" * step)
                    ballast.flush()
                    os.fsync(ballast.fileno())
                except OSError:
                    if leave > 0:
                        raise
                    break

    def exhaust(self):
        """Takes the last blocks, which Btrfs does not report reliably. Smaller files would be stored in its metadata."""
        with open(self.ballast, "ab", buffering=0) as ballast:
            for size in (MIB, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        ballast.write(b"\1" * size)
                        os.fsync(ballast.fileno())

    def empty(self):
        self.ballast.unlink(missing_ok=True)

    def freeze(self):
        """Blocks all writes, as during the failover of a storage array."""
        self._run("fsfreeze", "--freeze", str(self.mountpoint))

    def thaw(self):
        """Does nothing if the disk is not frozen."""
        run_as_root("fsfreeze", "--unfreeze", str(self.mountpoint))

    def cut_power(self):
        """Loses all writes to ext4 that were not synced, and fails all further calls until power_on."""
        self._run(sys.executable, "-c", SHUT_DOWN, str(self.mountpoint))

    def power_on(self):
        """Mounts what has survived cut_power. The processes that used the disk must have exited.

        It mounts a copy of the image. A mount namespace that another test has created can keep the old file system
        alive, and mounting the same image would then return that one, in which every call fails."""
        self._unmount()
        copy = self.image.with_suffix(".copy")
        subprocess.run(["cp", "--sparse=always", self.image, copy], check=True)
        copy.replace(self.image)
        self._run("mount", "-o", "loop", str(self.image), str(self.mountpoint))

    def close(self):
        self.thaw()
        self._unmount()
        self.image.unlink()

    def _unmount(self):
        deadline = time.monotonic() + 30
        while run_as_root("umount", str(self.mountpoint)).returncode != 0:
            if not os.path.ismount(self.mountpoint):
                break
            assert time.monotonic() < deadline, f"{self.mountpoint} stays busy"
            time.sleep(0.1)
